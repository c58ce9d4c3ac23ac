//! A blocked journal: one log that is not flushed keeps the journal from reusing its oldest file, and all later ones.
//!
//! **Not here:** the list of unopened logs (`recovery::unopened_logs`), the limits of a blocked journal (`append::admission`).

use std::sync::Arc;

use crate::flush::FlushReport;
use crate::log::Log;
use crate::volume::{SharedVolume, Volume};

impl Volume {
    /// The open log that blocks the journal until its damaged segment is repaired.
    #[must_use]
    pub fn damaged_log_blocking_journal(&self) -> Option<Arc<Log>> {
        // A small damaged log is also the oldest for a moment, until a flush round copies it within the journal.
        if !self.shared.admission.is_journal_blocked() {
            return None;
        }

        let ((oldest, _), log) = self.shared.dirty.oldest(None, 1).pop()?;
        let is_blocking = self.shared.is_in_excess_file(oldest) && log.lock().is_unflushable();
        is_blocking.then_some(log)
    }
}

impl SharedVolume {
    /// Finds out whether a log still blocks the journal after this flush round.
    pub(crate) fn report_blocked_journal(&self, round: &FlushReport) {
        let has_unopened_log = !self.logs_blocking_journal().is_empty();
        let has_failed_log = !round.errors.is_empty() && self.journal_needs_flush();
        self.admission.set_journal_blocked(has_unopened_log || has_failed_log);

        // The broker opens or deletes such logs.
        if has_unopened_log {
            self.journal_blocked.notify_one();
        }
    }
}
