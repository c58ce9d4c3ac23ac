//! Tests of several modules of this crate together.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests")]

mod conflicting_snapshot;
mod durable_files;
mod golden;
pub(crate) mod log_model;
mod newer_format;
mod storage_suite;
mod support;
