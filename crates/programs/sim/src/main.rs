//! Deterministic simulator: the real code of a cluster in one process, on simulated disks, network and clocks, with a
//! workload and faults that follow from a seed. See `docs/simulation.md`.
//!
//! ```text
//! seed ─► plan (cluster, workload, faults) ─► world: hosts stepped by milliseconds ─► history ─► checks
//! ```
//!
//! **Invariants**
//! - A process runs one seed on one thread. The same seed produces the same trace, byte for byte.
//! - The plan is created before the run, from a random generator that the run does not use.
//!
//! **Not here:** runs of many seeds, build flags (`cargo xtask sim`).
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test program: an unexpected value must end the run"
)]

#[cfg(any(test, chronik_sim))]
mod checkers;
#[cfg(chronik_sim)]
mod simulation;

#[cfg(chronik_sim)]
fn main() -> std::process::ExitCode {
    simulation::main()
}

#[cfg(not(chronik_sim))]
fn main() -> std::process::ExitCode {
    eprintln!("this build does not contain the simulator; run `cargo xtask sim`");
    std::process::ExitCode::FAILURE
}
