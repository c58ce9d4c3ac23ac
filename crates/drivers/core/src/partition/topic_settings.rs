//! Settings of a topic's partitions, resolved from its effective configuration once per change.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys as keys;
use chronik_config_keys::{ConfigMap, Layers, TopicConfig};
use chronik_controller::is_internal;
use chronik_log::{LogConfig, WriteCaching};
use chronik_metadata::{ConfigResource, DefaultMinIsr, MetadataImage, Topic};
use chronik_protocol::batch::TimestampType;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::validate::{BatchRules, TopicCompression};
use chronik_types::internal_topics::SHARE_GROUP_STATE;
use chronik_types::{BrokerId, MinIsr, Timestamp, TopicId};
use parking_lot::RwLock;

use crate::feature::FeatureList;
use crate::mutations;
use crate::node::options::Options;
use crate::partition::cached_topics::CachedTopics;
use crate::partition::mode::TopicMode;
use crate::replication::quota::ThrottledReplicas;

/// The settings of one topic; shared by its partitions.
#[derive(Debug)]
pub struct TopicSettings {
    pub log: Arc<LogConfig>,
    /// The effective configuration.
    pub config: TopicConfig,
    pub min_isr: MinIsr,
    /// Whether only brokers write to the topic.
    pub internal: bool,
    pub mode: TopicMode,
    /// The replicas whose replication is throttled.
    pub throttled: ThrottledReplicas,
    /// The maximum decompressed size of the records of one batch.
    decompressed_batch_max_bytes: usize,
}

impl TopicSettings {
    fn new(
        config: TopicConfig,
        min_isr: MinIsr,
        internal: bool,
        mode: TopicMode,
        throttled: ThrottledReplicas,
        producer_id_expiration_ms: i64,
        decompressed_batch_max_bytes: usize,
    ) -> Self {
        let bytes = |n: i32| u64::try_from(n).unwrap_or(0);
        let is_local = !mode.has_older_records;
        let compacts = config.cleanup_policy.compact && is_local;
        let log = LogConfig {
            segment_bytes: bytes(config.segment_bytes),
            // The active segment cannot be compacted.
            segment_ms: match compacts {
                true => config.segment_ms.min(config.max_compaction_lag_ms),
                false => config.segment_ms,
            },
            segment_jitter_ms: config.segment_jitter_ms,
            index_interval_bytes: bytes(config.index_interval_bytes),
            segment_index_bytes: bytes(config.segment_index_bytes),
            retention_ms: config.retention_ms,
            retention_bytes: config.retention_bytes,

            cleanup_delete: config.cleanup_policy.delete
                && is_local
                && (!mode.is_copy || mutations::retain_while_copying()),
            cleanup_compact: compacts,
            min_cleanable_ratio: config.min_cleanable_dirty_ratio,
            min_compaction_lag_ms: config.min_compaction_lag_ms,
            max_compaction_lag_ms: config.max_compaction_lag_ms,
            delete_retention_ms: config.delete_retention_ms,
            is_coordinator_log: internal,
            has_reader: mode.has_reader && is_local,
            max_message_bytes: usize::try_from(config.max_message_bytes).unwrap_or(0),
            write_caching: match config.write_caching {
                keys::WriteCaching::Off => WriteCaching::Off,
                keys::WriteCaching::Leader => WriteCaching::Leader,
                keys::WriteCaching::All => WriteCaching::All,
            },
            flush_messages: config.flush_messages,
            flush_time: Duration::from_millis(u64::try_from(config.flush_ms).unwrap_or(0)),
            producer_id_expiration_ms,
            file_delete_delay_ms: config.file_delete_delay_ms,
        };

        Self {
            log: Arc::new(log),
            config,
            min_isr,
            internal,
            mode,
            throttled,
            decompressed_batch_max_bytes,
        }
    }

    /// The rules for a batch from a client.
    pub fn rules(&self, now: Timestamp, produce_version: i16) -> BatchRules {
        let size = |n: i32| usize::try_from(n).unwrap_or(0);
        let max_message_bytes = size(self.config.max_message_bytes);
        BatchRules {
            now,
            timestamp_type: match self.config.message_timestamp_type {
                keys::TimestampType::CreateTime => TimestampType::CreateTime,
                keys::TimestampType::LogAppendTime => TimestampType::LogAppendTime,
            },
            before_max_ms: self.config.message_timestamp_before_max_ms,
            after_max_ms: self.config.message_timestamp_after_max_ms,
            compression: compression(self.config.compression_type),
            max_message_bytes,
            segment_bytes: size(self.config.segment_bytes),
            compacted: self.config.cleanup_policy.compact,
            client: true,
            produce_version,
            max_decompressed_bytes: self.decompressed_batch_max_bytes,
            max_record_bytes: size(self.config.max_decompressed_message_bytes),
        }
    }
}

fn compression(config: keys::TopicCompression) -> TopicCompression {
    let (codec, level) = match config {
        keys::TopicCompression::Producer => return TopicCompression::Producer,
        keys::TopicCompression::Uncompressed => (CompressionType::None, None),
        keys::TopicCompression::Gzip(level) => {
            (CompressionType::Gzip, (level != -1).then_some(level))
        }
        keys::TopicCompression::Snappy => (CompressionType::Snappy, None),
        keys::TopicCompression::Lz4(level) => (CompressionType::Lz4, Some(level)),
        keys::TopicCompression::Zstd(level) => (CompressionType::Zstd, Some(level)),
    };
    TopicCompression::Fixed { codec, level }
}

/// Resolver of topic settings. It caches them, so that the partitions of a topic share one instance.
pub struct SettingsSource {
    node_id: BrokerId,
    static_broker: Arc<ConfigMap>,
    producer_id_expiration_ms: i64,
    decompressed_batch_max_bytes: usize,
    pub(super) features: FeatureList,
    pub(super) cached_topics: CachedTopics,
    cache: RwLock<HashMap<TopicId, Arc<TopicSettings>>>,
}

impl SettingsSource {
    pub fn new(options: &Options, features: FeatureList) -> Self {
        Self {
            node_id: options.node_id,
            static_broker: Arc::clone(&options.static_configs),
            producer_id_expiration_ms: options.producer_id_expiration_ms,
            decompressed_batch_max_bytes: options.decompressed_batch_max_bytes,
            features,
            cached_topics: CachedTopics::default(),
            cache: RwLock::default(),
        }
    }

    fn mode(&self, image: &MetadataImage, topic: &Topic, config: &TopicConfig) -> TopicMode {
        let mut mode = TopicMode::default();
        self.features
            .iter()
            .for_each(|feature| feature.set_topic_mode(image, topic, config, &mut mode));
        mode
    }

    /// The settings of `topic`.
    pub fn of(&self, image: &MetadataImage, topic: &Topic) -> Arc<TopicSettings> {
        if let Some(settings) = self.cache.read().get(&topic.id)
            && settings.mode == self.mode(image, topic, &settings.config)
        {
            return Arc::clone(settings);
        }
        self.renew(image, topic)
    }

    /// The settings of `topic`, resolved again because its configuration may have changed.
    pub fn renew(&self, image: &MetadataImage, topic: &Topic) -> Arc<TopicSettings> {
        let layers = Layers {
            topic: &topic.configs,
            dynamic_broker: &image.configs(&ConfigResource::Broker(self.node_id)),
            dynamic_default: &image.configs(&ConfigResource::DefaultBroker),
            static_broker: &self.static_broker,
        };
        let mut config = TopicConfig::resolve(&layers);
        if *topic.name == *SHARE_GROUP_STATE {
            // Only the coordinator knows which records it needs, so the configuration must not remove any.
            config.cleanup_policy.compact = mutations::compact_share_state();
            config.cleanup_policy.delete = true;
            (config.retention_ms, config.retention_bytes) = (-1, -1);
        }
        let internal = is_internal(&topic.name);
        let may_cache = match config.write_caching {
            keys::WriteCaching::Off => false,
            _ if config.syncs_each_record() => false,
            // Records of internal topics and schemas are never acknowledged before they are durable.
            _ if internal || config.schema_registry_managed => false,
            _ => self.cached_topics.request(topic.id),
        };
        if !may_cache {
            config.write_caching = keys::WriteCaching::Off;
        }
        // The default of the cluster must not make each commit of an offset or a schema wait for the store.
        if internal || config.schema_registry_managed {
            config.cross_rack_replication = keys::CrossRackReplication::Direct;
        }
        let dynamic = [layers.dynamic_broker, layers.dynamic_default];
        let expiration = dynamic.iter().find_map(|layer| layer.get("producer.id.expiration.ms"));
        let expiration = expiration.and_then(|text| text.trim().parse().ok());
        let mode = self.mode(image, topic, &config);
        let settings = TopicSettings::new(
            config,
            DefaultMinIsr::new(image, self.node_id, &self.static_broker).of(topic),
            internal,
            mode,
            ThrottledReplicas::new(topic),
            expiration.unwrap_or(self.producer_id_expiration_ms),
            self.decompressed_batch_max_bytes,
        );
        let settings = Arc::new(settings);
        self.cache.write().insert(topic.id, Arc::clone(&settings));
        settings
    }

    /// Clears the cache after a change of the broker's defaults.
    pub fn forget_all(&self) {
        self.cache.write().clear();
    }

    /// Removes the topics that `image` lacks, if the cache has more than twice as many topics as `image`. The cost
    /// for each removed topic is therefore constant.
    pub fn prune(&self, image: &MetadataImage) {
        let mut cache = self.cache.write();
        if cache.len() > 2 * image.topic_count() {
            cache.retain(|topic, _| image.topic(*topic).is_some());
            cache.shrink_to_fit();
        }
    }

    /// Removes a deleted topic from the cache.
    pub fn forget(&self, topic: TopicId) {
        let mut cache = self.cache.write();
        cache.remove(&topic);
        let needed = 2 * cache.len();
        cache.shrink_to(needed);
    }
}
