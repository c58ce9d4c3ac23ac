//! Metadata and in-sync replica metrics, updated at each event.

use std::time::Duration;

use chronik_controller::LeaderGate;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

/// The reason for an event.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ReasonLabel {
    pub reason: &'static str,
}

/// The direction of a change of the in-sync replicas.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ChangeLabel {
    pub change: &'static str,
}

/// Clones share the metrics.
#[derive(Clone)]
pub struct ClusterMetrics {
    /// From the proposal of a metadata change to the sync on the active controller.
    wal_write_ms: Histogram,
    /// From the proposal of a metadata change until it is committed and applied.
    commit_seconds: Histogram,
    isr_changes: Family<ChangeLabel, Counter>,
    fallbacks: Family<ReasonLabel, Counter>,
}

impl ClusterMetrics {
    /// Registers the metrics in `root`; all except `metadata_wal_write_latency_ms` get the prefix `chronik_`.
    pub fn register(root: &mut Registry) -> Self {
        let metrics = Self {
            // From 50 µs to 6.5 s.
            wal_write_ms: Histogram::new(exponential_buckets(0.05, 2.0, 18)),
            commit_seconds: Histogram::new(exponential_buckets(0.000_05, 2.0, 18)),
            isr_changes: Family::default(),
            fallbacks: Family::default(),
        };
        root.register(
            "metadata_wal_write_latency_ms",
            "Time from the proposal of a metadata change until it is synced on the leader",
            metrics.wal_write_ms.clone(),
        );
        let registry = root.sub_registry_with_prefix(super::PREFIX);
        registry.register(
            "metadata_commit_seconds",
            "Time from the proposal of a metadata change until it is committed and applied",
            metrics.commit_seconds.clone(),
        );
        registry.register(
            "metadata_fast_path_fallbacks",
            "Responses with metadata.acks=leader that waited for the quorum, by reason",
            metrics.fallbacks.clone(),
        );
        registry.register(
            "isr_changes",
            "Replicas added to or removed from the in-sync replicas by this broker as leader",
            metrics.isr_changes.clone(),
        );
        // All counters exist from the start, so that Prometheus also sees the first change.
        metrics.isr_changed(0, 0);
        for reason in LeaderGate::CONDITIONS {
            metrics.fallbacks.get_or_create(&ReasonLabel { reason }).inc_by(0);
        }
        metrics
    }

    /// Records the time from a proposal to its sync on this leader.
    pub fn metadata_written(&self, took: Duration) {
        self.wal_write_ms.observe(took.as_secs_f64() * 1e3);
    }

    /// Records the time from a proposal until it is committed and applied.
    pub fn metadata_committed(&self, took: Duration) {
        self.commit_seconds.observe(took.as_secs_f64());
    }

    /// Counts replicas that left or joined the in-sync replicas.
    pub fn isr_changed(&self, shrunk: u64, expanded: u64) {
        for (change, count) in [("shrink", shrunk), ("expand", expanded)] {
            self.isr_changes.get_or_create(&ChangeLabel { change }).inc_by(count);
        }
    }

    /// Counts a response that waited for the quorum despite `metadata.acks=leader`.
    pub fn waited_for_quorum(&self, reason: &'static str) {
        self.fallbacks.get_or_create(&ReasonLabel { reason }).inc();
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn metric_names_are_stable() {
        let mut registry = Registry::default();
        let metrics = ClusterMetrics::register(&mut registry);
        metrics.metadata_written(Duration::from_micros(260));
        metrics.metadata_committed(Duration::from_micros(320));
        metrics.isr_changed(2, 0);
        metrics.waited_for_quorum("lease");
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        for line in [
            "metadata_wal_write_latency_ms_bucket{le=\"0.4\"} 1",
            "chronik_metadata_commit_seconds_count 1",
            "chronik_metadata_fast_path_fallbacks_total{reason=\"lease\"} 1",
            "chronik_isr_changes_total{change=\"shrink\"} 2",
            "chronik_isr_changes_total{change=\"expand\"} 0",
        ] {
            assert!(text.lines().any(|shown| shown == line), "{line} is not in\n{text}");
        }
    }
}
