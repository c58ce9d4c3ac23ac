//! Long run of the model test. `CHRONIK_SEED` replays one seed.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "clippy does not recognize the helpers as test code"
)]

#[path = "../src/tests/model/mod.rs"]
#[allow(dead_code, reason = "the short run uses the rest")]
mod model;

use chronik_env::test_rounds;

#[test]
fn long_model_test_of_random_operations_and_crashes() {
    let coverage = model::run_seeds(1_000_000, test_rounds(300_000), 3_000);
    assert!(coverage.appends > test_rounds(50_000), "{coverage:?}");
}

/// Seeds that have found a bug.
#[test]
fn regression_seeds_pass() {
    // 5000505: files of an aborted flush became valid after a copy within the journal. 5000705: a
    // truncation was located in segments below the log start offset. 5000909: zeros of a lost write
    // were read as an aborted transaction. 5000957: after such a truncation, the producer state was
    // read from a snapshot of an aborted flush. 5001312: the high watermark from before a reset
    // became valid again after new appends. 30000012: a time index entry of an aborted flush was in
    // the page cache only. 30000861: a damaged index entry of an aborted flush pointed behind the
    // truncation. 40000812: a damaged producer snapshot was used after the removal of its segments.
    // 1000008: `partition.metadata` was incomplete after a crash and was synced instead of written
    // again.
    for seed in [
        1_000_008, 5_000_505, 5_000_705, 5_000_909, 5_000_957, 5_001_312, 30_000_012, 30_000_861,
        40_000_812,
    ] {
        if let Err(error) = model::run(seed, 3_000) {
            panic!("CHRONIK_SEED={seed}: {error}");
        }
    }
}

#[test]
fn one_run_empties_the_journal_after_many_crashes() {
    for seed in 100..100 + test_rounds(4) {
        if let Err(error) = model::crash_loop(seed, 300) {
            panic!("seed {seed}: {error}");
        }
    }
}
