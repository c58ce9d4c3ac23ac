//! The state of share partitions in a restore: offsets that were not restored get new records, and lose their state.

use chronik_types::{ErrorCode, Offset};

use super::pruning::BATCH_BYTES;
use super::shard::Effects;
use super::{SharePartitionKey, ShareStateShard};
use crate::{
    AppendFailure, CallContext, ClientInfo, Record, Release, Request, RequestId, Response,
};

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
        let restored_end = |key: &SharePartitionKey| {
            Offset(ctx.image.pointer(key.tp).map_or(0, |pointer| pointer.end))
        };

        let mut above = Vec::new();
        if ctx.image.running_restore().is_some() {
            for (key, partition) in shard.partitions.iter() {
                let end = restored_end(key);
                let state = &partition.state;
                let has_later_range = state.ranges.last().is_some_and(|range| range.last >= end);
                if has_later_range || state.start > Some(end) {
                    above.push(key.clone());
                }
            }
        }

        let mut effects = Effects { release: Release::WhenReplicated, ..Effects::default() };
        let mut bytes = 0;
        for key in &above {
            let Some(partition) = shard.partitions.get_mut(key) else { break };
            if bytes >= BATCH_BYTES {
                break;
            }

            // The records from the restored end on are lost. New records get their offsets, and
            // must not count as delivered.
            partition.state.truncate(restored_end(key));
            partition.write_snapshot(key, ctx, &mut effects);
            bytes += effects.records.last().map_or(0, Record::size);
        }

        let is_lowered = IsLowered(effects.records.len() == above.len());
        effects.respond(id, is_lowered);
        effects
    }

    fn error_response(&self, _: ErrorCode, _: i16) -> IsLowered {
        IsLowered(false)
    }
}
