//! Counters of the scrubber and of repairs.

use std::fmt;

use chronik_core::metrics::series::metric;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::counter::Counter;

/// The counters of a node since its start.
#[derive(Default)]
pub struct RepairMetrics {
    pub scrubbed_bytes: Counter,
    pub damages: Counter,
    pub repaired_records: Counter,
    pub skipped_records: Counter,
    pub handovers: Counter,
}

impl RepairMetrics {
    pub fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        for (name, help, counter) in [
            ("scrubbed_bytes", "Bytes of segments read to find damage", &self.scrubbed_bytes),
            ("log_damages", "Damaged ranges of offsets found in segments", &self.damages),
            (
                "repaired_records",
                "Damaged records restored from other replicas",
                &self.repaired_records,
            ),
            (
                "skipped_records",
                "Damaged records that an operator has given up",
                &self.skipped_records,
            ),
            (
                "repair_handovers",
                "Leaderships handed over because of a damaged log",
                &self.handovers,
            ),
        ] {
            metric(encoder, (name, help), counter)?;
        }
        Ok(())
    }
}
