//! Keys without effect: one notice for all, and errors for those on which security or records would depend.

use chronik_config_keys::{broker_key, listener_key};

use super::values::Values;

/// The beginnings of the keys that can have the prefix of a listener.
const PER_LISTENER: [&str; 5] =
    ["ssl.", "sasl.", "principal.", "connections.max.reauth.ms", "max.connection.creation.rate"];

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
