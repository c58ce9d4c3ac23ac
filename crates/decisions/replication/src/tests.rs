//! Tests of the crate: each part on its own, and the simulation of all parts together.

mod divergence;
mod encoding;
mod follower;
mod outbox;
mod sim;
