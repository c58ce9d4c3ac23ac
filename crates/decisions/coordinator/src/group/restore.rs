//! The groups of a restored cluster. Their members were clients of the lost one, and no client should wait for them.

use chronik_types::ErrorCode;

use super::mirrored_offsets::CALL_BYTES;
use super::rebalance_report::RebalanceCause;
use super::{Effects, GroupShard, OffsetsChanged};
use crate::{CallContext, ClientInfo, Record, Request, RequestId};

/// Removes the members of all groups of a shard. Has no effect after the restore.
#[derive(Clone, Copy, Debug)]
pub struct EmptyGroups;

impl Request<GroupShard> for EmptyGroups {
    type Response = OffsetsChanged;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<OffsetsChanged>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let is_restoring = call.image.running_restore().is_some();
            let with_members =
                groups.values().filter(|group| is_restoring && !group.membership.is_empty());
            let names: Vec<_> = with_members.map(|group| group.id.clone()).collect();

            let mut bytes = 0;
            for name in names {
                let Some(group) = groups.get_mut(&name) else { break };
                if bytes >= CALL_BYTES {
                    break;
                }

                let earlier = call.effects.records.len();
                group.membership.remove_all_members(call, RebalanceCause::Restored);
                bytes += call.effects.records.iter().skip(earlier).map(Record::size).sum::<usize>();
            }

            let has_more = bytes >= CALL_BYTES;
            call.respond(id, OffsetsChanged { has_more, ..OffsetsChanged::default() });
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> OffsetsChanged {
        OffsetsChanged { error: Some(code), ..OffsetsChanged::default() }
    }
}
