//! The latency, the clients and the traffic of this node.

use crate::Monitoring;
use crate::metrics::clients::ClientReport;
use crate::metrics::recent_requests::{Latency, PERIOD};

/// The traffic of the clients of a node.
#[derive(Clone, Debug)]
pub struct TrafficReport {
    /// The node.
    pub node: i32,
    /// The time of the report on the monotonic clock of the node.
    pub seconds: f64,
    /// Bytes of record batches that clients have appended since the start.
    pub produced_bytes: u64,
    /// Bytes of record batches that clients have received since the start.
    pub fetched_bytes: u64,
    /// Times of recent Produce requests, each with its number of measured requests.
    pub produce_micros: Vec<(u64, u64)>,
}

impl Monitoring {
    pub fn own_traffic(&self) -> TrafficReport {
        let now = self.core.now();
        TrafficReport {
            node: self.core.options.node_id.0,
            seconds: now.0.as_secs_f64(),
            produced_bytes: self.metrics.produced_bytes.get(),
            fetched_bytes: self.metrics.fetched_bytes.get(),
            produce_micros: self.metrics.phases.recent.produce_micros(now),
        }
    }

    pub fn own_latency(&self) -> Latency {
        let now = self.core.now();
        let mut latency = self.metrics.phases.recent.summary(now, self.core.options.node_id.0);
        latency.disks.push(self.metrics.disk_times.lock().clone());
        if self.core.replication.store.last_upload().is_some_and(|at| now.since(at) < PERIOD) {
            latency.store_replication_nodes.push(self.core.options.node_id.0);
        }
        latency
    }

    pub fn own_clients(&self) -> Vec<ClientReport> {
        self.metrics.clients.reports(self.core.options.node_id.0, self.core.now())
    }
}
