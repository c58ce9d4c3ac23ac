//! Audit log: logins, denied requests and administrative changes, as JSON records in the topic `__chronik_audit`.
//!
//! ```text
//!  add ─► events of this minute ─┬─► first occurrence ──► lines ─► topic
//!                                └─► repetitions, at the end of the minute ─┘
//! ```
//!
//! **Invariants**
//! - Clients never wait for the audit log.
//! - The number of events in a minute is limited for each kind, so that denials cannot displace changes. Further
//!   ones are only counted.
//! - Writing the log causes no events.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{
    AlterMirror, AlterTier, MirrorChange, Request, TierChange, TopicReference,
};
use chronik_security::acl::Acl;
use chronik_types::internal_topics::AUDIT;
use chronik_types::{ErrorCode, Timestamp};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::Notify;

use crate::Broker;
use crate::monitoring::internal_log;
use crate::request::context::RequestContext;

/// The time in which equal events are counted.
const PERIOD: Duration = Duration::from_secs(60);
/// The time in which new events are collected before they are written together.
const LINGER: Duration = Duration::from_millis(500);
/// The maximum number of different events of one kind in a period.
const EVENTS_MAX: usize = 500;
/// The maximum number of lines that wait for a partition.
const LINES_MAX: usize = 5_000;
/// The maximum length of texts that clients choose.
const TEXT_MAX: usize = 256;

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// A client has logged in.
    Login,
    /// A login has failed.
    FailedLogin,
    /// A client has no right to perform an action.
    Denied,
    /// A client has requested an administrative change.
    Change,
    /// Events that exceed the limits.
    Dropped,
}

/// An event. Equal ones are counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Event {
    event: Kind,
    principal: String,
    address: Option<IpAddr>,
    action: String,
}

/// The value of a record.
#[derive(Debug, Serialize)]
struct Line {
    time_ms: i64,
    node: i32,
    #[serde(flatten)]
    event: Event,
    count: u64,
}

/// The events that are not written yet.
#[derive(Default)]
pub(crate) struct AuditLog {
    state: Mutex<State>,
    added: Notify,
}

#[derive(Default)]
struct State {
    /// The repetitions of each event in this period.
    repeated: HashMap<Event, u64>,
    /// The number of different events in this period.
    kinds: BTreeMap<Kind, usize>,
    lines: Vec<(Timestamp, Event, u64)>,
    dropped: u64,
}

impl State {
    fn push(&mut self, at: Timestamp, event: Event, count: u64) {
        match self.lines.len() < LINES_MAX {
            true => self.lines.push((at, event, count)),
            false => self.dropped += count,
        }
    }

    fn add(&mut self, at: Timestamp, event: Event) {
        if let Some(repeated) = self.repeated.get_mut(&event) {
            *repeated += 1;
            return;
        }
        let different = self.kinds.entry(event.event).or_default();
        if *different >= EVENTS_MAX {
            self.dropped += 1;
            return;
        }
        *different += 1;
        self.repeated.insert(event.clone(), 0);
        self.push(at, event, 1);
    }

    /// Adds the repetitions of this period to the lines.
    fn end_period(&mut self, at: Timestamp) {
        for (event, count) in std::mem::take(&mut self.repeated) {
            if count > 0 {
                self.push(at, event, count);
            }
        }
        self.kinds.clear();
        let count = std::mem::take(&mut self.dropped);
        if count > 0 {
            let (principal, action) = (String::new(), String::new());
            let event = Event { event: Kind::Dropped, principal, address: None, action };
            self.lines.push((at, event, count));
        }
    }
}

impl Broker {
    /// Adds an event, if the audit log is enabled.
    pub fn audit(&self, kind: Kind, principal: &str, address: IpAddr, action: &str) {
        if !self.options.audit {
            return;
        }
        let text = |text: &str| text.chars().take(TEXT_MAX).collect();
        let event = Event {
            event: kind,
            principal: text(principal),
            address: Some(address.to_canonical()),
            action: text(action),
        };
        self.monitoring.audit_log.state.lock().add(self.env.clock.wall(), event);
        self.monitoring.audit_log.added.notify_one();
    }
}

impl RequestContext {
    /// Adds an event of this client.
    pub fn audit(&self, kind: Kind, action: &str) {
        self.broker.audit(kind, self.principal().as_str(), self.connection.peer.ip(), action);
    }
}

/// Writes the events until the node stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let log = &broker.monitoring.audit_log;
    let mut period = tokio::time::interval(PERIOD);
    loop {
        tokio::select! {
            _ = period.tick() => log.state.lock().end_period(broker.env.clock.wall()),
            () = log.added.notified() => tokio::time::sleep(LINGER).await,
        }
        let lines = std::mem::take(&mut log.state.lock().lines);
        if lines.is_empty() {
            continue;
        }
        if let Err(error) = write(&broker, &lines).await {
            tracing::debug!(%error, "audit records not written; trying again");
            let mut state = log.state.lock();
            let added = std::mem::replace(&mut state.lines, lines);
            added.into_iter().for_each(|(at, event, count)| state.push(at, event, count));
        }
    }
}

async fn write(broker: &Arc<Broker>, lines: &[(Timestamp, Event, u64)]) -> Result<(), ErrorCode> {
    let node = broker.options.node_id.0;
    let lines = lines.iter().map(|(at, event, count)| {
        (*at, None, Line { time_ms: at.0, node, event: event.clone(), count: *count })
    });
    internal_log::append(broker, AUDIT, internal_log::batch(lines)?).await
}

/// What a change concerns, without values, which can be secret.
pub(crate) fn describe(change: &Request) -> Option<String> {
    fn names<T: ToString>(names: impl IntoIterator<Item = T>) -> String {
        names.into_iter().map(|name| name.to_string()).collect::<Vec<_>>().join(",")
    }
    let reference = |topic: &TopicReference| match &topic.name {
        Some(name) => name.clone(),
        None => topic.topic_id.to_string(),
    };
    let entry = |acl: &Acl| {
        format!(
            "{:?} {} {:?} {:?}:{} ({:?}) from {}",
            acl.permission,
            acl.principal,
            acl.operation,
            acl.resource_type,
            acl.resource,
            acl.pattern_type,
            acl.host
        )
    };
    Some(match change {
        Request::CreateTopics(change) if !change.validate_only => {
            format!("create topic {}", names(change.topics.iter().map(|topic| &topic.name)))
        }
        Request::CreatePartitions(change) if !change.validate_only => {
            format!("add partitions {}", names(change.topics.iter().map(|topic| &topic.name)))
        }
        Request::DeleteTopics(change) => {
            format!("delete topic {}", names(change.topics.iter().map(reference)))
        }
        Request::AlterConfigs(change) if !change.validate_only => {
            format!("alter config {}", names(change.resources.iter().map(|(of, _)| &of.name)))
        }
        Request::IncrementalAlterConfigs(change) if !change.validate_only => {
            let keys = |changes: &[chronik_controller::ConfigChange]| {
                names(changes.iter().map(|change| &change.name))
            };
            let resources = change.resources.iter();
            let resources = resources.map(|(of, changes)| format!("{} {}", of.name, keys(changes)));
            format!("alter config {}", names(resources))
        }
        Request::UnregisterBroker(broker) => format!("unregister broker {broker}"),
        Request::ElectLeaders(_) => "elect leaders".to_owned(),
        Request::AlterPartitionReassignments(_) => "move replicas".to_owned(),
        Request::UpdateFeatures(change) if !change.validate_only => "update features".to_owned(),
        Request::AlterScramCredentials(change) => {
            format!("alter user {}", names(change.changes.iter().map(|change| &change.user)))
        }
        Request::CreateAcls(change) => format!("add acl {}", names(change.acls.iter().map(entry))),
        Request::DeleteAcls(change) => {
            format!("delete acl {}", names(change.filters.iter().map(|of| format!("{of:?}"))))
        }
        Request::AlterMirror(AlterMirror { name, change, .. }) => match change {
            MirrorChange::Define(new) if new.version == 0 => format!("create mirror {name}"),
            MirrorChange::Delete => format!("delete mirror {name}"),
            MirrorChange::DeleteTopics(topics) => {
                format!("delete topic {} of mirror {name}", names(topics))
            }
            MirrorChange::Stop { is_failover: true, .. } => format!("fail over mirror {name}"),
            MirrorChange::Stop { .. } => format!("promote mirror {name}"),
            _ => format!("alter mirror {name}"),
        },
        Request::AlterTier(AlterTier { change: TierChange::Claim(_), .. }) => {
            "claim object store".to_owned()
        }
        Request::AlterTier(AlterTier { change: TierChange::BeginRestore(restore), .. }) => {
            format!("restore cluster {}", chronik_types::Uuid::from(restore.cluster_id))
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
