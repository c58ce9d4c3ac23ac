//! Tests of the share state, and their driver.

mod golden;
mod property;
pub(crate) mod rules;

use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use super::*;
use crate::tests::harness::{Harness, last_response, with_offsets};

type Store = Harness<ShareStateShard>;

fn range(first: i64, last: i64, state: StoredDelivery, delivery_count: i16) -> StoredRange {
    StoredRange { first: Offset(first), last: Offset(last), state, delivery_count, delay_end: None }
}

fn change(start: Option<i64>, ranges: &[StoredRange]) -> StateChange {
    StateChange { start: start.map(Offset), ranges: ranges.to_vec() }
}

impl Store {
    fn start(updates_per_snapshot: usize) -> Self {
        let mut store = Self::with_config(ShareStateConfig { updates_per_snapshot });
        store.create_topic(CONSUMER_OFFSETS, 1);
        store
    }

    fn key(&self, topic: &str, partition: i32) -> SharePartitionKey {
        let tp = TopicPartition { topic_id: self.topic_id(topic), partition };
        SharePartitionKey { group: "g".into(), tp }
    }

    fn execute(
        &mut self,
        key: &SharePartitionKey,
        operation: Operation,
    ) -> Result<Outcome, ErrorCode> {
        let request = StateRequest { key: key.clone(), operation };
        let events = self.send("broker", 0, &StateRequests(vec![&request]));
        last_response::<Outcomes>(&events).0[0].clone()
    }

    fn describe(&mut self, key: &SharePartitionKey) -> Option<StateSummary> {
        match self.execute(key, Operation::Describe) {
            Ok(Outcome::Described(summary)) => summary,
            other => panic!("{other:?}"),
        }
    }

    fn replace(
        &mut self,
        key: &SharePartitionKey,
        expected: Option<StateEpoch>,
        new: Option<InitialState>,
    ) -> Result<(), ErrorCode> {
        let replace = Replace { coordinator_epoch: LeaderEpoch::ZERO, expected, new };
        self.execute(key, Operation::Replace(replace)).map(drop)
    }

    /// Initializes or resets a share partition.
    fn reset(&mut self, key: &SharePartitionKey, start: Option<i64>) -> StateEpoch {
        let expected = self.describe(key).map(|summary| summary.epoch);
        let new = InitialState { group_epoch: 2, start: start.map(Offset) };
        self.replace(key, expected, Some(new)).unwrap();
        self.describe(key).unwrap().epoch
    }

    /// Opens a share partition as the leader of the last of these epochs.
    fn open(
        &mut self,
        key: &SharePartitionKey,
        epochs: &[(i32, i64)],
    ) -> Result<StoredState, ErrorCode> {
        let epoch_starts: Vec<_> =
            epochs.iter().map(|(e, at)| (LeaderEpoch(*e), Offset(*at))).collect();
        let open = Open { leader_epoch: epoch_starts.last().unwrap().0, epoch_starts };
        match self.execute(key, Operation::Open(open))? {
            Outcome::Opened(state) => Ok(state),
            other => panic!("{other:?}"),
        }
    }

    fn write(
        &mut self,
        key: &SharePartitionKey,
        leader_epoch: i32,
        epoch: StateEpoch,
        change: StateChange,
    ) -> Result<(), ErrorCode> {
        let write = Write { leader_epoch: LeaderEpoch(leader_epoch), epoch, change };
        self.execute(key, Operation::Write(write)).map(drop)
    }

    fn required_offset(&mut self) -> usize {
        let events = self.send("broker", 0, &RequiredOffset);
        usize::try_from(last_response::<Option<Offset>>(&events).unwrap().0).unwrap()
    }

    /// Asserts that a load from `start` has the state of the shard.
    fn assert_loads_from(&self, start: usize) {
        let loaded = self.loaded(with_offsets(&self.log).skip(start));
        assert_eq!(*loaded.partitions, *self.shard.partitions, "from offset {start}");
    }
}
