//! Problems of the cluster by kind, from the last check of this node.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Weak;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::Broker;
use crate::monitoring::problems::kinds;

/// Holds a weak reference, because the registry can outlive the broker.
pub(crate) struct ProblemMetrics(pub Weak<Broker>);

impl fmt::Debug for ProblemMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProblemMetrics")
    }
}

impl Collector for ProblemMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(broker) = self.0.upgrade() else { return Ok(()) };
        let problems = broker.monitoring.problems.last();
        let mut counts: BTreeMap<_, i64> =
            kinds::ALL.iter().map(|kind| ((kind.name, kind.severity.name()), 0)).collect();
        for problem in &problems {
            *counts.entry((&problem.kind, problem.severity().name())).or_default() += 1;
        }
        let help = "Problems of the whole cluster as this node sees them, by kind and severity";
        let mut family = encoder.encode_descriptor("problems", help, None, MetricType::Gauge)?;
        for ((kind, severity), count) in counts {
            let labels = [("kind", kind), ("severity", severity)];
            ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}
