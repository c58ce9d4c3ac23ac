//! Event log of Chronik Stream: the newest events, which are read from its topic while a page shows them.

use std::collections::VecDeque;

use chronik_admin::events::{self, Event, EventReader};
use chronik_client::{Client, Position, Range};

use crate::failure::Result;

/// Limit of the events in memory.
const EVENTS_MAX: usize = 5_000;
/// Limit of the records that are read. Most are minute summaries, of which five nodes write this number in a week.
const RECORDS_MAX: i64 = 50_000;

/// The newest events, the oldest first.
#[derive(Default)]
pub(crate) struct EventLog {
    events: VecDeque<Event>,
    /// The offset after the last event.
    next: i64,
}

impl EventLog {
    /// Reads the new events. `client` must have no other uses. Returns all events.
    pub async fn update(&mut self, client: &Client) -> Result<&VecDeque<Event>> {
        let Some(range) = events::find(client, Position::Start).await? else {
            return Ok(&self.events);
        };
        let end = range.end.unwrap_or(range.from);
        if end < self.next {
            // The topic was deleted and created again.
            *self = Self::default();
        }
        let newest = end.saturating_sub(RECORDS_MAX);
        let from = range.from.max(self.next).max(newest);
        let mut reader = EventReader::new(client, Range { from, ..range });
        while let Some(events) = reader.next().await? {
            self.events.extend(events);
            let surplus = self.events.len().saturating_sub(EVENTS_MAX);
            self.events.drain(..surplus);
        }
        self.next = end;
        Ok(&self.events)
    }
}
