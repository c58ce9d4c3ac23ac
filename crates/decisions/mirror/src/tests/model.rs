//! Model test: the copy of a source that compacts, deletes and truncates its log, and returns short or damaged responses.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

const DELETE_RETENTION_S: u64 = 60;

#[derive(Clone, Debug)]
enum Event {
    Append,
    /// Removes the batch at this position, unless it is the last one.
    Compact(usize),
    /// Advances the log start offset by this much.
    Delete(i64),
    /// Elects a leader that lacks this many offsets.
    Elect(i64),
    Wait(u64),
    /// The next request. A fetch returns at most this many bytes, of which this one is damaged.
    Request(usize, Option<usize>),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        30 => Just(Event::Append),
        6 => (0..20usize).prop_map(Event::Compact),
        3 => (1..6i64).prop_map(Event::Delete),
        3 => prop_oneof![5 => Just(0i64), 1 => 1..4i64].prop_map(Event::Elect),
        3 => (0..DELETE_RETENTION_S).prop_map(Event::Wait),
        20 => (0..400usize, prop::option::weighted(0.1, 21..70usize))
            .prop_map(|(bytes, damaged)| Event::Request(bytes, damaged)),
    ]
}

struct Model {
    now: u64,
    /// The epoch of each offset that the source has not lost, including compacted and deleted ones.
    history: Vec<i32>,
    /// The offsets that the source returns.
    stored: Vec<i64>,
    source_start: i64,
    source_epoch: i32,
    has_lost_records: bool,
    copy: PartitionCopy,
    local: LocalLog,
    copied: BTreeMap<i64, BatchHeader>,
}

impl Model {
    fn new() -> Self {
        let zero = Offset::ZERO;
        let mut copy = PartitionCopy::new(at(0), Duration::ZERO);
        copy.follow(LeaderEpoch::ZERO);
        let empty = LocalLog { end: zero, high_watermark: zero, last_stable: None, ..local() };
        Self {
            now: 0,
            history: Vec::new(),
            stored: Vec::new(),
            source_start: 0,
            source_epoch: 0,
            has_lost_records: false,
            copy,
            local: LocalLog { last_epoch: LeaderEpoch::NONE, ..empty },
            copied: BTreeMap::new(),
        }
    }

    fn source_end(&self) -> i64 {
        self.history.len() as i64
    }

    fn apply(&mut self, event: &Event) {
        match *event {
            Event::Append => {
                self.stored.push(self.source_end());
                self.history.push(self.source_epoch);
            }
            Event::Compact(index) if index + 1 < self.stored.len() => _ = self.stored.remove(index),
            Event::Compact(_) => {}
            Event::Delete(count) => {
                self.source_start = (self.source_start + count).min(self.source_end());
                self.stored.retain(|offset| *offset >= self.source_start);
            }
            Event::Elect(lost) => {
                // A log never ends with a gap, and starts at or before its end.
                let kept = self.stored.iter().rev().nth(lost as usize).map(|last| last + 1);
                let end = kept.unwrap_or(self.source_end());
                self.has_lost_records |= end < self.source_end();
                self.history.truncate(end as usize);
                self.stored.retain(|offset| *offset < end);
                self.source_epoch += 1;
                self.copy.follow(LeaderEpoch(self.source_epoch));
            }
            Event::Wait(seconds) => self.now += seconds,
            Event::Request(bytes, damaged) => self.request(bytes, damaged),
        }
    }

    fn request(&mut self, bytes: usize, damaged: Option<usize>) {
        let now = at(self.now);
        match self.copy.step(now, self.local.end) {
            Step::Wait => {}
            Step::Validate => {
                let last = self.copied.range(self.local.start.0..).next_back().map(|(_, one)| one);
                let asked = last.map_or(-1, |last| last.leader_epoch.0);
                let end = self.history.partition_point(|epoch| *epoch <= asked);
                let epoch = end.checked_sub(1).map_or(asked, |last| self.history[last]);
                let epoch_end = EpochEnd { epoch: LeaderEpoch(epoch), end: Offset(end as i64) };
                self.copy.on_validated(now, last.map(EpochEnd::of), epoch_end);
            }
            Step::ReadLast => {
                let last = self.copied.range(self.local.start.0..).next_back();
                let last = last.map(|(offset, one)| batch(*offset, one.leader_epoch.0));
                self.copy
                    .on_last_record(now, Ok(last.and_then(|last| LastRecord::of_batch(&last))));
            }
            Step::FindStart => {
                self.copy.on_start(now, &self.local, Vec::new(), Offset(self.source_start))
            }
            Step::Fetch(from) if !(self.source_start..=self.source_end()).contains(&from.0) => {
                self.copy.on_out_of_range();
            }
            Step::Fetch(from) => self.fetch(from.0, bytes, damaged),
        }
        if let Some(start) = self.copy.observe(now, &self.local) {
            assert!(start.0 <= self.source_start, "deletes records that the source has");
            self.local.start = start;
        }
    }

    fn fetch(&mut self, from: i64, bytes: usize, damaged: Option<usize>) {
        let returned = self.stored.iter().filter(|offset| **offset >= from);
        let mut records: Vec<u8> =
            returned.flat_map(|offset| batch(*offset, self.history[*offset as usize])).collect();
        records.truncate(bytes);
        if let Some(byte) = damaged.and_then(|position| records.get_mut(position)) {
            *byte ^= 1;
        }
        let start = Offset(self.source_start);
        let end = Offset(self.source_end());
        let fetched = Fetched { start, high_watermark: end, last_stable: end, records: &records };
        let action = self.copy.on_fetched(at(self.now), &self.local, &LIMITS, &fetched);
        for (header, bytes) in batches(&action.appends.concat()).map(Result::unwrap) {
            let first = header.base_offset.0;
            let next = header.next_offset().0;
            assert_eq!(header.base_offset, self.local.end, "the log has no gaps");
            assert!(header.leader_epoch >= self.local.last_epoch, "epochs ascend");
            if header.is_placeholder() {
                let replaced = self.stored.iter().find(|offset| (first..next).contains(offset));
                assert_eq!(replaced, None, "a placeholder replaces a record of the source");
            } else {
                assert_eq!(bytes, batch(first, self.history[first as usize]));
                let earlier = self.copied.range(self.local.start.0..);
                let lost = earlier.filter(|(offset, one)| {
                    self.history.get(**offset as usize) != Some(&one.leader_epoch.0)
                });
                assert_eq!(lost.count(), 0, "the copy continues another history");
                self.copied.insert(first, header);
            }
            self.local.end = header.next_offset();
            self.local.high_watermark = self.local.end;
            self.local.last_epoch = header.leader_epoch;
        }
    }
}

proptest! {
    #[test]
    fn the_copy_equals_the_source_or_has_a_true_cause(events in prop::collection::vec(event(), 0..150)) {
        let mut model = Model::new();
        events.iter().for_each(|event| model.apply(event));
        for _ in 0..10 {
            model.apply(&Event::Wait(6));
            model.apply(&Event::Request(usize::MAX, None));
        }
        match model.copy.final_cause().map(|cause| cause.kind) {
            None => prop_assert!(model.local.end.0 >= model.source_end()),
            Some(CauseKind::Diverged) => prop_assert!(model.has_lost_records),
            Some(CauseKind::Stale) => prop_assert!(model.now > DELETE_RETENTION_S),
            Some(other) => prop_assert!(false, "{other:?}"),
        }
    }
}
