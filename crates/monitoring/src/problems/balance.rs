//! The problem of an uneven cluster. It is reported only if a rebalance would move replicas. Pure.

use std::collections::BTreeMap;

use chronik_core::problem::Problem;
use chronik_metadata::{MetadataImage, Partition};
use chronik_types::BrokerId;

use super::kinds::UNEVEN;
use crate::metrics::image::MinIsr;

/// A node has too few replicas if another one has this many more, and a third more.
const DIFFERENCE_MIN: usize = 4;

/// `None` also while replicas move or a broker is not active, because no rebalance can start then.
pub(super) fn uneven(image: &MetadataImage, min_isr: &MinIsr) -> Option<Problem> {
    let mut replicas: BTreeMap<_, usize> = image.brokers().map(|broker| (broker.id, 0)).collect();
    if replicas.len() < 2 || !replicas.keys().all(|id| image.is_active(*id)) {
        return None;
    }
    for (_, _, partition) in image.partitions() {
        if partition.is_reassigning() {
            return None;
        }
        for id in partition.replicas.iter() {
            *replicas.get_mut(id)? += 1;
        }
    }
    let count = |id: BrokerId| replicas.get(&id).copied().unwrap_or(0);
    let has_more = |full, empty| {
        count(full) >= count(empty) + DIFFERENCE_MIN && count(full) * 3 >= count(empty) * 4
    };
    let rack = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.as_deref());
    let giver = |partition: &Partition, empty: BrokerId| {
        let in_rack =
            |id| partition.replicas.iter().filter(|other| rack(**other) == rack(id)).count();
        let can_give = |full: &BrokerId| {
            has_more(*full, empty)
                && (rack(*full) == rack(empty) || in_rack(empty) < in_rack(*full))
        };
        partition
            .replicas
            .iter()
            .copied()
            .find(can_give)
            .filter(|_| !partition.replicas.contains(&empty))
    };
    let fullest = replicas.keys().copied().max_by_key(|id| count(*id))?;
    let mut emptiest: Vec<_> =
        replicas.keys().copied().filter(|id| has_more(fullest, *id)).collect();
    emptiest.sort_by_key(|id| (rack(*id), count(*id)));
    emptiest.dedup_by_key(|id| rack(*id));
    emptiest.into_iter().find_map(|empty| {
        let full = image.topics().find_map(|topic| {
            let minimum = min_isr.of(topic);
            let mut movable =
                topic.partitions.iter().filter(|(_, one)| one.replicas.len() >= minimum);
            movable.find_map(|(_, partition)| giver(partition, empty))
        })?;
        let few = count(empty);
        let many = count(full);
        let text = format!(
            "The cluster is uneven: node {full} has {many} replicas, and node {empty} has {few}."
        );
        Some(Problem::new(&UNEVEN, text))
    })
}
