//! Share state shard: all share partitions whose records are in one partition of `__share_group_state`.

use std::convert::Infallible;

use bytes::Bytes;
use chronik_types::internal_topics::SHARE_GROUP_STATE;
use chronik_types::{LeaderEpoch, Monotonic, Offset, ProducerId};

use super::pruning::{RETRY_DELAY, SNAPSHOT_INTERVAL, Timer};
use super::record::{self, StateRecord};
use super::{SharePartitionKey, ShareStateConfig, StateSummary, StoredState};
use crate::group::GroupShard;
use crate::timers::Timers;
use crate::undo::UndoMap;
use crate::{AppendFailure, CallContext, Phase, ReplayError, Shard, TopicChanges};

pub(super) type Effects = crate::Effects<Infallible>;

/// All share partitions whose records are in one partition of `__share_group_state`.
#[derive(Debug)]
pub struct ShareStateShard {
    pub(super) config: ShareStateConfig,
    phase: Phase,
    pub(super) partitions: UndoMap<SharePartitionKey, SharePartition>,
    pub(super) timers: Timers<Timer>,
    /// The log end offset at the last round of snapshots. The next round repeats those before it.
    pub(super) last_round: Offset,
}

/// A share partition: its last snapshot with the updates after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SharePartition {
    pub(super) state: StoredState,
    /// The highest leader epoch of an operation. No record with state has a higher one.
    pub(super) leader_epoch: LeaderEpoch,
    /// The number of the last snapshot.
    pub(super) snapshot_epoch: i32,
    /// The offset of the last snapshot. A load needs the log from there on.
    pub(super) snapshot_offset: Offset,
    /// The number of updates after it.
    pub(super) updates: usize,
}

impl SharePartition {
    pub(super) fn summary(&self) -> StateSummary {
        let state = &self.state;
        let leader_epoch = self.leader_epoch;
        let completed = state.completed();
        StateSummary { epoch: state.epoch, leader_epoch, start: state.start, completed }
    }

    /// Adds the next snapshot of this share partition to `effects`.
    pub(super) fn write_snapshot(
        &mut self,
        key: &SharePartitionKey,
        ctx: CallContext<'_>,
        effects: &mut Effects,
    ) {
        self.snapshot_epoch = self.snapshot_epoch.wrapping_add(1);
        self.snapshot_offset = ctx.log_end.after_records(effects.records.len());
        self.updates = 0;
        effects.records.push(record::snapshot(key, self, ctx.now.wall));
    }
}

impl Shard for ShareStateShard {
    type Config = ShareStateConfig;
    type Action = Infallible;

    const TOPIC: &'static str = SHARE_GROUP_STATE;
    // Only groups create share partitions.
    const LIMIT_KEY: &'static str = GroupShard::LIMIT_KEY;

    fn new(config: ShareStateConfig) -> Self {
        Self {
            config,
            phase: Phase::Loading,
            partitions: UndoMap::default(),
            timers: Timers::default(),
            last_round: Offset::ZERO,
        }
    }

    fn phase(&self) -> Phase {
        self.phase
    }

    fn replay(
        &mut self,
        offset: Offset,
        _: Option<ProducerId>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> Result<(), ReplayError> {
        assert_eq!(self.phase, Phase::Loading, "an active shard applies its own records");
        let (key, record) = record::decode(offset, key, value)?;
        let partitions = self.partitions.committed_mut();

        match record {
            StateRecord::Snapshot(partition) => _ = partitions.insert(key, partition),
            StateRecord::Tombstone => _ = partitions.remove(&key),
            StateRecord::Update(leader_epoch, change) => {
                // An update of an unknown share partition follows a snapshot that was pruned. It
                // can be skipped, because a later snapshot or tombstone replaces both.
                if let Some(partition) = partitions.get_mut(&key) {
                    partition.leader_epoch = partition.leader_epoch.max(leader_epoch);
                    partition.state.merge(&change);
                    partition.updates += 1;
                }
            }
        }
        Ok(())
    }

    fn activate(&mut self, ctx: CallContext<'_>) -> Effects {
        assert_eq!(self.phase, Phase::Loading, "a shard is loaded once");
        self.phase = Phase::Active;
        self.last_round = ctx.log_end;
        self.timers.set(Timer::DeletedTopics, ctx.now.monotonic);
        self.timers.set(Timer::Snapshots, ctx.now.monotonic.after(SNAPSHOT_INTERVAL));
        Effects::default()
    }

    fn next_deadline(&self) -> Option<Monotonic> {
        self.timers.next_deadline()
    }

    fn on_deadline(&mut self, ctx: CallContext<'_>) -> Effects {
        self.begin_call();
        match self.timers.pop_due(ctx.now.monotonic) {
            Some(Timer::DeletedTopics) => self.remove_deleted_topics(ctx),
            Some(Timer::Snapshots) => self.repeat_old_snapshots(ctx),
            None => Effects::default(),
        }
    }

    fn on_topics_changed(&mut self, ctx: CallContext<'_>, changes: &TopicChanges) -> Effects {
        self.begin_call();
        if !changes.deleted.is_empty() {
            self.timers.set(Timer::DeletedTopics, ctx.now.monotonic);
        }
        Effects::default()
    }

    fn append_failed(
        &mut self,
        ctx: CallContext<'_>,
        effects: Effects,
        failure: AppendFailure,
    ) -> Effects {
        self.partitions.rollback();
        self.timers.rollback(ctx.now.monotonic, |_| RETRY_DELAY);
        effects.into_failed(failure)
    }

    fn resign(&mut self) -> Effects {
        *self = Self { phase: Phase::Resigned, ..Self::new(self.config) };
        Effects::default()
    }

    fn check(&self) {
        self.timers.check();
        let has_rounds = self.timers.get(&Timer::Snapshots).is_some();
        assert_eq!(has_rounds, self.phase == Phase::Active, "only an active shard has timers");
        for (key, partition) in self.partitions.iter() {
            let mut next = partition.state.start.unwrap_or(Offset::ZERO);
            for range in &partition.state.ranges {
                assert!(next <= range.first && range.first <= range.last, "{key:?}: {partition:?}");
                next = range.last.next();
            }
        }
    }
}

impl ShareStateShard {
    /// Makes the changes of the previous call permanent.
    pub(super) fn begin_call(&mut self) {
        self.partitions.commit();
        self.timers.commit();
    }
}
