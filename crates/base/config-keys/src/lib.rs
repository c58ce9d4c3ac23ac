//! Configuration keys: names, types, defaults and validation. Pure.
//!
//! The crate also resolves effective values from the configuration layers, and the typed configuration
//! of a topic and of a group.
//!
//! **Invariants**
//! - Names are unique within a table.
//! - Every default is a valid value of its key.
//! - Every synonym of a topic key is a broker key.
//!
//! **Not here:** the sources of a node's configuration (files, environment, overrides) and the rules
//! between its keys (`chronik-config`).

mod broker;
mod effective;
mod group;
mod group_config;
mod group_rules;
mod log_filter;
mod offset_reset;
mod table_config;
mod topic;
mod topic_config;
mod types;
mod validate;

use std::collections::BTreeMap;
use std::sync::LazyLock;

pub use effective::{ConfigMap, ConfigSource, Effective, Layers, SynonymValue};
pub use group_config::{
    DeadLetterConfig, GroupConfig, MembershipConfig, MigrationPolicy, QueueConfig,
};
pub use group_rules::{dead_letter_topic, group_default_notices, validate_group_configs};
pub use log_filter::is_log_filter;
pub use offset_reset::OffsetReset;
pub use table_config::{
    PartitionTransform, TableConfig, TableMode, TablePartitioning, TableValueFormat,
};
pub use topic::{SCHEMA_FIRST_ID, SCHEMA_REGISTRY_MANAGED, is_table_key};
pub use topic_config::{
    CleanupPolicy, CrossRackReplication, InvalidTopicConfig, SubjectNameStrategy, TimestampType,
    TopicCompression, TopicConfig, WriteCaching, validate_topic_config, validate_topic_configs,
};
pub use types::{Check, ConfigKey, ConfigType, DynamicScope, Synonym, without_credentials};
pub use validate::{
    InvalidValue, Value, address_counts, append_to_list, split_list, subtract_from_list,
};

/// The broker keys that DescribeConfigs lists only while they are set, as in Kafka.
pub const THROTTLES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// All broker keys, by section.
pub fn broker_keys() -> impl Iterator<Item = &'static ConfigKey> {
    broker::SECTIONS.iter().flat_map(|section| section.iter())
}

/// All topic keys: those of Kafka in alphabetical order, then the others.
pub fn topic_keys() -> impl Iterator<Item = &'static ConfigKey> {
    topic::TOPIC.iter()
}

/// All group keys, in alphabetical order.
pub fn group_keys() -> impl Iterator<Item = &'static ConfigKey> {
    group::GROUP.iter()
}

/// The group key with this name.
#[must_use]
pub fn group_key(name: &str) -> Option<&'static ConfigKey> {
    group::GROUP.get(group::GROUP.binary_search_by_key(&name, |key| key.name).ok()?)
}

/// The broker key with this name. A name can have the prefix of a listener (`listener.name.<listener>.`),
/// followed by a SASL mechanism for some keys.
#[must_use]
pub fn broker_key(name: &str) -> Option<&'static ConfigKey> {
    static BY_NAME: LazyLock<BTreeMap<&str, &ConfigKey>> =
        LazyLock::new(|| broker_keys().map(|key| (key.name, key)).collect());
    if let Some(key) = BY_NAME.get(name) {
        return Some(key);
    }
    if let Some((_, key)) = connect_key(name) {
        return BY_NAME.get(format!("{CONNECT_PREFIX}NAME.{key}").as_str()).copied();
    }
    let suffix = listener_key(name)?;
    BY_NAME.get(suffix).copied().or_else(|| {
        let (_mechanism, key) = suffix.split_once('.')?;
        let is_of_tokens = suffix.starts_with("oauthbearer.sasl.");
        BY_NAME.get(key).copied().filter(|key| is_of_tokens || PER_MECHANISM.contains(&key.name))
    })
}

/// The topic key with this name.
#[must_use]
pub fn topic_key(name: &str) -> Option<&'static ConfigKey> {
    static BY_NAME: LazyLock<BTreeMap<&str, &ConfigKey>> =
        LazyLock::new(|| topic_keys().map(|key| (key.name, key)).collect());
    BY_NAME.get(name).copied()
}

/// The part after the prefix `listener.name.<listener>.`; `None` without the prefix.
#[must_use]
pub fn listener_key(name: &str) -> Option<&str> {
    let (_listener, key) = name.strip_prefix("listener.name.")?.split_once('.')?;
    Some(key)
}

/// The start of the keys of Connect clusters.
pub const CONNECT_PREFIX: &str = "connect.cluster.";

/// The name of the Connect cluster in `connect.cluster.<cluster>.<key>`, and the key. The name is part of addresses and commands.
#[must_use]
pub fn connect_key(name: &str) -> Option<(&str, &str)> {
    let (cluster, key) = name.strip_prefix(CONNECT_PREFIX)?.split_once('.')?;
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (!cluster.is_empty() && cluster.bytes().all(is_legal)).then_some((cluster, key))
}

/// Keys whose listener prefix includes a SASL mechanism, as in
/// `listener.name.external.plain.sasl.jaas.config`. With OAUTHBEARER, all keys of SASL can have this prefix.
const PER_MECHANISM: [&str; 5] = [
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.login.class",
    "sasl.server.callback.handler.class",
    "connections.max.reauth.ms",
];

/// The broker keys for the same setting as `name`, including itself, in order of precedence.
#[must_use]
pub fn broker_synonyms(name: &str) -> &'static [&'static str] {
    const FAMILIES: [&[&str]; 4] = [
        &["log.roll.ms", "log.roll.hours"],
        &["log.roll.jitter.ms", "log.roll.jitter.hours"],
        &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
        &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    ];
    // In Kafka, log.flush.scheduler.interval.ms is also a separate setting.
    FAMILIES
        .into_iter()
        .find(|family| family.contains(&name) && name != "log.flush.scheduler.interval.ms")
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_defaults_are_valid() {
        let tables =
            [broker_keys().collect::<Vec<_>>(), topic_keys().collect(), group_keys().collect()];
        for keys in tables {
            let mut names: Vec<_> = keys.iter().map(|key| key.name).collect();
            names.sort_unstable();
            let all = names.len();
            names.dedup();
            assert_eq!(names.len(), all);
            for key in keys {
                if let Some(default) = key.default {
                    assert_eq!(key.parse(default).err(), None, "{}", key.name);
                }
                assert!(key.doc.ends_with('.'), "{}", key.name);
            }
        }
    }

    #[test]
    fn every_synonym_is_a_broker_key_with_the_same_rules() {
        for key in topic_keys() {
            for synonym in key.synonyms {
                assert!(broker_key(synonym.name).is_some(), "{}", synonym.name);
            }
            if let Some(first) = key.synonyms.first() {
                let broker = broker_key(first.name).unwrap();
                assert_eq!(broker.config_type, key.config_type, "{}", key.name);
                // Kafka has no validation rule for some broker keys.
                if broker.check != Check::Any {
                    assert_eq!(broker.check, key.check, "{}", key.name);
                }
            }
            if let Some(last) = key.synonyms.last() {
                let broker = broker_key(last.name).unwrap().default.unwrap();
                let scaled = match broker.parse::<i64>() {
                    Ok(n) => n.saturating_mul(last.factor).to_string(),
                    Err(_) => broker.to_owned(),
                };
                assert_eq!(key.default, Some(scaled.as_str()), "{}", key.name);
            }
        }
    }

    #[test]
    fn group_keys_are_sorted_and_have_the_defaults_of_their_broker_keys() {
        assert!(group_keys().is_sorted_by_key(|key| key.name));
        for key in group_keys().filter(|key| key.has_effect()) {
            for synonym in key.synonyms {
                assert_eq!(broker_key(synonym.name).unwrap().default, key.default, "{}", key.name);
            }
            if let Some((min, max)) = group::bounds(key.name) {
                assert!(min.into_iter().chain([max]).all(|name| broker_key(name).is_some()));
            }
        }
    }

    #[test]
    fn names_with_a_listener_prefix_are_resolved() {
        let name = |name| broker_key(name).map(|key| key.name);
        assert_eq!(name("listener.name.a.ssl.keystore.location"), Some("ssl.keystore.location"));
        assert_eq!(name("listener.name.a.plain.sasl.jaas.config"), Some("sasl.jaas.config"));
        assert_eq!(name("listener.name.a.plain.num.partitions"), None);
        assert_eq!(name("listener.name.a"), None);
        assert_eq!(name("no.such.key"), None);
    }
}
