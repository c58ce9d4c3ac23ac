//! Use of the decompression budget, and requests that a limit has refused.

use std::fmt;
use std::sync::Arc;

use chronik_coordinator::Shard as _;
use chronik_coordinator::group::GroupShard;
use chronik_coordinator::transaction::TransactionShard;
use chronik_env::{DecompressionBudget, LogLimit};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::{ConstCounter, Counter};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::Broker;
use crate::partition::Partition;

/// The configuration key that limits the producers of a partition.
pub(crate) const PRODUCERS_KEY: &str = "producer.id.max.count.per.partition";

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct LimitLabel {
    limit: &'static str,
}

/// The refused requests, by the configuration key of the limit.
#[derive(Default)]
pub(super) struct Refusals {
    counts: Family<LimitLabel, Counter>,
    log: LogLimit,
}

/// Reports that a partition has refused a new group, transactional ID or producer. Most responses have no room for the
/// cause, so it is logged.
pub(crate) fn refused(broker: &Broker, limit: &'static str, partition: &Partition) {
    let refusals = &broker.monitoring.metrics.limits;
    refusals.counts.get_or_create(&LimitLabel { limit }).inc();
    if refusals.log.allows(&*broker.env.clock) {
        tracing::warn!(
            topic = %partition.topic,
            partition = partition.tp.partition,
            "new ID refused with POLICY_VIOLATION: find the application that creates the IDs, or increase {limit}"
        );
    }
}

pub(super) fn register(root: &mut Registry, broker: &Broker) {
    let counts = &broker.monitoring.metrics.limits.counts;
    // They exist from the start, so that Prometheus also sees the first refusal.
    for limit in [GroupShard::LIMIT_KEY, TransactionShard::LIMIT_KEY, PRODUCERS_KEY] {
        counts.get_or_create(&LimitLabel { limit }).inc_by(0);
    }
    let registry = root.sub_registry_with_prefix(super::PREFIX);
    let help = "Requests for a new group, transactional ID or producer that a limit has refused, by its key";
    registry.register("limit_refusals", help, counts.clone());
    let budget = Arc::clone(&broker.options.decompression);
    registry.register_collector(Box::new(DecompressionMetrics(budget)));
}

#[derive(Debug)]
struct DecompressionMetrics(Arc<DecompressionBudget>);

impl Collector for DecompressionMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let reserved = ConstGauge::new(self.0.reserved_bytes() as u64);
        let (name, help) =
            ("decompression_reserved_bytes", "Part of memory.decompressed.bytes that is in use");
        reserved.encode(encoder.encode_descriptor(name, help, None, reserved.metric_type())?)?;
        let large = ConstCounter::new(self.0.large_runs());
        let help =
            "Batches that were decompressed with low priority because of their unusual ratio";
        large.encode(encoder.encode_descriptor(
            "large_decompressions",
            help,
            None,
            large.metric_type(),
        )?)
    }
}
