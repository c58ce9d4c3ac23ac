//! Checks of the producer state and of transactions.

use std::collections::BTreeMap;

use chronik_log::{AppendOrigin, LogRead, ReadLimit, Visibility};
use chronik_protocol::batch::{BatchBuilder, batches};
use chronik_types::{Offset, ProducerEpoch, ProducerId};

use super::harness::{CheckResult, ModelTest, expect_equal, to_text};

impl ModelTest {
    pub(super) fn check_producers(&self, at: usize) -> CheckResult {
        let partition = &self.partitions[at];
        let state = partition.now();
        let (expected, ended) = state.producers();
        if let Some(known) = partition.log().offsets().last_stable {
            expect_equal("last stable offset in memory", state.last_stable(), known.0)?;
        }
        let found = partition.log().producers().map_err(to_text)?;
        let mut coverage = BTreeMap::new();
        for summary in found {
            coverage.insert(summary.producer_id.0, summary);
        }
        let same_ids = coverage.keys().eq(expected.keys());
        let same_producers = expected.iter().all(|(id, producer)| {
            coverage.get(id).is_some_and(|summary| {
                summary.epoch.0 == producer.epoch
                    && summary.last_timestamp == producer.last_timestamp
                    && summary.last_sequence == producer.batches.last().map_or(-1, |b| b.1)
                    && summary.transaction_start.map(|o| o.0) == producer.open
            })
        });
        if !same_ids || !same_producers {
            return Err(format!("producers of {}: {coverage:?}, not {expected:?}", partition.name));
        }
        let last_stable = partition.log().last_stable_offset().map_err(to_text)?;
        expect_equal("last stable offset", state.last_stable(), last_stable.0)?;
        let from = self.between(state.start, state.end);
        let end = self.between(from, state.end);
        let limit = ReadLimit { max_bytes: usize::MAX, end: Offset(end), at_least_one: true };
        let read = partition.log().read_visible(Visibility::Stable, Offset(from), limit);
        let fetched = match read.map_err(to_text)? {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(read) => read.run().map_err(to_text)?,
        };
        let end = fetched.next_offset.0;
        let mut known: Vec<_> = ended
            .iter()
            .filter(|(_, first, marker, committed)| !committed && *marker >= from && *first < end)
            .map(|(id, first, marker, _)| (*first, *marker, *id))
            .collect();
        known.sort_unstable();
        let aborted = fetched.aborted.iter();
        let aborted: Vec<_> =
            aborted.map(|t| (t.first_offset.0, t.last_offset.0, t.producer_id.0)).collect();
        // The list can be left out if no batch belongs to a transaction.
        let mut headers = fetched.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
        let is_needed = headers.any(|(header, _)| header.attributes.is_transactional());
        if aborted != known && (is_needed || !aborted.is_empty()) {
            return Err(format!("aborted in {from}..{end}: {aborted:?}, not {known:?}"));
        }
        Ok(())
    }

    /// Checks that all remembered batches are detected as duplicates.
    pub(super) fn check_duplicates(&mut self, at: usize) -> CheckResult {
        let (producers, _) = self.partitions[at].now().producers();
        let end = self.partitions[at].now().end;
        for (id, producer) in producers.into_iter().filter(|(id, _)| *id < 20) {
            for (first, last, base, _) in producer.batches {
                let count = (i64::from(last) - i64::from(first)).rem_euclid(1 << 31) + 1;
                let timestamps = self.timestamps(count as usize);
                let builder = BatchBuilder::new().producer(
                    ProducerId(id),
                    ProducerEpoch(producer.epoch),
                    first,
                );
                let bytes = self.build(builder, &timestamps);
                let place = (at, self.epoch(at));
                match self.leader_append(place, bytes, timestamps, AppendOrigin::Client, None) {
                    Ok(None) => {}
                    Ok(Some(appended)) if appended.duplicate && appended.base_offset.0 == base => {}
                    other => {
                        return Err(format!(
                            "the batch at {base} of {id} is not detected as a duplicate: {other:?}"
                        ));
                    }
                }
            }
        }
        expect_equal("end after duplicates", end, self.partitions[at].log().end().0)
    }
}
