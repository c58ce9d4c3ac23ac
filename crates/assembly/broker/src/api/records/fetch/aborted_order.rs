//! The order of the aborted transactions in a response.
//!
//! Most clients sort this list. kafkajs takes at most one entry from its front for each record, and delivers the records
//! of a transaction whose entry it has not taken yet. So the entries have the order in which the response reaches them.
//! That differs from the order of their first offsets if a transaction began before the response.

use std::collections::BTreeSet;

use chronik_log::FetchedBatches;
use chronik_types::Offset;

use super::empty_batches::headers;

/// Sorts the transactions by their first batch or marker in the response. Those without either are last.
pub(super) fn sort(fetched: &mut FetchedBatches) {
    if fetched.aborted.len() < 2 {
        return;
    }

    let batches = headers(&fetched.chunks).map(|header| (header.producer_id, header.last_offset()));
    let batches = BTreeSet::from_iter(batches);
    fetched.aborted.sort_by_cached_key(|aborted| {
        let next = batches.range((aborted.producer_id, aborted.first_offset)..).next();
        let own = next.filter(|batch| **batch <= (aborted.producer_id, aborted.last_offset));
        own.map_or(Offset(i64::MAX), |(_, offset)| *offset)
    });
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};

    use bytes::Bytes;
    use chronik_env::Rng;
    use chronik_log::AbortedTransaction;
    use chronik_protocol::batch::BatchBuilder;
    use chronik_types::{ProducerEpoch, ProducerId, Timestamp};

    use super::*;

    /// A batch with one record, or with the marker that aborts the transaction of its producer.
    struct Step {
        producer: ProducerId,
        is_marker: bool,
        batch: Bytes,
    }

    /// Four producers, which abort all their transactions.
    fn history(seed: u64) -> (Vec<Step>, Vec<AbortedTransaction>) {
        let rng = Rng::from_seed(seed);
        let random = (0..12).map(|_| (rng.u64() % 4, rng.u64().is_multiple_of(3)));
        let mut steps = Vec::new();
        let mut open = BTreeMap::new();
        let mut aborted = Vec::new();
        for (producer, ends) in random.chain((0..4).map(|producer| (producer, true))) {
            let producer = ProducerId(producer as i64);
            let offset = Offset(steps.len() as i64);
            if !ends {
                open.entry(producer).or_insert(offset);
            } else if let Some(first_offset) = open.remove(&producer) {
                aborted.push(AbortedTransaction {
                    producer_id: producer,
                    first_offset,
                    last_offset: offset,
                    last_stable_offset: offset,
                });
            } else {
                continue;
            }

            let builder = BatchBuilder::new().base_offset(offset);
            let mut builder = builder.producer(producer, ProducerEpoch(0), 0).transactional();
            builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
            steps.push(Step {
                producer,
                is_marker: ends,
                batch: builder.build().unwrap().freeze(),
            });
        }
        aborted.sort_by_key(|aborted| aborted.first_offset);
        (steps, aborted)
    }

    #[test]
    fn a_client_that_takes_one_entry_for_each_record_knows_each_transaction_in_time() {
        for seed in 0..200 {
            let (steps, all) = history(seed);
            let ranges =
                (0..steps.len()).flat_map(|from| (from..steps.len()).map(move |to| from..to + 1));
            for range in ranges {
                let (first_offset, next_offset) =
                    (Offset(range.start as i64), Offset(range.end as i64));
                let overlaps = |one: &&AbortedTransaction| {
                    one.last_offset >= first_offset && one.first_offset < next_offset
                };
                let mut fetched = FetchedBatches {
                    chunks: steps[range.clone()].iter().map(|step| step.batch.clone()).collect(),
                    bytes: 0,
                    first_offset,
                    next_offset,
                    aborted: all.iter().filter(overlaps).copied().collect(),
                };
                sort(&mut fetched);

                let mut entries = VecDeque::from(fetched.aborted);
                let mut aborting = BTreeSet::new();
                for at in range.clone() {
                    let taken = entries.pop_front_if(|entry| entry.first_offset.0 <= at as i64);
                    aborting.extend(taken.map(|entry| entry.producer_id));
                    assert!(
                        aborting.contains(&steps[at].producer),
                        "seed {seed}: {at} in {range:?}"
                    );
                    if steps[at].is_marker {
                        aborting.remove(&steps[at].producer);
                    }
                }
            }
        }
    }
}
