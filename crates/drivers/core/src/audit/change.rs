//! Changes that clients request, as records of the audit log and as events of the event log.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::IpAddr;
use std::time::Duration;

use chronik_types::{ErrorCode, Monotonic};
use serde::{Deserialize, Serialize};

use super::{EVENTS_MAX, Kind, TEXT_MAX, shortened};
use crate::Core;
use crate::event::{Event, Severity};

/// Limit of the characters of one object, and the bytes after which a list continues in another record.
const OBJECTS_LENGTH_MAX: usize = 1_000;
/// The maximum number of objects that an event names.
const NAMED_MAX: usize = 5;
/// The time in which the event of a routine is not repeated.
const ROUTINE_EVENT_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);

/// The effect of a requested change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// All parts were accepted.
    Done,
    /// Some parts were accepted, and others refused.
    Partial,
    /// All parts were refused, or nothing matched.
    Unchanged,
    /// The change is not confirmed, but can have taken effect.
    Unknown,
}

impl Outcome {
    /// The outcome of a request whose parts have these error codes.
    pub fn of(codes: impl IntoIterator<Item = i16>) -> Self {
        // These errors also occur after the records of a change were appended.
        let unconfirmed = [
            ErrorCode::CoordinatorNotAvailable,
            ErrorCode::KafkaStorageError,
            ErrorCode::NotCoordinator,
            ErrorCode::NotEnoughReplicasAfterAppend,
            ErrorCode::NotLeaderOrFollower,
            ErrorCode::RequestTimedOut,
            ErrorCode::UnknownServerError,
        ];

        let codes = BTreeSet::from_iter(codes);
        if unconfirmed.iter().any(|error| codes.contains(&error.code())) {
            Self::Unknown
        } else if !codes.contains(&ErrorCode::None.code()) {
            Self::Unchanged
        } else if codes.len() > 1 {
            Self::Partial
        } else {
            Self::Done
        }
    }
}

/// A change, without passwords and the values of settings, which can be secret.
#[derive(Clone, Debug)]
pub struct Change {
    /// The beginning of the description, such as `delete group`.
    verb: String,
    /// A change without objects is not recorded.
    objects: Vec<String>,
    /// The key of its event; `None` if it needs no event.
    about: Option<String>,
    is_routine: bool,
    deletes_data: bool,
    /// The description of the whole request, if only a part was accepted.
    requested: Option<String>,
}

impl Change {
    /// A change of these objects, with an event about the cluster.
    pub fn new<T: ToString>(verb: &str, objects: impl IntoIterator<Item = T>) -> Self {
        let text = |object: T| shortened(&object.to_string(), OBJECTS_LENGTH_MAX);
        Self {
            verb: shortened(verb, OBJECTS_LENGTH_MAX),
            objects: objects.into_iter().map(text).collect(),
            about: Some("cluster".to_owned()),
            is_routine: false,
            deletes_data: false,
            requested: None,
        }
    }

    /// Lets the event concern a `topic`, `group` or `node`.
    #[must_use]
    pub fn about(self, kind: &str, name: impl Display) -> Self {
        Self { about: Some(shortened(&format!("{kind}/{name}"), TEXT_MAX)), ..self }
    }

    /// For a change that already has an event with its user, such as those from the metadata.
    #[must_use]
    pub fn without_event(self) -> Self {
        Self { about: None, ..self }
    }

    /// For a change that applications repeat all the time, and that would displace the others from both logs.
    #[must_use]
    pub fn routine(self) -> Self {
        Self { is_routine: true, ..self }
    }

    /// For a deletion of records or offsets, whose event is stored also in a cluster without an event log so far.
    #[must_use]
    pub fn deleting_data(self) -> Self {
        Self { deletes_data: true, ..self }
    }

    /// The same request, of which only these objects were accepted. Its records keep their action, and their `detail` and
    /// the event name what has changed.
    #[must_use]
    pub fn limited_to<T: ToString>(self, accepted: impl IntoIterator<Item = T>) -> Self {
        let requested = self.descriptions().into_iter().next();
        Self { objects: Self::new(&self.verb, accepted).objects, requested, ..self }
    }

    /// The requested objects, in the order of the request.
    #[must_use]
    pub fn objects(&self) -> &[String] {
        &self.objects
    }

    /// One description for each record. A long list is split, so that it hides none of its objects.
    #[must_use]
    pub fn descriptions(&self) -> Vec<String> {
        let mut lists: Vec<String> = Vec::new();
        for object in &self.objects {
            match lists.last_mut() {
                Some(list) if list.len() + object.len() < OBJECTS_LENGTH_MAX => {
                    list.push(',');
                    list.push_str(object);
                }
                _ => lists.push(object.clone()),
            }
        }
        lists.iter().map(|list| format!("{} {list}", self.verb)).collect()
    }

    /// The event, unless nothing has changed.
    pub(super) fn event(&self, principal: &str, outcome: Outcome) -> Option<Event> {
        let about = self.about.clone().filter(|_| !self.objects.is_empty())?;
        let remark = match outcome {
            Outcome::Done => "",
            Outcome::Partial => " The rest of the request was refused.",
            Outcome::Unknown => " The outcome is unknown.",
            Outcome::Unchanged => return None,
        };

        let named = self.objects.iter().take(NAMED_MAX).map(|object| shortened(object, TEXT_MAX));
        let named = named.collect::<Vec<_>>().join(", ");
        let others = match self.objects.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let text = format!("{principal} requested to {} {named}{others}.{remark}", self.verb);
        Some(Event { about: vec![about], severity: Severity::Info, text })
    }
}

/// The events of routines that the event log has received in this period.
#[derive(Default)]
pub(super) struct RoutineEvents {
    period_end: Monotonic,
    texts: BTreeSet<String>,
}

impl RoutineEvents {
    /// Whether the event with this text is written.
    pub fn admit(&mut self, now: Monotonic, text: &str) -> bool {
        if now >= self.period_end {
            self.period_end = now.after(ROUTINE_EVENT_PERIOD);
            self.texts.clear();
        }
        self.texts.len() < EVENTS_MAX && self.texts.insert(text.to_owned())
    }
}

impl Core {
    /// Adds the change of a client to the event log, and to the audit log if that is enabled.
    pub fn audit_change(
        &self,
        principal: &str,
        address: IpAddr,
        change: &Change,
        outcome: Outcome,
    ) {
        let at = self.env.clock.wall();
        let principal = shortened(principal, TEXT_MAX);
        match change.event(&principal, outcome) {
            Some(event) if change.is_routine => self.add_routine_event(event),
            Some(event) if change.deletes_data => self.events.add_major(at, event),
            Some(event) => self.events.add_minor(at, event),
            None => {}
        }
        if !self.options.audit {
            return;
        }

        let log = &self.audit_log;
        for description in change.descriptions() {
            let (action, detail) = match &change.requested {
                Some(requested) => (requested.clone(), Some(description)),
                None => (description, None),
            };
            let event = super::Event {
                event: Kind::Change,
                principal: principal.clone(),
                address: Some(address.to_canonical()),
                action,
                outcome: Some(outcome),
                detail,
            };
            match change.is_routine {
                true => log.routines.lock().add(at, event),
                false => log.state.lock().add_change(at, event),
            }
        }
        log.added.notify_one();
    }

    /// Adds an event to the event log at most once a day.
    pub fn add_routine_event(&self, mut event: Event) {
        let is_new = self.audit_log.routine_events.lock().admit(self.now(), &event.text);
        if is_new {
            event.text.push_str(" This is reported once a day.");
            self.events.add_minor(self.env.clock.wall(), event);
        }
    }
}
