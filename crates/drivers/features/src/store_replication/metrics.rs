//! The metrics of replication through the store.

use std::fmt;

use chronik_core::metrics::series::{Label, counters, metric};
use chronik_core::replication::store_route::StoreRoute;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::store::Operation;

type Labels<const N: usize> = [(&'static str, &'static str); N];

/// The counters of requests. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Metrics {
    requests: Family<Labels<2>, Counter>,
    bytes: Family<Labels<1>, Counter>,
    hedges: Family<Labels<1>, Counter>,
    hedge_wins: Family<Labels<1>, Counter>,
}

/// The hedges of one operation.
pub(super) struct HedgeCounters {
    pub sent: Counter,
    pub won: Counter,
}

impl Metrics {
    pub fn new() -> Self {
        let metrics = Self::default();

        // The counters exist from the start, so that Prometheus also sees the first event.
        for operation in Operation::ALL {
            metrics.requests(operation, true);
            metrics.requests(operation, false);
        }
        for operation in [Operation::Put, Operation::Get] {
            metrics.count_bytes(operation, 0);
            metrics.hedges(operation);
        }
        metrics
    }

    pub fn requests(&self, operation: Operation, has_succeeded: bool) -> Counter {
        let result = if has_succeeded { "ok" } else { "failed" };
        self.requests.get_or_create(&[("operation", operation.name()), ("result", result)]).clone()
    }

    pub fn count_bytes(&self, operation: Operation, bytes: usize) {
        self.bytes.get_or_create(&[("operation", operation.name())]).inc_by(bytes as u64);
    }

    pub fn hedges(&self, operation: Operation) -> HedgeCounters {
        let labels = [("operation", operation.name())];
        let sent = self.hedges.get_or_create(&labels).clone();
        let won = self.hedge_wins.get_or_create(&labels).clone();
        HedgeCounters { sent, won }
    }

    pub fn encode(&self, encoder: &mut DescriptorEncoder<'_>, route: &StoreRoute) -> fmt::Result {
        let help = "Whether this leader sends records to followers in other racks through the object store";
        metric(
            encoder,
            ("store_replication_active", help),
            &ConstGauge::new(i64::from(route.is_active())),
        )?;
        let help = "Requests for replication objects to the object store, by operation and result";
        metric(encoder, ("store_replication_requests", help), &self.requests)?;
        let help =
            "Bytes of replication objects that this node has uploaded (put) and downloaded (get)";
        metric(encoder, ("store_replication_bytes", help), &self.bytes)?;

        let help = "Slow requests for replication objects that this node has repeated";
        metric(encoder, ("store_replication_hedges", help), &self.hedges)?;
        let help = "Repeated requests for replication objects that have succeeded before the first request";
        metric(encoder, ("store_replication_hedge_wins", help), &self.hedge_wins)?;

        let help = "Bytes of records for the object store that this leader has sent through the store, or directly because a request was slow or has failed";
        let sent = route.sent_bytes();
        let series = [("store", sent.store), ("direct", sent.direct)];
        let series = series.map(|(via, bytes)| ([("via", Label::Text(via))], bytes));
        counters(encoder, ("store_replication_sent_bytes", help), series.into_iter())
    }
}
