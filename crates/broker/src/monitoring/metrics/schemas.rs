//! Metrics of the schema registry and of the validation of records.

use std::fmt;
use std::sync::Weak;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::Broker;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    operation: &'static str,
    status: u16,
}

/// The counters.
#[derive(Clone, Default)]
pub(crate) struct SchemaMetrics {
    requests: Family<RequestLabels, Counter>,
    pub conflicts: Counter,
    pub rejected_batches: Counter,
}

impl SchemaMetrics {
    pub fn register(registry: &mut Registry) -> Self {
        let this = Self::default();
        let help = "Requests of the schema registry, by operation and HTTP status";
        registry.register("schema_requests", help, this.requests.clone());
        let help =
            "Writes of the schema registry that were decided again because another one came first";
        registry.register("schema_conflicts", help, this.conflicts.clone());
        let help = "Batches with invalid records that topics with schema validation have rejected";
        registry.register("schema_rejected_batches", help, this.rejected_batches.clone());
        this
    }

    pub fn count_request(&self, operation: &'static str, status: u16) {
        self.requests.get_or_create(&RequestLabels { operation, status }).inc();
    }
}

/// The figures of the image, read at each scrape. Holds a weak reference, because the registry can outlive the broker.
pub(crate) struct SchemaImageMetrics(pub Weak<Broker>);

impl fmt::Debug for SchemaImageMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SchemaImageMetrics")
    }
}

impl Collector for SchemaImageMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(broker) = self.0.upgrade() else { return Ok(()) };
        let replayed = broker.schemas.replayed();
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
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}
