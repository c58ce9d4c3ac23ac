//! Random operations on the shard and on a model with one state per offset.

use std::collections::BTreeMap;

use chronik_types::{ErrorCode, Offset};
use proptest::collection::vec;
use proptest::prelude::*;

use super::{Store, change, range};
use crate::AppendFailure;
use crate::share_state::StoredDelivery::{Acknowledged, Archived, Archiving, Available};
use crate::share_state::{InitialState, StateChange, StateEpoch, StoredDelivery, StoredState};

#[derive(Clone, Debug)]
enum Step {
    Reset(Option<i64>),
    Delete,
    /// A leader whose epoch starts at this offset.
    Elect(i64),
    /// A write of a leader that is so many epochs behind.
    Write(i32, StateChange),
    Advance(u64),
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let state = prop::sample::select(vec![Available, Archiving, Acknowledged, Archived]);
    let ranges = (0..40i64, 0..8i64, state, 1..3i16)
        .prop_map(|(first, more, state, count)| range(first, first + more, state, count));
    let write =
        (prop::bool::weighted(0.1), prop::option::weighted(0.3, 0..20i64), vec(ranges, 1..4));
    prop_oneof![
        2 => prop::option::of(0..10i64).prop_map(Step::Reset),
        1 => Just(Step::Delete),
        2 => (0..60i64).prop_map(Step::Elect),
        20 => write.prop_map(|(old, start, ranges)| Step::Write(old.into(), change(start, &ranges))),
        3 => (0..100_000u64).prop_map(Step::Advance),
        1 => Just(Step::Restart),
    ]
}

#[derive(Clone, Debug, PartialEq)]
struct Model {
    leader_epoch: i32,
    start: Option<i64>,
    records: BTreeMap<i64, (StoredDelivery, i16)>,
}

impl Model {
    fn of(leader_epoch: i32, state: &StoredState) -> Self {
        let records = state.ranges.iter().flat_map(|range| {
            (range.first.0..=range.last.0)
                .map(|offset| (offset, (range.state, range.delivery_count)))
        });
        Self { leader_epoch, start: state.start.map(|start| start.0), records: records.collect() }
    }

    fn write(&mut self, leader_epoch: i32, change: &StateChange) {
        self.leader_epoch = leader_epoch;
        self.start = self.start.max(change.start.map(|start| start.0));
        for range in &change.ranges {
            for offset in range.first.0..=range.last.0 {
                let record = self.records.entry(offset).or_insert((Available, 0));
                *record = (range.state, range.delivery_count).max(*record);
            }
        }
        self.records.retain(|offset, _| Some(*offset) >= self.start);
    }

    fn elect(&mut self, leader_epoch: i32, start: i64) {
        if self.leader_epoch >= 0 {
            self.start = self.start.map(|old| old.min(start));
            self.records.retain(|offset, _| *offset < start);
        }
        self.leader_epoch = leader_epoch;
    }
}

/// Runs a step on one share partition. Returns the model that applies if it has succeeded.
fn run(
    store: &mut Store,
    partition: i32,
    step: &Step,
    mut model: Option<Model>,
) -> Result<Option<Model>, ErrorCode> {
    let key = store.key("t", partition);
    let epoch = store.describe(&key).map(|summary| summary.epoch);
    let leader = model.as_ref().map_or(0, |model| model.leader_epoch.max(0));
    match step {
        Step::Reset(start) => {
            store.replace(
                &key,
                epoch,
                Some(InitialState { group_epoch: 2, start: start.map(Offset) }),
            )?;
            model = Some(Model { leader_epoch: -1, start: *start, records: BTreeMap::new() });
        }
        Step::Delete => {
            store.replace(&key, epoch, None)?;
            model = None;
        }
        Step::Elect(start) => {
            let state = store.open(&key, &[(leader + 1, *start)])?;
            model.as_mut().unwrap().elect(leader + 1, *start);
            assert_eq!(model, Some(Model::of(leader + 1, &state)));
        }
        Step::Write(behind, change) => {
            let epoch: StateEpoch = epoch.unwrap_or_default();
            store.write(&key, leader - behind, epoch, change.clone())?;
            let model = model.as_mut().unwrap();
            assert!(leader - behind >= model.leader_epoch, "an old leader has written");
            model.write(leader - behind, change);
        }
        Step::Advance(ms) => _ = store.advance(*ms),
        Step::Restart => _ = store.restart(),
    }
    Ok(model)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_state_is_that_of_the_model_and_loads_from_each_permitted_start(
        updates_per_snapshot in 0..12usize,
        steps in vec((0..3i32, step(), prop::bool::weighted(0.1)), 1..80),
    ) {
        let mut store = Store::start(updates_per_snapshot);
        let mut models: [Option<Model>; 3] = Default::default();
        let initial = (0..3).map(|partition| (partition, Step::Reset(None), false));
        for (partition, step, fails) in initial.chain(steps) {
            store.next_failure = fails.then_some(AppendFailure::Unavailable);
            let model = &mut models[partition as usize];
            match run(&mut store, partition, &step, model.clone()) {
                Ok(next) => *model = next,
                Err(_) => prop_assert!(fails || model.is_none() || matches!(step, Step::Write(1, _))),
            }
            for (partition, model) in (0..).zip(&models) {
                let stored = store.shard.partitions.get(&store.key("t", partition));
                prop_assert_eq!(&stored.map(|it| Model::of(it.leader_epoch.0, &it.state)), model);
                for pair in stored.iter().flat_map(|it| it.state.ranges.windows(2)) {
                    let is_equal = (pair[0].state, pair[0].delivery_count) == (pair[1].state, pair[1].delivery_count);
                    prop_assert!(!is_equal || pair[0].last.next() < pair[1].first, "{pair:?}");
                }
            }
            let start = store.required_offset();
            store.assert_loads_from(start);
        }
        // The log of a follower can start earlier.
        (0..store.required_offset()).for_each(|start| store.assert_loads_from(start));
    }
}
