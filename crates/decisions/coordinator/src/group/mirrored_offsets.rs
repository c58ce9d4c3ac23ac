//! Committed offsets of mirrored topics: copies from the source, and their limit at the cutover or in a restore.
//!
//! **Invariants**
//! - Only an operator lets a copy replace an offset that was committed in this cluster.
//! - A copy has no leader epoch: with an epoch above that of the partition, Java's consumer receives nothing.
//! - A call uses the state of the topic in its own image, so a late copy has no effect on a group that has moved.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_types::{ErrorCode, PartitionId, TopicId, TopicPartition};

use super::call::Call;
use super::offsets::CommittedOffset;
use super::state::{Group, Groups};
use super::{Effects, GroupShard, GroupType, record};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response, mutations};

/// A call ends when its records have this size, because they are one batch.
pub(super) const CALL_BYTES: usize = if cfg!(any(test, chronik_sim)) { 2 << 10 } else { 256 << 10 };

/// A committed offset of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedOffset {
    /// The group.
    pub group: Arc<str>,
    /// The local partition.
    pub tp: TopicPartition,
    /// The offset; -1 if the source has deleted it.
    pub offset: i64,
    /// The string that the client has stored.
    pub metadata: Arc<str>,
}

/// Stores offsets of the source in the groups of a shard.
#[derive(Clone, Copy, Debug)]
pub struct CopyOffsets<'r>(pub &'r [CopiedOffset]);

/// Stores the offsets with which groups move. Unlike [`CopyOffsets`], it also adds and lowers copies in promoted topics.
#[derive(Clone, Copy, Debug)]
pub struct CopyLastOffsets<'r>(pub &'r [CopiedOffset]);

/// Stores offsets of the source, also in place of offsets that were committed in this cluster. The
/// groups must have no members.
#[derive(Clone, Copy, Debug)]
pub struct ReplaceOffsets<'r>(pub &'r [CopiedOffset]);

/// Lists the offsets of a shard in these mirrored topics.
#[derive(Clone, Copy, Debug)]
pub struct ListCopies<'r>(pub &'r BTreeSet<TopicId>);

/// A committed offset in a mirrored topic.
#[derive(Clone, Debug)]
pub struct MirroredOffset {
    /// The group.
    pub group: Arc<str>,
    /// The local partition.
    pub tp: TopicPartition,
    /// The offset.
    pub offset: i64,
    /// Whether it follows the source. Otherwise it was committed in this cluster.
    pub is_copied: bool,
    /// Whether the group is in use in this cluster.
    pub is_in_use: bool,
}

/// The response to [`ListCopies`].
#[derive(Debug)]
pub struct Copies(pub Result<Vec<MirroredOffset>, ErrorCode>);

impl Response for Copies {}

/// Lowers all offsets in these topics that are above the final offset of their partition.
#[derive(Clone, Copy, Debug)]
pub struct LowerOffsets<'r>(pub &'r BTreeSet<TopicId>);

/// The response to the requests that change offsets, which is sent when their records are replicated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OffsetsChanged {
    /// The reason why offsets were not stored.
    pub error: Option<ErrorCode>,
    /// Whether the request must be repeated for the remaining offsets.
    pub has_more: bool,
    /// The number of offsets that were above the final offset, by topic.
    pub lowered: BTreeMap<TopicId, u32>,
}

impl Response for OffsetsChanged {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = Self { error: Some(failure.code()), ..Self::default() };
    }
}

/// The changes of one call.
#[derive(Default)]
struct Changes {
    response: OffsetsChanged,
    bytes: usize,
    /// Whether copies replace the offsets that were committed in this cluster.
    replaces_own: bool,
    /// Whether an operator has asked for the offsets in promoted topics.
    is_move: bool,
}

impl Changes {
    /// Appends an offset, or its tombstone, and notes when the batch of the call is full.
    fn store(
        &mut self,
        call: &mut Call<'_>,
        group: &mut Group,
        topic: &str,
        partition: PartitionId,
        offset: Option<&CommittedOffset>,
    ) {
        let record = record::encode_offset(&group.id, topic, partition, offset);
        self.bytes += record.size();
        self.response.has_more = self.bytes >= CALL_BYTES;
        call.append_offset(group, record);
    }

    fn copy_all(&mut self, call: &mut Call<'_>, groups: &mut Groups, offsets: &[CopiedOffset]) {
        for copied in offsets {
            if self.response.has_more {
                break;
            }
            self.copy(call, groups, copied);
        }
    }

    fn copy(&mut self, call: &mut Call<'_>, groups: &mut Groups, copied: &CopiedOffset) {
        let CopiedOffset { group: id, tp, offset, metadata } = copied;
        let image = call.image;
        let Some(topic) = image.topic(tp.topic_id) else { return };
        let Some(mirrored) = &topic.mirror else { return };
        let is_declared = image
            .mirror(&mirrored.record.mirror)
            .is_some_and(|mirror| mirror.moved_groups.contains(&**id));
        if (is_declared && !self.replaces_own) || topic.partitions.get(tp.partition).is_none() {
            return;
        }

        let is_promoted = topic.written_by().is_none();
        let limit = match is_promoted {
            true => mirrored.final_offset(tp.partition).map(|end| end.offset),
            false => final_offset(call, *tp),
        };
        if is_promoted {
            let Some(offset) = limit.map(|limit| limit.min(*offset)) else { return };
            let follows = |group: &Group| still_follows(group, &topic.name, tp.partition, offset);
            let applies =
                if self.is_move { offset >= 0 } else { groups.get(id).is_some_and(follows) };
            // After a failover, the source can have other records at these offsets.
            if mirrored.record.is_failover || !applies {
                return;
            }
        }

        if *offset < 0 {
            if let Some(group) = groups.get_mut(id) {
                self.copy_deletion(call, group, &topic.name, tp.partition);
            }
            return;
        }

        let limit = limit.filter(|limit| offset > limit);
        let new = CommittedOffset {
            record: call.next_offset(),
            topic_id: tp.topic_id,
            offset: limit.unwrap_or(*offset),
            leader_epoch: -1,
            metadata: Arc::clone(metadata),
            committed_at: call.now.wall,
            expires_at: None,
            is_copied: true,
        };

        if let Some(group) = groups.get(id) {
            if !self.should_store(call, group, &topic.name, tp.partition, &new) {
                return;
            }
        } else if let Err(code) = call.create_group(groups, id) {
            self.response.error = Some(code);
            return;
        }

        let Some(group) = groups.get_mut(id) else { return };
        self.store(call, group, &topic.name, tp.partition, Some(&new));
        if limit.is_some() {
            *self.response.lowered.entry(tp.topic_id).or_default() += 1;
        }
    }

    /// Deletes an offset that the source has deleted.
    fn copy_deletion(
        &mut self,
        call: &mut Call<'_>,
        group: &mut Group,
        topic: &str,
        partition: PartitionId,
    ) {
        let Some(old) = group.offsets.get(topic, partition) else { return };

        // Without the request of an operator, only a copy is deleted, and only while no consumer in
        // this cluster can depend on it.
        if self.replaces_own || (old.is_copied && !is_in_use(call, group)) {
            self.store(call, group, topic, partition, None);
        }
    }

    /// Whether the copy `new` is to be written in an existing group.
    fn should_store(
        &self,
        call: &Call<'_>,
        group: &Group,
        topic: &str,
        partition: PartitionId,
        new: &CommittedOffset,
    ) -> bool {
        // An unstable offset is being committed in this cluster, and a share group has no offsets.
        if group.offsets.is_unstable(topic, partition)
            || group.membership.group_type() == GroupType::Share
        {
            return false;
        }

        let old = group.offsets.get(topic, partition);
        let Some(old) = old.filter(|old| old.is_valid(Some(new.topic_id))) else { return true };
        if !old.is_copied {
            return self.replaces_own || mutations::overwrite_local_commits();
        }

        // An unchanged copy is renewed before it expires, because the group has no members here
        // that would keep its offsets.
        let renewal = old.expiry_time(old.committed_at, call.config.offsets_retention / 2);
        old.offset != new.offset || old.metadata != new.metadata || call.now.wall >= renewal
    }

    /// Lowers offsets to the final offset of their partition. New records get the offsets from
    /// there on, and a consumer with a higher offset would skip them.
    fn lower(&mut self, call: &mut Call<'_>, groups: &mut Groups, topics: &BTreeSet<TopicId>) {
        let mut above = Vec::new();
        for group in groups.values() {
            for (name, partition, old) in group.offsets.iter() {
                let Some(topic_id) = call.image.topic_named(name).map(|topic| topic.id) else {
                    continue;
                };
                let limit = final_offset(call, TopicPartition { topic_id, partition });
                if let Some(offset) = limit
                    && old.offset > offset
                    && topics.contains(&topic_id)
                    && old.is_valid(Some(topic_id))
                {
                    let new = CommittedOffset { offset, topic_id, leader_epoch: -1, ..old.clone() };
                    above.push((Arc::clone(&group.id), Arc::clone(name), partition, new));
                }
            }
        }

        for (id, topic, partition, new) in above {
            let Some(group) = groups.get_mut(&id) else { return };
            if self.response.has_more {
                return;
            }
            self.store(call, group, &topic, partition, Some(&new));
            *self.response.lowered.entry(new.topic_id).or_default() += 1;
        }
    }
}

/// Whether an offset of the source still applies to a group in a promoted topic, as that of a nightly job does.
///
/// The group must have only copies in the topic, and at least one: offsets that were deleted here must not return.
fn still_follows(group: &Group, topic: &str, partition: PartitionId, offset: i64) -> bool {
    let old = group.offsets.get(topic, partition).map_or(-1, |old| old.offset);
    if offset <= old {
        // An equal copy is renewed.
        return offset == old && offset >= 0;
    }

    let mut offsets = group.offsets.of_topic(topic).peekable();
    offsets.peek().is_some() && offsets.all(|(_, old)| old.is_copied)
}

/// Whether a group is in use in this cluster. It then keeps its copied offsets when the old cluster is cleaned up: its
/// consumers commit only in partitions with new records, and would lose their position in the others.
fn is_in_use(call: &Call<'_>, group: &Group) -> bool {
    let is_promoted = |id| call.image.topic(id).is_some_and(|topic| topic.written_by().is_none());
    !group.membership.is_empty()
        || group
            .offsets
            .iter()
            .any(|(.., offset)| !offset.is_copied || is_promoted(offset.topic_id))
}

/// The final offset of a partition whose topic is not promoted yet, or its end during a restore.
fn final_offset(call: &Call<'_>, tp: TopicPartition) -> Option<i64> {
    let end = if call.image.running_restore().is_some() {
        call.image.pointer(tp).map_or(0, |pointer| pointer.end)
    } else {
        let topic = call.image.topic(tp.topic_id).filter(|topic| topic.written_by().is_some())?;
        topic.mirror.as_ref()?.final_offset(tp.partition)?.offset
    };
    (!mutations::keep_offsets_above_final()).then_some(end)
}

impl Request<GroupShard> for CopyOffsets<'_> {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut changes = Changes::default();
            changes.copy_all(call, groups, self.0);
            call.respond(id, changes.response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}

impl Request<GroupShard> for CopyLastOffsets<'_> {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut changes = Changes { is_move: true, ..Changes::default() };
            changes.copy_all(call, groups, self.0);
            call.respond(id, changes.response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}

impl Request<GroupShard> for ReplaceOffsets<'_> {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut affected = self.0.iter().filter_map(|copied| groups.get(&copied.group));
            if affected.any(|group| !group.membership.is_empty()) {
                return call.respond(id, self.error_response(ErrorCode::NonEmptyGroup, 0));
            }

            let mut changes = Changes { replaces_own: true, ..Changes::default() };
            changes.copy_all(call, groups, self.0);
            call.respond(id, changes.response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}

impl Request<GroupShard> for ListCopies<'_> {
    type Response = Copies;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Copies>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut copies = Vec::new();
            for group in groups.values() {
                let is_in_use = is_in_use(call, group);
                let offsets = group
                    .offsets
                    .iter()
                    .filter(|(.., committed)| self.0.contains(&committed.topic_id));
                copies.extend(offsets.map(|(_, partition, committed)| MirroredOffset {
                    group: Arc::clone(&group.id),
                    tp: TopicPartition { topic_id: committed.topic_id, partition },
                    offset: committed.offset,
                    is_copied: committed.is_copied,
                    is_in_use,
                }));
            }
            call.respond(id, Copies(Ok(copies)));
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Copies {
        Copies(Err(code))
    }
}

impl Request<GroupShard> for LowerOffsets<'_> {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut changes = Changes::default();
            changes.lower(call, groups, self.0);
            call.respond(id, changes.response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}
