//! Metrics of a node, with Prometheus units. All names have the prefix `chronik_`, except two of the metadata
//! log that existing dashboards use.

pub mod clients;
pub mod disk_times;
mod group_counts;
pub mod groups;
pub mod image;
pub(crate) mod limits;
mod measured;
pub mod phases;
mod problems;
mod quorum;
pub mod recent_requests;
mod replication;
mod responses;
mod storage;
pub mod topics;
pub mod transactions;

use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use chronik_core::metrics::PREFIX;
use chronik_protocol::api::ApiKey;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::Monitoring;
use crate::metrics::clients::Clients;
use crate::metrics::disk_times::DiskTimes;
use crate::metrics::group_counts::GroupCounts;
use crate::metrics::groups::GroupSeries;
use crate::metrics::image::ImageMetrics;
use crate::metrics::measured::Measured;
use crate::metrics::phases::PhaseMetrics;
use crate::metrics::quorum::QuorumMetrics;
use crate::metrics::responses::Responses;
use crate::metrics::storage::StorageMetrics;
use crate::metrics::topics::{TopicMeter, TopicSeries};

/// The API label of request metrics.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ApiLabel {
    pub api: &'static str,
}

/// The label of `exposures`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabel {
    kind: &'static str,
}

/// The metrics that request handlers update.
#[derive(Clone)]
pub struct Metrics {
    pub requests: Family<ApiLabel, Counter>,
    pub request_seconds: Family<ApiLabel, Histogram>,
    /// The members of both families by API key, so that a request needs no hash and no lock to find them.
    by_api: Arc<[OnceLock<(Counter, Histogram)>]>,
    pub responses: Responses,
    topics: Measured<TopicSeries>,
    groups: Measured<GroupSeries>,
    group_counts: Measured<GroupCounts>,
    pub phases: Arc<PhaseMetrics>,
    pub disk_times: Arc<Mutex<DiskTimes>>,
    pub clients: Arc<Clients>,
    pub produced_bytes: Counter,
    pub fetched_bytes: Counter,
}

impl Metrics {
    /// Creates the metrics, and registers them.
    pub fn register(root: &mut Registry) -> Self {
        let buckets = || Histogram::new(exponential_buckets(0.000_05, 2.0, 18));

        let metrics = Self {
            requests: Family::default(),
            request_seconds: Family::new_with_constructor(buckets),
            by_api: ApiKey::ALL.iter().map(|_| OnceLock::new()).collect(),
            responses: Responses::new(),
            topics: Measured::default(),
            groups: Measured::default(),
            group_counts: Measured::default(),
            phases: Arc::new(PhaseMetrics::register(root.sub_registry_with_prefix(PREFIX))),
            disk_times: Arc::default(),
            clients: Arc::default(),
            produced_bytes: Counter::default(),
            fetched_bytes: Counter::default(),
        };

        let registry = root.sub_registry_with_prefix(PREFIX);
        registry.register("requests", "Completed requests by API", metrics.requests.clone());
        registry.register(
            "request_seconds",
            "Time from the receipt of a request to its response, by API",
            metrics.request_seconds.clone(),
        );
        registry.register(
            "produced_bytes",
            "Bytes of record batches appended by clients",
            metrics.produced_bytes.clone(),
        );
        registry.register(
            "fetched_bytes",
            "Bytes of record batches sent to clients",
            metrics.fetched_bytes.clone(),
        );

        registry.register_collector(Box::new(metrics.responses.clone()));
        registry.register_collector(Box::new(metrics.topics.clone()));
        registry.register_collector(Box::new(metrics.groups.clone()));
        registry.register_collector(Box::new(metrics.group_counts.clone()));
        metrics
    }

    /// Counts a request and its duration.
    pub fn request_completed(&self, api: ApiKey, duration: Duration) {
        let Some(members) = self.by_api.get(api.index()) else { return };
        let (requests, seconds) = members.get_or_init(|| {
            let label = ApiLabel { api: api.name() };
            let requests = self.requests.get_or_create(&label).clone();
            let seconds = self.request_seconds.get_or_create(&label).clone();
            (requests, seconds)
        });
        requests.inc();
        seconds.observe(duration.as_secs_f64());
    }
}

/// Registers the metrics that are read from the broker at each scrape, and those that never change.
pub fn register_collectors(root: &mut Registry, monitoring: &Arc<Monitoring>) {
    let exposures: Family<KindLabel, Gauge> = Family::default();
    for kind in &monitoring.core.options.exposures {
        exposures.get_or_create(&KindLabel { kind }).set(1);
    }
    let help = "Kinds of access that other hosts have without protection";
    root.sub_registry_with_prefix(PREFIX).register("exposures", help, exposures);

    let core = &monitoring.core;
    let image = ImageMetrics {
        metadata: core.metadata.clone(),
        node_id: core.options.node_id,
        static_configs: Arc::clone(&core.options.static_configs),
        counted: Mutex::default(),
    };
    register(root, Box::new(image));
    register(root, Box::new(limits::DecompressionMetrics(Arc::clone(&core.options.decompression))));
    register(root, Box::new(StorageMetrics { storage: core.storage.clone() }));
    register(root, Box::new(NodeMetrics(Arc::downgrade(monitoring))));
    root.register_collector(Box::new(QuorumMetrics(core.metadata.clone())));
}

/// Registers metrics whose names get the prefix.
pub fn register(root: &mut Registry, collector: Box<dyn Collector>) {
    root.sub_registry_with_prefix(PREFIX).register_collector(collector);
}

/// Requests new measurements of topics and groups, and waits briefly for them.
pub async fn refresh(monitoring: Arc<Monitoring>) {
    let metrics = &monitoring.metrics;
    let clock = &*monitoring.core.env.clock;
    tokio::join!(
        metrics.topics.refresh(clock),
        metrics.groups.refresh(clock),
        metrics.group_counts.refresh(clock)
    );
}

/// Measures topics and groups for scrapes, until the node stops. A stalled disk does not delay the lag, and a dead
/// leader does not delay the sizes.
pub(crate) async fn measure(monitoring: Arc<Monitoring>) {
    let monitoring = &monitoring;
    let clock = &*monitoring.core.env.clock;

    let meter = Arc::new(Mutex::new(TopicMeter::default()));
    let topics = monitoring.metrics.topics.run(clock, || {
        let monitoring = Arc::clone(monitoring);
        let meter = Arc::clone(&meter);
        chronik_env::blocking(move || meter.lock().measure(&monitoring.core))
    });
    let groups = monitoring.metrics.groups.run(clock, || async {
        GroupSeries::new(&monitoring.lag.measure(monitoring).await, &monitoring.core.options)
    });
    let counts = monitoring.metrics.group_counts.run(clock, || GroupCounts::measure(monitoring));
    tokio::join!(topics, groups, counts);
}

/// The series that are read from the parts of the node. The registry can outlive them.
#[derive(Debug)]
struct NodeMetrics(Weak<Monitoring>);

impl Collector for NodeMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(monitoring) = self.0.upgrade() else { return Ok(()) };
        replication::encode(&monitoring.core, &mut encoder)?;
        transactions::encode(&monitoring.core, &mut encoder)?;
        group_counts::encode_rebalances(&monitoring.coordinators, &mut encoder)?;
        problems::encode(&monitoring, &mut encoder)?;
        monitoring.core.features.iter().try_for_each(|feature| feature.encode_metrics(&mut encoder))
    }
}
