//! Stored high watermarks: journals the high watermark of logs with other replicas, some seconds after it has advanced.
//!
//! A restarted leader with too few in-sync replicas cannot compute its high watermark again. With only that of the last
//! flush, it would hide committed records. A follower needs its own to know which records it must not discard.
//!
//! **Invariant:** a high watermark follows all appends below it in the journal, and precedes later truncations.
//!
//! **Not here:** the schedule (`chronik-core`), the replay (`recovery::replay`).

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use chronik_journal::{JournalRecord, WriteClass};
use parking_lot::Mutex;

use crate::log::Log;
use crate::volume::{Volume, record_bytes_max};

/// The logs whose high watermark has advanced since it was journaled.
#[derive(Default)]
pub(crate) struct UnstoredHighWatermarks(Mutex<Vec<Weak<Log>>>);

/// A log whose high watermark is to be journaled.
pub struct UnstoredHighWatermark(Weak<Log>);

impl Volume {
    /// Takes the logs whose high watermark has advanced. The caller stores each, and can pause in between.
    #[must_use]
    pub fn take_unstored_high_watermarks(&self) -> Vec<UnstoredHighWatermark> {
        let logs = std::mem::take(&mut *self.shared.unstored_high_watermarks.0.lock());
        logs.into_iter().map(UnstoredHighWatermark).collect()
    }
}

impl UnstoredHighWatermark {
    /// Journals the high watermark without waiting. If that would delay other writes, the log is listed again.
    pub fn store(self) {
        let Some(log) = self.0.upgrade() else { return };
        log.is_high_watermark_unstored.store(false, Ordering::Release);

        let mut state = log.lock();
        let record = JournalRecord::HighWatermark { offset: state.offsets.high_watermark() };
        let is_open = !state.closed;
        let Some(written) = state.written.as_mut().filter(|_| is_open) else { return };

        // Withheld appends would have to be journaled first, which writes them twice.
        let journal = &log.shared.journal;
        let reservation = written.withheld.is_empty().then(|| {
            journal.try_reserve_without_io(WriteClass::Replica, record_bytes_max(&record))
        });
        match reservation {
            Some(Ok(reservation)) => {
                log.shared.submit(reservation, log.class, written, vec![record]);
            }
            Some(Err(_)) | None => log.store_high_watermark_later(),
        }
    }
}

impl Log {
    /// Lists this log for [`Volume::take_unstored_high_watermarks`]. A clean stop also stores its high watermark.
    pub fn store_high_watermark_later(self: &Arc<Self>) {
        if !self.is_high_watermark_unstored.swap(true, Ordering::AcqRel) {
            self.shared.unstored_high_watermarks.0.lock().push(Arc::downgrade(self));
        }
    }

    /// Journals the high watermark before a stop, if it has advanced. The withheld appends must be journaled.
    pub(crate) fn store_last_high_watermark(&self) {
        let is_unstored = self.is_high_watermark_unstored.load(Ordering::Acquire);
        if !is_unstored {
            return;
        }

        let mut state = self.lock();
        let record = JournalRecord::HighWatermark { offset: state.offsets.high_watermark() };
        // No client competes for the space any more.
        let reservation = self.shared.journal.reserve_for_reclaim(record_bytes_max(&record));
        if let (Ok(reservation), Some(written)) = (reservation, &mut state.written) {
            self.shared.submit(reservation, self.class, written, vec![record]);
        }
    }
}
