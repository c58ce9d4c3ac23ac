//! Detection of stopped voters, so that a node does not wait for them during its own shutdown.
//!
//! **Invariants**
//! - A voter counts as departed only if its address refuses connections. A voter that does not
//!   respond can be slow or unreachable.
//! - A voter remains departed until its address accepts connections again.
//!
//! **Not here:** leadership and lease (`lease`); last contact with the followers (`quorum`).

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_types::BrokerId;
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::node::MetadataNode;
use crate::type_config::{broker_of, node_of};

/// Limit of one probe. On a timeout the state of the voter is unknown.
const PROBE_TIMEOUT: Duration = Duration::from_millis(300);

/// Voters that have stopped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DepartedVoters {
    voters: BTreeSet<BrokerId>,
}

impl DepartedVoters {
    /// Whether `voter` has stopped.
    #[must_use]
    pub fn contains(&self, voter: BrokerId) -> bool {
        self.voters.contains(&voter)
    }

    /// Records whether `voter` is listening; `None` if that is unknown.
    fn record(&mut self, voter: BrokerId, listening: Option<bool>) {
        match listening {
            Some(true) => self.voters.remove(&voter),
            Some(false) => self.voters.insert(voter),
            None => false,
        };
    }

    /// Whether each voter set of a joint membership can still have a majority.
    fn leave_majority_of(&self, configs: &[BTreeSet<u64>]) -> bool {
        configs.iter().all(|voters| {
            let departed = voters.iter().filter(|id| self.contains(broker_of(**id))).count();
            departed < voters.len().div_ceil(2)
        })
    }
}

impl MetadataNode {
    /// Probes the other voters and updates `departed`.
    pub async fn detect_departed_voters(&self, departed: &mut DepartedVoters) {
        let probes = self.other_voters().into_iter().map(|voter| async move {
            (voter, self.peers.is_listening(voter, PROBE_TIMEOUT).await)
        });
        for (voter, listening) in futures_util::future::join_all(probes).await {
            departed.record(voter, listening);
        }
    }

    /// Whether the remaining voters are enough to elect a leader.
    #[must_use]
    pub fn has_quorum_without(&self, departed: &DepartedVoters) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        departed.leave_majority_of(metrics.membership_config.membership().get_joint_config())
    }

    fn other_voters(&self) -> Vec<BrokerId> {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let others = metrics.membership_config.membership().voter_ids();
        others.filter(|id| *id != node_of(self.node_id)).map(broker_of).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_departed_voter_stays_departed_until_it_listens() {
        let (mut departed, voter) = (DepartedVoters::default(), BrokerId(2));
        departed.record(voter, None);
        assert!(!departed.contains(voter));
        departed.record(voter, Some(false));
        departed.record(voter, None);
        assert!(departed.contains(voter));
        departed.record(voter, Some(true));
        assert!(!departed.contains(voter));
    }

    #[test]
    fn a_quorum_remains_while_each_voter_set_can_have_a_majority() {
        let left = |departed: &[i32], configs: &[&[u64]]| {
            let departed =
                DepartedVoters { voters: departed.iter().copied().map(BrokerId).collect() };
            let configs: Vec<_> =
                configs.iter().map(|voters| voters.iter().copied().collect()).collect();
            departed.leave_majority_of(&configs)
        };
        assert!(left(&[], &[&[1]]));
        assert!(!left(&[2], &[&[1, 2]]));
        assert!(left(&[2], &[&[1, 2, 3]]));
        assert!(!left(&[2, 3], &[&[1, 2, 3]]));
        assert!(left(&[2, 9], &[&[1, 2, 3]]), "other nodes do not count");
        assert!(!left(&[3, 4], &[&[1, 2, 3], &[1, 3, 4]]), "each set needs a majority");
    }
}
