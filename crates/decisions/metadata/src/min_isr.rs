//! The minimum of in-sync replicas: `min.insync.replicas`, limited by the replicas of the partition.
//!
//! Below the minimum, a leader does not advance the high watermark, and the controller therefore keeps replicas that
//! leave the in-sync set eligible. Both take the limit from here: a leader with a lower minimum than the controller
//! would acknowledge records that an eligible replica lacks.

use chronik_types::{BrokerId, MinIsr};

use crate::{ConfigMap, ConfigResource, MetadataImage, Partition, SlowReplicas, Topic};

/// The feature that enables eligible leader replicas.
pub const ELR_FEATURE: &str = "eligible.leader.replicas.version";

/// `min.insync.replicas` of the topics that do not set it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DefaultMinIsr(pub MinIsr);

impl DefaultMinIsr {
    /// The default on the node with this configuration file.
    #[must_use]
    pub fn new(image: &MetadataImage, node: BrokerId, file: &ConfigMap) -> Self {
        let of_cluster = set_in(&image.configs(&ConfigResource::DefaultBroker));

        // With eligible leader replicas, all nodes need the same value. A file then counts only through the value
        // that the controller stores for the cluster.
        let value = if image.feature(ELR_FEATURE) > Some(0) {
            of_cluster
        } else {
            let of_node = set_in(&image.configs(&ConfigResource::Broker(node)));
            of_node.or(of_cluster).or_else(|| set_in(file))
        };
        value.map_or_else(|| Self::built_in(image), Self)
    }

    /// The default where nothing sets the key.
    #[must_use]
    pub fn built_in(image: &MetadataImage) -> Self {
        Self(if image.has_current_level() { MinIsr::Unset } else { MinIsr::Set(1) })
    }

    /// The setting of a topic.
    #[must_use]
    pub fn of(self, topic: &Topic) -> MinIsr {
        set_in(&topic.configs).unwrap_or(self.0)
    }
}

fn set_in(configs: &ConfigMap) -> Option<MinIsr> {
    configs.get(MinIsr::KEY)?.trim().parse().ok().map(MinIsr::Set)
}

/// The highest minimum of a partition with these replicas, which include the `adding` ones. Those do not count: a
/// partition with fewer replicas than the setting would reject `acks=all` until a new replica is in sync.
#[must_use]
pub fn limit(replicas: &[BrokerId], adding: &[BrokerId]) -> usize {
    replicas.len().saturating_sub(adding.len()).max(1)
}

/// The number of in-sync replicas that `acks=all` needs, if `min.insync.replicas` is `configured`.
#[must_use]
pub fn minimum(configured: MinIsr, partition: &Partition) -> usize {
    configured.of(limit(&partition.replicas, partition.adding_replicas()))
}

/// As [`minimum`], raised by [`SlowReplicas::min_isr`]. With fewer in-sync replicas, the leader rejects `acks=all`.
#[must_use]
pub fn required(configured: MinIsr, image: &MetadataImage, partition: &Partition) -> usize {
    minimum(configured.at_least(SlowReplicas::of(image, partition).min_isr), partition)
}
