//! Logs with unflushed records, ordered by the oldest of these records: the order of flushing.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_journal::{LogId, Lsn};
use parking_lot::Mutex;

use crate::log::Log;

/// The logs with unflushed records. Each log has one entry, under its oldest unflushed record.
#[derive(Default)]
pub(crate) struct DirtyLogs {
    by_age: Mutex<BTreeMap<(Lsn, LogId), Arc<Log>>>,
}

impl DirtyLogs {
    pub(crate) fn insert(&self, oldest: Lsn, id: LogId, log: &Arc<Log>) {
        self.by_age.lock().insert((oldest, id), Arc::clone(log));
    }

    pub(crate) fn remove(&self, oldest: Lsn, id: LogId) {
        self.by_age.lock().remove(&(oldest, id));
    }

    pub(crate) fn len(&self) -> usize {
        self.by_age.lock().len()
    }

    pub(crate) fn clear(&self) {
        self.by_age.lock().clear();
    }

    pub(crate) fn get(&self, key: (Lsn, LogId)) -> Option<Arc<Log>> {
        self.by_age.lock().get(&key).map(Arc::clone)
    }

    /// The LSN of the first log in the order of flushing.
    pub(crate) fn oldest_lsn(&self) -> Option<Lsn> {
        self.by_age.lock().keys().next().map(|(lsn, _)| *lsn)
    }

    /// The LSN of the last log in the order of flushing.
    pub(crate) fn newest(&self) -> Option<Lsn> {
        self.by_age.lock().keys().next_back().map(|(lsn, _)| *lsn)
    }

    /// Up to `count` logs after `after`, oldest first.
    pub(crate) fn oldest(
        &self,
        after: Option<(Lsn, LogId)>,
        count: usize,
    ) -> Vec<((Lsn, LogId), Arc<Log>)> {
        let from = after.map_or(std::ops::Bound::Unbounded, std::ops::Bound::Excluded);
        let by_age = self.by_age.lock();
        let logs = by_age.range((from, std::ops::Bound::Unbounded));
        logs.take(count).map(|(key, log)| (*key, Arc::clone(log))).collect()
    }
}
