//! Keys without effect: one notice for all, and errors for those on which security or records would depend.

use chronik_config_keys::{broker_key, listener_key};

use super::values::Values;

/// The beginnings of the keys that can have the prefix of a listener.
const PER_LISTENER: [&str; 5] =
    ["ssl.", "sasl.", "principal.", "connections.max.reauth.ms", "max.connection.creation.rate"];

/// The beginnings of the keys that only the active controller applies.
const OF_CONTROLLERS: [&str; 9] = [
    "auto.leader.rebalance.enable",
    "auto.partition.rebalance.dead.broker.ms",
    "auto.partition.rebalance.delay.ms",
    "auto.partition.rebalance.enable",
    "controller.quota.window.",
    "delete.topic.enable",
    "leader.imbalance.check.interval.seconds",
    "metadata.acks",
    "unclean.leader.election.enable",
];

/// The warning about those of these broker keys that have no effect; `None` if all have one.
pub fn warning_of_unused_keys<'k>(keys: impl Iterator<Item = &'k str>) -> Option<String> {
    let mut unused = Vec::new();
    let mut prefixed = Vec::new();
    for (name, key) in keys.filter_map(|name| Some((name, broker_key(name)?))) {
        if !key.has_effect() {
            unused.push(name);
        } else if listener_key(name).is_some() && !is_per_listener(key.name) {
            prefixed.push(name);
        }
    }

    let mut parts = Vec::new();
    if !unused.is_empty() {
        parts.push(format!("{}; `chronik config` gives the reasons", unused.join(", ")));
    }
    if !prefixed.is_empty() {
        let names = prefixed.join(", ");
        parts.push(format!("{names}; these keys apply only without the prefix of a listener"));
    }
    (!parts.is_empty()).then(|| format!("accepted, but without effect: {}", parts.join("; ")))
}

fn is_per_listener(key: &str) -> bool {
    let is_listed = PER_LISTENER.iter().any(|start| key.starts_with(start));
    (is_listed && key != "sasl.server.max.receive.size") || key == "max.connections"
}

/// Warns of values in the file of a node that is only a broker, if only the controller would apply them.
pub(super) fn report_keys_of_controllers(values: &mut Values<'_>) {
    let is_changed = |(name, text): &(&str, &str)| {
        let Some(key) = broker_key(name) else { return false };
        key.default.is_some_and(|default| key.parse(default).ok() != key.parse(text).ok())
    };
    let of_controllers =
        |(name, _): &(&str, &str)| OF_CONTROLLERS.iter().any(|start| name.starts_with(start));
    let changed = values.set_values().filter(of_controllers).filter(is_changed);
    let names: Vec<&str> = changed.map(|(name, _)| name).collect();

    if !names.is_empty() {
        values.notices.push(format!(
            "this node is only a broker, and the controllers apply their own values of {}; set the same in their files",
            names.join(", ")
        ));
    }
}

/// Rejects the keys that must not be ignored.
pub(super) fn reject_dangerous(values: &mut Values<'_>) {
    for key in ["create.topic.policy.class.name", "alter.config.policy.class.name"] {
        for (name, class) in values.all_of(key).into_iter().filter(|(_, class)| !class.is_empty()) {
            let reason = format!(
                "the Java class {class} cannot be loaded, so its checks would not apply; remove \
                 the key, and restrict changes with access control entries"
            );
            values.reject_name(&name, reason);
        }
    }
}
