//! Pruning: keeps the part of the log short that a load needs. Compaction cannot do that, because all updates of a share
//! partition have the same key.

use std::time::Duration;

use chronik_types::{ErrorCode, Offset};

use super::shard::Effects;
use super::{SharePartitionKey, ShareStateShard, record};
use crate::{CallContext, ClientInfo, Release, Request, RequestId, Response};

/// The time between two rounds of snapshots.
pub(super) const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(60);
/// The wait after the records of a timer were not appended.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The size at which the batch of a timer is complete. The timer then continues in another call.
pub(super) const BATCH_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Timer {
    DeletedTopics,
    Snapshots,
}

/// Asks for the first offset that a load needs. The response is sent when the later snapshots are replicated.
#[derive(Debug)]
pub struct RequiredOffset;

impl Response for Option<Offset> {}

impl Request<ShareStateShard> for RequiredOffset {
    type Response = Option<Offset>;

    fn handle(
        &self,
        shard: &mut ShareStateShard,
        ctx: CallContext<'_>,
        id: RequestId<Option<Offset>>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        let mut effects = Effects { release: Release::WhenReplicated, ..Effects::default() };
        effects.respond(id, Some(shard.required_offset(ctx)));
        effects
    }

    fn error_response(&self, _: ErrorCode, _: i16) -> Option<Offset> {
        None
    }
}

impl ShareStateShard {
    /// The offset of the oldest snapshot that is the last one of its share partition.
    fn required_offset(&self, ctx: CallContext<'_>) -> Offset {
        let snapshots = self.partitions.values().map(|partition| partition.snapshot_offset);
        snapshots.min().unwrap_or(ctx.log_end)
    }

    /// Writes tombstones for the share partitions whose topics have been deleted.
    ///
    /// State is only created for a partition that is in the image, so a missing partition belongs
    /// to a deleted topic. A new topic with its name has another ID.
    pub(super) fn remove_deleted_topics(&mut self, ctx: CallContext<'_>) -> Effects {
        let keys = self.partitions.keys();
        let deleted = keys.filter(|key| ctx.image.partition(key.tp).is_none()).cloned().collect();
        self.write_batch(Timer::DeletedTopics, ctx, deleted, |shard, key, effects| {
            shard.partitions.remove(key);
            effects.records.push(record::tombstone(key));
        })
    }

    /// Repeats the snapshots that were written before the last round, if that at least halves the log. An idle shard
    /// therefore writes nothing.
    pub(super) fn repeat_old_snapshots(&mut self, ctx: CallContext<'_>) -> Effects {
        let required = usize::try_from(ctx.log_end.since(self.required_offset(ctx))).unwrap_or(0);
        let mut old = Vec::new();
        if required > 2 * self.partitions.len() {
            for (key, partition) in self.partitions.iter() {
                if partition.snapshot_offset < self.last_round {
                    old.push(key.clone());
                }
            }
        }

        // A round can take several calls, and ends with the first that has nothing to write.
        if old.is_empty() {
            self.last_round = ctx.log_end;
            self.timers.set(Timer::Snapshots, ctx.now.monotonic.after(SNAPSHOT_INTERVAL));
        }

        self.write_batch(Timer::Snapshots, ctx, old, |shard, key, effects| {
            if let Some(partition) = shard.partitions.get_mut(key) {
                partition.write_snapshot(key, ctx, effects);
            }
        })
    }

    /// Writes one record for each key that fits into a batch. If there was any, the timer is due again.
    fn write_batch(
        &mut self,
        timer: Timer,
        ctx: CallContext<'_>,
        keys: Vec<SharePartitionKey>,
        write: impl Fn(&mut Self, &SharePartitionKey, &mut Effects),
    ) -> Effects {
        let mut effects = Effects::default();
        let mut bytes = 0;
        for key in keys {
            write(self, &key, &mut effects);
            if let Some(record) = effects.records.last() {
                bytes += record.size();
            }
            if bytes >= BATCH_BYTES {
                break;
            }
        }

        if !effects.records.is_empty() {
            self.timers.set(timer, ctx.now.monotonic);
            effects.release = Release::WhenReplicated;
        }
        effects
    }
}
