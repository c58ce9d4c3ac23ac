//! Protection of the topic of the schema registry, and the feature level of the topic keys for schemas.
//!
//! **Invariant:** a managed topic is `_schemas`, has one partition, and is compacted without retention. It stays
//! managed until the key is set to `false`, so that a tool that replaces all keys does not end the protection.
//!
//! **Not here:** requests for records, and adoption (the broker).

use chronik_config_keys::{ConfigMap, SCHEMA_REGISTRY_MANAGED, WriteCaching, split_list};
use chronik_metadata::{MetadataImage, Topic};
use chronik_types::ErrorCode;
use chronik_types::internal_topics::SCHEMAS;

use crate::error::ApiError;

/// The remedy in errors about a managed topic.
pub const GIVE_BACK: &str = "To give the topic back to clients, which makes the registry read-only, set \
    schema.registry.managed=false on it.";

/// Whether only the schema registry writes this topic.
#[must_use]
pub fn is_managed(topic: &Topic) -> bool {
    is_managed_by(topic.configs.get(SCHEMA_REGISTRY_MANAGED).map(String::as_str))
}

/// Whether this value of `schema.registry.managed` makes a topic managed.
#[must_use]
pub fn is_managed_by(value: Option<&str>) -> bool {
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Rejects a change that would lose schemas. `change` follows "cannot".
pub(crate) fn check_unmanaged(topic: &Topic, change: &str) -> Result<(), ApiError> {
    if !is_managed(topic) {
        return Ok(());
    }
    let message =
        format!("The topic {SCHEMAS} of the schema registry cannot {change}. {GIVE_BACK}");
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Checks the new configuration of a topic, which need not exist yet.
pub(crate) fn check_configs(
    image: &MetadataImage,
    name: &str,
    partitions: usize,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let invalid = |message: String| ApiError::new(ErrorCode::InvalidConfig, message);
    let current = image.topic_named(name);

    let value = |key| configs.get(key).map(String::as_str);
    let managed = value(SCHEMA_REGISTRY_MANAGED);
    if let (Some(topic), None) = (current, managed) {
        let change = format!("lose the key {SCHEMA_REGISTRY_MANAGED}");
        return check_unmanaged(topic, &change);
    }
    if !is_managed_by(managed) {
        return Ok(());
    }

    let policies = split_list(value("cleanup.policy").unwrap_or_default());
    let reason = if name != SCHEMAS {
        "it applies only to the topic _schemas. MirrorMaker omits the key with \
         config.properties.exclude"
    } else if partitions != 1 {
        "the topic must have exactly one partition"
    } else if policies.is_empty() || policies.iter().any(|policy| policy != "compact") {
        "the topic must have cleanup.policy=compact, because retention would delete schemas"
    } else if value("write.caching").is_some_and(|text| WriteCaching::of(text) != WriteCaching::Off)
    {
        "the topic cannot use write.caching, because a crash would lose schemas"
    } else {
        return Ok(());
    };
    Err(invalid(format!("{SCHEMA_REGISTRY_MANAGED}=true: {reason}.")))
}

#[cfg(test)]
mod tests;
