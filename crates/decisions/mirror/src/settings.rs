//! Topic settings and access control entries that a mirror copies.

use chronik_config_keys::{Layers, TopicConfig, topic_key};
use chronik_security::acl::{Acl, Operation, Permission, ResourceType};

use crate::mutations;

/// The topic keys that follow the source. Replication, durability, throttles and tiering stay local.
pub const COPIED_KEYS: &[&str] = &[
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
    "schema.registry.first.id",
    "segment.bytes",
    "segment.jitter.ms",
    "segment.ms",
];

/// The effective value of a topic key in the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceSetting {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
    /// Whether the topic has it, and not only its broker.
    pub is_on_topic: bool,
}

/// The values to set on the local topic, so that its effective values in `local` are those of the source.
///
/// A value that the topic has in the source is set even if it equals the local default, because that can change.
#[must_use]
pub fn settings_to_copy(source: &[SourceSetting], local: &Layers<'_>) -> Vec<(String, String)> {
    let copied = source.iter().filter(|setting| COPIED_KEYS.contains(&setting.key.as_str()));
    let copied = copied.filter(|setting| setting.is_on_topic || !mutations::skip_broker_defaults());

    let effective: Vec<_> = TopicConfig::describe(*local).collect();
    let differs = |setting: &&SourceSetting| {
        let Some(own) = effective.iter().find(|own| own.key.name == setting.key) else {
            return false;
        };
        let Ok(value) = own.key.parse(&setting.value) else { return false };
        if setting.is_on_topic && !local.topic.contains_key(&setting.key) {
            return true;
        }
        own.value.as_ref().and_then(|text| own.key.parse(text).ok()) != Some(value)
    };
    copied.filter(differs).map(|setting| (setting.key.clone(), setting.value.clone())).collect()
}

/// Whether this cluster accepts a value of the source. Kafka 3 permits smaller segments, for example.
#[must_use]
pub fn is_valid_setting(key: &str, value: &str) -> bool {
    topic_key(key).is_some_and(|key| key.parse(value).is_ok())
}

/// Whether an entry stops all writes to topics of the source for the cutover. A copy would stop them here, too.
#[must_use]
pub fn is_write_fence(acl: &Acl) -> bool {
    acl.permission == Permission::Deny
        && acl.operation == Operation::Write
        && acl.resource_type == ResourceType::Topic
        && &*acl.principal == "User:*"
        && &*acl.host == "*"
}
