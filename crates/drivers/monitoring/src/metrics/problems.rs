//! Problems of the cluster by kind, from the last check of this node.

use std::collections::BTreeMap;
use std::fmt;

use chronik_core::tasks;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::Monitoring;
use crate::problems::kinds;

pub(super) fn encode(monitoring: &Monitoring, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let problems = monitoring.problems.last();
    let of_features = monitoring.core.features.iter().flat_map(|feature| feature.problem_kinds());
    let all = kinds::KINDS.iter().chain(tasks::KINDS).chain(of_features);
    let mut counts: BTreeMap<_, i64> =
        all.map(|kind| ((kind.name, kind.severity.name()), 0)).collect();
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
