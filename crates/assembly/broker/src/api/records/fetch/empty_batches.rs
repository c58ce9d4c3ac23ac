//! Batches without records, which compaction, repairs and mirrors leave in a log, and which consumers do not get.
//!
//! Kafka keeps far fewer of them, and clients depend on that. kafka-go panics at two in a row. A response with nothing
//! else stops kafkajs, and sends kafka-go back to the start.

use std::collections::BTreeSet;

use bytes::Bytes;
use chronik_log::FetchedBatches;
use chronik_protocol::batch::{BatchHeader, batches, placeholder};

/// Removes the empty batches without a copy of the others. If there are no others, one stays, by which the consumer
/// advances to the end of the read.
pub(super) fn remove(fetched: &mut FetchedBatches) {
    let empty = headers(&fetched.chunks).filter(|header| header.record_count == 0);
    let Some(last_empty) = empty.last() else { return };

    let mut kept = Vec::new();
    for chunk in &fetched.chunks {
        add_runs_with_records(chunk, &mut kept);
    }
    if kept.is_empty() {
        // The stored one can be the header of a removed marker, at which kafka-python fails.
        let BatchHeader { base_offset, last_offset_delta, leader_epoch, .. } = last_empty;
        kept.push(placeholder(base_offset, last_offset_delta, leader_epoch).freeze());
    }

    fetched.bytes = kept.iter().map(Bytes::len).sum();
    fetched.chunks = kept;
    remove_aborted_without_records(fetched);
}

pub(super) fn headers(chunks: &[Bytes]) -> impl Iterator<Item = BatchHeader> {
    chunks.iter().flat_map(|chunk| batches(chunk)).flatten().map(|(header, _)| header)
}

/// Adds the parts of `chunk` between its empty batches.
fn add_runs_with_records(chunk: &Bytes, runs: &mut Vec<Bytes>) {
    let mut run_start = 0;
    let mut position = 0;
    for (header, batch) in batches(chunk).flatten() {
        if header.record_count == 0 {
            if run_start < position {
                runs.push(chunk.slice(run_start..position));
            }
            run_start = position + batch.len();
        }
        position += batch.len();
    }

    if run_start < chunk.len() {
        runs.push(chunk.slice(run_start..));
    }
}

/// A transaction without records can also lack its marker. A client would then skip the next one of its producer.
fn remove_aborted_without_records(fetched: &mut FetchedBatches) {
    if fetched.aborted.is_empty() {
        return;
    }

    let data = headers(&fetched.chunks).filter(|header| !header.attributes.is_control());
    let data: BTreeSet<_> = data.map(|header| (header.producer_id, header.last_offset())).collect();
    fetched.aborted.retain(|aborted| {
        let next = data.range((aborted.producer_id, aborted.first_offset)..).next();
        next.is_some_and(|batch| *batch <= (aborted.producer_id, aborted.last_offset))
    });
}

#[cfg(test)]
mod tests {
    use chronik_log::AbortedTransaction;
    use chronik_protocol::batch::{BatchBuilder, without_records};
    use chronik_types::{Offset, ProducerEpoch, ProducerId, Timestamp};

    use super::*;

    const PRODUCER: ProducerId = ProducerId(7);

    fn batch(offset: i64, has_record: bool) -> Bytes {
        let builder = BatchBuilder::new().base_offset(Offset(offset));
        let mut builder = builder.producer(PRODUCER, ProducerEpoch(0), 0).transactional();
        builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
        let batch = builder.build().unwrap();
        if has_record { batch } else { without_records(&BatchHeader::of(&batch).unwrap()) }.freeze()
    }

    #[test]
    fn only_records_and_their_aborted_transactions_remain_in_every_pattern() {
        const BATCHES: i64 = 6;
        let aborted = |offset| AbortedTransaction {
            producer_id: PRODUCER,
            first_offset: Offset(offset),
            last_offset: Offset(offset),
            last_stable_offset: Offset(offset),
        };
        for (pattern, per_chunk) in
            (0..1 << BATCHES).flat_map(|bits| [(bits, 1), (bits, 4), (bits, 6)])
        {
            let has_record = |offset: &i64| pattern >> offset & 1 == 1;
            let stored: Vec<_> = (0..BATCHES).map(|at| batch(at, has_record(&at))).collect();
            let mut fetched = FetchedBatches {
                chunks: stored.chunks(per_chunk).map(|chunk| chunk.concat().into()).collect(),
                bytes: stored.concat().len(),
                first_offset: Offset::ZERO,
                next_offset: Offset(BATCHES),
                aborted: (0..BATCHES).map(aborted).collect(),
            };
            remove(&mut fetched);

            let remaining = || (0..BATCHES).filter(has_record);
            assert_eq!(fetched.aborted, remaining().map(aborted).collect::<Vec<_>>());
            assert_eq!(fetched.bytes, fetched.chunks.concat().len());
            if pattern == 0 {
                let ends: Vec<_> =
                    headers(&fetched.chunks).map(|header| header.next_offset()).collect();
                assert_eq!(ends, [Offset(BATCHES)]);
            } else {
                let expected: Vec<_> = remaining().map(|at| batch(at, true)).collect();
                assert_eq!(fetched.chunks.concat(), expected.concat(), "{pattern:b}");
            }
        }
    }
}
