//! Topic configuration: validation of all values together, and the typed effective configuration.

use crate::effective::{ConfigMap, Layers, REMOTE_STORAGE};
use crate::types::ConfigKey;
use crate::validate::{InvalidValue, Value};
use crate::{TableConfig, TableMode, TablePartitioning, TableValueFormat, topic_key, topic_keys};

/// Error in a topic configuration; INVALID_CONFIG in the protocol. The messages are Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopicConfig {
    /// There is no topic key with this name.
    #[error("Unknown topic config name: {0}")]
    Unknown(String),
    /// The value is invalid for its key.
    #[error(transparent)]
    Value(#[from] InvalidValue),
    /// The minimum compaction lag is greater than the maximum.
    #[error(
        "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
    )]
    CompactionLags {
        /// min.compaction.lag.ms
        min: i64,
        /// max.compaction.lag.ms
        max: i64,
    },
    /// The topic uses the remote tier, which is disabled on the broker.
    #[error(
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
    )]
    NoRemoteTier,
    /// A tiered topic is compacted.
    #[error(
        "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list."
    )]
    CompactedTier,
    /// The local retention is unlimited, but the total retention is not.
    #[error(
        "Invalid value -1 for configuration local.{key}: Value must not be -1 as {key} value is set as {total}."
    )]
    UnlimitedLocalRetention {
        /// retention.bytes or retention.ms
        key: &'static str,
        /// Its value.
        total: i64,
    },
    /// The local retention is greater than the total retention.
    #[error(
        "Invalid value {local} for configuration local.{key}: Value must not be more than {key} property value: {total}"
    )]
    LocalRetentionAboveTotal {
        /// retention.bytes or retention.ms
        key: &'static str,
        /// Its value.
        total: i64,
        /// The value of its local counterpart.
        local: i64,
    },
    /// Uploads are disabled, and this key differs from its local counterpart.
    #[error(
        "When `remote.log.copy.disable` is set to true, the `local.{0}` and `{0}` must be set to the identical value because there will be no more logs copied to the remote storage."
    )]
    LocalRetentionWithoutCopy(&'static str),
    /// Payloads are validated, but no schema IDs.
    #[error(
        "schema.validation.payload=true requires confluent.value.schema.validation=true or confluent.key.schema.validation=true; change the keys together."
    )]
    PayloadWithoutId,
}

/// Checks the value of one topic key.
///
/// # Errors
/// [`InvalidTopicConfig`] if the key is unknown or the value is invalid.
pub fn validate_topic_config(name: &str, value: &str) -> Result<Value, InvalidTopicConfig> {
    let key = topic_key(name).ok_or_else(|| InvalidTopicConfig::Unknown(name.to_owned()))?;
    Ok(key.parse(value)?)
}

/// Checks all values of a topic, each by itself and in combination. The topic layer of `layers` has the
/// new values.
///
/// # Errors
/// [`InvalidTopicConfig`] for the first error, in alphabetical order of keys.
pub fn validate_topic_configs(layers: &Layers<'_>) -> Result<(), InvalidTopicConfig> {
    for name in layers.topic.keys() {
        if topic_key(name).is_none() {
            return Err(InvalidTopicConfig::Unknown(name.clone()));
        }
    }
    for (name, value) in layers.topic {
        validate_topic_config(name, value)?;
    }
    let config = TopicConfig::resolve(layers);
    let (min, max) = (config.min_compaction_lag_ms, config.max_compaction_lag_ms);
    if min > max {
        return Err(InvalidTopicConfig::CompactionLags { min, max });
    }
    // The default of a backup also applies to topics that these rules exclude.
    if config.remote_storage_enable && layers.topic.contains_key(REMOTE_STORAGE) {
        validate_tiered_topic(layers, &config)?;
    }
    let checks_ids =
        config.confluent_key_schema_validation || config.confluent_value_schema_validation;
    if config.schema_validation_payload && !checks_ids {
        return Err(InvalidTopicConfig::PayloadWithoutId);
    }
    Ok(())
}

/// Kafka's rules for `remote.storage.enable=true`, in its order.
fn validate_tiered_topic(
    layers: &Layers<'_>,
    config: &TopicConfig,
) -> Result<(), InvalidTopicConfig> {
    const SAME_AS_TOTAL: i64 = -2;
    if !layers.is_enabled_at_start("remote.log.storage.system.enable") {
        return Err(InvalidTopicConfig::NoRemoteTier);
    }
    if config.cleanup_policy.compact {
        return Err(InvalidTopicConfig::CompactedTier);
    }
    let limits = [
        ("retention.bytes", config.retention_bytes, config.local_retention_bytes),
        ("retention.ms", config.retention_ms, config.local_retention_ms),
    ];
    for (key, total, local) in limits.into_iter().filter(|(_, total, _)| *total >= 0) {
        if local == -1 {
            return Err(InvalidTopicConfig::UnlimitedLocalRetention { key, total });
        }
        if local > total {
            return Err(InvalidTopicConfig::LocalRetentionAboveTotal { key, total, local });
        }
    }
    for (key, total, local) in limits {
        if config.remote_log_copy_disable && local != SAME_AS_TOTAL && local != total {
            return Err(InvalidTopicConfig::LocalRetentionWithoutCopy(key));
        }
    }
    Ok(())
}

/// `cleanup.policy`. If both are false, all records are retained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Old segments are deleted, by age and size.
    pub delete: bool,
    /// The last record of each key is retained.
    pub compact: bool,
}

/// The compression of stored batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicCompression {
    /// The compression of the producer.
    Producer,
    /// No compression.
    Uncompressed,
    /// gzip at this level; -1 is the default of gzip.
    Gzip(i32),
    /// snappy.
    Snappy,
    /// lz4 at this level.
    Lz4(i32),
    /// zstd at this level.
    Zstd(i32),
}

/// The replicas that acknowledge records before they are on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteCaching {
    /// None: `false`.
    Off,
    /// The leader: `true`.
    Leader,
    /// Leader and followers: `all`.
    All,
}

impl WriteCaching {
    /// The meaning of a value of `write.caching`. An invalid one counts as the default.
    #[must_use]
    pub fn of(value: &str) -> Self {
        match value.trim().to_ascii_lowercase().as_str() {
            "true" => Self::Leader,
            "all" => Self::All,
            _ => Self::Off,
        }
    }
}

/// How records reach the in-sync followers in other racks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrossRackReplication {
    /// Over the connections between the nodes.
    Direct,
    /// Through the object store.
    Store,
}

impl CrossRackReplication {
    /// The key, for topics and for brokers.
    pub const KEY: &str = "cross.rack.replication";

    /// The value that `configs` set, if they have the key. An invalid one counts as the default.
    #[must_use]
    pub fn set_in(configs: &ConfigMap) -> Option<Self> {
        configs.get(Self::KEY).map(|value| Self::of(value))
    }

    fn of(value: &str) -> Self {
        if value.trim() == "store" { Self::Store } else { Self::Direct }
    }
}

/// The kind of record timestamps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampType {
    /// The time at which the producer created the record.
    CreateTime,
    /// The time at which the broker appended the record.
    LogAppendTime,
}

/// The subject under which the schema of a key or value must be registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectNameStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    Topic,
    /// The full name of the record.
    Record,
    /// `TOPIC-NAME`, with the full name of the record.
    TopicRecord,
}

/// The typed effective configuration of a topic. Fields are named after the keys.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "each field is documented in the key table, under its own name")]
pub struct TopicConfig {
    pub cleanup_policy: CleanupPolicy,
    pub compression_type: TopicCompression,
    pub confluent_key_schema_validation: bool,
    pub confluent_key_subject_name_strategy: SubjectNameStrategy,
    pub confluent_value_schema_validation: bool,
    pub confluent_value_subject_name_strategy: SubjectNameStrategy,
    pub cross_rack_replication: CrossRackReplication,
    pub delete_retention_ms: i64,
    pub errors_deadletterqueue_group_enable: bool,
    pub file_delete_delay_ms: i64,
    pub flush_messages: i64,
    pub flush_ms: i64,
    pub index_interval_bytes: i32,
    pub local_retention_bytes: i64,
    pub local_retention_ms: i64,
    pub max_compaction_lag_ms: i64,
    pub max_decompressed_message_bytes: i32,
    pub max_message_bytes: i32,
    pub message_timestamp_after_max_ms: i64,
    pub message_timestamp_before_max_ms: i64,
    pub message_timestamp_type: TimestampType,
    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: i64,
    pub preallocate: bool,
    pub remote_log_copy_disable: bool,
    pub remote_log_delete_on_disable: bool,
    pub remote_storage_enable: bool,
    pub retention_bytes: i64,
    pub retention_ms: i64,
    pub schema_registry_first_id: i32,
    pub schema_registry_managed: bool,
    pub schema_validation_payload: bool,
    pub segment_bytes: i32,
    pub segment_index_bytes: i32,
    pub segment_jitter_ms: i64,
    pub segment_ms: i64,
    pub table: TableConfig,
    pub unclean_leader_election_enable: bool,
    pub write_caching: WriteCaching,
}

impl TopicConfig {
    /// Whether `flush.messages` or `flush.ms` leaves nothing to `write.caching`.
    #[must_use]
    pub fn syncs_each_record(&self) -> bool {
        self.flush_messages <= 1 || self.flush_ms <= 0
    }

    /// The effective configuration for `layers`. An invalid stored value is ignored, so that the topic
    /// remains usable. Only a newer node can have stored one, because values are validated first.
    #[must_use]
    pub fn resolve(layers: &Layers<'_>) -> Self {
        let read = EffectiveValues { layers };
        Self {
            cleanup_policy: read.cleanup_policy(),
            compression_type: read.compression(),
            table: read.table(),
            confluent_key_schema_validation: read.flag("confluent.key.schema.validation"),
            confluent_key_subject_name_strategy: read
                .strategy("confluent.key.subject.name.strategy"),
            confluent_value_schema_validation: read.flag("confluent.value.schema.validation"),
            confluent_value_subject_name_strategy: read
                .strategy("confluent.value.subject.name.strategy"),
            cross_rack_replication: CrossRackReplication::of(&read.text(CrossRackReplication::KEY)),
            delete_retention_ms: read.number("delete.retention.ms"),
            errors_deadletterqueue_group_enable: read.flag("errors.deadletterqueue.group.enable"),
            file_delete_delay_ms: read.number("file.delete.delay.ms"),
            flush_messages: read.number("flush.messages"),
            flush_ms: read.number("flush.ms"),
            index_interval_bytes: read.int("index.interval.bytes"),
            local_retention_bytes: read.number("local.retention.bytes"),
            local_retention_ms: read.number("local.retention.ms"),
            max_compaction_lag_ms: read.number("max.compaction.lag.ms"),
            max_decompressed_message_bytes: read.int("max.decompressed.message.bytes"),
            max_message_bytes: read.int("max.message.bytes"),
            message_timestamp_after_max_ms: read.number("message.timestamp.after.max.ms"),
            message_timestamp_before_max_ms: read.number("message.timestamp.before.max.ms"),
            message_timestamp_type: read.timestamp_type(),
            min_cleanable_dirty_ratio: read.ratio("min.cleanable.dirty.ratio"),
            min_compaction_lag_ms: read.number("min.compaction.lag.ms"),
            preallocate: read.flag("preallocate"),
            remote_log_copy_disable: read.flag("remote.log.copy.disable"),
            remote_log_delete_on_disable: read.flag("remote.log.delete.on.disable"),
            remote_storage_enable: read.flag("remote.storage.enable"),
            retention_bytes: read.number("retention.bytes"),
            retention_ms: read.number("retention.ms"),
            schema_registry_first_id: read.int("schema.registry.first.id"),
            schema_registry_managed: read.flag("schema.registry.managed"),
            schema_validation_payload: read.flag("schema.validation.payload"),
            segment_bytes: read.int("segment.bytes"),
            segment_index_bytes: read.int("segment.index.bytes"),
            segment_jitter_ms: read.number("segment.jitter.ms"),
            segment_ms: read.number("segment.ms"),
            unclean_leader_election_enable: read.flag("unclean.leader.election.enable"),
            write_caching: WriteCaching::of(&read.text("write.caching")),
        }
    }

    /// Every topic key with its effective value for `layers`, as in the responses to CreateTopics and
    /// DescribeConfigs.
    pub fn describe<'a>(
        layers: Layers<'a>,
    ) -> impl Iterator<Item = crate::effective::Effective<'a>> {
        topic_keys().map(move |key| layers.topic_value(key))
    }
}

/// Typed access to effective values. The types in the key table match the calls in
/// [`TopicConfig::resolve`]; a test resolves every key.
struct EffectiveValues<'a> {
    layers: &'a Layers<'a>,
}

impl EffectiveValues<'_> {
    /// The effective value if it is valid; otherwise the value without the topic layer, or the default.
    fn value(&self, name: &str) -> Value {
        let Some(key) = topic_key(name) else {
            unreachable!("{name} is a topic key");
        };
        let effective = self.layers.topic_value(key);
        if let Some(Ok(value)) = effective.value.as_deref().map(|text| key.parse(text)) {
            return value;
        }
        let default = self.without_topic(key).or_else(|| key.default.map(str::to_owned));
        match default.as_deref().map(|text| key.parse(text)) {
            Some(Ok(value)) => value,
            _ => key.default.and_then(|text| key.parse(text).ok()).unwrap_or(Value::Number(0)),
        }
    }

    fn without_topic(&self, key: &'static ConfigKey) -> Option<String> {
        let none = ConfigMap::new();
        let layers = Layers { topic: &none, ..*self.layers };
        layers.topic_value(key).value
    }

    fn number(&self, name: &str) -> i64 {
        match self.value(name) {
            Value::Number(n) => n,
            other => unreachable!("{name} is a number, not {other}"),
        }
    }

    fn int(&self, name: &str) -> i32 {
        // The type is INT, so the value has been checked to be in range.
        i32::try_from(self.number(name)).unwrap_or(i32::MAX)
    }

    fn flag(&self, name: &str) -> bool {
        self.value(name) == Value::Bool(true)
    }

    fn ratio(&self, name: &str) -> f64 {
        match self.value(name) {
            Value::Double(ratio) => ratio,
            other => unreachable!("{name} is a ratio, not {other}"),
        }
    }

    fn text(&self, name: &str) -> String {
        match self.value(name) {
            Value::Text(text) => text,
            other => unreachable!("{name} is a text, not {other}"),
        }
    }

    fn list(&self, name: &str) -> Vec<String> {
        let Value::List(list) = self.value(name) else {
            unreachable!("{name} is a list");
        };
        list
    }

    fn cleanup_policy(&self) -> CleanupPolicy {
        let list = self.list("cleanup.policy");
        let has = |policy: &str| list.iter().any(|element| element == policy);
        CleanupPolicy { delete: has("delete"), compact: has("compact") }
    }

    fn compression(&self) -> TopicCompression {
        match self.text("compression.type").as_str() {
            "uncompressed" => TopicCompression::Uncompressed,
            "gzip" => TopicCompression::Gzip(self.int("compression.gzip.level")),
            "snappy" => TopicCompression::Snappy,
            "lz4" => TopicCompression::Lz4(self.int("compression.lz4.level")),
            "zstd" => TopicCompression::Zstd(self.int("compression.zstd.level")),
            _ => TopicCompression::Producer,
        }
    }

    fn table(&self) -> TableConfig {
        let by_policy =
            if self.cleanup_policy().compact { TableMode::Latest } else { TableMode::Append };
        TableConfig {
            enable: self.flag("table.enable"),
            mode: TableMode::named(&self.text("table.mode")).unwrap_or(by_policy),
            partition_by: TablePartitioning::parse(&self.text("table.partition.by"))
                .unwrap_or_default(),
            value_format: TableValueFormat::parse(&self.text("table.value.format"))
                .unwrap_or_default(),
            commit_interval_ms: self.number("table.commit.interval.ms"),
            retention_ms: self.number("table.retention.ms"),
            history_ms: self.number("table.history.ms"),
            error_percent_max: self.ratio("table.error.percent.max"),
            accepted_columns: self.list("table.accepted.columns"),
        }
    }

    fn strategy(&self, name: &str) -> SubjectNameStrategy {
        match self.text(name).rsplit('.').next() {
            Some("RecordNameStrategy") => SubjectNameStrategy::Record,
            Some("TopicRecordNameStrategy") => SubjectNameStrategy::TopicRecord,
            _ => SubjectNameStrategy::Topic,
        }
    }

    fn timestamp_type(&self) -> TimestampType {
        match self.text("message.timestamp.type").as_str() {
            "LogAppendTime" => TimestampType::LogAppendTime,
            _ => TimestampType::CreateTime,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(values: &[(&str, &str)]) -> ConfigMap {
        values.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    fn check(values: &[(&str, &str)]) -> Result<(), String> {
        let topic = map(values);
        let layers = Layers { topic: &topic, ..Layers::defaults() };
        validate_topic_configs(&layers).map_err(|invalid| invalid.to_string())
    }

    #[test]
    fn defaults_are_those_of_kafka() {
        let config = TopicConfig::resolve(&Layers::defaults());
        assert_eq!(config.cleanup_policy, CleanupPolicy { delete: true, compact: false });
        assert_eq!(config.compression_type, TopicCompression::Producer);
        assert_eq!(config.retention_ms, 604_800_000);
        assert_eq!(config.segment_ms, 604_800_000);
        assert_eq!(config.max_message_bytes, 1_048_588);
        assert_eq!(config.message_timestamp_type, TimestampType::CreateTime);
        assert_eq!(config.write_caching, WriteCaching::Off);
    }

    #[test]
    fn values_have_the_types_of_their_keys() {
        let topic = map(&[
            ("cleanup.policy", "compact, delete"),
            ("compression.type", "zstd"),
            ("compression.zstd.level", "7"),
            ("message.timestamp.type", "LogAppendTime"),
            ("min.cleanable.dirty.ratio", "0.25"),
            ("write.caching", " TRUE "),
        ]);
        let config = TopicConfig::resolve(&Layers { topic: &topic, ..Layers::defaults() });
        assert_eq!(config.cleanup_policy, CleanupPolicy { delete: true, compact: true });
        assert_eq!(config.compression_type, TopicCompression::Zstd(7));
        assert_eq!(config.message_timestamp_type, TimestampType::LogAppendTime);
        assert_eq!(config.write_caching, WriteCaching::Leader);
        assert!((config.min_cleanable_dirty_ratio - 0.25).abs() < 1e-9);
    }

    #[test]
    fn an_invalid_stored_value_is_ignored() {
        let topic = map(&[("segment.bytes", "7"), ("cleanup.policy", "shred")]);
        let static_broker = map(&[("log.segment.bytes", "2097152")]);
        let layers = Layers { topic: &topic, static_broker: &static_broker, ..Layers::defaults() };
        let config = TopicConfig::resolve(&layers);
        assert_eq!(config.segment_bytes, 2_097_152);
        assert!(config.cleanup_policy.delete);
    }

    #[test]
    fn values_are_validated_in_combination() {
        assert_eq!(check(&[("foo.bar", "1")]), Err("Unknown topic config name: foo.bar".into()));
        assert_eq!(
            check(&[("min.compaction.lag.ms", "100"), ("max.compaction.lag.ms", "50")]),
            Err("conflict topic config setting min.compaction.lag.ms (100) > max.compaction.lag.ms (50)"
                .into())
        );
        assert!(check(&[("remote.storage.enable", "true")]).unwrap_err().starts_with("Tiered"));
        assert_eq!(check(&[("min.compaction.lag.ms", "50")]), Ok(()));
        let payload = ("schema.validation.payload", "true");
        assert!(check(&[payload]).unwrap_err().contains("change the keys together"));
        assert_eq!(check(&[payload, ("confluent.key.schema.validation", "true")]), Ok(()));
    }

    #[test]
    fn the_rules_of_tiered_topics_apply_only_if_the_topic_asks_for_the_tier() {
        let static_broker = map(&[
            ("remote.log.storage.system.enable", "true"),
            ("remote.log.backup.enable", "true"),
        ]);
        let error = |text: &str| {
            let values: Vec<_> = text.split(' ').filter_map(|one| one.split_once('=')).collect();
            let topic = map(&values);
            let layers =
                Layers { topic: &topic, static_broker: &static_broker, ..Layers::defaults() };
            validate_topic_configs(&layers).err().map(|invalid| invalid.to_string())
        };
        for (values, message) in [
            ("cleanup.policy=", None),
            ("retention.ms=5 local.retention.ms=5 local.retention.bytes=9", None),
            ("retention.ms=-1 local.retention.ms=-1 remote.log.copy.disable=true", None),
            (
                "cleanup.policy=compact,delete",
                Some("only supports topics with cleanup.policy=delete"),
            ),
            ("local.retention.ms=-1", Some("not be -1 as retention.ms value is set as 604800000.")),
            (
                "retention.bytes=5 local.retention.bytes=6",
                Some("6 for configuration local.retention.bytes: Value must not be more than"),
            ),
            (
                "local.retention.ms=5 remote.log.copy.disable=true",
                Some("the `local.retention.ms` and `retention.ms` must be set to the identical"),
            ),
        ] {
            assert_eq!(error(values), None);
            match (error(&format!("remote.storage.enable=true {values}")), message) {
                (Some(error), Some(message)) => assert!(error.contains(message), "{error}"),
                (error, message) => assert_eq!(error.as_deref(), message, "{values}"),
            }
        }
    }

    #[test]
    fn every_topic_key_is_described() {
        let described: Vec<_> = TopicConfig::describe(Layers::defaults()).collect();
        assert_eq!(described.len(), topic_keys().count());
        assert!(described.iter().all(|effective| effective.value.is_some()));
    }
}
