//! Simulation runs. Many short runs find more bugs than a few long ones, because rare situations depend
//! on the start of a run.

use std::collections::BTreeMap;

use super::cluster::Cluster;
use crate::mutations;

const STEPS: u32 = 2_000;

/// Mutations of the simulated driver.
const DRIVER_MUTATIONS: &[&str] = &[
    // A restarted broker applies an image from before its registration.
    "apply_stale_image",
    // The start offset of a reset log counts as durable before it is synced.
    "acknowledge_reset_before_sync",
];

/// Events that must occur in the runs, so that the runs cover them.
const REQUIRED_EVENTS: &[&str] = &[
    "acknowledged",
    "additions",
    "crashes",
    "elections",
    "fencings",
    "late commits",
    "other proposals",
    "purges",
    "refusals",
    "refused purges",
    "removals",
    "resets",
    "stale data",
    "switches",
    "truncations",
    "unknown outcomes",
    "wipes",
];

fn run(seed: u64, counts: &mut BTreeMap<&'static str, u64>) -> Result<(), String> {
    let mut cluster = Cluster::new(seed);
    let steps = (0..STEPS).try_for_each(|step| {
        cluster.step().map_err(|error| format!("CHRONIK_SEED={seed}, step {step}: {error}"))
    });
    let result = steps.and_then(|()| {
        cluster.settle().map_err(|error| format!("CHRONIK_SEED={seed}, after all steps: {error}"))
    });
    for (event, count) in &cluster.counts {
        *counts.entry(event).or_default() += count;
    }
    result
}

fn number(name: &str) -> Option<u64> {
    chronik_env::env_var(name).and_then(|value| value.parse().ok())
}

/// `CHRONIK_SEED` runs one seed; `CHRONIK_FIRST_SEED` and `CHRONIK_SEEDS` choose a range.
#[test]
fn random_runs_violate_no_invariant() {
    mutations::enable(None);
    let seed = number("CHRONIK_SEED");
    let first = seed.or(number("CHRONIK_FIRST_SEED")).unwrap_or(0);
    let seeds = if seed.is_some() { 1 } else { number("CHRONIK_SEEDS").unwrap_or(200) };
    println!("seeds {first} to {}, {STEPS} steps each", first + seeds);
    let mut counts = BTreeMap::new();
    for seed in first..first + seeds {
        if let Err(error) = run(seed, &mut counts) {
            panic!("{error}");
        }
    }
    println!("{counts:?}");
    let missing: Vec<_> =
        REQUIRED_EVENTS.iter().filter(|event| !counts.contains_key(*event)).collect();
    assert!(seeds < 200 || missing.is_empty(), "never occurred: {missing:?}");
}

#[test]
fn earlier_failures_do_not_recur() {
    mutations::enable(None);
    // After a truncation to the leader's log start offset, a follower kept records that the leader
    // could not compare.
    if let Err(error) = run(5241, &mut BTreeMap::new()) {
        panic!("{error}");
    }
}

#[test]
fn every_mutation_is_detected() {
    // This model has no object store. The simulator of the whole cluster detects that mutation.
    let modeled = mutations::ALL.iter().filter(|mutation| **mutation != "skip_object_checksum");
    for mutation in modeled.chain(DRIVER_MUTATIONS) {
        mutations::enable(Some(mutation));
        // The state machines and the simulated log also have assertions.
        let attempt = |seed| std::panic::catch_unwind(|| run(seed, &mut BTreeMap::new()));
        let violation = (0..1000).find_map(|seed| match attempt(seed) {
            Ok(result) => result.err(),
            Err(_) => Some(format!("CHRONIK_SEED={seed}: an assertion failed")),
        });
        mutations::enable(None);
        println!("{mutation}: {violation:?}");
        assert!(violation.is_some(), "mutation {mutation} is not detected");
    }
}

#[test]
fn assertions_stop_a_replica_before_it_acts_on_a_wrong_state() {
    for (mutation, assertion) in [
        ("ignore_proposed_additions", "passes an in-sync follower"),
        ("ignore_leader_durable_end", "passes the leader's sync"),
        ("ignore_min_isr", "too few replicas are in sync"),
        ("join_below_epoch_start", "a new in-sync replica lacks records"),
        ("accept_stale_data", "stale records were appended"),
        ("acknowledge_before_sync", "unsynced records are acknowledged"),
        ("high_watermark_beyond_end", "passes the log"),
    ] {
        mutations::enable(Some(mutation));
        // A violation that only the model finds panics with another message.
        let all_runs = || (0..1000).for_each(|seed| run(seed, &mut BTreeMap::new()).unwrap());
        let outcome = std::panic::catch_unwind(all_runs);
        mutations::enable(None);

        let message = outcome.unwrap_err().downcast::<String>().unwrap();
        assert!(message.contains(assertion), "{mutation}: {message}");
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let trace = || {
        let mut cluster = Cluster::new(77);
        for _ in 0..STEPS {
            cluster.step().unwrap();
        }
        format!("{cluster:?}")
    };
    assert_eq!(trace(), trace());
}
