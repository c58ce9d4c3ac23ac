//! Metadata image: all metadata of the cluster up to an offset of the metadata log.
//!
//! **Invariants**
//! - `by_name` contains exactly the topics of `topics`, and `by_metric_name` those whose name contains
//!   '.' or '_';
//! - the counters only increase;
//! - only replay changes an image.

mod brokers;
mod configs;
mod console_sessions;
mod deleted_topics;
mod group_features;
mod mirrors;
mod partition;
mod scram;
mod tables;
mod tiers;
mod topics;

use std::sync::Arc;

use chronik_security::acl::AclIndex;
use chronik_security::quota::QuotaIndex;
use chronik_security::sasl::ScramCredential;
use chronik_types::{BrokerId, PartitionId, ProducerId, TopicId, TopicPartition};
use imbl::OrdMap;

use crate::record::QuorumRecovery;

pub use brokers::{
    BrokerRegistration, DiskSpeed, FeatureRange, InternalEndpoint, Listener, StorageHealth,
};
pub(crate) use configs::empty_configs;
pub use configs::{ConfigMap, ConfigResource};
pub use console_sessions::ConsoleSessions;
pub use deleted_topics::DeletedTopic;
pub use group_features::GroupFeature;
pub use mirrors::{Mirror, TopicMirror};
pub use partition::{BrokerList, Partition, PartitionExtra};
pub use scram::ScramUser;
pub(crate) use scram::to_record as scram_record;
pub use tables::Table;
pub use topics::{Partitions, Topic};

/// Identifies a [`MetadataBatch`](crate::MetadataBatch).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchId {
    /// The Raft term.
    pub term: u64,
    /// The number of the batch in the term.
    pub sequence: u64,
}

/// A block of producer ids that is allocated to one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdBlock {
    /// The first producer id.
    pub first: ProducerId,
    /// The number of producer ids.
    pub len: i32,
}

/// All metadata of the cluster. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetadataImage {
    pub(crate) cluster_id: Option<Arc<str>>,
    pub(crate) topics: OrdMap<TopicId, Arc<Topic>>,
    pub(crate) by_name: OrdMap<Arc<str>, TopicId>,
    /// Topics whose name contains '.' or '_', by the name with '.' replaced by '_'. Kafka rejects
    /// topics with equal metric names.
    pub(crate) by_metric_name: OrdMap<Arc<str>, TopicId>,
    pub(crate) brokers: OrdMap<BrokerId, Arc<BrokerRegistration>>,
    /// Configuration of all resources except topics; see [`Topic::configs`].
    pub(crate) configs: OrdMap<ConfigResource, Arc<ConfigMap>>,
    /// See [`crate::record::AppliedDefault`].
    pub(crate) applied_defaults: OrdMap<String, u64>,
    pub(crate) features: OrdMap<Arc<str>, i16>,
    pub(crate) scram: OrdMap<ScramUser, Arc<ScramCredential>>,
    /// The indexes are large values that rarely change, and images are cloned for each commit.
    pub(crate) acls: Arc<AclIndex>,
    pub(crate) quotas: Arc<QuotaIndex>,
    /// See [`Self::unknown_user_key`].
    pub(crate) unknown_user_key: Arc<[u8]>,
    pub(crate) recovery: Option<Arc<QuorumRecovery>>,
    pub(crate) mirrors: OrdMap<String, Mirror>,
    pub(crate) tiers: Arc<tiers::Tiers>,
    pub(crate) tables: Arc<tables::Tables>,
    pub(crate) console_sessions: ConsoleSessions,
    pub(crate) next_producer_id: i64,
    pub(crate) next_broker_epoch: i64,
    pub(crate) partition_count: usize,
    pub(crate) last_batch: BatchId,
}

impl MetadataImage {
    /// The cluster id; `None` before the first active controller has set it.
    #[must_use]
    pub fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    /// The topic with this id.
    #[must_use]
    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(&id)
    }

    /// The topic with this name.
    #[must_use]
    pub fn topic_named(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(self.by_name.get(name)?)
    }

    /// The topic whose name equals `name` after replacing '.' by '_'. Finds only names that contain
    /// one of the two characters.
    #[must_use]
    pub fn topic_colliding_with(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(self.by_metric_name.get(metric_name(name)?.as_str())?)
    }

    /// The topics whose names differ from `name` only in case. Visits all topics.
    pub fn topics_in_other_case(&self, name: &str) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics()
            .filter(move |topic| topic.name.eq_ignore_ascii_case(name) && *topic.name != *name)
    }

    /// All topics, ordered by id.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.values()
    }

    /// All topics, ordered by name.
    pub fn topics_by_name(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.values().filter_map(|id| self.topics.get(id))
    }

    /// The number of topics.
    #[must_use]
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// The number of partitions of all topics.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// The partition with this topic id and index.
    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> Option<&Partition> {
        self.topics.get(&partition.topic_id)?.partitions.get(partition.partition)
    }

    /// All partitions, ordered by topic id and partition index.
    pub fn partitions(&self) -> impl Iterator<Item = (&Arc<Topic>, PartitionId, &Partition)> {
        self.topics.values().flat_map(|topic| {
            topic.partitions.iter().map(move |(number, partition)| (topic, number, partition))
        })
    }

    /// The registration of a broker, including fenced ones.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// All registered brokers, ordered by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    /// Whether a broker can be a leader and an in-sync replica.
    #[must_use]
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.is_active())
    }

    /// Whether a broker is active and can store more records, so that it can join in-sync sets.
    #[must_use]
    pub fn accepts_records(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.accepts_records())
    }

    /// The leader to which clients are sent. A partition with one replica keeps its leader while that is down.
    #[must_use]
    pub fn active_leader(&self, partition: &Partition) -> Option<BrokerId> {
        Some(partition.leader).filter(|leader| self.is_active(*leader))
    }

    /// Whether all data directories of a broker are cordoned.
    #[must_use]
    pub fn is_cordoned(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.cordoned)
    }

    /// The recoveries from the loss of the quorum; `None` if there was none.
    #[must_use]
    pub fn quorum_recovery(&self) -> Option<&QuorumRecovery> {
        self.recovery.as_deref()
    }

    /// The dynamic configuration of a resource; empty if the resource does not exist.
    #[must_use]
    pub fn configs(&self, resource: &ConfigResource) -> Arc<ConfigMap> {
        let configs = match resource {
            ConfigResource::Topic(name) => self.topic_named(name).map(|topic| &topic.configs),
            other => self.configs.get(other),
        };
        configs.cloned().unwrap_or_else(empty_configs)
    }

    /// All resources except topics that have dynamic configuration.
    pub fn configured_resources(&self) -> impl Iterator<Item = (&ConfigResource, &Arc<ConfigMap>)> {
        self.configs.iter()
    }

    /// The values that the controller has taken from the files of the nodes; see [`crate::record::AppliedDefault`].
    pub fn applied_defaults(&self) -> impl Iterator<Item = (&str, u64)> {
        self.applied_defaults.iter().map(|(name, value)| (name.as_str(), *value))
    }

    /// One of these values.
    #[must_use]
    pub fn applied_default(&self, name: &str) -> Option<usize> {
        usize::try_from(*self.applied_defaults.get(name)?).ok()
    }

    /// The finalized level of a feature; `None` if the feature is disabled.
    #[must_use]
    pub fn feature(&self, name: &str) -> Option<i16> {
        self.features.get(name).copied()
    }

    /// All features with their finalized levels, ordered by name.
    pub fn features(&self) -> impl Iterator<Item = (&str, i16)> {
        self.features.iter().map(|(name, level)| (name.as_ref(), *level))
    }

    /// The access control entries.
    #[must_use]
    pub fn acls(&self) -> &AclIndex {
        &self.acls
    }

    /// The quotas of users, client IDs and addresses.
    #[must_use]
    pub fn quotas(&self) -> &QuotaIndex {
        &self.quotas
    }

    /// The first producer id that is not allocated.
    #[must_use]
    pub fn next_producer_id(&self) -> ProducerId {
        ProducerId(self.next_producer_id)
    }

    /// The broker epoch of the next registration.
    #[must_use]
    pub fn next_broker_epoch(&self) -> i64 {
        self.next_broker_epoch
    }

    /// The last applied batch.
    #[must_use]
    pub fn last_batch(&self) -> BatchId {
        self.last_batch
    }
}

/// The name with '.' replaced by '_'; `None` if it contains neither.
pub(crate) fn metric_name(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}
