//! Completions of the journal: advance the durable end offsets of logs and notify their listeners.
//!
//! ```text
//! journal thread ─► JournalEventSender ─► channel ─► JournalCompletions ─► LogListener::on_durable
//! ```
//!
//! **Invariants**
//! - The journal thread only sends events. It takes no lock of a log and wakes no request.
//! - One task processes the groups in the order in which they became durable.
//!
//! **Not here:** the reaction of a listener to a durable offset (`broker`).

use std::sync::Arc;

use chronik_journal::{DurableGroup, DurableRecord, DurableSink, JournalError, LogId};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::error::StorageStopped;
use crate::volume::{SharedVolume, Volume};

/// An event from the journal.
enum JournalEvent {
    Group(DurableGroup),
    SpaceFreed,
    Failed(String),
}

/// The sender for the journal thread. Admission control limits the number of queued events.
pub(crate) struct JournalEventSender {
    events: UnboundedSender<JournalEvent>,
}

/// The receiver of the events, until [`JournalCompletions`] is created.
pub(crate) struct JournalEventReceiver {
    events: UnboundedReceiver<JournalEvent>,
}

pub(crate) fn channel() -> (JournalEventSender, JournalEventReceiver) {
    let (sender, receiver) = unbounded_channel();
    (JournalEventSender { events: sender }, JournalEventReceiver { events: receiver })
}

impl JournalEventReceiver {
    pub(crate) fn into_completions(self, shared: Arc<SharedVolume>) -> JournalCompletions {
        JournalCompletions { shared, events: self.events }
    }
}

impl DurableSink for JournalEventSender {
    fn group_durable(&mut self, group: DurableGroup) {
        // The channel is closed if the storage was dropped.
        drop(self.events.send(JournalEvent::Group(group)));
    }

    fn space_freed(&mut self) {
        drop(self.events.send(JournalEvent::SpaceFreed));
    }

    fn failed(&mut self, error: &JournalError) {
        drop(self.events.send(JournalEvent::Failed(error.to_string())));
    }
}

/// The task that advances durable end offsets. The broker spawns [`JournalCompletions::run`].
pub struct JournalCompletions {
    shared: Arc<SharedVolume>,
    events: UnboundedReceiver<JournalEvent>,
}

impl JournalCompletions {
    /// Processes events until the storage is shut down.
    pub async fn run(mut self) {
        while let Some(event) = self.events.recv().await {
            self.apply(event);
        }
    }

    /// Processes all queued events without waiting, for tests and simulations that step the
    /// journal.
    pub fn drain(&mut self) {
        while let Ok(event) = self.events.try_recv() {
            self.apply(event);
        }
    }

    fn apply(&self, event: JournalEvent) {
        match event {
            JournalEvent::Group(group) => {
                self.shared.record_durable_lsn(group.lsn);
                self.apply_group(group.records);
            }
            JournalEvent::SpaceFreed => self.shared.admission.grant_waiting(),
            JournalEvent::Failed(reason) => self.shared.stop(reason),
        }
    }

    fn apply_group(&self, mut records: Vec<DurableRecord>) {
        // Each log is locked and notified once. The sort keeps the order of its records.
        records.sort_by_key(|record| record.log);
        for records in records.chunk_by(|a, b| a.log == b.log) {
            let [DurableRecord { log: id, .. }, ..] = *records else { continue };
            if id == LogId::JOURNAL {
                records.iter().for_each(|vote| self.shared.votes.durable(vote.ticket));
            } else if let Some(log) = self.shared.log_by_id(id)
                && let Some(durable_end) = log.on_records_durable(&self.shared, records)
            {
                log.notify_durable(durable_end);
                if log.is_metadata_flush_due() {
                    self.shared.request_flush();
                }
            }
        }
        self.shared.progress.notify_waiters();
        self.shared.request_flush_if_needed();
        self.shared.admission.grant_waiting();
    }
}

impl Volume {
    /// Completes when all records that logs have submitted to the journal so far are durable.
    ///
    /// # Errors
    /// [`StorageStopped`].
    pub async fn until_journaled(&self) -> Result<(), StorageStopped> {
        let shared = &self.shared;
        let logs: Vec<_> = shared.registry.read().by_id.values().map(Arc::clone).collect();
        for log in logs {
            let Some(ticket) = log.lock().written.as_ref().map(|it| it.tickets.submitted()) else {
                continue;
            };
            loop {
                let progress = shared.progress.notified();
                if shared.is_stopped() {
                    return Err(StorageStopped);
                }
                let is_durable =
                    log.lock().written.as_ref().is_none_or(|it| it.tickets.is_durable(ticket));
                if is_durable || !shared.owns(&log) {
                    break;
                }
                progress.await;
            }
        }
        Ok(())
    }
}
