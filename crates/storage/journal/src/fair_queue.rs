//! Fair queue: selects which submission goes into the next group. Pure.
//!
//! Usually all submissions fit in one group and keep their order of arrival. When they do not fit,
//! the logs are served round-robin, so that one log cannot block the others.
//! Bulk submissions come last, and only as far as their budget permits.

use std::collections::{HashMap, VecDeque};

use crate::shared::Submission;
use crate::{JournalRecord, LogId, WriteClass};

/// Submissions that the writer has received and not yet added to a group.
///
/// # Invariants
///
/// - Either `arrivals` or `overflow` is empty.
/// - The submissions of a log in `bulk` are later than its other ones, and are taken after them.
#[derive(Default)]
pub struct FairQueue {
    metadata: VecDeque<Submission>,
    arrivals: VecDeque<Submission>,
    overflow: RoundRobin,
    /// Bulk submissions, and the later ones of their logs.
    bulk: RoundRobin,
}

impl FairQueue {
    /// Whether there are submissions that wait for no budget.
    pub fn has_urgent(&self) -> bool {
        !self.metadata.is_empty() || !self.arrivals.is_empty() || !self.overflow.is_empty()
    }

    pub fn next_bulk(&self) -> Option<&Submission> {
        self.bulk.by_log.get(self.bulk.rotation.front()?)?.front()
    }

    /// Moves all submissions of both queues to this one.
    pub fn append(
        &mut self,
        metadata: &mut VecDeque<Submission>,
        others: &mut VecDeque<Submission>,
    ) {
        self.metadata.append(metadata);
        for mut submission in others.drain(..) {
            if matches!(submission.records().last(), Some(JournalRecord::Drop)) {
                // The successor of a deleted log takes over its directory, so its records must not pass the drop.
                // The waiting records of the deleted log are obsolete, and only return their space.
                let obsolete = self.bulk.remove(submission.log);
                submission.cost += obsolete.iter().map(|earlier| earlier.cost).sum::<u64>();
                self.push_urgent(submission);
            } else if submission.class == WriteClass::Bulk || self.bulk.contains(submission.log) {
                self.bulk.push(submission);
            } else {
                self.push_urgent(submission);
            }
        }
    }

    fn push_urgent(&mut self, submission: Submission) {
        if self.overflow.is_empty() {
            self.arrivals.push_back(submission);
        } else {
            self.overflow.push(submission);
        }
    }

    /// Removes the next submission if it `fits`; metadata comes first. A submission that does not
    /// fit blocks those behind it, so that it is the first of the next group.
    pub fn pop_if(
        &mut self,
        includes_bulk: bool,
        mut fits: impl FnMut(&Submission) -> bool,
    ) -> Option<Submission> {
        if let Some(first) = self.metadata.front() {
            return if fits(first) { self.metadata.pop_front() } else { None };
        }
        if let Some(first) = self.arrivals.front() {
            if fits(first) {
                return self.arrivals.pop_front();
            }
            // The group is full: each log gets a separate queue.
            self.arrivals.drain(..).for_each(|submission| self.overflow.push(submission));
            return None;
        }
        if self.overflow.is_empty() && includes_bulk {
            return self.bulk.pop_if(fits);
        }
        self.overflow.pop_if(fits)
    }
}

/// One queue for each log. A log is in `rotation` exactly if it has submissions in `by_log`.
#[derive(Default)]
struct RoundRobin {
    by_log: HashMap<LogId, VecDeque<Submission>>,
    rotation: VecDeque<LogId>,
}

impl RoundRobin {
    fn is_empty(&self) -> bool {
        self.rotation.is_empty()
    }

    fn contains(&self, log: LogId) -> bool {
        self.by_log.contains_key(&log)
    }

    fn push(&mut self, submission: Submission) {
        let log = submission.log;
        let queue = self.by_log.entry(log).or_default();
        if queue.is_empty() {
            self.rotation.push_back(log);
        }
        queue.push_back(submission);
    }

    fn remove(&mut self, log: LogId) -> VecDeque<Submission> {
        let Some(removed) = self.by_log.remove(&log) else { return VecDeque::new() };
        self.rotation.retain(|other| *other != log);
        removed
    }

    fn pop_if(&mut self, fits: impl FnOnce(&Submission) -> bool) -> Option<Submission> {
        let log = *self.rotation.front()?;
        let queue = self.by_log.get_mut(&log)?;
        if !queue.front().is_some_and(fits) {
            return None;
        }

        let submission = queue.pop_front();
        self.rotation.pop_front();
        if queue.is_empty() {
            self.by_log.remove(&log);
        } else {
            self.rotation.push_back(log);
        }
        submission
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shared::SubmissionContent;

    fn submissions(list: &[(u64, u64)]) -> VecDeque<Submission> {
        let content = || SubmissionContent::Records { records: Vec::new(), compressed: Vec::new() };
        list.iter()
            .map(|(log, ticket)| Submission {
                log: LogId(*log),
                ticket: *ticket,
                class: WriteClass::Client,
                content: content(),
                cost: 0,
            })
            .collect()
    }

    fn next_group(queue: &mut FairQueue, count: usize) -> Vec<u64> {
        let mut tickets = Vec::new();
        while let Some(next) = queue.pop_if(true, |_| tickets.len() < count) {
            tickets.push(next.ticket);
        }
        tickets
    }

    #[test]
    fn a_busy_log_does_not_block_others_and_keeps_its_order() {
        let mut queue = FairQueue::default();
        let mut others = submissions(&[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5), (2, 6), (3, 7)]);
        queue.append(&mut submissions(&[]), &mut others);
        assert_eq!(next_group(&mut queue, 2), [1, 2]);
        queue.append(&mut submissions(&[(9, 9)]), &mut submissions(&[(2, 8)]));
        assert_eq!(next_group(&mut queue, 4), [9, 3, 6, 7]);
        assert_eq!(next_group(&mut queue, 9), [4, 8, 5]);
        assert!(next_group(&mut queue, 1).is_empty());
    }
}
