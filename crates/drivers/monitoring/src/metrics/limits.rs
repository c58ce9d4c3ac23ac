//! Use of the decompression budget.

use std::fmt;
use std::sync::Arc;

use chronik_env::DecompressionBudget;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

#[derive(Debug)]
pub(super) struct DecompressionMetrics(pub Arc<DecompressionBudget>);

impl Collector for DecompressionMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let reserved = ConstGauge::new(self.0.reserved_bytes() as u64);
        let name = "decompression_reserved_bytes";
        let help = "Part of memory.decompressed.bytes that is in use";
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
