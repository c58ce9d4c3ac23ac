//! The positions of groups in a topic that is deleted with a backup, and in the topic that restores it.
//!
//! **Invariant:** a call uses the state of the topic in its own image, as commits do. So no commit follows the positions
//! that are reported as final, and none precedes the restored ones.

use chronik_metadata::record::SavedPosition;
use chronik_types::{ErrorCode, TopicId};

use super::call::Call;
use super::mirrored_offsets::CALL_BYTES;
use super::offsets::CommittedOffset;
use super::rebalance_report::RebalanceCause;
use super::state::Groups;
use super::{Effects, GroupShard, GroupType, OffsetsChanged, record};
use crate::share_state::SharePartitionKey;
use crate::{AppendFailure, CallContext, ClientInfo, Record, Request, RequestId, Response};

/// Lists the positions of a shard in a closing topic.
#[derive(Clone, Copy, Debug)]
pub struct ListPositions(pub TopicId);

/// The groups of a shard that read a topic.
#[derive(Clone, Debug, Default)]
pub struct TopicReaders {
    /// The committed offsets.
    pub positions: Vec<SavedPosition>,
    /// The share partitions, whose positions are in the state of share groups.
    pub share_partitions: Vec<SharePartitionKey>,
    /// Whether neither a commit nor an open transaction can change the offsets any more.
    pub is_final: bool,
}

impl Response for Result<TopicReaders, ErrorCode> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = Err(failure.code());
    }
}

impl Request<GroupShard> for ListPositions {
    type Response = Result<TopicReaders, ErrorCode>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        let mut share_partitions = shard.share_partitions(ctx.image);
        share_partitions.retain(|key| key.tp.topic_id == self.0);
        shard.call(ctx, |call, groups| {
            let readers = self.list(call, groups);
            call.respond(id, readers.map(|readers| TopicReaders { share_partitions, ..readers }));
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        Err(code)
    }
}

impl ListPositions {
    fn list(self, call: &Call<'_>, groups: &Groups) -> Result<TopicReaders, ErrorCode> {
        let topic = call.image.topic(self.0).ok_or(ErrorCode::UnknownTopicId)?;
        let is_final = refuses_commits(call, self.0);

        let mut readers = TopicReaders { is_final, ..TopicReaders::default() };
        for group in groups.values() {
            readers.is_final &= !group.offsets.has_unstable(&topic.name);
            for (partition, committed) in group.offsets.of_topic(&topic.name) {
                if committed.offset >= 0 && committed.is_valid(Some(topic.id)) {
                    readers.positions.push(SavedPosition {
                        group: group.id.to_string(),
                        partition,
                        offset: committed.offset,
                        metadata: committed.metadata.to_string(),
                        is_share_group: false,
                    });
                }
            }
        }
        Ok(readers)
    }
}

fn refuses_commits(call: &Call<'_>, topic: TopicId) -> bool {
    call.image.deleted_topic(topic).is_some_and(|saved| saved.record.refuses_commits)
}

/// Refuses a commit that would be lost with its topic, or be replaced by a restored position. A transaction then
/// cannot commit the results of records that it will read again.
pub(super) fn check_commit(call: &Call<'_>, topic: TopicId) -> Result<(), ErrorCode> {
    if refuses_commits(call, topic) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    if call.image.awaits_positions(topic) {
        return Err(ErrorCode::CoordinatorLoadInProgress);
    }
    Ok(())
}

/// Stores the offsets of groups in a restored topic, and removes their members, which then fetch these offsets. Has no
/// effect after the groups of the topic have settled.
#[derive(Clone, Copy, Debug)]
pub struct RestorePositions<'r> {
    /// The new topic.
    pub topic_id: TopicId,
    /// Positions of groups in this shard.
    pub positions: &'r [SavedPosition],
}

impl Request<GroupShard> for RestorePositions<'_> {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let changed = self.store_all(call, groups);
            call.respond(id, changed);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}

impl RestorePositions<'_> {
    fn store_all(self, call: &mut Call<'_>, groups: &mut Groups) -> OffsetsChanged {
        let mut changed = OffsetsChanged::default();
        let image = call.image;
        let Some(topic) =
            image.topic(self.topic_id).filter(|topic| image.awaits_positions(topic.id))
        else {
            return changed;
        };

        let mut bytes = 0;
        for position in self.positions {
            let earlier = call.effects.records.len();
            changed.error = self.store(call, groups, &topic.name, position).err();
            bytes += call.effects.records.iter().skip(earlier).map(Record::size).sum::<usize>();
            changed.has_more = bytes >= CALL_BYTES && changed.error.is_none();
            if changed.has_more || changed.error.is_some() {
                break;
            }
        }
        changed
    }

    fn store(
        self,
        call: &mut Call<'_>,
        groups: &mut Groups,
        topic: &str,
        position: &SavedPosition,
    ) -> Result<(), ErrorCode> {
        let id = position.group.as_str();
        match groups.get(id) {
            None => call.create_group(groups, id)?,
            // The ID has become that of a share group, which has no offsets.
            Some(group) if group.membership.group_type() == GroupType::Share => return Ok(()),
            Some(group) => {
                let stored = group.offsets.get(topic, position.partition);
                if stored.is_some_and(|stored| stored.topic_id == self.topic_id) {
                    return Ok(());
                }
            }
        }

        let Some(group) = groups.get_mut(id) else { return Ok(()) };
        // A member can have a position of the replaced topic in its memory, and would commit that one.
        if !group.membership.is_empty() {
            group.membership.remove_all_members(call, RebalanceCause::TopicRestored);
        }

        let offset = CommittedOffset {
            record: call.next_offset(),
            topic_id: self.topic_id,
            offset: position.offset,
            leader_epoch: -1,
            metadata: position.metadata.as_str().into(),
            committed_at: call.now.wall,
            expires_at: None,
            is_copied: false,
        };
        let record = record::encode_offset(&group.id, topic, position.partition, Some(&offset));
        call.append_offset(group, record);
        Ok(())
    }
}
