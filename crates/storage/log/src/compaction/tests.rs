//! Tests of the decisions of compaction, on random logs in memory.
//!
//! The model is the list of all records with the results of their transactions. After any number of
//! rounds, a read_committed consumer must find the same final value for each key as in the model, from
//! every start offset.

mod crashes;
mod decompression;
pub(crate) mod disk_log;
mod erasure;
pub(crate) mod generated;
mod kafka_cleaner;
pub(crate) mod memory_log;

use std::collections::BTreeMap;

use chronik_env::Rng;
use chronik_types::Offset;

use self::generated::GeneratedLog;
use self::memory_log::{MemoryLog, RoundOptions};
use crate::mutations;

/// Counters, to check that the runs cover the rare cases.
#[derive(Debug, Default)]
struct Coverage {
    rounds: u64,
    removed_records: usize,
    purges: u64,
}

/// Compacts a random log several times and checks it after each round.
fn run(seed: u64, coverage: &mut Coverage) -> Result<(), String> {
    let rng = Rng::from_seed(seed);
    let generated = GeneratedLog::new(&rng, 20 + rng.below(80));
    let mut log = MemoryLog::new(&generated);
    let before = log.records();
    // The state of this producer has expired.
    let expired = [None, Some(2), Some(10)][rng.below(3) as usize];
    let mut now = 1_000;
    for _ in 0..1 + rng.below(5) {
        now += rng.below(3_000) as i64;
        let options = RoundOptions {
            now,
            delete_retention_ms: rng.below(3) as i64 * 1_000,
            keys_max: if rng.below(2) == 0 { 1_000 } else { 4 + rng.below(10) as usize },
            purges: rng.below(4) > 0,
            expired,
        };
        let end = log.boundary_below(&rng, generated.stable_end());
        let purged = log.purged_end;
        coverage.rounds += log.compact(end, &options)?;
        coverage.purges += u64::from(log.purged_end > purged);
        check(&rng, &generated, &log, expired)?;
        check_from(0..=generated.stable_end().0, &generated, &log)?;
    }
    coverage.removed_records += before - log.records();
    Ok(())
}

fn check(
    rng: &Rng,
    generated: &GeneratedLog,
    log: &MemoryLog,
    expired: Option<i64>,
) -> Result<(), String> {
    log.check_offsets(generated)?;
    check_from([0, 30, 90], generated, log)?;
    log.check_producers(generated, expired)?;
    // A follower with all records below an offset continues with the compacted log.
    for _ in 0..5 {
        let at =
            log.purged_end.0 + rng.below((generated.end.0 - log.purged_end.0 + 1) as u64) as i64;
        let continued = log.continued_from(generated, Offset(at));
        let stable_end = generated.stable_end();
        let (expected, found) = (generated.final_values(0), continued.final_values(0, stable_end));
        if found != expected {
            return Err(format!("replica continued at {at}: {found:?}, not {expected:?}"));
        }
        continued
            .check_open_transactions(generated)
            .map_err(|error| format!("at {at}: {error}"))?;
    }
    Ok(())
}

/// Compares the final value of each key for readers that start at these offsets.
fn check_from(
    starts: impl IntoIterator<Item = i64>,
    generated: &GeneratedLog,
    log: &MemoryLog,
) -> Result<(), String> {
    let stable_end = generated.stable_end();
    for start in starts {
        let (expected, found) =
            (generated.final_values(start), log.final_values(start, stable_end));
        if found != expected {
            return Err(format!("from offset {start}: {found:?}, not {expected:?}"));
        }
    }
    Ok(())
}

#[test]
fn final_value_per_key_equals_the_model_for_every_start_offset() {
    let mut coverage = Coverage::default();
    let seeds = chronik_env::test_rounds(200);
    for seed in 1..=seeds {
        if let Err(error) = run(seed, &mut coverage) {
            panic!("seed {seed}: {error}");
        }
    }
    println!("{coverage:?}");
    assert!(coverage.rounds > seeds * 5 / 2);
    assert!(coverage.removed_records as u64 > seeds * 15);
    assert!(coverage.purges > seeds / 4);
}

#[test]
fn model_detects_mutations_of_the_filter() {
    let all = [
        "remove_markers_before_data",
        "map_aborted_keys",
        "drop_aborted_entries",
        "keep_one_header",
    ];
    let mut detected = BTreeMap::new();
    for mutation in all {
        mutations::enable(Some(mutation));
        let error = (1..=400).find_map(|seed| run(seed, &mut Coverage::default()).err());
        mutations::enable(None);
        detected.insert(mutation, error);
    }
    println!("{detected:#?}");
    assert!(detected.values().all(Option::is_some));
}
