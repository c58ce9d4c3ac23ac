//! Model test: random calls on a share partition and on a model with one state for each record.

#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a failed expectation ends the test"
)]

use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::share_state::{StateChange, StoredDelivery, StoredRange};
use chronik_types::{Monotonic, Offset, Timestamp};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::tests::CONFIG;
use crate::ranges::RecordState;
use crate::{Acknowledgement, Acknowledgements, AcquireLimits, ShareConfig, SharePartition};

const RECORDS: usize = 120;
/// The records of a batch.
const BATCH: usize = 4;
const MEMBERS: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Available from this time on.
    Waiting(Monotonic),
    Owned(&'static str, Monotonic),
    Dying,
    Done,
}

#[derive(Clone, Copy, Debug)]
struct Record {
    phase: Phase,
    count: i16,
    /// The number of the write that has the last change; 0 if it is written.
    write: u32,
    /// The phase before an acknowledgement that is not written.
    before: Option<Phase>,
    /// The member was notified that the record is accepted.
    is_confirmed: bool,
    stored: (StoredDelivery, i16),
}

struct Model {
    rng: SmallRng,
    config: ShareConfig,
    now: Monotonic,
    records: Vec<Record>,
    next_write: u32,
    in_flight: Option<StateChange>,
    stored_start: usize,
    real: SharePartition,
}

fn offset(index: usize) -> Offset {
    Offset::ZERO.after_records(index)
}

fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap()
}

/// Whether the batch of a record is aborted.
fn is_aborted(index: usize) -> bool {
    index / BATCH % 7 == 3
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let config = ShareConfig {
            delivery_limit: rng.random_range(2..7),
            record_locks_max: rng.random_range(5..40),
            retry_delay: Duration::from_secs(rng.random_range(0..2) * 10),
            has_dead_letters: rng.random(),
            ..CONFIG
        };
        let now = Monotonic::default();
        let stored = (StoredDelivery::Available, 0);
        let phase = Phase::Waiting(now);
        let record =
            Record { phase, count: 0, write: 0, before: None, is_confirmed: false, stored };
        let real = SharePartition::load(Offset::ZERO, &[], now, Timestamp(0), &config);
        let records = vec![record; RECORDS];
        Self { rng, config, now, records, next_write: 1, in_flight: None, stored_start: 0, real }
    }

    fn start(&self) -> usize {
        self.records
            .iter()
            .take_while(|record| record.phase == Phase::Done && record.write == 0)
            .count()
    }

    fn is_acquirable(&self, index: usize) -> bool {
        let Record { phase, before, .. } = self.records[index];
        before.is_none() && matches!(phase, Phase::Waiting(from) if from <= self.now)
    }

    fn owner(&self, index: usize) -> Option<&'static str> {
        match self.records.get(index)?.phase {
            Phase::Owned(member, _) => Some(member),
            _ => None,
        }
    }

    fn set(&mut self, index: usize, phase: Phase) {
        self.records[index] = Record { phase, write: self.next_write, ..self.records[index] };
    }

    fn waiting(&self, count: i16) -> Phase {
        let delay =
            if count == 0 { Duration::ZERO } else { self.config.retry_delay * (1 << (count - 1)) };
        Phase::Waiting(self.now.after(delay.min(self.config.retry_delay_max)))
    }

    fn dead(&self) -> Phase {
        if self.config.has_dead_letters { Phase::Dying } else { Phase::Done }
    }

    fn fail(&mut self, index: usize) {
        let count = self.records[index].count;
        let is_last = count >= self.config.delivery_limit;
        self.set(index, if is_last { self.dead() } else { self.waiting(count) });
    }

    fn fetch(&mut self, member: &'static str, is_sent: bool) {
        let max_records = self.rng.random_range(1..12);
        let is_exact = self.rng.random();
        let limits = AcquireLimits { max_records, is_exact, batch_size: 6 };
        let mut selection = self.real.begin_selection(limits, &self.config);
        let first = self.real.next_selectable(&selection);
        assert_eq!(first, self.real.next_offset(&self.config));
        let expected = (0..RECORDS).find(|at| self.is_acquirable(*at));
        if first.is_some() || !self.real.summary(&self.config).is_window_full {
            assert_eq!(first, Some(offset(expected.unwrap_or(RECORDS))));
        }
        while let Some(next) =
            self.real.next_selectable(&selection).filter(|at| index(*at) < RECORDS)
        {
            let end = (index(next) / BATCH + 1) * BATCH;
            if is_aborted(index(next)) {
                selection.skip(next..offset(end));
                (index(next)..end).for_each(|at| self.set(at, Phase::Done));
            } else {
                self.real.select(&mut selection, next..offset(end));
            }
        }
        let acquired = self.real.acquire(selection, &Arc::from(member), self.now);
        if !is_sent {
            return self.real.unacquire(member, &acquired);
        }
        let total: i64 = acquired.iter().map(|range| range.records()).sum();
        assert!(total < max_records + if is_exact { 1 } else { BATCH as i64 });
        for range in acquired {
            let is_last = range.delivery_count == self.config.delivery_limit;
            assert!(total == 1 || !is_last, "not alone");
            for at in index(range.offsets.start)..index(range.offsets.end) {
                assert!(self.is_acquirable(at) && !self.records[at].is_confirmed, "record {at}");
                self.records[at].count += 1;
                assert_eq!(self.records[at].count, range.delivery_count);
                self.records[at].phase =
                    Phase::Owned(member, self.now.after(self.config.lock_duration));
            }
        }
    }

    fn acknowledge(&mut self, member: &'static str) {
        let owned: Vec<_> = (0..RECORDS).filter(|at| self.owner(*at) == Some(member)).collect();
        let first = match owned.is_empty() || self.rng.random_ratio(1, 10) {
            true => self.rng.random_range(0..RECORDS),
            false => owned[self.rng.random_range(0..owned.len())],
        };
        let all = first..first + self.rng.random_range(1..5);
        let count = if self.rng.random() { 1 } else { all.len() };
        let types: Vec<i8> =
            (0..count).map(|_| [0, 1, 1, 2, 2, 2, 3, 4][self.rng.random_range(0..8)]).collect();
        let batch =
            Acknowledgement { first: offset(first), last: offset(all.end - 1), types: &types };
        let batches = Acknowledgements::new(vec![batch], true).unwrap();
        let result = self.real.acknowledge(member, &batches, self.now, &self.config);
        let effective = all.start.max(self.start())..all.end;
        assert_eq!(result.is_ok(), effective.clone().all(|at| self.owner(at) == Some(member)));
        for at in effective.filter(|_| result.is_ok()) {
            let before = Some(self.records[at].phase);
            match types[(at - first) % count] {
                0 | 1 => self.set(at, Phase::Done),
                2 => self.fail(at),
                3 => self.set(at, self.dead()),
                _ => {
                    self.records[at].phase =
                        Phase::Owned(member, self.now.after(self.config.lock_duration));
                    continue;
                }
            }
            self.records[at].before = before;
        }
    }

    /// Begins a write, or ends the one in flight. A failed write can have reached the store.
    fn write(&mut self, is_written: bool) {
        let Some(change) = self.in_flight.take() else {
            assert!(
                self.real.has_unwritten() || self.records.iter().all(|record| record.write == 0)
            );
            self.in_flight = Some(self.real.begin_write());
            self.next_write += 1;
            return;
        };
        if is_written || self.rng.random() {
            self.store(&change);
        }
        for record in self.records.iter_mut().filter(|record| record.write == self.next_write - 1) {
            record.write = 0;
            match (is_written, record.before.take()) {
                (true, before) => {
                    record.is_confirmed |= before.is_some() && record.phase == Phase::Done
                }
                (false, Some(before)) => record.phase = before,
                (false, None) => record.write = self.next_write,
            }
        }
        self.real.end_write(is_written);
    }

    fn store(&mut self, change: &StateChange) {
        let rank = |(state, count)| match state {
            StoredDelivery::Available => (0, count),
            StoredDelivery::Archiving => (1, count),
            StoredDelivery::Acknowledged | StoredDelivery::Archived => (2, count),
        };
        self.stored_start = self.stored_start.max(index(change.start.unwrap()));
        for range in &change.ranges {
            for record in &mut self.records[index(range.first)..=index(range.last)] {
                let new = (range.state, range.delivery_count);
                record.stored = std::cmp::max_by_key(record.stored, new, |state| rank(*state));
            }
        }
    }

    fn change_leader(&mut self) {
        self.in_flight = None;
        let mut ranges = Vec::new();
        for at in 0..RECORDS {
            let Record { stored: (state, count), phase: before, write, .. } = self.records[at];
            let phase = match state {
                _ if at < self.stored_start => Phase::Done,
                StoredDelivery::Available => self.waiting(count),
                StoredDelivery::Archiving => Phase::Dying,
                StoredDelivery::Acknowledged | StoredDelivery::Archived => Phase::Done,
            };
            assert!(phase == Phase::Done || before != Phase::Done || write != 0, "{at} returns");
            self.records[at] = Record { phase, count, write: 0, before: None, ..self.records[at] };
            if at >= self.stored_start && (state, count) != (StoredDelivery::Available, 0) {
                ranges.push(StoredRange {
                    delay_end: None,
                    first: offset(at),
                    last: offset(at),
                    state,
                    delivery_count: count,
                });
            }
        }
        self.real = SharePartition::load(
            offset(self.stored_start),
            &ranges,
            self.now,
            Timestamp(0),
            &self.config,
        );
    }

    fn write_dead_letters(&mut self) {
        let letters: Vec<_> = self.real.dead_letters().map(|letters| letters.offsets).collect();
        let offsets: Vec<_> =
            letters.iter().flat_map(|span| index(span.start)..index(span.end)).collect();
        let is_due =
            |at: &usize| self.records[*at].phase == Phase::Dying && self.records[*at].write == 0;
        assert_eq!(offsets, (0..RECORDS).filter(is_due).collect::<Vec<_>>());
        letters.into_iter().for_each(|span| self.real.archive(span));
        offsets.into_iter().for_each(|at| self.set(at, Phase::Done));
    }

    fn step(&mut self, has_faults: bool) {
        let member = MEMBERS[self.rng.random_range(0..MEMBERS.len())];
        let is_fault = has_faults && self.rng.random_ratio(1, 5);
        match self.rng.random_range(0..20) {
            0..4 => self.fetch(member, !is_fault),
            4..10 => self.acknowledge(member),
            10..16 => self.write(!is_fault),
            16 => self.write_dead_letters(),
            17 if is_fault => self.change_leader(),
            18 if is_fault => {
                self.real.release_member(member, self.now, &self.config);
                for at in 0..RECORDS {
                    if self.owner(at) == Some(member) {
                        self.fail(at);
                    }
                }
            }
            _ => self.now = self.now.after(Duration::from_secs(self.rng.random_range(0..12))),
        }
        self.real.expire(self.now, &self.config);
        for at in 0..RECORDS {
            if matches!(self.records[at].phase, Phase::Owned(_, deadline) if deadline <= self.now) {
                self.fail(at);
            }
        }
        self.compare();
    }

    fn compare(&self) {
        let ranges = &self.real.ranges;
        assert_eq!(ranges.start(), offset(self.start()));
        let mut previous = (ranges.start(), None);
        for (span, delivery) in ranges.iter() {
            assert!(previous.0 == span.start && previous.1 != Some(delivery), "{ranges:?}");
            previous = (span.end, Some(delivery));
            for record in &self.records[index(span.start)..index(span.end)] {
                let agrees = match (&delivery.state, record.phase) {
                    (RecordState::Available, Phase::Waiting(from)) => from <= self.now,
                    (RecordState::Delayed(end), Phase::Waiting(from)) => {
                        *end == from && from > self.now
                    }
                    (RecordState::Acquired(lock), Phase::Owned(member, deadline)) => {
                        (&*lock.member, lock.deadline) == (member, deadline)
                    }
                    (RecordState::Archiving(_), Phase::Dying) => true,
                    (_, phase) => delivery.is_complete() && phase == Phase::Done,
                };
                assert!(
                    agrees && delivery.count == record.count,
                    "{span:?}: {delivery:?}, {record:?}"
                );
            }
        }
    }
}

#[test]
pub(crate) fn random_calls_agree_with_one_state_per_record() {
    for seed in 0..20 {
        println!("seed {seed}");
        let mut model = Model::new(seed);
        (0..600).for_each(|_| model.step(true));
        // Without faults, every record is completed.
        let is_done = (0..20_000).any(|_| {
            model.step(false);
            model.start() == RECORDS
        });
        assert!(is_done, "stuck at {}", model.start());
    }
}
