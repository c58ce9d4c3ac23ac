//! The metrics of the proxy. Their labels are the patterns of the routes, so no client can add a series.

use std::sync::Arc;

use axum::{
    extract::{MatchedPath, Request, State},
    middleware::Next,
    response::Response,
};
use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::{Registry, Unit},
};

use crate::Proxy;

type Labels = [(&'static str, String); 2];

#[derive(Default)]
pub(crate) struct Metrics {
    requests: Family<Labels, Counter>,
    pub records_written: Counter,
    pub records_read: Counter,
    pub readers: Gauge,
    pub instances: Gauge,
    pub forwarded: Counter,
    pub memory_used: Gauge,
}

impl Metrics {
    pub fn register(registry: &mut Registry) -> Self {
        let registry = registry.sub_registry_with_prefix("chronik");
        let metrics = Self::default();
        let help = "Authenticated requests to the HTTP proxy, by route and status";
        registry.register("http_proxy_requests", help, metrics.requests.clone());
        let help = "Records that the HTTP proxy has stored";
        registry.register("http_proxy_records_written", help, metrics.records_written.clone());
        let help = "Records that the HTTP proxy has sent to readers";
        registry.register("http_proxy_records_read", help, metrics.records_read.clone());
        let help = "Event streams, waiting reads and consumer instances in the HTTP proxy";
        registry.register("http_proxy_readers", help, metrics.readers.clone());
        let help = "Consumer instances of the HTTP proxy on this node";
        registry.register("http_proxy_consumer_instances", help, metrics.instances.clone());
        let help = "Requests that the HTTP proxy has sent to the node of a consumer instance";
        registry.register("http_proxy_forwarded_requests", help, metrics.forwarded.clone());
        let help = "The part of memory.http.bytes that is reserved";
        registry.register_with_unit(
            "http_proxy_memory_used",
            help,
            Unit::Bytes,
            metrics.memory_used.clone(),
        );
        metrics
    }
}

pub(crate) async fn count(
    State(proxy): State<Arc<Proxy>>,
    request: Request,
    next: Next,
) -> Response {
    let route =
        request.extensions().get::<MatchedPath>().map_or("other", MatchedPath::as_str).to_owned();
    let response = next.run(request).await;

    let labels = [("route", route), ("status", response.status().as_u16().to_string())];
    proxy.metrics.requests.get_or_create(&labels).inc();
    response
}
