//! Simulation of one replicated partition: brokers, a controller and a network in memory, driven by random
//! steps. Invariants are checked after each step.

mod broker;
mod cluster;
mod compaction;
mod controller;
mod invariants;
mod log;
mod runs;
