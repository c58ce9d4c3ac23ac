//! Group keys, as in Kafka 4.1.

use crate::types::{Check, ConfigKey, ConfigType, DynamicScope};

const CLASSIC_ONLY: &str =
    "Accepted for compatibility: only the classic group protocol is supported.";
const NO_SHARE_GROUPS: &str = "Accepted for compatibility: share groups are not supported.";
const NO_STREAMS_GROUPS: &str = "Accepted for compatibility: streams groups are not supported.";

const fn key(
    name: &'static str,
    config_type: ConfigType,
    default: &'static str,
    check: Check,
    doc: &'static str,
) -> ConfigKey {
    let scope = DynamicScope::ClusterWide;
    ConfigKey { name, config_type, default: Some(default), check, scope, synonyms: &[], doc }
}

const fn int(
    name: &'static str,
    default: &'static str,
    least: i64,
    doc: &'static str,
) -> ConfigKey {
    key(name, ConfigType::Int, default, Check::AtLeast(least), doc)
}

/// The table, in alphabetical order.
pub(super) const GROUP: &[ConfigKey] = &[
    int("consumer.heartbeat.interval.ms", "5000", 1, CLASSIC_ONLY),
    int("consumer.session.timeout.ms", "45000", 1, CLASSIC_ONLY),
    key("share.auto.offset.reset", ConfigType::String, "latest", Check::NonEmpty, NO_SHARE_GROUPS),
    int("share.heartbeat.interval.ms", "5000", 1, NO_SHARE_GROUPS),
    key(
        "share.isolation.level",
        ConfigType::String,
        "read_uncommitted",
        Check::OneOf(&["read_uncommitted", "read_committed"]),
        NO_SHARE_GROUPS,
    ),
    int("share.record.lock.duration.ms", "30000", 1000, NO_SHARE_GROUPS),
    int("share.session.timeout.ms", "45000", 1, NO_SHARE_GROUPS),
    int("streams.heartbeat.interval.ms", "5000", 1, NO_STREAMS_GROUPS),
    int("streams.num.standby.replicas", "0", 0, NO_STREAMS_GROUPS),
    int("streams.session.timeout.ms", "45000", 1, NO_STREAMS_GROUPS),
];
