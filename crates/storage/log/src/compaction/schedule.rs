//! Schedule of compactions: the logs that may have become worth compacting, and those that are.
//!
//! A log is checked after a change: new durable records, a higher high watermark or another
//! configuration. Idle logs are not checked, except when their records reach an age limit.

use std::collections::{BTreeMap, BTreeSet};

use chronik_journal::LogId;
use parking_lot::Mutex;

/// The dirty part of a log that waits for its compaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Backlog {
    pub(crate) dirty_ratio: f64,
    pub(crate) dirty_bytes: u64,
}

#[derive(Debug, Default)]
struct Lists {
    changed: BTreeSet<LogId>,
    /// The time at which each log is checked again, if there is one, and the same by time.
    next_checks: BTreeMap<LogId, i64>,
    by_time: BTreeSet<(i64, LogId)>,
    waiting: BTreeMap<LogId, Backlog>,
    running: BTreeSet<LogId>,
    /// Logs whose last compaction failed. They run only when no other log waits.
    postponed: BTreeSet<LogId>,
    /// Logs whose last compaction failed because of their content.
    failed: BTreeSet<LogId>,
}

/// The logs that must be checked for compaction, and those that are due for it.
#[derive(Debug, Default)]
pub(crate) struct CompactionSchedule {
    lists: Mutex<Lists>,
}

impl CompactionSchedule {
    /// Adds a log that has changed.
    pub(crate) fn changed(&self, id: LogId) {
        self.lists.lock().changed.insert(id);
    }

    /// Takes the logs that must be checked at `now`. Failed logs are not checked.
    pub(crate) fn take_changed(&self, now: i64) -> Vec<LogId> {
        let mut lists = self.lists.lock();
        let later = lists.by_time.split_off(&(now.saturating_add(1), LogId::default()));
        for (_, id) in std::mem::replace(&mut lists.by_time, later) {
            lists.next_checks.remove(&id);
            lists.changed.insert(id);
        }
        let Lists { changed, running, failed, .. } = &mut *lists;
        // A running log is checked at the end of its compaction.
        let is_checked = |id: &LogId| !running.contains(id) && !failed.contains(id);
        std::mem::take(changed).into_iter().filter(is_checked).collect()
    }

    /// Stores the result of a check: the backlog if the log is compacted now, and the time of the next
    /// check if there is one.
    pub(crate) fn checked(&self, id: LogId, backlog: Option<Backlog>, next: Option<i64>) {
        let mut lists = self.lists.lock();
        // A repair can have begun during the check.
        match backlog.filter(|_| !lists.running.contains(&id)) {
            Some(backlog) => lists.waiting.insert(id, backlog),
            None => lists.waiting.remove(&id),
        };
        let earlier = match next {
            Some(at) => lists.next_checks.insert(id, at),
            None => lists.next_checks.remove(&id),
        };
        if let Some(at) = earlier {
            lists.by_time.remove(&(at, id));
        }
        lists.by_time.extend(next.map(|at| (at, id)));
    }

    /// Takes the log with the highest ratio of dirty bytes, whose compaction then runs. Postponed logs are last.
    pub(crate) fn start(&self) -> Option<LogId> {
        let mut lists = self.lists.lock();
        let ratio = |(_, backlog): &(&LogId, &Backlog)| backlog.dirty_ratio;
        let goes_first = |(id, _): &(&LogId, &Backlog)| !lists.postponed.contains(*id);
        let next = lists
            .waiting
            .iter()
            .max_by(|a, b| goes_first(a).cmp(&goes_first(b)).then(ratio(a).total_cmp(&ratio(b))));
        let id = next.map(|(id, _)| *id)?;
        if lists.postponed.contains(&id) {
            // All waiting logs have failed. Each gets another attempt before this one is repeated.
            lists.postponed.clear();
        }
        lists.waiting.remove(&id);
        lists.running.insert(id);
        Some(id)
    }

    /// Ends a compaction. The log is checked again.
    pub(crate) fn ended(&self, id: LogId) {
        let mut lists = self.lists.lock();
        lists.running.remove(&id);
        lists.changed.insert(id);
    }

    /// Keeps a log from being compacted until [`Self::include`]. `false` if its compaction is running.
    pub(crate) fn exclude(&self, id: LogId) -> bool {
        let mut lists = self.lists.lock();
        lists.waiting.remove(&id);
        lists.running.insert(id)
    }

    /// Checks a log again, even if its content could not be compacted.
    pub(crate) fn include(&self, id: LogId) {
        self.lists.lock().failed.remove(&id);
        self.ended(id);
    }

    /// Gives other logs precedence over one whose compaction has failed.
    pub(crate) fn postpone(&self, id: LogId) {
        self.lists.lock().postponed.insert(id);
    }

    /// Excludes a log from later checks, because its content cannot be compacted.
    pub(crate) fn failed(&self, id: LogId) {
        self.lists.lock().failed.insert(id);
    }

    /// Checks a failed log again, because the content that could not be compacted may be gone.
    pub(crate) fn retry(&self, id: LogId) {
        let mut lists = self.lists.lock();
        if lists.failed.remove(&id) {
            lists.changed.insert(id);
        }
    }

    /// Removes a deleted log.
    pub(crate) fn forget(&self, id: LogId) {
        self.checked(id, None, None);
        let Lists { changed, postponed, failed, .. } = &mut *self.lists.lock();
        for list in [changed, postponed, failed] {
            list.remove(&id);
        }
    }

    /// The number of entries in all lists.
    #[cfg(test)]
    pub(crate) fn entries(&self) -> usize {
        let Lists { changed, next_checks, by_time, waiting, running, postponed, failed } =
            &*self.lists.lock();
        let sets = [changed, running, postponed, failed].map(BTreeSet::len);
        sets.iter().sum::<usize>() + next_checks.len() + by_time.len() + waiting.len()
    }

    /// The number and dirty bytes of the waiting logs, and the number of failed ones.
    pub(crate) fn stats(&self) -> (usize, u64, usize) {
        let lists = self.lists.lock();
        let bytes = lists.waiting.values().map(|backlog| backlog.dirty_bytes).sum();
        (lists.waiting.len(), bytes, lists.failed.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backlog(dirty_ratio: f64) -> Option<Backlog> {
        Some(Backlog { dirty_ratio, dirty_bytes: 10 })
    }

    #[test]
    fn dirtiest_log_runs_first_and_is_checked_again() {
        let schedule = CompactionSchedule::default();
        let (a, b) = (LogId(1), LogId(2));
        schedule.checked(a, backlog(0.6), None);
        schedule.checked(b, backlog(0.9), None);
        assert_eq!(schedule.stats(), (2, 20, 0));
        assert_eq!(schedule.start(), Some(b));
        schedule.changed(b);
        assert_eq!(schedule.take_changed(0), [], "its compaction runs");
        assert_eq!(schedule.start(), Some(a));
        assert_eq!(schedule.start(), None);
        schedule.ended(b);
        assert_eq!(schedule.take_changed(0), [b]);
        schedule.failed(a);
        schedule.ended(a);
        assert_eq!(schedule.take_changed(0), [], "the log cannot be compacted");
    }

    #[test]
    fn failing_logs_take_turns() {
        let schedule = CompactionSchedule::default();
        let (a, b) = (LogId(1), LogId(2));
        for id in [b, a, b, a] {
            schedule.checked(a, backlog(0.6), None);
            schedule.checked(b, backlog(0.9), None);
            assert_eq!(schedule.start(), Some(id));
            schedule.postpone(id);
            schedule.ended(id);
        }
    }

    #[test]
    fn logs_are_checked_when_their_records_reach_an_age() {
        let schedule = CompactionSchedule::default();
        schedule.checked(LogId(1), None, Some(40));
        schedule.checked(LogId(1), None, Some(50));
        schedule.checked(LogId(2), None, Some(51));
        assert_eq!(schedule.take_changed(49), []);
        assert_eq!(schedule.take_changed(50), [LogId(1)]);
        assert_eq!(schedule.take_changed(60), [LogId(2)]);
    }
}
