//! The partitions of a broker that is excluded for its slow disk.
//!
//! **Invariant:** its replica stays out of an in-sync set only while two other members, and `min.insync.replicas` of
//! them, accept records, and only if the records then still reach a second rack.

use chronik_metadata::{DiskSpeed, MetadataImage, Partition, SlowReplicas, Topic};
use chronik_types::BrokerId;

use crate::broker_lifecycle::change_partitions;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::TopicRules;

pub(crate) fn is_excluded(image: &MetadataImage, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| broker.disk_speed == DiskSpeed::Excluded)
}

/// Whether a partition can do without its replica on `slow`.
pub(crate) fn is_spare(
    image: &MetadataImage,
    rules: TopicRules,
    partition: &Partition,
    slow: BrokerId,
) -> bool {
    SlowReplicas::can_exclude(partition, slow)
        && !SlowReplicas::completes_move(partition, slow)
        && has_enough_without(image, rules, partition, slow)
        && !is_in_only_other_rack(image, partition, slow)
}

/// Whether all other in-sync replicas are in one rack, whose loss only the replica on `slow` would survive.
fn is_in_only_other_rack(image: &MetadataImage, partition: &Partition, slow: BrokerId) -> bool {
    let rack = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.as_deref());
    let mut others = partition.isr.iter().filter(|id| **id != slow).map(|id| rack(*id));
    let Some(first) = others.next() else { return false };
    first != rack(slow) && others.all(|other| other == first)
}

fn has_enough_without(
    image: &MetadataImage,
    rules: TopicRules,
    partition: &Partition,
    leaving: BrokerId,
) -> bool {
    let remaining =
        partition.isr.iter().filter(|id| **id != leaving && image.accepts_records(**id));
    remaining.count() >= rules.min_isr(partition).max(SlowReplicas::COPIES_MIN)
}

/// Moves the leaderships of `slow` to other brokers, and removes its spare replicas from their in-sync sets.
pub(super) fn hand_over_partitions(options: &Options, update: &mut MetadataUpdate, slow: BrokerId) {
    let image = update.image().clone();
    let can_lead = |image: &MetadataImage, id: BrokerId| id != slow && image.accepts_records(id);
    let is_affected = |_: &Topic, partition: &Partition| {
        partition.has_leader()
            && partition.isr.contains(&slow)
            && partition.isr.iter().any(|id| can_lead(&image, *id))
    };
    change_partitions(options, update, is_affected, can_lead, |_, change| {
        if is_spare(&image, change.rules, change.partition, slow) {
            change.without(slow)
        } else {
            change
        }
    });
}

/// A slow broker that is not in an in-sync set which would be too small without `stopping`.
pub(super) fn missing_successor(
    options: &Options,
    image: &MetadataImage,
    stopping: BrokerId,
) -> Option<BrokerId> {
    let is_missing = |slow: &BrokerId| {
        image.topics().any(|topic| {
            let rules = TopicRules::of(options, image, topic);
            let mut partitions = topic.partitions.iter();
            partitions
                .any(|(_, partition)| is_needed_for_stop(image, rules, partition, *slow, stopping))
        })
    };

    // A slow disk often stalls for some seconds, and can still return in time.
    let others = image.brokers().filter(|broker| broker.id != stopping);
    let working = others.filter(|broker| broker.is_active() && !broker.disk_full);
    let slow = working.filter(|broker| broker.disk_speed != DiskSpeed::Normal);
    slow.map(|broker| broker.id).find(is_missing)
}

/// Whether the shutdown of `stopping` waits for the replica on `slow`.
fn is_needed_for_stop(
    image: &MetadataImage,
    rules: TopicRules,
    partition: &Partition,
    slow: BrokerId,
    stopping: BrokerId,
) -> bool {
    can_return(partition, slow)
        && partition.isr.contains(&stopping)
        && !has_enough_without(image, rules, partition, stopping)
}

/// Whether the replica on `slow` joins the in-sync set before `stopping` stops. That is known only if nothing but the
/// exclusion keeps it out: a replica that could join now, and has not, lacks records.
pub(crate) fn returns_for_stop(
    image: &MetadataImage,
    rules: TopicRules,
    partition: &Partition,
    slow: BrokerId,
    stopping: BrokerId,
) -> bool {
    is_excluded(image, slow)
        && is_spare(image, rules, partition, slow)
        && is_needed_for_stop(image, rules, partition, slow, stopping)
}

/// Whether a broker is in all in-sync sets from which it can have been excluded.
pub(super) fn is_in_sync(image: &MetadataImage, id: BrokerId) -> bool {
    !image.partitions().any(|(_, _, partition)| can_return(partition, id))
}

fn can_return(partition: &Partition, id: BrokerId) -> bool {
    !partition.isr.contains(&id)
        && SlowReplicas::can_exclude(partition, id)
        && partition.has_leader()
        && !partition.offline_replicas().contains(&id)
}
