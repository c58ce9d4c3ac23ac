//! Execution of the operations on share partitions, with their fencing.

use std::cmp::Ordering;

use chronik_metadata::MetadataImage;
use chronik_types::{ErrorCode, LeaderEpoch, Timestamp};

use super::shard::{Effects, SharePartition};
use super::{
    Open, Operation, Outcome, Replace, SharePartitionKey, ShareStateShard, StateChange, StateEpoch,
    StateRequest, StoredState, Write, coordinator_epoch, record,
};
use crate::{
    AppendFailure, CallContext, ClientInfo, Release, Request, RequestId, Response, mutations,
};

/// Operations on the share partitions of one shard. They succeed or fail individually.
#[derive(Debug)]
pub struct StateRequests<'r>(pub Vec<&'r StateRequest>);

/// The result of each operation, in the order of the request.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcomes(pub Vec<Result<Outcome, ErrorCode>>);

impl Response for Outcomes {
    fn append_failed(&mut self, failure: AppendFailure) {
        // An error can be the result of a change that was reverted.
        self.0.fill(Err(failure.code()));
    }
}

impl Request<ShareStateShard> for StateRequests<'_> {
    type Response = Outcomes;

    fn handle(
        &self,
        shard: &mut ShareStateShard,
        ctx: CallContext<'_>,
        id: RequestId<Outcomes>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.begin_call();
        let mut call = Call { shard, ctx, effects: Effects::default() };
        let outcomes = self.0.iter().map(|request| call.execute(request)).collect();
        let mut effects = call.effects;

        // Only writes without a record are answered at once: they are checks of the epochs, or were
        // refused. If a failover reverts the reason of a refusal, the partition leader merely opens
        // the state again.
        let is_write = |request: &&StateRequest| matches!(request.operation, Operation::Write(_));
        if !effects.records.is_empty() || !self.0.iter().all(is_write) {
            effects.release = Release::WhenReplicated;
        }
        effects.respond(id, Outcomes(outcomes));
        effects
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Outcomes {
        Outcomes(vec![Err(code); self.0.len()])
    }
}

struct Call<'c> {
    shard: &'c mut ShareStateShard,
    ctx: CallContext<'c>,
    effects: Effects,
}

impl Call<'_> {
    fn execute(&mut self, request: &StateRequest) -> Result<Outcome, ErrorCode> {
        let key = &request.key;
        match &request.operation {
            Operation::Open(open) => self.open(key, open).map(Outcome::Opened),
            Operation::Write(write) => self.write(key, write).map(|()| Outcome::Done),
            Operation::Describe => {
                Ok(Outcome::Described(self.shard.partitions.get(key).map(SharePartition::summary)))
            }
            Operation::Replace(replace) => self.replace(key, replace).map(|()| Outcome::Done),
        }
    }

    fn open(&mut self, key: &SharePartitionKey, open: &Open) -> Result<StoredState, ErrorCode> {
        let partition = self.shard.partitions.get_mut(key).ok_or(ErrorCode::GroupIdNotFound)?;
        let last_epoch = partition.leader_epoch;
        if open.leader_epoch < last_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if mutations::forget_share_leader_epoch() {
            return Ok(partition.state.clone());
        }

        // All stored state is for records up to `last_epoch`. Where it reaches into a later epoch,
        // the log was truncated and has other records at these offsets, which must be delivered.
        // Without an earlier leader, the start offset is the choice of an operator, and stays.
        if last_epoch != LeaderEpoch::NONE
            && let Some((_, end)) = open.epoch_starts.iter().find(|(epoch, _)| *epoch > last_epoch)
        {
            partition.state.truncate(*end);
        }

        partition.leader_epoch = open.leader_epoch;
        // The snapshot is written even in the same leader epoch: its replication proves that this
        // shard still has the latest state.
        partition.write_snapshot(key, self.ctx, &mut self.effects);
        Ok(partition.state.clone())
    }

    fn write(&mut self, key: &SharePartitionKey, write: &Write) -> Result<(), ErrorCode> {
        let partition = self.shard.partitions.get_mut(key);
        let partition = partition.filter(|partition| partition.state.epoch == write.epoch);
        let partition = partition.ok_or(ErrorCode::FencedStateEpoch)?;
        if write.leader_epoch < partition.leader_epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if !write.change.is_valid() {
            return Err(ErrorCode::InvalidRequest);
        }
        if write.change == StateChange::default() {
            return Ok(());
        }

        partition.leader_epoch = write.leader_epoch;
        partition.state.merge(&write.change);
        if partition.updates >= self.shard.config.updates_per_snapshot {
            partition.write_snapshot(key, self.ctx, &mut self.effects);
        } else {
            partition.updates += 1;
            self.effects.records.push(record::update(key, partition, &write.change));
        }
        Ok(())
    }

    fn replace(&mut self, key: &SharePartitionKey, replace: &Replace) -> Result<(), ErrorCode> {
        check_coordinator(self.ctx.image, &key.group, replace.coordinator_epoch)?;
        let old = self.shard.partitions.get(key);
        if old.map(|old| old.state.epoch) != replace.expected {
            return Err(ErrorCode::FencedStateEpoch);
        }

        let Some(new) = replace.new else {
            // The checks above show that the current group coordinator deletes exactly the state
            // that it has read, and not a later initialization.
            if old.is_some() {
                self.shard.partitions.remove(key);
                self.effects.records.push(record::tombstone(key));
            }
            return Ok(());
        };

        // State whose topic is not in the image counts as that of a deleted topic.
        if self.ctx.image.partition(key.tp).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        if !(StateChange { start: new.start, ranges: Vec::new() }).is_valid() {
            return Err(ErrorCode::InvalidRequest);
        }

        // The new state epoch must differ from the old one even if the clock has not advanced,
        // because it fences the partition leader.
        let after_old = replace.expected.map(|old| Timestamp(old.created.0.saturating_add(1)));
        let created = self.ctx.now.wall.max(after_old.unwrap_or(Timestamp::NONE));
        let epoch = StateEpoch { group_epoch: new.group_epoch, created };
        let mut partition = SharePartition {
            state: StoredState { epoch, start: new.start, ranges: Vec::new() },
            leader_epoch: LeaderEpoch::NONE,
            snapshot_epoch: old.map_or(-1, |old| old.snapshot_epoch),
            snapshot_offset: self.ctx.log_end,
            updates: 0,
        };
        partition.write_snapshot(key, self.ctx, &mut self.effects);
        self.shard.partitions.insert(key.clone(), partition);
        Ok(())
    }
}

/// Fences a former group coordinator, whose deletion could remove the state of a later group.
fn check_coordinator(
    image: &MetadataImage,
    group: &str,
    epoch: LeaderEpoch,
) -> Result<(), ErrorCode> {
    match coordinator_epoch(image, group).map(|(_, known)| epoch.cmp(&known)) {
        Some(Ordering::Equal) => Ok(()),
        Some(Ordering::Less) => Err(ErrorCode::FencedLeaderEpoch),
        // With its older image, this broker would accept both coordinators.
        Some(Ordering::Greater) | None => Err(ErrorCode::CoordinatorNotAvailable),
    }
}
