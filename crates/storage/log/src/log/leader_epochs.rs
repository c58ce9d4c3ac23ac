//! Leader epochs of a log and their start offsets (KIP-101), which replicas use to find where they
//! diverge.
//!
//! **Invariants**: epochs and start offsets are strictly increasing. An epoch without records is
//! replaced by the next epoch at the same offset.

use chronik_types::{LeaderEpoch, Offset};

/// The leader epochs of one log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LeaderEpochs {
    entries: Vec<(LeaderEpoch, Offset)>,
}

impl LeaderEpochs {
    pub(crate) fn from_entries(entries: &[(LeaderEpoch, Offset)]) -> Self {
        let mut epochs = Self::default();
        for (epoch, start) in entries {
            epochs.assign(*epoch, *start);
        }
        epochs
    }

    pub(crate) fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        &self.entries
    }

    /// The latest epoch.
    pub(crate) fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|(epoch, _)| *epoch)
    }

    /// The epochs of the offsets from `from` to `end`.
    pub(crate) fn between(&self, from: Offset, end: Offset) -> Self {
        let first = self.entries.partition_point(|(_, at)| *at <= from).saturating_sub(1);
        let entries = self.entries.iter().skip(first).take_while(|(_, at)| *at < end);
        Self { entries: entries.copied().collect() }
    }

    /// Whether the record at `offset` belongs to another epoch than `epoch`.
    pub(crate) fn contradicts(&self, epoch: LeaderEpoch, offset: Offset) -> bool {
        let started = self.entries.partition_point(|(_, at)| *at <= offset);
        let entry = started.checked_sub(1).and_then(|index| self.entries.get(index));
        entry.is_some_and(|(expected, _)| *expected != epoch)
    }

    /// Starts `epoch` at `start`. Returns `false` without a change if the epoch is not newer than
    /// the latest one.
    pub(crate) fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> bool {
        if epoch < LeaderEpoch::ZERO || self.latest().is_some_and(|latest| epoch <= latest) {
            return false;
        }
        while self.entries.last().is_some_and(|(_, at)| *at >= start) {
            self.entries.pop();
        }
        self.entries.push((epoch, start));
        true
    }

    /// Whether the latest epoch starts at or after `offset`.
    pub(crate) fn starts_at(&self, offset: Offset) -> bool {
        self.entries.last().is_some_and(|(_, at)| *at >= offset)
    }

    /// Removes epochs that start at or after `end`.
    pub(crate) fn truncate_from_end(&mut self, end: Offset) {
        while self.entries.last().is_some_and(|(_, at)| *at >= end) {
            self.entries.pop();
        }
    }

    /// Removes epochs that end at or before `start`. The epoch at `start` now starts there.
    pub(crate) fn truncate_from_start(&mut self, start: Offset) {
        let started = self.entries.partition_point(|(_, at)| *at <= start);
        if started == 0 {
            return;
        }
        self.entries.drain(..started - 1);
        if let Some(first) = self.entries.first_mut() {
            first.1 = start;
        }
    }

    /// The epochs for a flush up to `end`, including one that starts at `end` without a record.
    pub(crate) fn up_to(&self, end: Offset) -> Vec<(LeaderEpoch, Offset)> {
        self.entries.iter().copied().filter(|(_, at)| *at <= end).collect()
    }

    /// The response to OffsetForLeaderEpoch: the largest epoch up to `requested`, and the start of
    /// the next one. (-1, -1) if the epoch is unknown.
    pub(crate) fn end_offset_for(
        &self,
        requested: LeaderEpoch,
        log_end: Offset,
    ) -> (LeaderEpoch, Offset) {
        let unknown = (LeaderEpoch::NONE, Offset::UNKNOWN);
        let Some(latest) = self.latest() else { return unknown };
        if requested == latest {
            return (latest, log_end);
        }
        if requested == LeaderEpoch::NONE || requested > latest {
            return unknown;
        }
        let next = self.entries.partition_point(|(epoch, _)| *epoch <= requested);
        let Some((_, next_start)) = self.entries.get(next) else { return unknown };
        match next.checked_sub(1).and_then(|at| self.entries.get(at)) {
            Some((epoch, _)) => (*epoch, *next_start),
            // `requested` is older than the first known epoch, so it ends at or before that epoch's
            // start.
            None => (requested, *next_start),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epochs(entries: &[(i32, i64)]) -> LeaderEpochs {
        let entries: Vec<_> = entries.iter().map(|&(e, o)| (LeaderEpoch(e), Offset(o))).collect();
        LeaderEpochs::from_entries(&entries)
    }

    fn end_offset(of: &LeaderEpochs, requested: i32, end: i64) -> (i32, i64) {
        let (epoch, offset) = of.end_offset_for(LeaderEpoch(requested), Offset(end));
        (epoch.0, offset.0)
    }

    #[test]
    fn end_offsets_match_kafka() {
        let of = epochs(&[(2, 10), (5, 30)]);
        assert_eq!(end_offset(&of, 5, 44), (5, 44));
        assert_eq!(end_offset(&of, 6, 44), (-1, -1));
        assert_eq!(end_offset(&of, -1, 44), (-1, -1));
        assert_eq!(end_offset(&of, 1, 44), (1, 10));
        assert_eq!(end_offset(&of, 2, 44), (2, 30));
        assert_eq!(end_offset(&of, 4, 44), (2, 30));
        assert_eq!(end_offset(&epochs(&[]), 0, 0), (-1, -1));
    }

    #[test]
    fn epoch_without_records_is_replaced() {
        let mut of = epochs(&[(1, 0), (2, 10)]);
        assert!(of.assign(LeaderEpoch(3), Offset(10)));
        assert_eq!(of, epochs(&[(1, 0), (3, 10)]));
        assert!(!of.assign(LeaderEpoch(3), Offset(20)));
        assert!(!of.assign(LeaderEpoch(2), Offset(20)));
    }

    #[test]
    fn epochs_are_truncated_at_both_ends() {
        let mut of = epochs(&[(1, 0), (2, 10), (4, 20)]);
        of.truncate_from_start(Offset(15));
        assert_eq!(of, epochs(&[(2, 15), (4, 20)]));
        of.truncate_from_end(Offset(20));
        assert_eq!(of, epochs(&[(2, 15)]));
        of.truncate_from_start(Offset(40));
        assert_eq!(of, epochs(&[(2, 40)]));
    }
}
