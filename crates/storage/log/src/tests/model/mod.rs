//! Model test of the log: random operations on the simulated disk, with crashes between and during
//! all operations, including recovery.
//!
//! After a crash, each log must be in a state between the last durable operation and the last
//! submitted one. So acknowledged records exist, offsets are contiguous, no records are invented,
//! the start and end offsets are preserved, and the producer state matches the batches.

mod appending;
mod coverage;
mod crashing;
mod expected;
mod flushing;
mod harness;
mod partition;
mod producing;
mod reading;
mod truncating;

pub use coverage::Coverage;
pub use harness::{crash_loop, run};

/// Runs seeds from `first` until `operations` is reached, with `per_seed` operations each.
/// `CHRONIK_SEED` replays one seed; `CHRONIK_FIRST_SEED` and `CHRONIK_OPERATIONS` override the
/// parameters.
pub fn run_seeds(first: u64, operations: u64, per_seed: u64) -> Coverage {
    let number = |name: &str| chronik_env::env_var(name).and_then(|text| text.parse::<u64>().ok());
    let replay = number("CHRONIK_SEED");
    let first = number("CHRONIK_FIRST_SEED").unwrap_or(first);
    let operations = number("CHRONIK_OPERATIONS").unwrap_or(operations);
    let mut coverage = Coverage::default();
    let seeds = match replay {
        Some(seed) => seed..seed + 1,
        None => first..first + operations.div_ceil(per_seed),
    };
    for seed in seeds {
        match run(seed, per_seed) {
            Ok(more) => coverage.add(&more),
            Err(error) => panic!("CHRONIK_SEED={seed} ({per_seed} operations): {error}"),
        }
    }
    println!("{coverage:?}");
    coverage
}
