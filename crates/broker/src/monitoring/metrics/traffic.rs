//! Traffic of applications since the last minute summary.
//!
//! **Invariant:** internal topics and the reads of consoles do not count. Otherwise each summary would cause the next.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use chronik_controller::is_internal;
use chronik_types::CONSOLE_CLIENT_ID;
use serde::Serialize;

/// Bytes of record batches.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Traffic {
    produced_bytes: u64,
    consumed_bytes: u64,
    /// Received as a follower.
    replicated_bytes: u64,
}

/// See the module.
#[derive(Default)]
pub(crate) struct TrafficCounters {
    produced: AtomicU64,
    consumed: AtomicU64,
    replicated: AtomicU64,
}

impl TrafficCounters {
    pub fn produced(&self, bytes: u64) {
        self.produced.fetch_add(bytes, Relaxed);
    }

    pub fn consumed(&self, client_id: Option<&str>, topic: &str, bytes: u64) {
        if bytes > 0 && client_id != Some(CONSOLE_CLIENT_ID) && !is_internal(topic) {
            self.consumed.fetch_add(bytes, Relaxed);
        }
    }

    pub fn replicated(&self, topic: &str, bytes: u64) {
        if !is_internal(topic) {
            self.replicated.fetch_add(bytes, Relaxed);
        }
    }

    /// The traffic since the last call.
    pub fn take(&self) -> Traffic {
        Traffic {
            produced_bytes: self.produced.swap(0, Relaxed),
            consumed_bytes: self.consumed.swap(0, Relaxed),
            replicated_bytes: self.replicated.swap(0, Relaxed),
        }
    }
}
