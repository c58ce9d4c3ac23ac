//! Runs every fuzz target with seeded random inputs, mutated samples and earlier failures.

#![allow(clippy::disallowed_methods, reason = "a test reads its files")]

use std::path::Path;

use chronik_env::Rng;
use chronik_fuzz::{TARGETS, Target, samples};

/// Number of inputs; targets that start a storage are much slower than decoders.
const INPUTS: u64 = 4_000;
const STARTS: u64 = 150;
const NOISE_BYTES_MAX: u64 = 300;
const CHANGES_MAX: u64 = 4;

fn target(name: &str) -> Target {
    TARGETS.iter().find(|(known, _)| *known == name).expect("a target").1
}

fn below(rng: &Rng, end: usize) -> usize {
    rng.below(end as u64) as usize
}

fn input(rng: &Rng, samples: &[Vec<u8>]) -> Vec<u8> {
    let noise = |length| (0..length).map(|_| rng.below(256) as u8).collect();
    if samples.is_empty() || rng.below(8) == 0 {
        return noise(rng.below(NOISE_BYTES_MAX));
    }
    let mut input = samples[below(rng, samples.len())].clone();
    for _ in 0..rng.below(CHANGES_MAX + 1) {
        let at = below(rng, input.len().max(1));
        match rng.below(8) {
            0 => input.truncate(at),
            1 => drop(input.splice(at.min(input.len()).., noise(rng.below(20)))),
            2 => input.iter_mut().skip(at).take(4).for_each(|byte| *byte = 0xff),
            _ => input.iter_mut().skip(at).take(1).for_each(|byte| *byte = rng.below(256) as u8),
        }
    }
    input
}

fn run_target(name: &str, inputs: u64) {
    let (run, samples) = (target(name), samples(name));
    samples.iter().for_each(|sample| run(sample));
    // As for property tests: CI sets the seed, and so does the repetition of a failure.
    let chosen = std::env::var("PROPTEST_RNG_SEED").map(|seed| seed.parse().expect("a seed"));
    let seed = chosen.unwrap_or_else(|_| Rng::from_os().u64());
    // Shown when the test fails.
    println!("{name}: seed {seed}");
    let rng = Rng::from_seed(seed);
    for n in 0..chronik_env::test_rounds(inputs) {
        let input = input(&rng.fork(&n.to_string()), &samples);
        let outcome = std::panic::catch_unwind(|| run(&input));
        assert!(outcome.is_ok(), "{name} fails on input {n} of seed {seed}: {input:?}");
    }
}

macro_rules! targets {
    ($($name:ident: $inputs:expr,)*) => {
        $(#[test] fn $name() { run_target(stringify!($name), $inputs); })*

        #[test]
        fn every_target_has_a_test() {
            let tested = [$(stringify!($name)),*];
            assert!(TARGETS.iter().all(|(name, _)| tested.contains(name)));
        }
    };
}

targets! {
    requests: INPUTS,
    avro_payloads: INPUTS / 2,
    avro_schemas: INPUTS / 4,
    framing: INPUTS,
    json_payloads: INPUTS / 2,
    json_schemas: INPUTS / 4,
    json_tree: INPUTS,
    batches: INPUTS,
    coordinator_records: INPUTS,
    decompression: INPUTS,
    journal: STARTS,
    key_stores: INPUTS,
    log: STARTS,
    logins: INPUTS,
    metadata: INPUTS,
    names: INPUTS,
    peers: INPUTS,
    registry_records: INPUTS / 4,
    registry_requests: INPUTS / 4,
    properties: INPUTS / 8,
    protobuf_descriptors: INPUTS / 4,
    protobuf_payloads: INPUTS,
    protobuf_texts: INPUTS / 4,
    values: INPUTS,
}

#[test]
fn earlier_failures_do_not_return() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("regressions");
    for (name, run) in TARGETS {
        let Ok(entries) = std::fs::read_dir(folder.join(name)) else { continue };
        for entry in entries {
            let path = entry.expect("an entry").path();
            println!("{}", path.display());
            run(&std::fs::read(path).expect("an input"));
        }
    }
}
