//! The counters of the core, and the encoding of series. All names have the prefix `chronik_`.

pub(crate) mod cluster;
pub mod racks;
pub mod series;
pub mod traffic;

use chronik_coordinator::Shard as _;
use chronik_coordinator::group::GroupShard;
use chronik_coordinator::transaction::TransactionShard;
use chronik_env::LogLimit;
use chronik_security::quota::Quota;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

use crate::Core;
use crate::metrics::cluster::ClusterMetrics;
use crate::metrics::racks::RackTraffic;
use crate::metrics::traffic::TrafficCounters;
use crate::partition::Partition;
use crate::replication::quota::{FOLLOWER_KEY, LEADER_KEY};

/// The prefix of metric names.
pub const PREFIX: &str = "chronik";
/// The configuration key that limits the producers of a partition.
pub const PRODUCERS_KEY: &str = "producer.id.max.count.per.partition";

/// Counters by the configuration key of a quota or limit.
type ByKey = Family<[(&'static str, &'static str); 1], Counter>;

/// The counters that the core updates, and that monitoring exports.
pub struct CoreMetrics {
    pub cluster: ClusterMetrics,
    pub traffic: TrafficCounters,
    pub racks: RackTraffic,
    throttled: ByKey,
    refusals: ByKey,
    refusal_log: LogLimit,
}

impl CoreMetrics {
    pub fn register(root: &mut Registry) -> Self {
        let cluster = ClusterMetrics::register(root);
        let throttled = ByKey::default();
        let refusals = ByKey::default();

        // The counters exist from the start, so that Prometheus also sees the first event. The quota of new
        // connections delays no request.
        let of_clients =
            Quota::ALL.into_iter().filter(|quota| *quota != Quota::ConnectionCreationRate);
        for quota in of_clients.map(Quota::key).chain([LEADER_KEY, FOLLOWER_KEY]) {
            throttled.get_or_create(&[("quota", quota)]).inc_by(0);
        }
        for limit in [GroupShard::LIMIT_KEY, TransactionShard::LIMIT_KEY, PRODUCERS_KEY] {
            refusals.get_or_create(&[("limit", limit)]).inc_by(0);
        }

        let registry = root.sub_registry_with_prefix(PREFIX);
        let help = "Requests and replicas that had to wait because a quota was exceeded, by quota";
        registry.register("throttled", help, throttled.clone());
        let help = "Requests for a new group, transactional ID or producer that a limit has \
                    refused, by its key";
        registry.register("limit_refusals", help, refusals.clone());
        Self {
            cluster,
            traffic: TrafficCounters::default(),
            racks: RackTraffic::register(registry),
            throttled,
            refusals,
            refusal_log: LogLimit::default(),
        }
    }

    /// Counts a request, or records for a replica, that exceeded the quota with this configuration key.
    pub fn throttled(&self, quota: &'static str) {
        self.throttled.get_or_create(&[("quota", quota)]).inc();
    }
}

/// Reports that a partition has refused a new group, transactional ID or producer. Most responses have no room for the
/// cause, so it is logged.
pub fn refused(core: &Core, limit: &'static str, partition: &Partition) {
    core.metrics.refusals.get_or_create(&[("limit", limit)]).inc();
    if core.metrics.refusal_log.allows(&*core.env.clock) {
        tracing::warn!(
            topic = %partition.topic,
            partition = partition.tp.partition,
            "new ID refused with POLICY_VIOLATION: find the application that creates the \
             IDs, or increase {limit}"
        );
    }
}
