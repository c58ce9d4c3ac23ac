//! The restore of one topic in a running cluster: what a deletion has saved, the pointers of the new topic, and the
//! positions of its groups.
//!
//! ```text
//! new partition:  | restored records, at their offsets | markers | records of the replaced topic, shifted |
//! ```
//!
//! **Invariant:** a group continues at or before the first record that it has not read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chronik_metadata::DeletedTopic;
use chronik_metadata::record::{ClosedLog, SavedPosition, TierKind, TierPointer};
use chronik_types::{PartitionId, TopicId, TopicPartition};

/// Whether a pointer names objects, or at least keeps the offset at which its partition continues.
#[must_use]
pub fn is_in_use(pointer: &TierPointer) -> bool {
    pointer.kind() != TierKind::Off
}

/// The offsets of a closed log that its objects lack.
#[must_use]
pub fn not_uploaded(log: &ClosedLog, pointer: Option<&TierPointer>) -> Range<i64> {
    let uploaded_end =
        pointer.filter(|pointer| is_in_use(pointer)).map_or(0, |pointer| pointer.end);
    uploaded_end.max(log.start)..log.end
}

/// Offsets that a deletion has not saved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingOffsets {
    /// The index of the partition.
    pub partition: PartitionId,
    /// The first one.
    pub first: i64,
    /// The offset after the last one; `None` if no leader has reported it.
    pub end: Option<i64>,
}

/// The offsets of a deleted topic that cannot return.
#[must_use]
pub fn missing_offsets(topic: &DeletedTopic) -> Vec<MissingOffsets> {
    let mut missing = Vec::new();
    for partition in 0..topic.record.definition.partitions {
        let pointer = topic.pointers.get(&partition).map(|pointer| &**pointer);
        // The restore writes the markers of the saved transactions itself.
        let without_markers =
            |log: &ClosedLog| ClosedLog { end: log.end - i64::from(log.markers), ..*log };
        match topic.logs.get(&partition).map(|log| not_uploaded(&without_markers(log), pointer)) {
            Some(offsets) if offsets.is_empty() => {}
            Some(offsets) => {
                missing.push(MissingOffsets {
                    partition,
                    first: offsets.start,
                    end: Some(offsets.end),
                });
            }
            None => {
                let first = pointer.map_or(0, |pointer| pointer.end);
                missing.push(MissingOffsets { partition, first, end: None });
            }
        }
    }
    missing
}

/// The pointer of a deleted partition, without the records that a trim has removed. The backup of a compacted topic learns
/// of a trim only with its next whole copy.
#[must_use]
pub fn trimmed(topic: &DeletedTopic, pointer: &TierPointer) -> TierPointer {
    match topic.logs.get(&pointer.partition) {
        Some(log) if pointer.kind() == TierKind::Backup => crate::with_start(pointer, log.start),
        _ => pointer.clone(),
    }
}

/// What a restore appends of one partition of a replaced topic.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplacedLog {
    /// The records that were not trimmed.
    pub records: TierPointer,
    /// The log end offset. The offsets of trimmed records stay used, because groups have their positions behind them.
    pub end: i64,
}

/// The log of a partition of a replaced topic; `None` if nothing was ever written to it.
#[must_use]
pub fn replaced_log(topic: &DeletedTopic, partition: PartitionId) -> Option<ReplacedLog> {
    let closed = topic.logs.get(&partition)?;
    // Only the pointer tells which records exist. Local retention can have emptied the leader's disk.
    let records = match topic.pointers.get(&partition).filter(|pointer| is_in_use(pointer)) {
        Some(pointer) => trimmed(topic, pointer),
        None => {
            let tp = TopicPartition { topic_id: topic.id(), partition };
            TierPointer::empty(tp, TierKind::Backup, 0, closed.end)
        }
    };

    let end = closed.end.max(records.end);
    (end > 0).then_some(ReplacedLog { records, end })
}

/// The pointer with which the topic `new` takes over the objects of another one. Their names stay.
#[must_use]
pub fn adopt(pointer: &TierPointer, new: TopicId) -> TierPointer {
    let mut adopted = TierPointer { topic_id: new.into(), ..pointer.clone() };
    adopted.restored.extend(pointer.list());
    adopted.restored.retain(|list| list.end > pointer.log_start);

    let objects = adopted.oldest.iter_mut().chain(&mut adopted.newest).chain(&mut adopted.restored);
    for object in objects {
        object.origin = object.origin.or(Some(pointer.topic_id));
    }
    adopted
}

/// The number that is added to the offsets of a replaced topic. It leaves room for the markers that end the restored
/// transactions.
#[must_use]
pub fn shift(restored: &TierPointer) -> i64 {
    restored.end.saturating_add(restored.open_transactions.into())
}

/// The offsets of one new partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    restored: Range<i64>,
    /// The offset from which the restored partition has only transaction markers; `None` if that is unknown.
    markers_start: Option<i64>,
    shift: i64,
    /// The log start offset of the replaced partition.
    newer_start: i64,
    /// Its log end offset; `None` while it accepts writes.
    newer_end: Option<i64>,
}

impl Layout {
    /// The layout from the restored pointer, and that of the replaced topic.
    #[must_use]
    pub fn new(restored: Option<&TierPointer>, newer: Option<&TierPointer>) -> Self {
        Self {
            restored: restored.map_or(0..0, |pointer| pointer.log_start..pointer.end),
            markers_start: None,
            shift: restored.map_or(0, shift),
            newer_start: newer.map_or(0, |pointer| pointer.log_start),
            newer_end: None,
        }
    }

    /// The same with what the leaders have reported when the restored and the replaced partition were closed.
    #[must_use]
    pub fn with_logs(self, restored: Option<&ClosedLog>, newer: Option<&ClosedLog>) -> Self {
        let markers_start = restored.map(|log| log.end - i64::from(log.markers));
        Self { markers_start, newer_end: newer.map(|log| log.end), ..self }
    }

    /// The position of a group that had `old` in the restored partition, and `newer` in the replaced one. `named` has
    /// the other fields of the result.
    fn resume(
        &self,
        named: &SavedPosition,
        old: Option<&SavedPosition>,
        newer: Option<&SavedPosition>,
    ) -> Resumed {
        // New records get the offsets that were not restored, so a higher position would skip them.
        let offset = old.map_or(self.restored.start, |old| old.offset.min(self.restored.end));
        // An application that commits the offset after its last record stays before the last marker.
        let records_end = self.markers_start.unwrap_or(i64::MAX).min(self.restored.end);
        let unread = (records_end - offset.max(self.restored.start)).max(0);

        // A running consumer can keep its old position in the newer topic, and so pass records that it has not read.
        let newer = newer.filter(|newer| self.newer_end.is_none_or(|end| newer.offset <= end));
        let can_be_old = |newer: &SavedPosition| {
            old.is_some_and(|old| self.newer_start < old.offset && old.offset <= newer.offset)
        };

        if let Some(newer) = newer.filter(|newer| unread == 0 && !can_be_old(newer)) {
            let offset = newer.offset.saturating_add(self.shift);
            let position = SavedPosition { offset, ..newer.clone() };
            return Resumed { position, unread, read_again: 0 };
        }

        // One position cannot be before the restored records, and also after the newer ones.
        let read_again = newer.map_or(0, |newer| (newer.offset - self.newer_start).max(0));
        let position = SavedPosition { offset, ..named.clone() };
        Resumed { position, unread, read_again }
    }
}

/// The position of a group in a new partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resumed {
    /// The group, the partition and the offset.
    pub position: SavedPosition,
    /// The number of restored offsets after it.
    pub unread: i64,
    /// The number of offsets after it that the group has read in the replaced topic.
    pub read_again: i64,
}

/// The numbers of partitions of the two topics that a restore joins. They are equal if it replaces none.
#[derive(Clone, Copy, Debug)]
pub struct PartitionCounts {
    /// That of the restored topic.
    pub restored: i32,
    /// That of the replaced topic.
    pub newer: i32,
}

/// The positions of one group in the two topics, by partition.
#[derive(Default)]
struct GroupPositions<'p> {
    old: BTreeMap<PartitionId, &'p SavedPosition>,
    newer: BTreeMap<PartitionId, &'p SavedPosition>,
}

/// The positions in a new topic, by group and partition, from those in the restored and in the replaced one.
pub fn resume_groups<'p>(
    old: impl IntoIterator<Item = &'p SavedPosition>,
    newer: impl IntoIterator<Item = &'p SavedPosition>,
    counts: PartitionCounts,
    layout: impl Fn(PartitionId) -> Layout,
) -> Vec<Resumed> {
    let mut groups: BTreeMap<&str, GroupPositions<'_>> = BTreeMap::new();
    for position in old {
        groups.entry(&position.group).or_default().old.insert(position.partition, position);
    }
    for position in newer {
        groups.entry(&position.group).or_default().newer.insert(position.partition, position);
    }

    let mut resumed = Vec::new();
    for GroupPositions { old, newer } in groups.values() {
        let Some(any) = old.values().chain(newer.values()).next() else { continue };

        // A partition that only one of the topics has is new to the group. Without a position there, its consumers
        // could begin at the end.
        let mut partitions: BTreeSet<PartitionId> =
            old.keys().chain(newer.keys()).copied().collect();
        partitions.extend(counts.restored..counts.newer);
        if old.is_empty() {
            partitions.extend(counts.newer..counts.restored);
        }

        for partition in partitions {
            let in_old = old.get(&partition).copied();
            let in_newer = newer.get(&partition).copied();
            let without_commit =
                SavedPosition { partition, metadata: String::new(), ..(*any).clone() };
            let named = in_old.or(in_newer).unwrap_or(&without_commit);
            resumed.push(layout(partition).resume(named, in_old, in_newer));
        }
    }
    resumed
}

#[cfg(test)]
mod tests {
    use chronik_metadata::record::TierObject;
    use chronik_types::Uuid;
    use proptest::prelude::*;

    use super::*;
    use crate::names;

    fn topic(number: u8) -> TopicId {
        TopicId(Uuid([number; 16]))
    }

    fn pointer(offsets: Range<i64>) -> TierPointer {
        let tp = TopicPartition { topic_id: topic(1), partition: 0 };
        let object = TierObject { first: offsets.start, end: offsets.end, ..TierObject::default() };
        let empty = TierPointer::empty(tp, TierKind::Tiered, 1, offsets.start);
        TierPointer { end: offsets.end, oldest: Some(object), newest: Some(object), ..empty }
    }

    fn resumed(restored: &TierPointer, old: Option<i64>, newer: Option<i64>) -> Option<Resumed> {
        let [old, newer] = [old, newer]
            .map(|offset| offset.map(|offset| SavedPosition { offset, ..Default::default() }));
        resume_groups(&old, &newer, PartitionCounts { restored: 1, newer: 1 }, |_| {
            Layout::new(Some(restored), None)
                .with_logs(None, Some(&ClosedLog { end: 150, ..Default::default() }))
        })
        .pop()
    }

    #[test]
    fn objects_keep_their_names_through_two_restores() {
        let first = pointer(0..10);
        let third = adopt(&adopt(&first, topic(2)), topic(3));

        let name = |pointer: &TierPointer| names::object(pointer.tp(), &pointer.newest.unwrap());
        assert_eq!(name(&third), name(&first));
        assert_eq!(third.tp().topic_id, topic(3));
        assert!(third.origins().all(|origin| origin == topic(1)) && third.origins().count() > 0);
    }

    #[test]
    fn a_group_keeps_its_progress_in_the_newer_records_only_if_it_had_read_all_restored_ones() {
        let restored = TierPointer { open_transactions: 2, ..pointer(10..100) };
        for (old, newer, expected) in [
            (Some(40), None, (40, 60, 0)),
            (Some(130), None, (100, 0, 0)),
            (Some(100), Some(7), (109, 0, 0)),
            (Some(99), Some(7), (99, 1, 7)),
            (None, Some(7), (10, 90, 7)),
            // Positions that can be from the restored topic.
            (Some(100), Some(100), (100, 0, 100)),
            (Some(100), Some(150), (100, 0, 150)),
            (Some(100), Some(151), (100, 0, 0)),
        ] {
            let Resumed { position, unread, read_again } = resumed(&restored, old, newer).unwrap();
            assert_eq!((position.offset, unread, read_again), expected, "{old:?} {newer:?}");
        }
    }

    #[test]
    fn a_group_gets_a_position_in_each_partition_that_is_new_to_it() {
        let first = [SavedPosition { offset: 5, ..Default::default() }];
        let partitions = |old: &[SavedPosition], newer: &[SavedPosition], counts| -> Vec<_> {
            let resumed = resume_groups(old, newer, counts, |_| Layout::default());
            resumed.iter().map(|one| one.position.partition).collect()
        };

        assert_eq!(partitions(&first, &[], PartitionCounts { restored: 2, newer: 4 }), [0, 2, 3]);
        assert_eq!(partitions(&[], &first, PartitionCounts { restored: 3, newer: 1 }), [0, 1, 2]);
        assert_eq!(partitions(&first, &first, PartitionCounts { restored: 3, newer: 1 }), [0]);
    }

    #[test]
    fn markers_that_the_store_lacks_are_not_missing() {
        let mut deleted = DeletedTopic::default();
        std::sync::Arc::make_mut(&mut deleted.record).definition.partitions = 1;
        deleted.pointers.insert(0, pointer(0..10).into());
        deleted.logs.insert(0, ClosedLog { end: 12, markers: 2, ..Default::default() });
        assert_eq!(missing_offsets(&deleted), []);
    }

    #[test]
    fn a_replaced_log_has_its_uploaded_records_unless_they_were_trimmed() {
        let backup = |offsets| TierPointer { kind: TierKind::Backup.into(), ..pointer(offsets) };
        for (saved, local, expected) in [
            (Some(pointer(0..10)), 0..10, Some((0..10, 10))),
            // Local retention has removed some or all records from the disk.
            (Some(pointer(2..10)), 7..10, Some((2..10, 10))),
            (Some(pointer(2..10)), 10..10, Some((2..10, 10))),
            (Some(pointer(2..10)), 12..12, Some((2..10, 12))),
            // Only a trim moves the local start of a compacted topic.
            (Some(backup(0..10)), 7..10, Some((7..10, 10))),
            (Some(backup(0..10)), 10..10, Some((10..10, 10))),
            (None, 10..10, Some((10..10, 10))),
            (None, 0..0, None),
        ] {
            let mut replaced = DeletedTopic::default();
            replaced.pointers.extend(saved.map(|pointer| (0, std::sync::Arc::new(pointer))));
            let closed = ClosedLog { start: local.start, end: local.end, ..Default::default() };
            replaced.logs.insert(0, closed);

            let log = replaced_log(&replaced, 0);
            let offsets = log.map(|log| (log.records.log_start..log.records.end, log.end));
            assert_eq!(offsets, expected, "{local:?}");
        }
    }

    #[test]
    fn markers_at_the_end_are_not_unread_records() {
        let log = ClosedLog { end: 100, markers: 2, ..Default::default() };
        let layout = Layout::new(Some(&pointer(0..100)), None).with_logs(Some(&log), None);
        let at = |offset| SavedPosition { offset, ..Default::default() };

        for (old, expected) in [(98, (107, 0, 0)), (97, (97, 1, 7))] {
            let resumed = layout.resume(&at(old), Some(&at(old)), Some(&at(7)));
            assert_eq!((resumed.position.offset, resumed.unread, resumed.read_again), expected);
        }
    }

    #[test]
    fn a_partition_without_a_report_lacks_an_unknown_number_of_offsets() {
        let mut deleted = DeletedTopic::default();
        std::sync::Arc::make_mut(&mut deleted.record).definition.partitions = 4;
        for partition in 0..3 {
            deleted.pointers.insert(partition, pointer(0..10).into());
        }
        for (partition, start, end) in [(0, 0, 10), (1, 0, 15), (3, 5, 5)] {
            deleted.logs.insert(partition, ClosedLog { partition, start, end, markers: 0 });
        }

        let missing = |partition, end| MissingOffsets { partition, first: 10, end };
        assert_eq!(missing_offsets(&deleted), [missing(1, Some(15)), missing(2, None)]);
    }

    proptest! {
        #[test]
        fn no_unread_record_is_skipped_and_each_repeated_one_is_announced(
            start in 0..20_i64,
            length in 0..20_i64,
            old in proptest::option::of(0..50_i64),
            newer in proptest::option::of(0..20_i64),
        ) {
            let restored = pointer(start..start + length);
            let Some(resumed) = resumed(&restored, old, newer) else { return Ok(()) };

            let restored_reads = (start..restored.end).map(|offset| (offset, Some(offset) < old));
            let newer_reads = (0..20).map(|offset| (offset + restored.end, Some(offset) < newer));
            let mut repeated = 0;
            for (offset, was_read) in restored_reads.chain(newer_reads) {
                let is_ahead = offset >= resumed.position.offset;
                prop_assert!(was_read || is_ahead, "offset {offset} is skipped");
                repeated += i64::from(was_read && is_ahead);
            }
            prop_assert_eq!(repeated, resumed.read_again);
        }
    }
}
