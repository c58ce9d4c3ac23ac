//! Metrics of the schema registry and of the validation of records.

use std::fmt;

use chronik_core::metrics::series::metric;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    operation: &'static str,
    status: u16,
}

/// The counters.
#[derive(Default)]
pub struct SchemaMetrics {
    requests: Family<RequestLabels, Counter>,
    pub conflicts: Counter,
    pub rejected_batches: Counter,
}

impl SchemaMetrics {
    pub fn count_request(&self, operation: &'static str, status: u16) {
        self.requests.get_or_create(&RequestLabels { operation, status }).inc();
    }
}

pub(super) fn encode(registry: &Registry, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let own = &registry.metrics;
    let help = "Requests of the schema registry, by operation and HTTP status";
    metric(encoder, ("schema_requests", help), &own.requests)?;
    let help =
        "Writes of the schema registry that were decided again because another one came first";
    metric(encoder, ("schema_conflicts", help), &own.conflicts)?;
    let help = "Batches with invalid records that topics with schema validation have rejected";
    metric(encoder, ("schema_rejected_batches", help), &own.rejected_batches)?;

    let replayed = registry.replayed();
    let counts = replayed.image.counts();
    for (name, help, value) in [
        ("schema_subjects", "Subjects of the schema registry", counts.subjects as u64),
        ("schema_versions", "Versions that are not deleted", counts.versions as u64),
        ("schema_bytes", "Size of all schemas; see schema.registry.max.bytes", counts.bytes),
        (
            "schema_skipped_records",
            "Records of _schemas that are malformed or give an ID a second text",
            counts.malformed_records + counts.second_texts,
        ),
        (
            "schema_offset",
            "Offset up to which this node has read _schemas",
            replayed.prefix.end.0.unsigned_abs(),
        ),
    ] {
        metric(encoder, (name, help), &ConstGauge::new(value))?;
    }
    Ok(())
}
