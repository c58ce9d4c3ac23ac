//! Reports of partition leaders, and the steps of a cutover.
//!
//! ```text
//! Copying ─stop─► Stopping ─► final offset of each partition ─► report of each group shard ─► Promoted
//! ```

use std::collections::BTreeSet;

use chronik_metadata::record::{
    Change, MirrorState, MirroredPartition, MirroredTopic, PartitionChange,
};
use chronik_metadata::{MetadataImage, Topic, TopicMirror};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{LeaderEpoch, PartitionId, TopicId};

use super::{PartitionFact, PartitionReport, epoch_above};
use crate::metadata_update::MetadataUpdate;
use crate::mutations;

/// A topic that this mirror writes.
fn copy_of<'i>(
    image: &'i MetadataImage,
    mirror: &str,
    id: TopicId,
) -> Option<(&'i Topic, &'i TopicMirror)> {
    let topic = image.topic(id).filter(|topic| topic.written_by() == Some(mirror))?;
    Some((topic, topic.mirror.as_deref()?))
}

pub(super) fn report(update: &mut MetadataUpdate, mirror: &str, report: PartitionReport) {
    let change = reported_change(update.image(), mirror, report);
    update.push_all(change);
}

fn reported_change(image: &MetadataImage, mirror: &str, report: PartitionReport) -> Option<Change> {
    let PartitionReport { tp, leader_epoch, fact } = report;
    let (topic, mirrored) = copy_of(image, mirror, tp.topic_id)?;
    if topic.partitions.get(tp.partition)?.leader_epoch != leader_epoch {
        return None;
    }

    let topic_id = tp.topic_id.into();
    let partition = tp.partition;
    let empty = MirroredPartition { topic_id, partition, ..MirroredPartition::default() };
    let old = mirrored.partitions.get(&partition).unwrap_or(&empty);

    let mut new = old.clone();
    match (mirrored.record.state(), fact) {
        (MirrorState::Copying, PartitionFact::SourceEpoch(source)) => {
            let raised = epoch_above(source.0);
            let is_raised = raised > leader_epoch.0 && !mutations::keep_epoch_of_copy();
            let leader_epoch = Some(raised);
            let change =
                PartitionChange { topic_id, partition, leader_epoch, ..Default::default() };
            return is_raised.then_some(Change::PartitionChange(change));
        }
        (MirrorState::Copying, PartitionFact::CaughtUp(time_ms)) => new.caught_up_ms = time_ms,
        // The first halt and the first final offset stay, whatever later leaders report.
        (_, PartitionFact::Halted(halt)) => _ = new.halt.get_or_insert(halt),
        (MirrorState::Stopping, PartitionFact::Final(end)) => {
            _ = new.final_offset.get_or_insert(end)
        }
        _ => {}
    }
    (new != *old).then(|| Change::MirroredPartition(Box::new(new)))
}

/// The partitions get a new leader epoch, so that consumers which are ahead of the copy compare their position with it.
pub(super) fn stop(update: &mut MetadataUpdate, mirror: &str, id: TopicId, is_failover: bool) {
    let Some((topic, mirrored)) = copy_of(update.image(), mirror, id) else { return };
    let old = &mirrored.record;
    let state = MirrorState::Stopping.into();
    let new = MirroredTopic { state, is_failover: old.is_failover || is_failover, ..old.clone() };
    let mut changes = Vec::new();
    if new != *old {
        changes.push(Change::MirroredTopic(new));
    }

    // A repeated request finds the topic stopping, and keeps the epochs of the first one.
    if old.state() == MirrorState::Copying {
        for (partition, state) in topic.partitions.iter() {
            let topic_id = id.into();
            let cutover_epoch = state.leader_epoch.0.saturating_add(1);
            let leader_epoch = Some(cutover_epoch);
            let raised =
                PartitionChange { topic_id, partition, leader_epoch, ..Default::default() };
            changes.push(Change::PartitionChange(raised));

            let reported = mirrored.partitions.get(&partition).cloned().unwrap_or_default();
            let stopping = MirroredPartition { topic_id, partition, cutover_epoch, ..reported };
            changes.push(Change::MirroredPartition(Box::new(stopping)));
        }
    }
    update.push_all(changes);
}

/// A report counts only in the current epoch of its shard. Each later leader of the shard then has the final offsets in
/// its image, and does not store higher ones.
pub(super) fn settle(
    update: &mut MetadataUpdate,
    mirror: &str,
    topics: &[(TopicId, u32)],
    shards: &[(PartitionId, LeaderEpoch)],
) {
    let Some(offsets) = update.image().topic_named(CONSUMER_OFFSETS).cloned() else { return };
    let is_current = |(index, epoch): &&(PartitionId, LeaderEpoch)| {
        offsets.partitions.get(*index).is_some_and(|state| state.leader_epoch == *epoch)
    };
    let reported: BTreeSet<_> = shards.iter().filter(is_current).map(|(index, _)| *index).collect();

    for (id, lowered) in topics {
        let stopping =
            copy_of(update.image(), mirror, *id).filter(|(topic, _)| topic.awaits_groups());
        let Some((_, TopicMirror { record, .. })) = stopping else { continue };
        let mut settled: BTreeSet<_> = record.settled_shards.iter().copied().collect();
        if reported.is_subset(&settled) {
            continue;
        }
        settled.extend(&reported);

        let mut new = record.clone();
        new.lowered_offsets = new.lowered_offsets.saturating_add(*lowered);
        new.settled_shards = settled.into_iter().collect();
        if new.settled_shards.len() >= offsets.partitions.len()
            || mutations::promote_before_groups()
        {
            new.set_state(MirrorState::Promoted);
            new.settled_shards.clear();
        }
        update.push(Change::MirroredTopic(new));
    }
}
