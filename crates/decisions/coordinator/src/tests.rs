//! Test support that all shards share.

pub(crate) mod harness;
pub(crate) mod scenarios;
