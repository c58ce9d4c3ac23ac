//! Rules between the keys of a group and the bounds of the broker.

use std::collections::BTreeSet;

use crate::effective::{ConfigMap, Layers};
use crate::group_config::consumer_assignor;
use crate::validate::Value;
use crate::{group_key, group_keys};

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// The dead-letter topic that a value of a group's key names, if it does.
#[must_use]
pub fn dead_letter_topic(key: &str, value: &str) -> Option<String> {
    if key != DEAD_LETTER_TOPIC {
        return None;
    }
    match group_key(key)?.parse(value) {
        Ok(Value::Text(topic)) if !topic.is_empty() => Some(topic),
        _ => None,
    }
}

/// The keys of the session timeout and the heartbeat interval of each group type.
fn session_keys() -> [[String; 2]; 3] {
    let keys =
        |kind| ["session.timeout.ms", "heartbeat.interval.ms"].map(|k| format!("{kind}.{k}"));
    ["consumer", "share", "streams"].map(keys)
}

/// Checks the `changed` values of a group. The topic layer of `layers` has all its new values.
///
/// # Errors
/// The message for INVALID_CONFIG.
pub fn validate_group_configs(layers: &Layers<'_>, changed: &ConfigMap) -> Result<(), String> {
    for (name, text) in changed {
        let key = group_key(name).ok_or_else(|| format!("Unknown group config name: {name}"))?;
        let value = key.parse(text).map_err(|error| error.to_string())?;
        match (value, layers.bounds(name)) {
            (Value::Number(number), Some((min, max))) if !(min..=max).contains(&number) => {
                let has_min =
                    crate::group::bounds(name).is_some_and(|(min_key, _)| min_key.is_some());
                return Err(match has_min || number < min {
                    true => format!("{name} must be in the range {min} to {max} inclusive."),
                    false => format!("{name} must be less than or equal to {max}."),
                });
            }
            (Value::List(tags), _) if tags.iter().collect::<BTreeSet<_>>().len() < tags.len() => {
                return Err(format!("{name} must not contain duplicate tag keys."));
            }
            (Value::List(tags), _) if tags.iter().any(String::is_empty) => {
                return Err(format!("{name} must not contain an empty tag key."));
            }
            (Value::Text(topic), _) if name == DEAD_LETTER_TOPIC && topic.starts_with("__") => {
                return Err(format!("{name}: the name of the topic must not start with '__'."));
            }
            _ => {}
        }
    }

    for [session, heartbeat] in session_keys() {
        let is_changed = changed.contains_key(&session) || changed.contains_key(&heartbeat);
        if is_changed && layers.bounded(&session) <= layers.bounded(&heartbeat) {
            return Err(format!("{session} must be greater than {heartbeat}"));
        }
    }
    Ok(())
}

/// Warnings about the defaults for groups in the configuration of a node that do not apply as they are set. Kafka
/// does not start with them, but earlier releases did.
#[must_use]
pub fn group_default_notices(static_broker: &ConfigMap) -> Vec<String> {
    let layers = Layers { static_broker, ..Layers::defaults() };
    let mut notices = Vec::new();
    for key in group_keys() {
        let Some(default) = key.synonyms.first() else { continue };
        let Some((min_key, max_key)) = crate::group::bounds(key.name) else { continue };

        let name = default.name;
        let set = layers.number(key.name);
        let used = layers.bounded(key.name);
        if set != used {
            let bound = match min_key {
                Some(min_key) if used < layers.number(max_key) => min_key,
                _ => max_key,
            };
            notices.push(format!("{name} is {set}, but {bound} limits it to {used}; change both"));
        }
    }

    for [session, heartbeat] in session_keys() {
        if layers.bounded(&session) <= layers.bounded(&heartbeat) {
            notices.push(format!(
                "group.{heartbeat} is not less than group.{session}, so a third of the timeout \
                 applies"
            ));
        }
    }

    let assignors = layers.list("group.consumer.assignors");
    for unknown in assignors.iter().filter(|name| consumer_assignor(name).is_none()) {
        notices.push(format!(
            "ignored: {unknown} in group.consumer.assignors: the assignors are uniform and range"
        ));
    }
    notices
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group_config::tests::map;

    fn validate(stored: &[(&str, &str)], changed: &[(&str, &str)]) -> Result<(), String> {
        let static_broker = map(&[("group.share.min.session.timeout.ms", "1000")]);
        let topic = map(&[stored, changed].concat());
        let layers = Layers { topic: &topic, static_broker: &static_broker, ..Layers::defaults() };
        validate_group_configs(&layers, &map(changed))
    }

    #[test]
    fn invalid_values_of_a_group_are_rejected() {
        for (name, value, reason) in [
            ("no.such.key", "1", "Unknown group config name"),
            ("consumer.session.timeout.ms", "44999", "range 45000 to 60000"),
            ("share.delivery.count.limit", "11", "range 2 to 10"),
            ("streams.num.standby.replicas", "3", "less than or equal to 2"),
            ("share.session.timeout.ms", "5000", "greater than share.heartbeat.interval.ms"),
            ("share.auto.offset.reset", "none", "'earliest', 'latest'"),
            ("share.retry.delay.ms", "-1", "at least 0"),
            ("streams.rack.aware.assignment.tags", "zone, zone", "duplicate"),
            ("streams.rack.aware.assignment.tags", "zone,,host", "empty"),
            (DEAD_LETTER_TOPIC, "__consumer_offsets", "must not start"),
        ] {
            let error = validate(&[], &[(name, value)]).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn a_stored_value_does_not_prevent_other_changes() {
        let stored = [("share.auto.offset.reset", "never"), ("consumer.session.timeout.ms", "1")];
        assert_eq!(validate(&stored, &[("consumer.heartbeat.interval.ms", "6000")]), Ok(()));
    }

    #[test]
    fn defaults_that_do_not_apply_cause_notices() {
        assert!(group_default_notices(&map(&[])).is_empty());
        let notices = group_default_notices(&map(&[
            ("group.consumer.session.timeout.ms", "9000"),
            ("group.consumer.assignors", "range,sticky"),
        ]));
        assert!(notices[0].contains("group.consumer.min.session.timeout.ms limits it to 45000"));
        assert!(notices[1].contains("ignored: sticky") && notices.len() == 2, "{notices:?}");
    }
}
