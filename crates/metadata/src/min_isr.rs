//! The minimum of in-sync replicas: `min.insync.replicas`, limited by the replicas of the partition.
//!
//! Below the minimum, a leader does not advance the high watermark, and the controller therefore keeps replicas that
//! leave the in-sync set eligible. Both take the limit from here: a leader with a lower minimum than the controller
//! would acknowledge records that an eligible replica lacks.

use chronik_types::BrokerId;

use crate::{MAINTENANCE_LEVEL, MetadataImage, Partition, RECORD_VERSION, SlowReplicas};

/// The replicas that limit `min.insync.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MinIsrRule {
    /// All, as in Kafka. A partition with fewer replicas than the setting rejects `acks=all` during a reassignment.
    AllReplicas,
    /// Those from before the current reassignment.
    WithoutAddingReplicas,
}

impl MinIsrRule {
    /// The rule of a cluster.
    #[must_use]
    pub fn of(image: &MetadataImage) -> Self {
        if image.feature(RECORD_VERSION) >= Some(MAINTENANCE_LEVEL) {
            Self::WithoutAddingReplicas
        } else {
            Self::AllReplicas
        }
    }

    /// The highest minimum of a partition with these replicas, which include the `adding` ones.
    #[must_use]
    pub fn limit(self, replicas: &[BrokerId], adding: &[BrokerId]) -> usize {
        match self {
            Self::AllReplicas => replicas.len(),
            Self::WithoutAddingReplicas => replicas.len().saturating_sub(adding.len()).max(1),
        }
    }

    /// The number of in-sync replicas that `acks=all` needs, if `min.insync.replicas` is `configured`.
    #[must_use]
    pub fn minimum(self, configured: usize, partition: &Partition) -> usize {
        configured.min(self.limit(&partition.replicas, partition.adding_replicas()))
    }

    /// As [`MinIsrRule::minimum`], raised by [`SlowReplicas::min_isr`]. With fewer in-sync replicas, the leader rejects
    /// `acks=all`.
    #[must_use]
    pub fn required(
        self,
        configured: usize,
        image: &MetadataImage,
        partition: &Partition,
    ) -> usize {
        self.minimum(configured.max(SlowReplicas::of(image, partition).min_isr), partition)
    }

    /// Whether a partition would reject `acks=all` until a new replica is in sync.
    #[must_use]
    pub fn blocks_writes_during_move(self, configured: usize, partition: &Partition) -> bool {
        self == Self::AllReplicas && partition.replicas.len() < configured
    }
}
