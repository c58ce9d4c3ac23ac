//! Disk times: how long writes and syncs of the journal took in the last ten seconds, for the web console.

use std::time::Duration;

use chronik_journal::Durations;

/// The disk times of a node. Without writes in the last ten seconds, they are `None`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DiskTimes {
    /// The node.
    pub node: i32,
    /// The median time of a sync, in milliseconds.
    pub sync_ms: Option<f64>,
    /// The time that 99 % of the syncs do not exceed, in milliseconds.
    pub sync_p99_ms: Option<f64>,
    /// The time that 99 % of the writes do not exceed, in milliseconds.
    pub write_p99_ms: Option<f64>,
    /// Whether the disk was saturated in the last ten minutes, and wrote most bytes to both the journal and a segment.
    pub needs_journal_volume: bool,
}

impl DiskTimes {
    pub(crate) fn new(node: i32, writes: &Durations, syncs: &Durations) -> Self {
        let millis = |time: Duration| time.as_secs_f64() * 1000.0;
        Self {
            node,
            sync_ms: syncs.quantile(0.5).map(millis),
            sync_p99_ms: syncs.quantile(0.99).map(millis),
            write_p99_ms: writes.quantile(0.99).map(millis),
            needs_journal_volume: false,
        }
    }
}
