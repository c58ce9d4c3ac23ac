//! Loading of group types: keeps the last value of each key, and builds the groups at the end.
//!
//! Compaction removes intermediate states: a member can follow its assignment in the log, and a partition can
//! appear to have two owners. Only the last values are consistent with each other.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use chronik_protocol::records::RecordKey;
use chronik_types::Offset;

use super::consumer::Consumer;
use super::group_type::Membership;
use super::share::Share;
use super::state::Group;
use super::streams::Streams;
use super::{GroupId, GroupType, classic, modern};
use crate::{ReplayError, mutations};

/// Builds a membership from records of its type, which are ordered by key.
type Build = fn(&GroupId, &[StoredRecord]) -> Result<Box<dyn Membership>, ReplayError>;

fn builder(group_type: GroupType) -> Build {
    match group_type {
        GroupType::Classic => classic::load,
        GroupType::Consumer => modern::load::<Consumer>,
        GroupType::Share => modern::load::<Share>,
        GroupType::Streams => modern::load::<Streams>,
    }
}

/// The last record with a key, other than a committed offset.
#[derive(Clone, Debug)]
pub(super) struct StoredRecord {
    offset: Offset,
    /// The version of the key.
    pub(super) kind: i16,
    pub(super) key: Bytes,
    pub(super) value: Bytes,
}

/// The records of all group types during a load, by group.
///
/// A log that is not compacted has about ten records for each group, mostly next to each other. One map of all
/// keys would miss the processor's cache for each of them.
#[derive(Debug, Default)]
pub(super) struct LoadedRecords(HashMap<GroupId, Vec<Replayed>>);

/// A record, or a tombstone.
#[derive(Debug)]
struct Replayed {
    offset: Offset,
    kind: i16,
    key: Box<[u8]>,
    value: Option<Bytes>,
}

/// Keeps the last record of each key unless it is a tombstone, ordered by key.
fn keep_last(records: &mut Vec<Replayed>) {
    // The sort is stable and `dedup_by` keeps the first of equal keys, so the newest record must
    // come first.
    records.reverse();
    records.sort_by(|one, other| one.key.cmp(&other.key));
    records.dedup_by(|one, other| one.key == other.key);
    records.retain(|record| record.value.is_some());
}

fn stored(mut records: Vec<Replayed>) -> Vec<StoredRecord> {
    keep_last(&mut records);
    let stored = records.into_iter().filter_map(|Replayed { offset, kind, key, value }| {
        Some(StoredRecord { offset, kind, key: key.into(), value: value? })
    });
    stored.collect()
}

impl LoadedRecords {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Stores a record or a tombstone with its group and kind.
    pub(super) fn replay(
        &mut self,
        offset: Offset,
        group: GroupId,
        kind: i16,
        key: &[u8],
        value: Option<&Bytes>,
    ) {
        let records = self.0.entry(group).or_default();
        if records.len() == records.capacity() {
            keep_last(records);
            // Doubling keeps the cost of the sorts proportional to the number of records.
            records.reserve_exact(records.len().max(4));
        }
        records.push(Replayed { offset, kind, key: key.into(), value: value.cloned() });
    }

    /// Gives each group its type. `groups` contains those with offsets.
    ///
    /// # Errors
    /// When a value cannot be decoded.
    pub(super) fn build(
        mut self,
        groups: &mut BTreeMap<GroupId, Group>,
    ) -> Result<(), (Offset, ReplayError)> {
        for group in groups.values_mut() {
            if let Some(records) = self.0.remove(&group.id) {
                build_group(group, stored(records))?;
            }
        }

        // The other groups have no offsets. They are sorted so that a failing load always reports
        // the same record.
        for (id, records) in self.0.into_iter().collect::<BTreeMap<_, _>>() {
            let records = stored(records);
            if !records.is_empty() {
                let group = groups.entry(id).or_insert_with_key(|id| Group::simple(id.clone()));
                build_group(group, records)?;
            }
        }
        Ok(())
    }
}

fn build_group(
    group: &mut Group,
    mut records: Vec<StoredRecord>,
) -> Result<(), (Offset, ReplayError)> {
    let group_type = type_of(group, &records);
    let is_unused = |record: &mut StoredRecord| {
        GroupType::of_record(record.kind) != group_type || is_obsolete(record)
    };
    let unused: Vec<_> = records.extract_if(.., is_unused).map(|record| record.key).collect();
    group.leftovers = (!unused.is_empty()).then(|| unused.into());

    let Some(build) = group_type.map(builder) else { return Ok(()) };
    group.membership = build(&group.id, &records).map_err(|error| {
        // The error has no offset, so look for the record that fails on its own.
        let fails =
            |record: &&StoredRecord| build(&group.id, std::slice::from_ref(record)).is_err();
        (records.iter().find(fails).map_or(Offset::UNKNOWN, |record| record.offset), error)
    })?;
    Ok(())
}

/// The type of the last group record.
fn type_of(group: &Group, records: &[StoredRecord]) -> Option<GroupType> {
    if mutations::take_type_from_first_key() {
        let first = records.iter().min_by_key(|record| record.offset)?;
        let follows_offset =
            group.offsets.iter().any(|(_, _, committed)| committed.record < first.offset);
        return GroupType::of_record(first.kind).filter(|_| !follows_offset);
    }

    let typed = records.iter().filter_map(|record| {
        let group_type = GroupType::of_record(record.kind)?;
        (record.kind == group_type.group_record()).then_some((record.offset, group_type))
    });
    typed.max().map(|(_, group_type)| group_type)
}

/// Whether only Kafka 4.0 needs the record. The hash in the group record has replaced it.
fn is_obsolete(record: &StoredRecord) -> bool {
    record.kind == RecordKey::CONSUMER_GROUP_PARTITION_METADATA
}
