//! Network counters. The `server` crate exports them with names and units.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::CloseReason;

/// Counters of all listeners since the start.
#[derive(Debug, Default)]
pub struct Metrics {
    /// Accepted connections.
    pub accepted: AtomicU64,
    /// Connections that waited for `max.connections` or `max.connection.creation.rate`.
    pub delayed: AtomicU64,
    /// Connections rejected by `max.connections.per.ip`.
    pub refused_per_ip: AtomicU64,
    /// Connections rejected by the quota `connection_creation_rate`.
    pub refused_by_rate: AtomicU64,
    /// Failed `accept` calls, for example without free file descriptors.
    pub accept_errors: AtomicU64,
    /// Received requests.
    pub requests: AtomicU64,
    /// Received bytes.
    pub bytes_in: AtomicU64,
    /// Sent bytes.
    pub bytes_out: AtomicU64,
    /// Listeners whose key store or trust store has changed, but is invalid.
    pub tls_reload_failed: AtomicU64,
    closed: [AtomicU64; CloseReason::ALL.len()],
}

impl Metrics {
    /// Connections closed with this reason.
    #[must_use]
    pub fn closed(&self, reason: CloseReason) -> u64 {
        self.closed.get(reason as usize).map_or(0, |count| count.load(Relaxed))
    }

    /// Open connections.
    #[must_use]
    pub fn open(&self) -> u64 {
        let closed: u64 = self.closed.iter().map(|count| count.load(Relaxed)).sum();
        self.accepted.load(Relaxed).saturating_sub(closed)
    }

    pub(crate) fn count_closed(&self, reason: CloseReason) {
        if let Some(count) = self.closed.get(reason as usize) {
            count.fetch_add(1, Relaxed);
        }
    }
}

pub(crate) fn add(counter: &AtomicU64, amount: u64) {
    counter.fetch_add(amount, Relaxed);
}
