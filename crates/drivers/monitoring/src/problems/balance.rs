//! The problem of an uneven cluster. It is reported only if a rebalance would move replicas. Pure.

use std::collections::BTreeMap;

use chronik_core::problem::Problem;
use chronik_metadata::{DiskSpeed, MetadataImage, Partition};
use chronik_types::BrokerId;

use super::kinds::UNEVEN;

/// A node has too few replicas if another one has this many more, and a third more.
const DIFFERENCE_MIN: usize = 4;

/// `None` also while replicas move or a broker is not active, because no rebalance can start then.
pub(super) fn uneven(image: &MetadataImage) -> Option<Problem> {
    // A rebalance would move replicas back to a node that was drained for its slow disk.
    if image.brokers().any(|broker| broker.disk_speed != DiskSpeed::Normal) {
        return None;
    }

    let counts = ReplicaCounts::of(image)?;
    let brokers = counts.by_broker.keys().copied();
    let fullest = brokers.clone().max_by_key(|id| counts.count(*id))?;

    // Only the emptiest broker of each rack is tried.
    let mut emptiest: Vec<_> = brokers.filter(|id| counts.has_many_more(fullest, *id)).collect();
    emptiest.sort_by_key(|id| (counts.rack(*id), counts.count(*id)));
    emptiest.dedup_by_key(|id| counts.rack(*id));

    emptiest.into_iter().find_map(|empty| {
        let full = counts.find_giver(empty)?;
        let few = counts.count(empty);
        let many = counts.count(full);
        let text = format!(
            "The cluster is uneven: node {full} has {many} replicas, and node {empty} has {few}."
        );
        Some(Problem::new(&UNEVEN, text))
    })
}

/// The number of replicas on each broker of an image.
struct ReplicaCounts<'i> {
    image: &'i MetadataImage,
    by_broker: BTreeMap<BrokerId, usize>,
}

impl<'i> ReplicaCounts<'i> {
    /// `None` if no rebalance can start.
    fn of(image: &'i MetadataImage) -> Option<Self> {
        let mut by_broker: BTreeMap<_, usize> =
            image.brokers().map(|broker| (broker.id, 0)).collect();
        if by_broker.len() < 2 || !by_broker.keys().all(|id| image.is_active(*id)) {
            return None;
        }

        for (_, _, partition) in image.partitions() {
            if partition.is_reassigning() {
                return None;
            }
            for id in partition.replicas.iter() {
                *by_broker.get_mut(id)? += 1;
            }
        }
        Some(Self { image, by_broker })
    }

    fn count(&self, id: BrokerId) -> usize {
        self.by_broker.get(&id).copied().unwrap_or(0)
    }

    fn rack(&self, id: BrokerId) -> Option<&'i str> {
        self.image.broker(id).and_then(|broker| broker.rack.as_deref())
    }

    fn has_many_more(&self, full: BrokerId, empty: BrokerId) -> bool {
        let many = self.count(full);
        let few = self.count(empty);
        many >= few + DIFFERENCE_MIN && many * 3 >= few * 4
    }

    /// A much fuller broker that can pass any replica to `empty`.
    fn find_giver(&self, empty: BrokerId) -> Option<BrokerId> {
        self.image.partitions().find_map(|(_, _, partition)| self.giver_of(partition, empty))
    }

    /// A much fuller broker whose replica of `partition` can move to `empty` without a worse spread over the racks.
    fn giver_of(&self, partition: &Partition, empty: BrokerId) -> Option<BrokerId> {
        if partition.replicas.contains(&empty) {
            return None;
        }

        let in_rack = |id| {
            partition.replicas.iter().filter(|other| self.rack(**other) == self.rack(id)).count()
        };
        partition.replicas.iter().copied().find(|&full| {
            self.has_many_more(full, empty)
                && (self.rack(full) == self.rack(empty) || in_rack(empty) < in_rack(full))
        })
    }
}
