//! Minute summaries: traffic, lag, request phases and disk syncs of this node. An idle node has none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::metrics::traffic::Traffic;
use chronik_journal::Durations;
use serde::Serialize;

use crate::Monitoring;
use crate::event_log::objects::{ObjectSummarizer, Objects};
use crate::metrics::phases::PhaseTimes;

pub(super) const INTERVAL: Duration = Duration::from_secs(60);
/// The APIs whose time applications notice.
const APIS: [&str; 3] = ["Produce", "Fetch", "OffsetCommit"];

/// The measurements of one minute.
#[derive(Debug, Default, Serialize)]
pub struct Summary {
    #[serde(flatten)]
    traffic: Traffic,
    /// The median.
    sync_ms: Option<f64>,
    sync_p99_ms: Option<f64>,
    apis: Vec<ApiSummary>,
    #[serde(flatten)]
    objects: Objects,
}

#[derive(Debug, Serialize)]
struct ApiSummary {
    api: &'static str,
    /// The number of measured requests.
    requests: u64,
    /// The mean milliseconds of each phase.
    phases: BTreeMap<&'static str, f64>,
}

impl ApiSummary {
    fn new(api: &'static str, (requests, totals): (u64, PhaseTimes)) -> Self {
        let count = u32::try_from(requests).unwrap_or(u32::MAX).max(1);
        let means = totals.into_iter().map(|(phase, total)| (phase.label(), millis(total / count)));
        Self { api, requests, phases: means.collect() }
    }
}

/// The state at the end of the last minute.
#[derive(Default)]
pub struct Summarizer {
    syncs: Durations,
    objects: ObjectSummarizer,
}

impl Summarizer {
    /// The summary of the time since the last call; `None` if the node was idle.
    pub async fn take(&mut self, monitoring: &Arc<Monitoring>) -> Option<Summary> {
        let lags = monitoring.lag.measure(monitoring).await;
        let image = monitoring.core.image();
        let objects = self.objects.take(&monitoring.core.metrics.traffic.topics(&image), &lags);
        let before =
            std::mem::replace(&mut self.syncs, monitoring.core.storage.stats().journal.sync_times);
        let syncs = self.syncs.since(&before);
        let traffic = monitoring.core.metrics.traffic.take();
        let mut totals = monitoring.metrics.phases.recent.take_totals();
        // A node at which all producers fail has no traffic, but is not idle.
        if traffic == Traffic::default() && !totals.contains_key("Produce") && !objects.has_changed
        {
            return None;
        }
        let apis =
            APIS.into_iter().filter_map(|api| Some(ApiSummary::new(api, totals.remove(api)?)));
        Some(Summary {
            traffic,
            sync_ms: syncs.quantile(0.5).map(millis),
            sync_p99_ms: syncs.quantile(0.99).map(millis),
            apis: apis.collect(),
            objects,
        })
    }
}

/// Milliseconds with three decimal places.
fn millis(time: Duration) -> f64 {
    time.as_micros() as f64 / 1_000.0
}
