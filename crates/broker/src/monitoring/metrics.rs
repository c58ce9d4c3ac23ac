//! Metrics of a node, with Prometheus units. All names have the prefix `chronik_`, except two of the metadata
//! log that existing dashboards use.

pub(crate) mod clients;
mod cluster;
pub(crate) mod disk_times;
mod group_counts;
pub(crate) mod groups;
pub(crate) mod image;
pub(crate) mod limits;
mod measured;
mod mirrors;
pub(crate) mod phases;
mod problems;
mod queues;
mod quorum;
pub(crate) mod recent_requests;
mod repair;
mod replication;
mod responses;
mod schemas;
pub(crate) mod series;
mod storage;
mod tier;
pub(crate) mod topics;
pub(crate) mod traffic;
pub(crate) mod transactions;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chronik_protocol::api::ApiKey;
use chronik_security::quota::Quota;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::Broker;

pub(crate) use crate::monitoring::metrics::cluster::ClusterMetrics;

use crate::monitoring::metrics::clients::Clients;
use crate::monitoring::metrics::disk_times::DiskTimes;
use crate::monitoring::metrics::group_counts::{GroupCounts, Rebalances};
use crate::monitoring::metrics::groups::GroupSeries;
use crate::monitoring::metrics::image::ImageMetrics;
use crate::monitoring::metrics::measured::Measured;
use crate::monitoring::metrics::phases::PhaseMetrics;
use crate::monitoring::metrics::quorum::QuorumMetrics;
use crate::monitoring::metrics::repair::RepairMetrics;
use crate::monitoring::metrics::replication::ReplicationMetrics;
use crate::monitoring::metrics::responses::Responses;
use crate::monitoring::metrics::schemas::{SchemaImageMetrics, SchemaMetrics};
use crate::monitoring::metrics::storage::StorageMetrics;
use crate::monitoring::metrics::topics::{TopicMeter, TopicSeries};
use crate::monitoring::metrics::traffic::TrafficCounters;
use crate::monitoring::metrics::transactions::TransactionMetrics;

/// The prefix of metric names.
const PREFIX: &str = "chronik";

/// The API label of request metrics.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ApiLabel {
    pub api: &'static str,
}

/// The quota label of throttled requests.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct QuotaLabel {
    pub quota: &'static str,
}

/// The label of `exposures`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabel {
    kind: &'static str,
}

/// The metrics that request handlers update.
#[derive(Clone)]
pub(crate) struct Metrics {
    pub requests: Family<ApiLabel, Counter>,
    pub request_seconds: Family<ApiLabel, Histogram>,
    /// The members of both families by API key, so that a request needs no hash and no lock to find them.
    by_api: Arc<[OnceLock<(Counter, Histogram)>]>,
    pub responses: Responses,
    topics: Measured<TopicSeries>,
    groups: Measured<GroupSeries>,
    group_counts: Measured<GroupCounts>,
    pub rebalances: Rebalances,
    pub phases: Arc<PhaseMetrics>,
    pub disk_times: Arc<Mutex<DiskTimes>>,
    pub clients: Arc<Clients>,
    pub traffic: Arc<TrafficCounters>,
    pub cluster: ClusterMetrics,
    pub repair: RepairMetrics,
    pub schemas: SchemaMetrics,
    limits: Arc<limits::Refusals>,
    pub produced_bytes: Counter,
    pub fetched_bytes: Counter,
    throttled: Family<QuotaLabel, Counter>,
}

impl Metrics {
    /// Creates the metrics and a registry that contains them.
    pub fn new() -> (Self, Arc<Mutex<Registry>>) {
        let buckets = || Histogram::new(exponential_buckets(0.000_05, 2.0, 18));
        let mut root = Registry::default();
        let metrics = Self {
            requests: Family::default(),
            request_seconds: Family::new_with_constructor(buckets),
            by_api: ApiKey::ALL.iter().map(|_| OnceLock::new()).collect(),
            responses: Responses::new(),
            topics: Measured::default(),
            groups: Measured::default(),
            group_counts: Measured::default(),
            rebalances: Rebalances::register(root.sub_registry_with_prefix(PREFIX)),
            phases: Arc::new(PhaseMetrics::register(root.sub_registry_with_prefix(PREFIX))),
            disk_times: Arc::default(),
            clients: Arc::default(),
            traffic: Arc::default(),
            cluster: ClusterMetrics::register(&mut root),
            repair: RepairMetrics::register(root.sub_registry_with_prefix(PREFIX)),
            schemas: SchemaMetrics::register(root.sub_registry_with_prefix(PREFIX)),
            limits: Arc::default(),
            produced_bytes: Counter::default(),
            fetched_bytes: Counter::default(),
            throttled: Family::default(),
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
        registry.register(
            "throttled",
            "Requests and replicas that had to wait because a quota was exceeded, by quota",
            metrics.throttled.clone(),
        );
        registry.register_collector(Box::new(metrics.responses.clone()));
        registry.register_collector(Box::new(metrics.topics.clone()));
        registry.register_collector(Box::new(metrics.groups.clone()));
        registry.register_collector(Box::new(metrics.group_counts.clone()));
        (metrics, Arc::new(Mutex::new(root)))
    }

    /// Counts a request, or records for a replica, that exceeded the quota with this configuration key.
    pub fn throttled(&self, quota: &'static str) {
        self.throttled.get_or_create(&QuotaLabel { quota }).inc();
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
pub(crate) fn register_collectors(root: &mut Registry, broker: &Arc<Broker>) {
    // These counters exist from the start, so that Prometheus also sees the first delay. The quota of new
    // connections delays no request.
    let of_clients = Quota::ALL.into_iter().filter(|quota| *quota != Quota::ConnectionCreationRate);
    let of_replicas = [&broker.replication_quotas.leader, &broker.replication_quotas.follower];
    for quota in of_clients.map(Quota::key).chain(of_replicas.map(|quota| quota.key)) {
        broker.monitoring.metrics.throttled.get_or_create(&QuotaLabel { quota }).inc_by(0);
    }
    let exposures: Family<KindLabel, Gauge> = Family::default();
    for kind in &broker.options.exposures {
        exposures.get_or_create(&KindLabel { kind }).set(1);
    }
    let help = "Kinds of access that other hosts have without protection";
    root.sub_registry_with_prefix(PREFIX).register("exposures", help, exposures);
    register(
        root,
        Box::new(ImageMetrics {
            metadata: broker.metadata.clone(),
            node_id: broker.options.node_id,
            static_configs: Arc::clone(&broker.options.static_configs),
            counted: Mutex::default(),
        }),
    );
    limits::register(root, broker);
    register(root, Box::new(StorageMetrics { storage: broker.storage.clone() }));
    register(root, Box::new(ReplicationMetrics(Arc::downgrade(broker))));
    register(root, Box::new(TransactionMetrics(Arc::downgrade(broker))));
    register(root, Box::new(queues::QueueMetrics(Arc::downgrade(broker))));
    register(root, Box::new(SchemaImageMetrics(Arc::downgrade(broker))));
    register(root, Box::new(mirrors::MirrorMetrics(Arc::downgrade(broker))));
    register(root, Box::new(tier::TierMetrics(Arc::downgrade(broker))));
    register(root, Box::new(problems::ProblemMetrics(Arc::downgrade(broker))));
    root.register_collector(Box::new(QuorumMetrics(broker.metadata.clone())));
}

/// Registers metrics whose names get the prefix.
pub(crate) fn register(root: &mut Registry, collector: Box<dyn Collector>) {
    root.sub_registry_with_prefix(PREFIX).register_collector(collector);
}

/// Requests new measurements of topics and groups, and waits briefly for them.
pub(crate) async fn refresh(broker: Arc<Broker>) {
    let (metrics, clock) = (&broker.monitoring.metrics, &*broker.env.clock);
    tokio::join!(
        metrics.topics.refresh(clock),
        metrics.groups.refresh(clock),
        metrics.group_counts.refresh(clock)
    );
}

/// Measures topics and groups for scrapes, until the node stops. A stalled disk does not delay the lag, and a dead
/// leader does not delay the sizes.
pub(crate) async fn measure(broker: Arc<Broker>) {
    let (monitoring, clock) = (&broker.monitoring, &*broker.env.clock);
    let meter = Arc::new(Mutex::new(TopicMeter::default()));
    let topics = monitoring.metrics.topics.run(clock, || {
        let (broker, meter) = (Arc::clone(&broker), Arc::clone(&meter));
        chronik_env::blocking(move || meter.lock().measure(&broker))
    });
    let groups = monitoring.metrics.groups.run(clock, || async {
        GroupSeries::new(&monitoring.lag.measure(&broker).await, &broker.options)
    });
    let counts = monitoring.metrics.group_counts.run(clock, || GroupCounts::measure(&broker));
    tokio::join!(topics, groups, counts);
}
