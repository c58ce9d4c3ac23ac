//! The state of share partitions in a restore: offsets that were not restored get new records, and lose their state.

use chronik_types::{ErrorCode, Offset};

use super::pruning::BATCH_BYTES;
use super::shard::Effects;
use super::{SharePartitionKey, ShareStateShard};
use crate::{AppendFailure, CallContext, ClientInfo, Release, Request, RequestId, Response};

/// Lowers the state of all share partitions of a shard to the restored ends. Has no effect after the restore.
#[derive(Debug)]
pub struct LowerStates;

/// Whether nothing remains to be lowered; otherwise the request must be repeated.
#[derive(Debug, PartialEq, Eq)]
pub struct IsLowered(pub bool);

impl Response for IsLowered {
    fn append_failed(&mut self, _: AppendFailure) {
        self.0 = false;
    }
}

impl Request<ShareStateShard> for LowerStates {
    type Response = IsLowered;

    fn handle(
        &self,
        shard: &mut ShareStateShard,
        ctx: CallContext<'_>,
        id: RequestId<IsLowered>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.begin_call();
        let end = |key: &SharePartitionKey| {
            Offset(ctx.image.pointer(key.tp).map_or(0, |pointer| pointer.end))
        };
        let above = shard.partitions.iter().filter(|(key, it)| {
            let has_later = it.state.ranges.last().is_some_and(|range| range.last >= end(key));
            ctx.image.running_restore().is_some() && (has_later || it.state.start > Some(end(key)))
        });
        let above: Vec<_> = above.map(|(key, _)| key.clone()).collect();
        let mut effects = Effects { release: Release::WhenReplicated, ..Effects::default() };
        let mut bytes = 0;
        for key in &above {
            let Some(partition) = shard.partitions.get_mut(key).filter(|_| bytes < BATCH_BYTES)
            else {
                break;
            };
            partition.state.truncate(end(key));
            partition.write_snapshot(key, ctx, &mut effects);
            bytes += effects.records.last().map_or(0, |record| {
                record.key.len() + record.value.as_ref().map_or(0, |value| value.len())
            });
        }
        let is_lowered = IsLowered(effects.records.len() == above.len());
        effects.respond(id, is_lowered);
        effects
    }

    fn error_response(&self, _: ErrorCode, _: i16) -> IsLowered {
        IsLowered(false)
    }
}
