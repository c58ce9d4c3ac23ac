//! The rest of a log in its source during a handover: it is dropped, or kept if the target fails.

use std::path::Path;
use std::sync::Arc;

use chronik_journal::{FlushRecord, JournalRecord, LogId, Lsn, RecoveredLog};
use chronik_types::Offset;

use crate::config::LogConfig;
use crate::error::StorageStopped;
use crate::log::Log;
use crate::recovery;
use crate::volume::Volume;
use crate::volume::deletion::Deletion;

/// The log as the journal of the source still has it, after the open log has changed to the target.
pub(super) struct FormerLog {
    /// Receives the completions of the source's journal.
    stand_in: Arc<Log>,
    /// The state at the handover.
    records: Vec<JournalRecord>,
}

impl FormerLog {
    /// Takes the place of `log` in its current volume.
    pub(super) fn new(
        log: &Log,
        id: LogId,
        dir: Option<Arc<Path>>,
        records: Vec<JournalRecord>,
    ) -> Self {
        let stand_in = log.volume().stand_in(log.partition, Arc::clone(&log.topic), id);
        let mut state = stand_in.lock();
        state.closed = true;
        if let Some(written) = &mut state.written {
            written.segments.dir = dir;
        }
        drop(state);

        log.shared.register(id, &stand_in);
        log.shared.registry.write().dropping.insert(log.partition, id);
        Self { stand_in, records }
    }

    pub(super) fn volume(&self) -> &Volume {
        self.stand_in.volume()
    }

    /// Deletes the log in the source, and returns whether that is durable. The state of the log must be durable in
    /// the journal of the target.
    pub(super) fn release(&self) -> Result<bool, StorageStopped> {
        let log = &self.stand_in;
        let mut state = self.stand_in.lock();
        let written = state.written.as_mut().ok_or(StorageStopped)?;
        if written.is_dropped && written.tickets.are_all_durable() {
            return Ok(true);
        }
        if log.shared.is_stopped() {
            return Err(StorageStopped);
        }

        if !written.is_dropped {
            // This fails if the journal has stopped. The volume then stops too, which a later call reports.
            let Ok(ticket) = log.shared.submit_drop(log.class, written) else { return Ok(false) };
            let dir = written.segments.dir.clone();
            drop(state);
            log.shared.deletions.lock().push(Deletion::DropPending {
                log: Arc::clone(log),
                ticket,
                dir,
            });
        }
        Ok(false)
    }

    /// Keeps the log for the next start, and lets it be flushed, so that it does not fill the journal. Returns `false`
    /// if the call must be repeated when the journal has written more.
    pub(super) fn restore(&mut self) -> Result<bool, StorageStopped> {
        let former = &self.stand_in;
        let mut state = self.stand_in.lock();
        let source = &former.volume().shared;
        let written = state.written.as_mut().ok_or(StorageStopped)?;
        if source.is_stopped() {
            return Err(StorageStopped);
        }
        if written.is_dropped {
            return Ok(true);
        }

        if written.tickets.submitted() == 0 {
            // This record has no effect, but provides an LSN above all records of the log. If the journal has no
            // space, the next call tries again.
            _ = source.submit_record(
                former.class,
                written,
                JournalRecord::StartOffset { start: Offset::ZERO },
            );
            return Ok(false);
        }
        if !written.tickets.are_all_durable() {
            return Ok(false);
        }

        let id = written.id;
        let lsn = written.lsns.durable;
        drop(state);
        self.recover_at(id, lsn);
        Ok(true)
    }

    /// Gives the stand-in the state from the handover, as if a recovery had found all its records at `lsn`.
    fn recover_at(&mut self, id: LogId, lsn: Lsn) {
        let former = &self.stand_in;
        let source = &former.volume().shared;
        let partition = former.partition;
        let mut recovered =
            RecoveredLog { partition, flushed: None, records: Vec::new(), dropped: false };
        for record in std::mem::take(&mut self.records) {
            match record {
                JournalRecord::Flushed(flushed) => {
                    recovered.flushed = Some(FlushRecord { lsn, ..flushed })
                }
                record => recovered.records.push((lsn, record)),
            }
        }

        // The default retention must not remove records of a topic that has other settings.
        let config = Arc::new(LogConfig { cleanup_delete: false, ..LogConfig::default() });
        match recovery::recover(source, id, &recovered, &former.topic, config) {
            Ok(mut restored) => {
                if let Some(written) = &mut restored.written {
                    written.lsns.oldest_unflushed = Some(lsn);
                }
                *former.lock() = restored;
                source.dirty.insert(lsn, id, former);
                source.request_flush_if_needed();
            }
            Err(error) => {
                tracing::error!(%partition, %error, "a log keeps its journal from reusing files until the next start")
            }
        }
    }
}
