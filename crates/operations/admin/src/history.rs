//! History of a period: its minute summaries and events, reduced to a size that does not depend on its length.

use std::collections::{BTreeMap, VecDeque};

use chronik_client::{Client, Fetched, Position, ReadOptions, Reader};
use chronik_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Result,
    events::{self, Event, EventSeverity},
    findings::{Finding, findings_of_minute},
    measurements::ApiLatency,
    units::plural,
};

/// What [`History::findings`] checks.
pub const HISTORY_CHECKS: &[&str] = &["earlier faults", "disk syncs and requests of each minute"];
/// Limit of the summaries of a node.
const SUMMARIES_MAX: usize = 5;
/// Limit of the events.
const EVENTS_MAX: usize = 20;

/// The measurements of a node in one minute.
#[derive(Debug, Serialize, Deserialize)]
pub struct MinuteSummary {
    /// The end of the minute, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The node.
    pub node: i32,
    /// Bytes from producers.
    pub produced_bytes: i64,
    /// Bytes to consumers.
    pub consumed_bytes: i64,
    /// Bytes from leaders.
    pub replicated_bytes: i64,
    /// The median time of a disk sync.
    pub sync_ms: Option<f64>,
    /// The time that 99 % of the disk syncs do not exceed.
    pub sync_p99_ms: Option<f64>,
    /// The measured requests.
    pub apis: Vec<ApiLatency>,
}

/// The part of the cluster that is examined.
#[derive(Debug, Default)]
pub struct Scope {
    /// The objects whose events count, such as `group/billing`.
    pub objects: Vec<String>,
    /// The nodes whose summaries and faults count; `None` for all.
    pub nodes: Option<Vec<i32>>,
}

impl Scope {
    fn has_node(&self, node: i32) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    fn has_event(&self, event: &Event) -> bool {
        let mut nodes =
            event.about.iter().filter_map(|about| about.strip_prefix("node/")?.parse::<i32>().ok());
        self.objects.iter().any(|object| event.concerns(object))
            || (event.severity != EventSeverity::Info && nodes.any(|node| self.has_node(node)))
    }
}

/// The newest minute summaries and events of a period, with its first fault and slow operations.
#[derive(Debug, Default, Serialize)]
pub struct History {
    /// The last summaries of each node, the oldest first.
    pub summaries: BTreeMap<i32, VecDeque<MinuteSummary>>,
    /// The last events, the oldest first.
    pub events: VecDeque<Event>,
    /// The number of earlier events.
    pub omitted_events: usize,
    /// The first fault, which is often the cause of the others, and the number of all.
    #[serde(skip)]
    faults: Option<(Event, usize)>,
    /// By node and operation.
    #[serde(skip)]
    slow: BTreeMap<(i32, String), SlowMinutes>,
}

/// The number of minutes in which an operation was slow, and the slowest of them.
#[derive(Debug)]
struct SlowMinutes {
    count: usize,
    end: Timestamp,
    millis: f64,
    finding: Finding,
}

/// Reads the history from a time until now; `None` if the cluster has no event log.
pub async fn read(client: &Client, since: Timestamp, scope: &Scope) -> Result<Option<History>> {
    let Some(range) = events::find(client, Position::Time(since)).await? else { return Ok(None) };
    let mut reader = Reader::new(client, vec![range], ReadOptions::default());
    let mut history = History::default();
    while let Some(fetched) = reader.next().await? {
        let Fetched::Records { records, .. } = fetched else { continue };
        // Records that have waited for the topic follow newer ones.
        for one in records.iter().filter(|one| one.record.timestamp.0 >= since.0) {
            history.add(one.record.value.as_deref().unwrap_or_default(), scope);
        }
    }
    Ok(Some(history))
}

impl History {
    /// The faults and slow minutes. `format_time` returns the text of a time.
    pub fn findings(&self, format_time: impl Fn(Timestamp) -> String) -> Vec<Finding> {
        let faults = self.faults.iter().map(|(first, count)| Finding {
            text: format!("The period has {}.", plural(*count, "fault")),
            evidence: Some(format!(
                "The first was at {}: {}",
                format_time(Timestamp(first.time_ms)),
                first.text
            )),
            command: None,
        });
        let slow = self.slow.values().map(|slow| {
            let (end, minutes) = (format_time(slow.end), plural(slow.count, "slow minute"));
            let text = format!("Minute before {end} ({minutes} in total): {}", slow.finding.text);
            Finding { text, ..slow.finding.clone() }
        });
        faults.chain(slow).collect()
    }

    fn add(&mut self, value: &[u8], scope: &Scope) {
        if let Ok(summary) = serde_json::from_slice::<MinuteSummary>(value) {
            if scope.has_node(summary.node) {
                self.add_summary(summary);
            }
        } else if let Ok(event) = serde_json::from_slice::<Event>(value)
            && scope.has_event(&event)
        {
            self.add_event(event);
        }
    }

    fn add_summary(&mut self, summary: MinuteSummary) {
        let last = self.summaries.entry(summary.node).or_default();
        // A node writes a record again if it receives no response.
        if last.iter().any(|known| known.time_ms == summary.time_ms) {
            return;
        }
        for (operation, millis, finding) in findings_of_minute(&summary) {
            let key = (summary.node, operation.to_owned());
            let before = self.slow.remove(&key);
            let count = before.as_ref().map_or(0, |before| before.count) + 1;
            let slowest = match before {
                Some(before) if before.millis >= millis => SlowMinutes { count, ..before },
                _ => SlowMinutes { count, end: Timestamp(summary.time_ms), millis, finding },
            };
            self.slow.insert(key, slowest);
        }
        last.push_back(summary);
        if last.len() > SUMMARIES_MAX {
            last.pop_front();
        }
    }

    fn add_event(&mut self, event: Event) {
        if event.severity != EventSeverity::Info {
            let (first, count) = self.faults.get_or_insert_with(|| (event.clone(), 0));
            *count += 1;
            if event.time_ms < first.time_ms {
                *first = event.clone();
            }
        }
        let index = self.events.partition_point(|known| known.time_ms <= event.time_ms);
        self.events.insert(index, event);
        if self.events.len() > EVENTS_MAX {
            self.events.pop_front();
            self.omitted_events += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn history(records: impl IntoIterator<Item = Value>) -> (History, Vec<Finding>) {
        let scope = Scope { objects: vec!["topic/a".to_owned()], nodes: Some(vec![3]) };
        let mut history = History::default();
        for record in records {
            history.add(record.to_string().as_bytes(), &scope);
        }
        let findings = history.findings(|time| time.0.to_string());
        (history, findings)
    }

    #[test]
    fn the_slowest_minute_is_found_among_normal_ones() {
        let summary = |(node, time, millis): (i32, i64, f64)| {
            json!({
                "time_ms": time, "node": node, "sync_ms": millis,
                "produced_bytes": 1, "consumed_bytes": 0, "replicated_bytes": 0,
                "apis": [{"api": "Produce", "requests": 9, "phases": {"journal": millis}}],
            })
        };
        let slow = [(3, 1, 15.0), (3, 2, 210.0), (3, 2, 210.0), (2, 2, 900.0), (3, 3, 50.0)];
        let normal = (4..60).map(|time| (3, time, 0.4));
        let (history, findings) = history(slow.into_iter().chain(normal).map(summary));
        let texts: Vec<&str> = findings.iter().map(|finding| finding.text.as_str()).collect();
        let expected = [
            "Minute before 2 (3 slow minutes in total): Disk syncs on node 3 took 210 ms.",
            "Minute before 2 (2 slow minutes in total): Produce requests on node 3 took 210 ms.",
        ];
        assert_eq!(texts, expected);
        let times: Vec<i64> = history.summaries.values().flatten().map(|one| one.time_ms).collect();
        assert_eq!(times, [55, 56, 57, 58, 59]);
    }

    #[test]
    fn the_first_fault_and_the_last_events_of_the_scope_are_kept() {
        let event = |(time, about, severity): (i64, &str, &str)| json!({"time_ms": time, "about": [about], "severity": severity, "text": about});
        let others = [(0, "node/2", "bad"), (0, "node/3", "info"), (0, "topic/b", "warn")];
        let faults = [(2, "topic/a", "warn"), (1, "node/3", "bad")];
        let later = (10..30).map(|time| (time, "topic/a", "info"));
        let (history, findings) = history(others.into_iter().chain(faults).chain(later).map(event));
        assert_eq!((history.events[0].time_ms, history.omitted_events), (10, 2));
        assert_eq!(findings[0].text, "The period has 2 faults.");
        assert_eq!(findings[0].evidence.as_deref(), Some("The first was at 1: node/3"));
    }
}
