//! The metrics of replication through the store.

use std::fmt;

use chronik_core::metrics::series::metric;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::store::Operation;

type Labels<const N: usize> = [(&'static str, &'static str); N];

/// The counters of requests. Clones share them.
#[derive(Clone)]
pub(super) struct Metrics {
    requests: Family<Labels<2>, Counter>,
    bytes: Family<Labels<1>, Counter>,
}

impl Metrics {
    pub fn new() -> Self {
        let metrics = Self { requests: Family::default(), bytes: Family::default() };

        // The counters exist from the start, so that Prometheus also sees the first event.
        for operation in Operation::ALL {
            metrics.requests(operation, true);
            metrics.requests(operation, false);
        }
        metrics.count_bytes(Operation::Put, 0);
        metrics.count_bytes(Operation::Get, 0);
        metrics
    }

    pub fn requests(&self, operation: Operation, has_succeeded: bool) -> Counter {
        let result = if has_succeeded { "ok" } else { "failed" };
        self.requests.get_or_create(&[("operation", operation.name()), ("result", result)]).clone()
    }

    pub fn count_bytes(&self, operation: Operation, bytes: usize) {
        self.bytes.get_or_create(&[("operation", operation.name())]).inc_by(bytes as u64);
    }

    pub fn encode(&self, encoder: &mut DescriptorEncoder<'_>, is_active: bool) -> fmt::Result {
        let help = "Whether this leader sends records to followers in other racks through the object store";
        metric(
            encoder,
            ("store_replication_active", help),
            &ConstGauge::new(i64::from(is_active)),
        )?;
        let help = "Requests for replication objects to the object store, by operation and result";
        metric(encoder, ("store_replication_requests", help), &self.requests)?;
        let help =
            "Bytes of replication objects that this node has uploaded (put) and downloaded (get)";
        metric(encoder, ("store_replication_bytes", help), &self.bytes)
    }
}
