//! Tests of transaction shards: text scenarios, random operations and individual rules.

mod golden;
mod harness;
mod property;
pub(crate) mod rules;
pub(crate) mod scenario;
