//! Fair queue: selects which submission goes into the next group. Pure.
//!
//! Usually all submissions fit in one group and keep their order of arrival. When they do not fit,
//! the logs are served round-robin, so that one log cannot block the others.

use std::collections::{HashMap, VecDeque};

use crate::LogId;
use crate::shared::Submission;

/// Submissions that the writer has received and not yet added to a group.
///
/// # Invariants
///
/// - A log is in `rotation` exactly if it has submissions in `by_log`.
/// - Either `arrivals` or `by_log` is empty.
#[derive(Default)]
pub struct FairQueue {
    metadata: VecDeque<Submission>,
    arrivals: VecDeque<Submission>,
    by_log: HashMap<LogId, VecDeque<Submission>>,
    rotation: VecDeque<LogId>,
}

impl FairQueue {
    pub fn is_empty(&self) -> bool {
        self.metadata.is_empty() && self.arrivals.is_empty() && self.rotation.is_empty()
    }

    /// Moves all submissions of both queues to this one.
    pub fn append(
        &mut self,
        metadata: &mut VecDeque<Submission>,
        others: &mut VecDeque<Submission>,
    ) {
        self.metadata.append(metadata);
        if self.rotation.is_empty() {
            self.arrivals.append(others);
        } else {
            others.drain(..).for_each(|submission| self.queue_by_log(submission));
        }
    }

    fn queue_by_log(&mut self, submission: Submission) {
        let log = submission.log;
        let queue = self.by_log.entry(log).or_default();
        if queue.is_empty() {
            self.rotation.push_back(log);
        }
        queue.push_back(submission);
    }

    /// Removes the next submission if it `fits`; metadata comes first. A submission that does not
    /// fit blocks those behind it, so that it is the first of the next group.
    pub fn pop_if(&mut self, mut fits: impl FnMut(&Submission) -> bool) -> Option<Submission> {
        if let Some(first) = self.metadata.front() {
            return if fits(first) { self.metadata.pop_front() } else { None };
        }
        if let Some(first) = self.arrivals.front() {
            if fits(first) {
                return self.arrivals.pop_front();
            }
            // The group is full: each log gets a separate queue.
            let arrivals = std::mem::take(&mut self.arrivals);
            arrivals.into_iter().for_each(|submission| self.queue_by_log(submission));
            return None;
        }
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
        let content = || SubmissionContent::Records(Vec::new());
        list.iter()
            .map(|(log, ticket)| Submission {
                log: LogId(*log),
                ticket: *ticket,
                content: content(),
                cost: 0,
            })
            .collect()
    }

    fn next_group(queue: &mut FairQueue, count: usize) -> Vec<u64> {
        let mut tickets = Vec::new();
        while let Some(next) = queue.pop_if(|_| tickets.len() < count) {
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
