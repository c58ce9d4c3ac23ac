//! Loading of group types: keeps the last value of each key, and builds the groups at the end.
//!
//! Compaction removes intermediate states: a member can follow its assignment in the log, and a partition can
//! appear to have two owners. Only the last values are consistent with each other.

use std::collections::BTreeMap;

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

/// The records of all group types during a load, by group and key.
#[derive(Debug, Default)]
pub(super) struct LoadedRecords(BTreeMap<(GroupId, Bytes), StoredRecord>);

impl LoadedRecords {
    /// Stores a record, or applies a tombstone.
    ///
    /// # Errors
    /// When the record has an unknown type, or cannot be decoded.
    pub(super) fn replay(
        &mut self,
        offset: Offset,
        (group, kind): (GroupId, i16),
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        let build = GroupType::of_record(kind).map(builder);
        let build = build.ok_or(ReplayError::UnknownType(kind))?;
        let key = Bytes::copy_from_slice(key);
        let Some(value) = value.cloned() else {
            self.0.remove(&(group, key));
            return Ok(());
        };
        let record = StoredRecord { offset, kind, key: key.clone(), value };
        if !is_obsolete(&record) {
            // The end of the load cannot fail.
            build(&group, std::slice::from_ref(&record))?;
        }
        self.0.insert((group, key), record);
        Ok(())
    }

    /// Gives each group its type. `groups` contains those with offsets.
    pub(super) fn build(self, groups: &mut BTreeMap<GroupId, Group>) {
        let mut records = self.0.into_iter().peekable();
        while let Some(((id, _), first)) = records.next() {
            let mut own = vec![first];
            while let Some((_, record)) = records.next_if(|((group, _), _)| *group == id) {
                own.push(record);
            }
            build_group(groups.entry(id).or_insert_with_key(|id| Group::simple(id.clone())), own);
        }
    }
}

fn build_group(group: &mut Group, records: Vec<StoredRecord>) {
    let group_type = type_of(group, &records);
    let is_used = |record: &StoredRecord| {
        GroupType::of_record(record.kind) == group_type && !is_obsolete(record)
    };
    let (used, unused): (Vec<_>, Vec<_>) = records.into_iter().partition(is_used);
    if let Some(build) = group_type.map(builder) {
        match build(&group.id, &used) {
            Ok(membership) => group.membership = membership,
            Err(error) => assert_eq!(Some(error), None, "each record was decoded before"),
        }
    }
    if !unused.is_empty() {
        group.leftovers = Some(unused.into_iter().map(|record| record.key).collect());
    }
}

/// The type of the last group record.
fn type_of(group: &Group, records: &[StoredRecord]) -> Option<GroupType> {
    if mutations::take_type_from_first_key() {
        let first = records.iter().min_by_key(|record| record.offset)?;
        let follows_offset = group.offsets.iter().any(|(_, _, one)| one.record < first.offset);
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
