//! Reader of the minute summaries in the event log, which contain the history before the console was opened.

use std::time::Duration;

use chronik_admin::events;
use chronik_client::{Client, Fetched, Position, Range, ReadOptions, Reader};
use chronik_types::{Monotonic, Timestamp};
use parking_lot::Mutex;

use crate::history::{
    History,
    stored::{DAY_MS, Summary},
};

const INTERVAL: Duration = Duration::from_secs(15);

/// Limit of the records of one read: a day of 30 nodes.
const RECORDS_MAX: i64 = 50_000;

/// The position in the event log.
#[derive(Default)]
pub(crate) struct SummaryReader {
    /// The offset after the last record that was read.
    next: i64,
    next_read: Monotonic,
}

impl SummaryReader {
    /// Adds the new summaries, if the last read is not recent. Returns whether there were any.
    pub async fn update(&mut self, client: &Client, history: &Mutex<History>) -> bool {
        let clock = &client.env().clock;
        if clock.monotonic() < self.next_read {
            return false;
        }

        let before = self.next;
        // Without summaries, the series contain what this console has measured.
        if let Err(error) = self.read(client, history).await {
            tracing::debug!(%error, "the minute summaries cannot be read");
        }
        self.next_read = clock.monotonic().after(INTERVAL);
        self.next != before
    }

    async fn read(
        &mut self,
        client: &Client,
        history: &Mutex<History>,
    ) -> chronik_admin::Result<()> {
        if events::right_to_read().is_refused(client).await? {
            return Ok(());
        }

        let now = client.env().clock.wall();
        let from = match self.next {
            0 => Position::Time(Timestamp(now.0 - DAY_MS)),
            _ => Position::Start,
        };
        let Some(range) = events::find(client, from).await? else { return Ok(()) };

        let end = range.end.unwrap_or(range.from);
        // With a lower end, the topic was deleted and created again.
        let next = if end < self.next { 0 } else { self.next };
        let range = Range { from: range.from.max(next).max(end - RECORDS_MAX), ..range };

        let mut reader =
            Reader::with_connections_of(client.clone(), vec![range], ReadOptions::default());
        while let Some(fetched) = reader.next().await? {
            let Fetched::Records { records, .. } = fetched else { continue };
            let values = records.iter().filter_map(|consumed| consumed.record.value.as_deref());
            let summaries: Vec<Summary> =
                values.filter_map(|value| serde_json::from_slice(value).ok()).collect();
            let stored = &mut history.lock().stored;
            summaries.iter().for_each(|summary| stored.add(summary, now));
        }

        history.lock().stored.complete(now);
        self.next = end;
        Ok(())
    }
}
