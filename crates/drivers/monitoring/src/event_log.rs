//! Event log: changes and faults of the cluster with their causes, as JSON records in the topic `__chronik_history`.
//!
//! ```text
//! active controller: metadata images ─┐
//! coordinators: rebalances ───────────┼─► events ─► topic
//! every node: start, disk, summaries ─┘
//! ```
//!
//! **Invariants**
//! - Requests never wait for the event log. The newest events are kept, and the number of the others is written.
//! - Only the active controller writes changes of the cluster, and only the node itself writes its own faults, so that
//!   no event is written twice.
//! - A cluster without problems, consumers and lasting traffic does not need the topic: minor events and minute
//!   summaries wait in memory until it exists. A cluster with an audit log writes all events, so that none of a change is lost.
//! - The topic itself causes no events and no summaries.

pub mod authors;
pub mod disk;
pub mod metadata_changes;
mod objects;
pub mod summary;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::event::{Event, EventSink, Severity};
use chronik_core::internal_log;
use chronik_log::RecoveryReport;
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::{AUDIT, HISTORY};
use chronik_types::{Backoff, BrokerId, ErrorCode, Offset, Timestamp};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::MissedTickBehavior;

use crate::Monitoring;
use crate::event_log::authors::Authors;
use crate::event_log::disk::DiskWatch;
use crate::event_log::summary::{Summarizer, Summary};

/// The time in which new events are collected before they are written together. Changes in this time are summed.
const LINGER: Duration = Duration::from_millis(500);
/// The maximum delay of the end of a node that fails or stops.
const LAST_WRITE_TIMEOUT: Duration = Duration::from_millis(200);
/// The maximum number of events and summaries that wait for the topic.
const EVENTS_MAX: usize = 2_000;
/// The number of waiting summaries for which the topic is created.
const SUMMARIES_FOR_TOPIC: usize = 10;

/// Whether the topic is created for this event.
fn creates_topic(event: &Event) -> bool {
    event.severity != Severity::Info || event.about.iter().any(|about| about.starts_with("group/"))
}

/// The content of a record.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Entry {
    Event(Event),
    /// An event that does not create the topic, whatever it concerns.
    Minor(Event),
    /// An event that always creates it.
    Major(Event),
    Summary(Summary),
}

impl Entry {
    fn key(&self, node: BrokerId) -> Option<String> {
        match self {
            Self::Event(event) | Self::Minor(event) | Self::Major(event) => {
                event.about.first().cloned()
            }
            Self::Summary(_) => Some(format!("summary/{node}")),
        }
    }
}

/// The value of a record.
#[derive(Serialize)]
struct Line<'e> {
    time_ms: i64,
    /// The node that wrote it.
    node: i32,
    #[serde(flatten)]
    entry: &'e Entry,
}

/// The events that are not written yet.
#[derive(Default)]
pub struct EventLog {
    waiting: Mutex<Waiting>,
    added: Notify,
}

#[derive(Default)]
struct Waiting {
    /// The oldest first.
    events: VecDeque<(Timestamp, Entry)>,
    dropped: u64,
}

impl Waiting {
    fn limit(&mut self) {
        while self.events.len() > EVENTS_MAX {
            self.events.pop_front();
            self.dropped += 1;
        }
    }

    /// Removes the events, which are written now. They include the number of dropped ones.
    fn take(&mut self, at: Timestamp, node: BrokerId) -> VecDeque<(Timestamp, Entry)> {
        let mut events = std::mem::take(&mut self.events);
        let dropped = std::mem::take(&mut self.dropped);
        if dropped > 0 {
            let text =
                format!("{dropped} earlier entries are missing because they could not be written.");
            let about = vec![format!("node/{node}")];
            events.push_front((at, Entry::Event(Event { about, severity: Severity::Warn, text })));
        }
        events
    }
}

impl EventSink for EventLog {
    fn add(&self, at: Timestamp, event: Event) {
        self.add_entry(at, Entry::Event(event));
    }

    fn add_minor(&self, at: Timestamp, event: Event) {
        self.add_entry(at, Entry::Minor(event));
    }

    fn add_major(&self, at: Timestamp, event: Event) {
        self.add_entry(at, Entry::Major(event));
    }
}

impl EventLog {
    fn add_entry(&self, at: Timestamp, entry: Entry) {
        let mut waiting = self.waiting.lock();
        waiting.events.push_back((at, entry));
        waiting.limit();
        self.added.notify_one();
    }

    /// Whether there are events to write.
    fn is_due(&self, writes_all: bool) -> bool {
        let waiting = self.waiting.lock();
        let mut summaries = 0;
        waiting.events.iter().any(|(_, entry)| match entry {
            Entry::Event(event) => writes_all || creates_topic(event),
            Entry::Minor(_) => writes_all,
            Entry::Major(_) => true,
            Entry::Summary(_) => {
                summaries += 1;
                writes_all || summaries >= SUMMARIES_FOR_TOPIC
            }
        })
    }
}

impl Monitoring {
    /// Adds the start of this node.
    pub fn add_start_event(&self, recovery: &RecoveryReport) {
        let node = self.core.options.node_id;
        let (severity, text) = match (recovery.lossy, recovery.clean) {
            (true, _) => (
                Severity::Bad,
                format!(
                    "Node {node} started without a part of its acknowledged records, because its storage was damaged."
                ),
            ),
            (false, false) => (Severity::Warn, format!("Node {node} started after a crash.")),
            _ => (Severity::Info, format!("Node {node} started.")),
        };
        self.core.add_node_event(severity, text);
    }
}

/// Finds and writes events until the node stops.
pub(crate) async fn run(monitoring: Arc<Monitoring>) {
    let mut committed = monitoring.core.committed.clone();
    let mut cluster = ClusterWatch::new(&monitoring);
    let mut disk = DiskWatch::new(&monitoring);
    let mut disk_check = tokio::time::interval(disk::CHECK_INTERVAL);
    disk_check.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut retry = monitoring.core.retry("write the event log", Backoff::new(LINGER, LINGER));
    loop {
        tokio::select! {
            () = monitoring.event_log.added.notified() => {}
            changed = committed.changed() => if changed.is_err() { return },
            _ = disk_check.tick() => disk.check(&monitoring),
        }
        tokio::time::sleep(LINGER).await;
        cluster.check(&monitoring).await;
        // Without the topic, it needs more brokers. It is created after the next change or check.
        let written = write(&monitoring)
            .await
            .or_else(|error| if has_topic(&monitoring) { Err(error) } else { Ok(()) });
        if retry.record(written).is_some() {
            monitoring.event_log.added.notify_one();
        }
    }
}

/// Adds a summary after each minute with traffic. Slow writes in [`run`] do not delay it.
pub(crate) async fn summarize(monitoring: Arc<Monitoring>) {
    let mut summarizer = Summarizer::default();
    let mut minutes = tokio::time::interval(monitoring.core.options.scaled(summary::INTERVAL));
    minutes.set_missed_tick_behavior(MissedTickBehavior::Delay);
    minutes.tick().await;
    loop {
        minutes.tick().await;
        if let Some(summary) = summarizer.take(&monitoring).await {
            monitoring
                .event_log
                .add_entry(monitoring.core.env.clock.wall(), Entry::Summary(summary));
        }
    }
}

fn has_topic(monitoring: &Monitoring) -> bool {
    monitoring.core.committed.borrow().image.topic_named(HISTORY).is_some()
}

/// Writes the failure that ends this node. Only another node can store it.
pub async fn write_failure(monitoring: &Arc<Monitoring>, reason: &str) {
    let node = monitoring.core.options.node_id;
    let text = format!("Node {node} stops because of a failure: {reason}.");
    monitoring.core.add_node_event(Severity::Bad, text);
    // If there is no response, the active controller writes that the node does not respond.
    let _ = tokio::time::timeout(LAST_WRITE_TIMEOUT, write(monitoring)).await;
}

/// Writes the events of the last requests before a shutdown, if the topic exists.
pub async fn conclude(monitoring: &Arc<Monitoring>) {
    if has_topic(monitoring) {
        let _ = tokio::time::timeout(LAST_WRITE_TIMEOUT, write(monitoring)).await;
    }
}

/// Writes the waiting events. After an error they wait again.
pub async fn write(monitoring: &Arc<Monitoring>) -> Result<(), ErrorCode> {
    let has_audit_log = monitoring.core.exists(AUDIT, 0);
    if !monitoring.event_log.is_due(has_audit_log || has_topic(monitoring)) {
        return Ok(());
    }
    let node = monitoring.core.options.node_id;
    let mut events =
        monitoring.event_log.waiting.lock().take(monitoring.core.env.clock.wall(), node);
    let lines = events
        .iter()
        .map(|(at, entry)| (*at, entry.key(node), Line { time_ms: at.0, node: node.0, entry }));
    let written = match internal_log::batch(lines) {
        Ok(batch) => internal_log::append(&monitoring.core, HISTORY, batch).await,
        Err(error) => Err(error),
    };
    if written.is_err() {
        let mut waiting = monitoring.event_log.waiting.lock();
        events.append(&mut waiting.events);
        waiting.events = events;
        waiting.limit();
    }
    written
}

/// The last metadata image whose changes are written, on every node, because each can become the active controller.
struct ClusterWatch {
    image: MetadataImage,
    /// The offset in the metadata log after the last entry of `image`.
    end: Offset,
    controller: BrokerId,
}

impl ClusterWatch {
    fn new(monitoring: &Monitoring) -> Self {
        let controller = monitoring.core.controller_id();
        let committed = monitoring.core.committed.borrow();
        Self { image: committed.image.clone(), end: committed.end(), controller }
    }

    /// Adds the changes since the last call, if this node is the active controller.
    async fn check(&mut self, monitoring: &Monitoring) {
        let Self { image, end, controller } = Self::new(monitoring);
        let is_stopping =
            |node: BrokerId| image.broker(node).is_some_and(|broker| broker.in_controlled_shutdown);
        if controller == BrokerId::NONE || is_stopping(controller) {
            // A stopping controller cannot write its last changes. The next one writes them.
            return;
        }
        let before = std::mem::replace(self, Self { image: image.clone(), end, controller });
        if !monitoring.core.leads_quorum() {
            return;
        }
        let at = monitoring.core.env.clock.wall();
        if before.controller != controller && before.controller != BrokerId::NONE {
            let text = format!(
                "Node {controller} is the active controller instead of node {}.",
                before.controller
            );
            let about = vec![format!("node/{controller}"), format!("node/{}", before.controller)];
            monitoring.event_log.add(at, Event { about, severity: Severity::Info, text });
        }
        let lag_time_max = monitoring.core.options.cluster.replica_lag_time_max;
        let last_batch = before.image.last_batch();
        let events = chronik_env::blocking(move || {
            metadata_changes::events(&before.image, &image, lag_time_max)
        })
        .await;
        let subjects = events.iter().flat_map(|(_, subjects)| subjects.clone()).collect();
        let authors = Authors::new(subjects, last_batch);
        let authors = authors.read(&monitoring.core.metadata, before.end..end).await;
        for (mut event, subjects) in events {
            if let Some(names) = authors.as_ref().and_then(|authors| authors.names(&subjects)) {
                event.text = format!("{} Requested by {names}.", event.text);
            }
            monitoring.event_log.add(at, event);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn event(about: &str, severity: Severity, text: &str) -> Event {
        Event { about: vec![about.to_owned()], severity, text: text.to_owned() }
    }

    #[test]
    fn the_newest_events_are_kept_and_the_others_counted() {
        let log = EventLog::default();
        for n in 0..EVENTS_MAX + 3 {
            log.add(Timestamp(1), event("node/1", Severity::Info, &n.to_string()));
        }
        let events = log.waiting.lock().take(Timestamp(2), BrokerId(1));
        assert_eq!(events.len(), EVENTS_MAX + 1);
        assert!(
            json!(events[0].1).to_string().contains("3 earlier entries are missing"),
            "{:?}",
            events[0]
        );
        assert_eq!(json!(events[1].1)["text"], "3");
    }

    #[test]
    fn a_change_of_a_group_does_not_create_the_topic() {
        let log = EventLog::default();
        log.add_minor(Timestamp(1), event("group/a", Severity::Info, "deleted"));
        assert!(!log.is_due(false));
        assert!(log.is_due(true));
    }

    #[test]
    fn only_lasting_traffic_creates_the_topic() {
        let log = EventLog::default();
        for _ in 0..SUMMARIES_FOR_TOPIC {
            assert!(!log.is_due(false));
            log.add_entry(Timestamp(1), Entry::Summary(Summary::default()));
            assert!(log.is_due(true));
        }
        assert!(log.is_due(false));
    }
}
