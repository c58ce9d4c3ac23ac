//! Tests of reads of a log that stays damaged.

use chronik_protocol::batch::HEADER_BYTES;
use chronik_types::Timestamp;

use super::*;
use crate::{FetchedBatches, ReadError, Visibility};

/// A restarted replica with zeros in place of these batches.
fn damaged(seed: u64, generated: &GeneratedLog, indexes: Range<usize>) -> DiskLog {
    let log = replica(seed, generated, false);
    erase(&log, generated, indexes);
    restart(log, CrashKind::Process)
}

fn read(log: &DiskLog, visibility: Visibility, from: Offset) -> Result<FetchedBatches, ReadError> {
    let limit = ReadLimit { max_bytes: 400, end: log.log.end(), at_least_one: true };
    match log.log.read_visible(visibility, from, limit)? {
        LogRead::Memory(fetched) => Ok(fetched),
        LogRead::Segment(read) => read.run(),
    }
}

/// Reads from the start, and compares each result with that of `intact`. Returns the offset at which a read fails, or
/// returns nothing.
fn readable_end(log: &DiskLog, intact: &DiskLog, visibility: Visibility) -> Offset {
    let mut from = Offset::ZERO;
    while let Ok(fetched) = read(log, visibility, from) {
        if fetched.chunks.is_empty() {
            assert_eq!(read(intact, visibility, from).unwrap(), fetched, "a silent stop");
            break;
        }

        let limit = ReadLimit { max_bytes: 400, end: fetched.next_offset, at_least_one: true };
        let expected = match intact.log.read_visible(visibility, from, limit).unwrap() {
            LogRead::Memory(expected) => expected,
            LogRead::Segment(read) => read.run().unwrap(),
        };
        assert_eq!(fetched.chunks.concat(), expected.chunks.concat(), "from {from}");
        if fetched.has_transactions() {
            assert_eq!(fetched.aborted, expected.aborted, "from {from}");
        }
        from = fetched.next_offset;
    }
    from
}

/// The start of the oldest transaction that is open after the first `count` batches, or else their end.
fn stable_end_of(generated: &GeneratedLog, count: usize) -> Offset {
    let mut open = std::collections::BTreeMap::new();
    for (header, _) in &generated.batches[..count] {
        if header.attributes.is_control() {
            open.remove(&header.producer_id);
        } else if header.attributes.is_transactional() {
            open.entry(header.producer_id).or_insert(header.base_offset);
        }
    }
    open.into_values().min().unwrap_or(generated.batches[count].0.base_offset)
}

#[test]
fn all_records_before_the_damage_are_readable() {
    for seed in 0..3 {
        let generated = generated(seed);
        let intact = restart(replica(seed, &generated, false), CrashKind::Process);
        for first in (3..BATCHES).step_by(4) {
            let log = damaged(seed, &generated, first..first + 1);
            let damage_start = generated.batches[first].0.base_offset;
            let case = format!("seed {seed}, batch {first}");
            assert_eq!(readable_end(&log, &intact, Visibility::Replicated), damage_start, "{case}");

            let stable_end = readable_end(&log, &intact, Visibility::Stable);
            let expected = stable_end_of(&generated, first)..=damage_start;
            assert!(expected.contains(&stable_end), "{case}: {stable_end} not in {expected:?}");
        }
    }
}

#[test]
fn a_wrong_bit_in_a_header_never_looks_like_the_end_of_the_records() {
    let generated = generated(1);
    let intact = restart(replica(1, &generated, false), CrashKind::Process);
    let log = restart(replica(1, &generated, false), CrashKind::Process);

    // In the last leader epoch, no later epoch reveals a last offset that is too high.
    let (last_header, last_batch) = &generated.batches[BATCHES - 1];
    let (path, bytes) = files(&log, ".log").pop().unwrap();
    let header_start = bytes - last_batch.len() as u64;
    assert_eq!(readable_end(&log, &intact, Visibility::Replicated), generated.end);

    for at in header_start..header_start + HEADER_BYTES as u64 {
        for bit in [0x01, 0x40] {
            log.disk.flip_bits(&path, at, bit).unwrap();
            let end = readable_end(&log, &intact, Visibility::Replicated);
            assert_eq!(end, last_header.base_offset, "bit {bit:#x} at {at}");
            log.disk.flip_bits(&path, at, bit).unwrap();
        }
    }
}

#[test]
fn a_timestamp_before_a_damaged_end_is_found_and_a_later_one_fails() {
    let generated = generated(1);
    let intact = restart(replica(1, &generated, false), CrashKind::Process);
    let log = damaged(1, &generated, BATCHES - 1..BATCHES);
    let find = |log: &DiskLog, timestamp| {
        log.log.offset_for_timestamp(Timestamp(timestamp), generated.end).run()
    };

    for (header, _) in &generated.batches[..BATCHES - 1] {
        let expected = find(&intact, header.max_timestamp).unwrap();
        assert_eq!(find(&log, header.max_timestamp).unwrap(), expected);
    }
    assert!(find(&log, i64::MAX).is_err());
}

#[test]
fn a_repair_of_the_end_makes_the_remaining_records_readable() {
    let generated = generated(1);
    let intact = restart(replica(1, &generated, false), CrashKind::Process);
    let mut log = damaged(1, &generated, BATCHES - 3..BATCHES);
    assert!(readable_end(&log, &intact, Visibility::Stable) > Offset::ZERO);

    repair(&mut log, &[&intact]).unwrap();
    assert_eq!(readable_end(&log, &intact, Visibility::Replicated), generated.end);
    assert_eq!(readable_end(&log, &intact, Visibility::Stable), generated.stable_end());
}
