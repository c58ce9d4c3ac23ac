//! Checker of the offset commits of members: an acknowledged commit persists until a later one, and
//! a rejected commit has no effect.

use std::collections::BTreeMap;
use std::fmt::Display;

use super::Checked;

/// The commits of one group. Their offsets count from 1 in each partition, so an offset identifies
/// its commit.
pub struct Commits<P> {
    partitions: BTreeMap<P, Vec<Commit>>,
}

struct Commit {
    sent: u64,
    /// The partition had moved to another member since the epoch of the commit.
    is_outdated: bool,
    outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Unknown,
    Rejected,
    AcknowledgedAt(u64),
}

impl<P> Default for Commits<P> {
    fn default() -> Self {
        Self { partitions: BTreeMap::new() }
    }
}

impl<P: Copy + Display + Ord> Commits<P> {
    /// Registers a commit before it is sent, and returns its offset.
    pub fn send(&mut self, partition: P, is_outdated: bool, now: u64) -> i64 {
        let commits = self.partitions.entry(partition).or_default();
        commits.push(Commit { sent: now, is_outdated, outcome: Outcome::Unknown });
        commits.len() as i64
    }

    pub fn reject(&mut self, partition: P, offset: i64) {
        self.commit(partition, offset).outcome = Outcome::Rejected;
    }

    pub fn acknowledge(&mut self, partition: P, offset: i64, now: u64) -> Checked {
        let commit = self.commit(partition, offset);
        commit.outcome = Outcome::AcknowledgedAt(now);
        if commit.is_outdated {
            return Err(format!("commit {offset} of {partition} was accepted from a former owner"));
        }
        Ok(())
    }

    fn commit(&mut self, partition: P, offset: i64) -> &mut Commit {
        &mut self.partitions.get_mut(&partition).expect("the commit was sent")[offset as usize - 1]
    }

    /// The partitions with commits.
    pub fn partitions(&self) -> Vec<P> {
        self.partitions.keys().copied().collect()
    }

    /// Checks an offset, or 0 for none, from a node that was the coordinator at or after `since`.
    pub fn check_fetched(&self, partition: P, offset: i64, since: u64) -> Checked {
        let commits = self.partitions.get(&partition).map_or(&[][..], Vec::as_slice);
        let fetched = usize::try_from(offset - 1).ok().map(|at| commits.get(at));
        let applied = match fetched.map(|commit| commit.map(|commit| commit.outcome)) {
            None => 0,
            Some(Some(Outcome::AcknowledgedAt(at))) => at,
            // It can have been applied at any time.
            Some(Some(Outcome::Unknown)) => return Ok(()),
            Some(Some(Outcome::Rejected) | None) => {
                return Err(format!("offset {offset} of {partition} was never committed"));
            }
        };
        let replaces = |commit: &Commit| {
            commit.sent > applied
                && matches!(commit.outcome, Outcome::AcknowledgedAt(at) if at < since)
        };
        match commits.iter().rposition(replaces) {
            Some(at) => Err(format!("commit {} of {partition} is lost: found {offset}", at + 1)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Commits;
    use crate::checkers::assert_violation;

    fn acknowledged(times: &[(u64, u64)]) -> Commits<char> {
        let mut commits = Commits::default();
        for (sent, received) in times {
            let offset = commits.send('p', false, *sent);
            commits.acknowledge('p', offset, *received).unwrap();
        }
        commits
    }

    #[test]
    fn an_acknowledged_commit_persists() {
        let commits = acknowledged(&[(10, 20), (30, 40)]);
        assert_eq!(commits.partitions(), ['p']);
        commits.check_fetched('p', 2, 50).unwrap();
        assert_violation(commits.check_fetched('p', 1, 50), "commit 2 of p is lost");
        assert_violation(commits.check_fetched('p', 0, 25), "commit 1 of p is lost");
    }

    #[test]
    fn concurrent_commits_and_fetches_have_no_order() {
        acknowledged(&[(10, 35), (30, 40)]).check_fetched('p', 1, 50).unwrap();
        acknowledged(&[(10, 20), (30, 40)]).check_fetched('p', 1, 35).unwrap();
    }

    #[test]
    fn a_rejected_commit_has_no_effect() {
        let mut commits = Commits::default();
        let offset = commits.send('p', false, 10);
        commits.check_fetched('p', offset, 20).unwrap();
        commits.reject('p', offset);
        assert_violation(commits.check_fetched('p', offset, 20), "never committed");
        assert_violation(commits.check_fetched('p', offset + 1, 20), "never committed");
    }

    #[test]
    fn a_former_owner_cannot_commit() {
        let mut commits = Commits::default();
        let offset = commits.send('p', true, 10);
        assert_violation(commits.acknowledge('p', offset, 20), "from a former owner");
    }
}
