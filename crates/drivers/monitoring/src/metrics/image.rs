//! Partition and broker metrics, computed from the committed metadata image at the first scrape after a change.
//!
//! A broker counts the partitions that it leads. The active controller counts partitions without a leader. A
//! sum over all nodes therefore counts each partition once.

use std::fmt;
use std::sync::Arc;

use chronik_config_keys::ConfigMap;
use chronik_metadata::{BatchId, DefaultMinIsr, MetadataImage, Partition, min_isr};
use chronik_raft::MetadataNode;
use chronik_types::BrokerId;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

/// Computes the metrics at each scrape.
pub(crate) struct ImageMetrics {
    pub metadata: MetadataNode,
    pub node_id: BrokerId,
    pub static_configs: Arc<ConfigMap>,
    /// The last counts, with their image and whether this node was the active controller.
    pub counted: Mutex<Option<(BatchId, bool, Counts)>>,
}

/// Numbers of partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    led: i64,
    under_replicated: i64,
    under_min_isr: i64,
    offline: i64,
}

impl fmt::Debug for ImageMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ImageMetrics")
    }
}

impl Collector for ImageMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let image = self.metadata.image();
        let controls = self.metadata.leads(self.metadata.leadership());
        let mut counted = self.counted.lock();
        let counts = match *counted {
            Some((batch, role, counts)) if (batch, role) == (image.last_batch(), controls) => {
                counts
            }
            _ => count(&image, self.node_id, controls, &self.static_configs),
        };
        *counted = Some((image.last_batch(), controls, counts));
        let active = image.brokers().filter(|broker| broker.is_active()).count();
        let registered = image.brokers().count();
        let of = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
        let gauges = [
            ("partitions_led", "Partitions led by this broker", counts.led),
            (
                "under_replicated_partitions",
                "Partitions led by this broker with replicas that are not in sync",
                counts.under_replicated,
            ),
            (
                "under_min_isr_partitions",
                "Partitions led by this broker with fewer in-sync replicas than min.insync.replicas",
                counts.under_min_isr,
            ),
            ("offline_partitions", "Partitions without a leader", counts.offline),
            ("brokers_registered", "Registered brokers", of(registered)),
            ("brokers_active", "Brokers that are neither fenced nor shutting down", of(active)),
            ("roles", "Roles in the cluster", of(image.acls().roles().len())),
            ("role_members", "Members of all roles", of(image.acls().roles().member_count())),
        ];
        for (name, help, value) in gauges {
            let gauge = ConstGauge::new(value);
            let metric = encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
            gauge.encode(metric)?;
        }
        Ok(())
    }
}

fn count(
    image: &MetadataImage,
    node: BrokerId,
    controls: bool,
    static_configs: &ConfigMap,
) -> Counts {
    let configured = DefaultMinIsr::new(image, node, static_configs);
    let mut counts = Counts::default();
    for topic in image.topics() {
        let min_isr = configured.of(topic);
        for (_, partition) in topic.partitions.iter() {
            counts.add(partition, node, controls, min_isr::minimum(min_isr, partition));
        }
    }
    counts
}

impl Counts {
    fn add(&mut self, partition: &Partition, node: BrokerId, controls: bool, min_isr: usize) {
        if controls && !partition.has_leader() {
            self.offline += 1;
        }
        if partition.leader != node {
            return;
        }
        self.led += 1;
        self.under_replicated += i64::from(partition.isr.len() < partition.replicas.len());
        self.under_min_isr += i64::from(partition.isr.len() < min_isr);
    }
}

#[cfg(test)]
mod tests {
    use chronik_metadata::BrokerList;
    use chronik_types::MinIsr;

    use super::*;

    fn partition(replicas: &[i32], isr: &[i32]) -> Partition {
        Partition::new(BrokerList::from(replicas), BrokerList::from(isr))
    }

    #[test]
    fn leader_counts_its_partitions_and_controller_counts_offline_partitions() {
        let partitions = [
            partition(&[1, 2, 3], &[1, 2, 3]),
            partition(&[1, 2, 3], &[1, 2]),
            partition(&[1, 2, 3], &[1]),
            // A partition with one replica is not under the minimum.
            partition(&[1], &[1]),
            partition(&[2, 3], &[2]),
            partition(&[2, 3], &[]),
        ];
        let count = |node, controls| {
            let mut counts = Counts::default();
            for partition in &partitions {
                let min_isr = min_isr::minimum(MinIsr::Set(2), partition);
                counts.add(partition, BrokerId(node), controls, min_isr);
            }
            (counts.led, counts.under_replicated, counts.under_min_isr, counts.offline)
        };
        assert_eq!(count(1, false), (4, 2, 1, 0));
        assert_eq!(count(2, true), (1, 1, 1, 1));
        assert_eq!(count(3, false), (0, 0, 0, 0));
    }
}
