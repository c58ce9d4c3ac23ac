//! Election without a timeout, after the process of the leader has ended.
//!
//! Each voter that finds the leader crashed stops honoring its lease, and asks for pre-votes. So an
//! election begins only if a majority has found the same.
//!
//! **Invariants**
//! - The election follows the usual rules of Raft, so a false alarm loses no committed entry.
//! - After a false alarm, the old leader's lease can overlap with the term of the new one. Nothing may
//!   take a lease as proof that there is no other leader.

use std::time::Duration;

use chronik_types::BrokerId;
use openraft::errors::Fatal;
use openraft::raft::TransferLeaderRequest;

use crate::node::MetadataNode;
use crate::type_config::{TypeConfig, Vote, broker_of, node_of};

/// Voters ask in the order of their IDs, this far apart, so that they do not split the vote. A later one
/// is needed if the earlier ones lack entries.
const TURN: Duration = Duration::from_millis(80);
/// The pause before a voter asks again, because the others can find the crash later.
const RETRY_INTERVAL: Duration = Duration::from_millis(15);

impl MetadataNode {
    /// Starts the task that replaces crashed leaders. It ends when openraft has stopped.
    pub(crate) fn spawn_crash_elections(&self) {
        let node = self.clone();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = node.stopped() => {}
                _ = node.replace_crashed_leaders() => {}
            }
        });
    }

    async fn replace_crashed_leaders(&self) -> Result<(), Fatal<TypeConfig>> {
        let mut suspicions = self.suspicions();
        while suspicions.changed().await.is_ok() {
            let vote = self.vote().await?;
            let leader = vote.leader_id.voted_for;
            let mut survivors = self.raft.voter_ids().filter(|id| *id != leader);
            if vote.committed
                && self.has_crashed(broker_of(leader))
                && let Some(rank) = survivors.position(|id| id == node_of(self.node_id))
            {
                self.replace(vote, u32::try_from(rank).unwrap_or(u32::MAX)).await?;
            }
        }
        Ok(())
    }

    /// Stops honoring the lease of the leader of `vote`, and asks for pre-votes until the vote changes. `rank` is the
    /// position of this node among the other voters.
    async fn replace(&self, vote: Vote, rank: u32) -> Result<(), Fatal<TypeConfig>> {
        let leader = vote.leader_id.voted_for;
        tracing::info!(leader, "the leader of the metadata quorum refuses connections");

        // openraft ends a lease early only for a transfer, and then for the rest of the term. A transfer
        // to the leader itself has no other effect.
        let end_of_lease = TransferLeaderRequest::new(vote, leader, None);
        let _never_refused = self.raft.handle_transfer_leader(end_of_lease).await?;

        tokio::time::sleep(TURN * rank).await;
        // A false alarm loses no entry, because the winner needs the votes of a majority as usual. A node that abstains
        // can lack committed entries, so it is no candidate.
        while !self.abstention.is_active()
            && self.has_crashed(broker_of(leader))
            && self.vote().await? == vote
        {
            self.raft.trigger().elect(true).await?;
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    /// Whether the leader refuses connections, and has sent nothing since.
    fn has_crashed(&self, leader: BrokerId) -> bool {
        let since =
            self.suspicions().borrow().get(&leader).and_then(|suspicion| suspicion.refusing_since);
        since.is_some_and(|since| !self.previous_leader.has_contact_after(since))
    }

    /// The vote, also while it is being written.
    async fn vote(&self) -> Result<Vote, Fatal<TypeConfig>> {
        self.raft.with_raft_state(|state| *state.vote_ref()).await
    }
}
