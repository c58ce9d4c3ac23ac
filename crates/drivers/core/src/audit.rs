//! Audit log: logins, denied requests and administrative changes, as JSON records in the topic `__chronik_audit`.
//!
//! ```text
//!  add ─► events of this minute ─┬─► first occurrence ──► lines ─► topic
//!                                └─► repetitions, at the end of the minute ─┘
//! ```
//!
//! **Invariants**
//! - Clients never wait for the audit log.
//! - A line waits until it is replicated. So a record can exist twice, but only a crash of this node loses one.
//! - The number of events in a minute is limited for each kind, so that denials cannot displace changes. Further
//!   ones are only counted. A change that can have taken effect is exempt, so that many requests cannot hide it.
//! - The routines of applications are counted for an hour, and have a queue of their own.
//! - Writing the log causes no events.

mod backlog_file;
mod change;

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::internal_topics::AUDIT;
use chronik_types::{Backoff, ErrorCode, Timestamp};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

pub use self::backlog_file::{load_backlog, save_backlog};
use self::change::RoutineEvents;
pub use self::change::{Change, Outcome};
use crate::{Core, internal_log};

/// The time in which equal events are counted.
const PERIOD: Duration = Duration::from_secs(60);
/// The same for routines.
const ROUTINE_PERIOD: Duration = Duration::from_secs(60 * 60);
/// The time in which new events are collected before they are written together.
const LINGER: Duration = Duration::from_millis(500);
/// The maximum number of different events of one kind in a period.
const EVENTS_MAX: usize = 500;
/// The maximum number of lines that wait for a partition.
const LINES_MAX: usize = 5_000;
/// Changes have further room, which the logins and denials of an outage cannot fill.
const LINES_WITH_CHANGES_MAX: usize = 20_000;
/// The maximum number of lines in a batch.
const BATCH_LINES_MAX: usize = 500;
/// The maximum delay of a shutdown.
const CONCLUSION_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum length of texts that clients choose.
const TEXT_MAX: usize = 256;

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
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
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Event {
    event: Kind,
    principal: String,
    address: Option<IpAddr>,
    action: String,
    /// Only changes have one.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<Outcome>,
    /// The description of a change whose action says less.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
}

impl Event {
    fn can_have_effect(&self) -> bool {
        self.outcome.is_some_and(|outcome| outcome != Outcome::Unchanged)
    }
}

/// The value of a record.
#[derive(Debug, Serialize, Deserialize)]
struct Line {
    time_ms: i64,
    node: i32,
    #[serde(flatten)]
    event: Event,
    count: u64,
}

impl Line {
    fn new(node: i32, (at, event, count): &WaitingLine) -> Self {
        Self { time_ms: at.0, node, event: event.clone(), count: *count }
    }
}

/// The time, the event and the count of a line.
type WaitingLine = (Timestamp, Event, u64);

/// The events that are not written yet.
#[derive(Default)]
pub struct AuditLog {
    state: Mutex<State>,
    routines: Mutex<State>,
    routine_events: Mutex<RoutineEvents>,
    added: Notify,
    /// Only its holder removes lines.
    writer: tokio::sync::Mutex<()>,
    /// Whether the backlog file is the one of the previous shutdown.
    has_loaded_backlog: Mutex<bool>,
}

#[derive(Default)]
struct State {
    /// The repetitions of each event in this period.
    repeated: HashMap<Event, u64>,
    /// The number of different events in this period.
    kinds: BTreeMap<Kind, usize>,
    lines: Vec<WaitingLine>,
    dropped: u64,
}

impl State {
    fn push(&mut self, at: Timestamp, event: Event, count: u64) {
        let limit = if event.can_have_effect() { LINES_WITH_CHANGES_MAX } else { LINES_MAX };
        match self.lines.len() < limit {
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
            match event.can_have_effect() {
                true => self.push(at, event, 1),
                false => self.dropped += 1,
            }
            return;
        }
        *different += 1;
        self.repeated.insert(event.clone(), 0);
        self.push(at, event, 1);
    }

    /// A change that can have taken effect is never counted as a repetition, because the order of changes decides
    /// what holds in the end.
    fn add_change(&mut self, at: Timestamp, event: Event) {
        if event.can_have_effect() && self.repeated.contains_key(&event) {
            self.push(at, event, 1);
        } else {
            self.add(at, event);
        }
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
            let event = Event {
                event: Kind::Dropped,
                principal,
                address: None,
                action,
                outcome: None,
                detail: None,
            };
            self.lines.push((at, event, count));
        }
    }
}

fn shortened(text: &str, chars_max: usize) -> String {
    text.chars().take(chars_max).collect()
}

impl Core {
    /// Adds a login or a denial, if the audit log is enabled. Changes use [`Core::audit_change`].
    pub fn audit(&self, kind: Kind, principal: &str, address: IpAddr, action: &str) {
        if !self.options.audit {
            return;
        }
        let event = Event {
            event: kind,
            principal: shortened(principal, TEXT_MAX),
            address: Some(address.to_canonical()),
            action: shortened(action, TEXT_MAX),
            outcome: None,
            detail: None,
        };
        self.audit_log.state.lock().add(self.env.clock.wall(), event);
        self.audit_log.added.notify_one();
    }
}

/// Writes the events until the node stops.
pub async fn run(core: Arc<Core>) {
    let log = &core.audit_log;
    let mut period = tokio::time::interval(PERIOD);
    let mut routine_period = tokio::time::interval(ROUTINE_PERIOD);
    // A new interval ticks at once, which would end the first period in the middle of the first requests.
    period.reset();
    routine_period.reset();

    let mut retry = core.retry("write the audit log", Backoff::new(LINGER, LINGER));
    loop {
        tokio::select! {
            _ = period.tick() => log.state.lock().end_period(core.env.clock.wall()),
            _ = routine_period.tick() => log.routines.lock().end_period(core.env.clock.wall()),
            () = log.added.notified() => tokio::time::sleep(LINGER).await,
        }
        if retry.record(write_waiting(&core).await).is_some() {
            log.added.notify_one();
        }
    }
}

/// Tries to write the waiting events and the counts before a shutdown. [`save_backlog`] keeps what remains.
pub async fn conclude(core: &Arc<Core>) {
    end_periods(core);
    let _ = tokio::time::timeout(CONCLUSION_TIMEOUT, write_waiting(core)).await;
}

fn end_periods(core: &Core) {
    for state in [&core.audit_log.state, &core.audit_log.routines] {
        state.lock().end_period(core.env.clock.wall());
    }
}

/// Writes the lines that wait now. After an error or a cancellation, the rest of them still wait.
async fn write_waiting(core: &Arc<Core>) -> Result<(), ErrorCode> {
    let log = &core.audit_log;
    let _writer = log.writer.lock().await;
    for state in [&log.state, &log.routines] {
        let mut left = state.lock().lines.len();
        while left > 0 {
            let count = left.min(BATCH_LINES_MAX);
            let lines: Vec<WaitingLine> = state.lock().lines.iter().take(count).cloned().collect();
            write(core, &lines).await?;

            state.lock().lines.drain(..count);
            left -= count;
        }
    }

    backlog_file::remove_loaded(core).await;
    Ok(())
}

async fn write(core: &Arc<Core>, lines: &[WaitingLine]) -> Result<(), ErrorCode> {
    let lines = lines.iter().map(|line| Line::new(core.options.node_id.0, line));
    let records = lines.map(|line| (Timestamp(line.time_ms), None, line));
    internal_log::append(core, AUDIT, internal_log::batch(records)?).await
}

#[cfg(test)]
mod tests;

impl AuditLog {
    /// The actions of the events of one kind in this period.
    pub fn actions(&self, kind: Kind) -> Vec<String> {
        let state = self.state.lock();
        let events = state.repeated.keys().filter(|event| event.event == kind);
        events.map(|event| event.action.clone()).collect()
    }
}
