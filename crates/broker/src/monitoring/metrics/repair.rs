//! Counters of the scrubber and of repairs.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Registry;

/// See the module.
#[derive(Clone, Default)]
pub(crate) struct RepairMetrics {
    pub scrubbed_bytes: Counter,
    pub damages: Counter,
    pub repaired_records: Counter,
    pub skipped_records: Counter,
    pub handovers: Counter,
}

impl RepairMetrics {
    pub fn register(registry: &mut Registry) -> Self {
        let this = Self::default();
        for (name, help, counter) in [
            ("scrubbed_bytes", "Bytes of segments read to find damage", &this.scrubbed_bytes),
            ("log_damages", "Damaged ranges of offsets found in segments", &this.damages),
            (
                "repaired_records",
                "Damaged records restored from other replicas",
                &this.repaired_records,
            ),
            (
                "skipped_records",
                "Damaged records that an operator has given up",
                &this.skipped_records,
            ),
            (
                "repair_handovers",
                "Leaderships handed over because of a damaged log",
                &this.handovers,
            ),
        ] {
            registry.register(name, help, counter.clone());
        }
        this
    }
}
