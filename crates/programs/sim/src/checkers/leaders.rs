//! Checker of partition leaders: each epoch has one, and a replaced one stops acknowledging.

use std::collections::BTreeMap;

use super::Checked;

/// Time for which a leader can acknowledge records after a broker has reported its successor.
const REPLACED_MS_MAX: u64 = 10_000;

/// The leaders of one partition that brokers have reported.
#[derive(Default)]
pub struct Leaders {
    /// The node and the time of the first report, by leader epoch.
    epochs: BTreeMap<i32, (u64, u64)>,
}

impl Leaders {
    /// Registers the leader in a metadata response.
    pub fn report(&mut self, epoch: i32, node: u64, now: u64) -> Checked {
        let (leader, _) = *self.epochs.entry(epoch).or_insert((node, now));
        if leader != node {
            return Err(format!("nodes {leader} and {node} both lead in epoch {epoch}"));
        }
        Ok(())
    }

    /// The highest epoch with a leader.
    pub fn latest_epoch(&self) -> Option<i32> {
        self.epochs.keys().next_back().copied()
    }

    /// Registers the acknowledgement of a record that was sent at the time `sent`. The node must reach
    /// another one, and its own metadata must have been registered after the acknowledgement.
    pub fn acknowledge(&self, node: u64, sent: u64) -> Checked {
        let successors = self.epochs.values().rev().take_while(|(leader, _)| *leader != node);
        match successors.map(|(_, reported)| *reported).min() {
            Some(replaced) if sent > replaced + REPLACED_MS_MAX => Err(format!(
                "node {node} acknowledges records although it was replaced at {replaced}"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Leaders;
    use crate::checkers::assert_violation;

    #[test]
    fn an_epoch_has_one_leader() {
        let mut leaders = Leaders::default();
        leaders.report(4, 1, 0).unwrap();
        leaders.report(4, 1, 10).unwrap();
        assert_violation(leaders.report(4, 2, 20), "both lead");
    }

    #[test]
    fn a_replaced_leader_acknowledges_only_briefly_until_it_leads_again() {
        let mut leaders = Leaders::default();
        leaders.report(0, 1, 0).unwrap();
        leaders.report(1, 2, 5_000).unwrap();
        leaders.report(2, 3, 9_000).unwrap();
        leaders.acknowledge(1, 15_000).unwrap();
        assert_violation(leaders.acknowledge(1, 15_001), "replaced at 5000");
        leaders.report(3, 1, 16_000).unwrap();
        leaders.acknowledge(1, 30_000).unwrap();
        assert_eq!(leaders.latest_epoch(), Some(3));
    }
}
