//! Tests of group shards: text scenarios, random operations and individual rules.

pub(crate) mod consumer;
mod golden;
mod harness;
pub(crate) mod mirrors;
mod property;
mod rules;
mod scenario;
mod share;
mod streams;
pub(crate) mod transactions;
