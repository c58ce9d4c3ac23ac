//! Handover of an open log to the journal of another volume.
//!
//! ```text
//! 1. the complete copy gets the name of the log in the target
//! 2. the target's journal gets the whole state in one group, and all later records
//! 3. when that is durable, the source's journal gets DROP
//! 4. when that is durable, the records from step 2 on count as durable
//! ```
//!
//! **Invariants**
//! - Each journal that has the log after a crash has all records that were reported as durable. So the start can keep
//!   either one, also while the other volume is offline (`storage::conflicts`).
//! - A volume that fails or stalls between the steps 2 and 4 stops. The other one continues without a pinned journal.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_journal::{LogId, Lsn};

use super::former_log::FormerLog;
use super::{DirMoveError, DirMoveStep};
use crate::append::direct_write::WithheldAppends;
use crate::error::StorageStopped;
use crate::log::{Log, LogState};
use crate::mutations;
use crate::storage::Storage;
use crate::volume::{EPOCH_ENTRY_BYTES_MAX, SharedVolume, Volume};

/// A handover whose log has been submitted to the journal of the target (step 2).
pub(super) struct Handover {
    log: Arc<Log>,
    data_dir: PathBuf,
    /// `None` if the log was never written, and after step 4.
    former: Option<FormerLog>,
    is_source_given_up: bool,
}

/// Keeps the files of a log unchanged, without a lock: flushes skip it, and no compaction or repair begins. Other
/// changes end `frozen_for` of the log.
pub(super) struct Frozen<'l> {
    log: &'l Log,
    source: Arc<SharedVolume>,
    id: Option<LogId>,
}

impl<'l> Frozen<'l> {
    /// `None` while a compaction or a repair runs.
    pub(super) fn begin(log: &'l Log, target: &Volume) -> Option<Self> {
        let _files = log.lock_files();
        let mut state = log.lock();
        let source = Arc::clone(&log.shared);
        let Some(written) = &mut state.written else { return Some(Self { log, source, id: None }) };
        if !source.compactions.exclude(written.id) {
            return None;
        }
        written.moving.frozen_for = Some(target.clone());
        Some(Self { log, source, id: Some(written.id) })
    }
}

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        if let Some(written) = &mut self.log.lock().written {
            written.moving.frozen_for = None;
        }
        if let Some(id) = self.id {
            self.source.compactions.ended(id);
        }
        self.source.request_flush_if_needed();
    }
}

/// Whether one group of the target's journal can take the tail.
pub(super) fn fits(state: &LogState, target: &Volume) -> bool {
    state.written.as_ref().is_none_or(|written| {
        let batches = written.tail.bytes(written.segments.end(), state.offsets.end());
        let epochs = EPOCH_ENTRY_BYTES_MAX * state.epochs.entries().len();
        // Each batch also needs a journal entry, which is smaller than the batch.
        2 * batches + epochs <= target.append_bytes_max()
    })
}

impl Handover {
    /// Step 2: changes the [`Frozen`] log to the volume `target`. `None` if nothing has changed, because the copy in
    /// `dir` is not current or the journal does not take the log now.
    pub(super) fn begin(
        storage: &Storage,
        log: &Arc<Log>,
        target: &Volume,
        data_dir: &Path,
        dir: Option<&Path>,
        is_current: impl Fn(&LogState) -> bool,
    ) -> Option<Self> {
        let _routes = storage.lock_routes();
        let state = &mut *log.lock();
        if !is_current(state)
            || !fits(state, target)
            || log.volume().is_offline()
            || target.is_offline()
        {
            return None;
        }

        let source = log.volume().clone();
        let partition = log.partition;
        let former = if state.written.is_some() {
            Some(adopt(log, state, &target.shared, dir)?)
        } else {
            None
        };

        log.shared.set(target.clone());
        target.shared.registry.write().open.insert(partition, Arc::clone(log));
        source.shared.registry.write().close(partition);
        Some(Self {
            log: Arc::clone(log),
            data_dir: data_dir.to_owned(),
            former,
            is_source_given_up: false,
        })
    }

    pub(super) fn give_up_source(&mut self) {
        self.is_source_given_up = true;
    }

    /// Steps 3 and 4: drops the log in the source, and then reports the records in the target as durable.
    pub(super) fn step(&mut self) -> Result<DirMoveStep, DirMoveError> {
        let Some(former) = &mut self.former else {
            return Ok(DirMoveStep::Moved(self.data_dir.clone()));
        };

        let source = former.volume().clone();
        let target = self.log.volume();
        fail_if_stalled(&source);
        fail_if_stalled(target);
        if target.is_offline() {
            return if former.restore()? {
                Err(StorageStopped.into())
            } else {
                Ok(DirMoveStep::JournalPending)
            };
        }

        // The source can drop the log as soon as one record is durable in the target, because the first group there
        // has the whole state.
        let is_adopted = self.log.lock().written.as_ref().is_some_and(|written| {
            written.moving.deferred.as_ref().is_none_or(|deferred| !deferred.is_empty())
        });
        if !is_adopted && !mutations::release_before_adoption() {
            return Ok(DirMoveStep::JournalPending);
        }
        match former.release() {
            Ok(true) => {}
            Ok(false) if mutations::acknowledge_before_release() && is_adopted => {}
            Ok(false) => return Ok(DirMoveStep::JournalPending),
            Err(StorageStopped) if self.is_source_given_up => {}
            Err(StorageStopped) => {
                return Ok(DirMoveStep::SourceFailed(source.dirs().pop().unwrap_or_default()));
            }
        }

        self.report_deferred();
        self.former = None;
        Ok(DirMoveStep::Moved(self.data_dir.clone()))
    }

    /// Reports the records that only the target has as durable. No start can choose the log in the source any more.
    fn report_deferred(&self) {
        let mut state = self.log.lock();
        let deferred = state.written.as_mut().and_then(|written| written.moving.deferred.take());
        let durable = self.log.apply_durable(&mut state, &deferred.unwrap_or_default());
        drop(state);

        if let Some(durable) = durable {
            self.log.notify_durable(durable);
        }
        self.log.shared.progress.notify_waiters();
        self.log.shared.request_flush_if_needed();
    }
}

/// Stops a stalled volume, so that the other volume of the handover does not wait for it.
fn fail_if_stalled(volume: &Volume) {
    if volume.is_offline() && volume.failure().is_none() {
        let reason = "it has stalled in the last step of a move between data directories";
        volume.fail(reason.to_owned());
    }
}

/// Submits the state of a log to the journal of `target`. Returns what remains in the source.
fn adopt(
    log: &Arc<Log>,
    state: &mut LogState,
    target: &SharedVolume,
    dir: Option<&Path>,
) -> Option<FormerLog> {
    let LogState { offsets, epochs, written, .. } = state;
    let written = written.as_mut()?;
    let source = &log.shared;
    let flushed_end = written.segments.end();
    let end = offsets.end();
    let reservation =
        target.journal.reserve_for_reclaim(written.tail.bytes(flushed_end, end)).ok()?;
    let records = written.state_records(offsets, epochs, Lsn::ZERO);

    // Cached appends are acknowledged already. The source journals them, because the target can hang.
    source.journal_withheld(log.class, written);
    let former = FormerLog::new(log, written.id, written.segments.dir.take(), records.clone());
    if let Some(oldest) = written.lsns.oldest_unflushed.take() {
        source.dirty.remove(oldest, written.id);
    }

    written.id = target.journal.new_log(log.partition);
    target.register(written.id, log);
    written.memory = target.admission.charge_recovered(written.tail.charge(flushed_end, end));
    written.segments.dir = dir.map(Arc::from);
    written.bump_generation();

    let needs_flush = records.len() > 1;
    let ticket = target.submit(reservation, log.class, written, records);
    written.tickets.on_handover(ticket, needs_flush);
    written.lsns.durable = Lsn::ZERO;
    written.lsns.oldest_after_plan = None;
    written.withheld = WithheldAppends::default();
    written.withheld.written(flushed_end, 0, ticket);
    written.caching.is_listed = false;

    let compaction = &mut written.compaction;
    compaction.journaled = (compaction.purged, compaction.compacted_end);
    compaction.is_scheduled = false;
    written.moving.deferred = Some(Vec::new());
    Some(former)
}
