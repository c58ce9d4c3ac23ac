//! Ids of topics, partitions, brokers and producers.

use std::fmt;

use crate::Uuid;

/// The index of a partition within its topic, from 0.
pub type PartitionId = i32;

/// The id of a topic. A topic that is deleted and created again has a new id (KIP-516).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// All zeros, which the Kafka protocol uses for "no topic id".
    pub const ZERO: Self = Self(Uuid::ZERO);
    /// The fixed id of `__chronik_metadata`, equal to that of Kafka's `__cluster_metadata`.
    pub const METADATA: Self = Self(Uuid([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]));

    /// Whether this is [`TopicId::ZERO`].
    #[must_use]
    pub fn is_zero(self) -> bool {
        self == Self::ZERO
    }
}

impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a data directory, generated at its first use (KIP-858).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryId(pub Uuid);

/// A partition, identified by topic id and partition index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition index.
    pub partition: PartitionId,
}

impl TopicPartition {
    /// `__chronik_metadata`, partition 0.
    pub const METADATA: Self = Self { topic_id: TopicId::METADATA, partition: 0 };
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic_id, self.partition)
    }
}

/// The id of a node (`node.id`), configured by the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerId(pub i32);

impl BrokerId {
    /// -1, which the Kafka protocol uses for "no broker".
    pub const NONE: Self = Self(-1);
}

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a producer. The controller allocates ids in blocks and never reuses them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProducerId(pub i64);

impl ProducerId {
    /// -1, which the Kafka protocol uses for a producer without idempotence.
    pub const NONE: Self = Self(-1);
    /// The lowest ID of all cluster ranges. Kafka and earlier releases count from 0, and stay below it.
    pub const CLUSTER_RANGES_START: Self = Self(1 << 44);

    /// Whether the ID is from the random range of one cluster. Any cluster can have assigned a lower one.
    #[must_use]
    pub fn is_in_cluster_range(self) -> bool {
        self >= Self::CLUSTER_RANGES_START
    }
}

impl fmt::Display for ProducerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
