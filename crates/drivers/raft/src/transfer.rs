//! Leadership transfer of the metadata quorum before a controlled shutdown.
//!
//! **Invariants**
//! - The target is an eligible voter (a voter that keeps running) that is connected and has all
//!   entries.
//! - Once a transfer has started, openraft accepts no proposals in that term, even if the transfer
//!   fails. So without an eligible voter no transfer is started.
//! - If the target stops before it takes over, another one is chosen.
//!
//! **Not here:** the choice of eligible voters (`chronik-core`); detection of stopped voters
//! (`departed_voters`).

use std::time::Duration;

use chronik_types::{BrokerId, LeaderEpoch, Monotonic, Offset};

use crate::departed_voters::DepartedVoters;
use crate::lease::Lease;
use crate::node::MetadataNode;
use crate::quorum::FollowerLag;
use crate::type_config::{node_of, term_of};

/// A voter whose last contact is more recent than this is connected: three heartbeats at the
/// default interval.
const LAST_CONTACT_MAX: Duration = Duration::from_millis(300);
/// Time between two checks of the voters' progress.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Why a leadership transfer did not complete.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// All other voters are stopping or have stopped.
    #[error("leadership transfer not possible: no other voter keeps running")]
    NoEligibleVoter,
    /// No voter caught up and became leader before the deadline.
    #[error("leadership transfer timed out")]
    TimedOut,
    /// openraft has stopped on this node.
    #[error("the metadata quorum on this node is stopped: {0}")]
    Stopped(String),
}

/// The voter to transfer the leadership to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransferTarget {
    Ready(BrokerId),
    /// An eligible voter exists, but none is connected and up to date yet.
    NotReady,
    /// No voter is eligible.
    None,
}

impl MetadataNode {
    /// Transfers the leadership to a voter for which `is_eligible` holds. Completes when this node
    /// is not the leader any more, and at once if it is not the leader.
    ///
    /// # Errors
    /// When no voter is eligible, or none became leader before `deadline`.
    pub async fn transfer_leadership(
        &self,
        is_eligible: impl Fn(BrokerId) -> bool,
        deadline: Monotonic,
    ) -> Result<(), TransferError> {
        let left = deadline.since(self.env.clock.monotonic());
        let transfer = tokio::time::timeout(left, self.run_transfer(is_eligible));
        transfer.await.unwrap_or(Err(TransferError::TimedOut))
    }

    async fn run_transfer(
        &self,
        is_eligible: impl Fn(BrokerId) -> bool,
    ) -> Result<(), TransferError> {
        let mut departed = DepartedVoters::default();
        let mut pending: Option<(LeaderEpoch, BrokerId)> = None;
        loop {
            let leadership = self.leadership();
            if !self.leads(leadership) {
                return Ok(());
            }
            let epoch = leadership.epoch;
            let is_pending = |pending: &(LeaderEpoch, BrokerId)| {
                pending.0 == epoch && is_eligible(pending.1) && !departed.contains(pending.1)
            };
            if !pending.as_ref().is_some_and(is_pending) {
                pending = match self.find_target(|id| is_eligible(id) && !departed.contains(id)) {
                    TransferTarget::Ready(target) => {
                        Some((epoch, self.start_transfer(epoch, target).await?))
                    }
                    TransferTarget::NotReady => None,
                    TransferTarget::None => return Err(TransferError::NoEligibleVoter),
                };
            }
            let Lease { held, .. } = *self.lease().borrow();
            if pending.is_none() && !held {
                return Err(TransferError::TimedOut);
            }
            tokio::select! {
                biased;
                now = self.leadership_changed(leadership) => if now == leadership {
                    // openraft has stopped on this node.
                    return Ok(());
                },
                () = self.wait_and_probe(&mut departed) => {}
            }
        }
    }

    async fn wait_and_probe(&self, departed: &mut DepartedVoters) {
        tokio::time::sleep(POLL_INTERVAL).await;
        self.detect_departed_voters(departed).await;
    }

    async fn start_transfer(
        &self,
        epoch: LeaderEpoch,
        target: BrokerId,
    ) -> Result<BrokerId, TransferError> {
        self.lease_monitor.begin_transfer(term_of(epoch));
        let transferred = self.raft.trigger().transfer_leader(node_of(target)).await;
        transferred.map_err(|error| TransferError::Stopped(error.to_string()))?;
        tracing::info!(to = target.0, "leadership transfer of the metadata quorum started");
        Ok(target)
    }

    fn find_target(&self, is_eligible: impl Fn(BrokerId) -> bool) -> TransferTarget {
        let end = self.log_end().unwrap_or(Offset::ZERO);
        let members = self.members();
        let others = members.iter().filter(|member| member.node_id != self.node_id);
        let voters = others.filter(|member| member.voter).map(|member| member.node_id);
        choose_target(&voters.collect::<Vec<_>>(), &self.followers(), end, is_eligible)
    }
}

/// Chooses among the other `voters` a target for a log that ends at `end`.
fn choose_target(
    voters: &[BrokerId],
    followers: &[FollowerLag],
    end: Offset,
    is_eligible: impl Fn(BrokerId) -> bool,
) -> TransferTarget {
    let candidates: Vec<_> = voters.iter().copied().filter(|id| is_eligible(*id)).collect();
    if candidates.is_empty() {
        return TransferTarget::None;
    }
    let is_ready = |follower: &&FollowerLag| {
        candidates.contains(&follower.node_id)
            && follower.last_contact.is_some_and(|ago| ago < LAST_CONTACT_MAX)
            && follower.matched.is_some_and(|matched| matched >= end)
    };
    let ready = followers.iter().find(is_ready);
    ready.map_or(TransferTarget::NotReady, |follower| TransferTarget::Ready(follower.node_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: Offset = Offset(10);

    fn follower(id: i32, matched: i64, last_contact_ms: u64) -> FollowerLag {
        FollowerLag {
            node_id: BrokerId(id),
            matched: Some(Offset(matched)),
            last_contact: Some(Duration::from_millis(last_contact_ms)),
            lag: Duration::ZERO,
        }
    }

    fn target(followers: &[FollowerLag], eligible: &[i32]) -> TransferTarget {
        let voters = [BrokerId(2), BrokerId(3)];
        choose_target(&voters, followers, END, |id| eligible.contains(&id.0))
    }

    #[test]
    fn the_target_is_eligible_connected_and_up_to_date() {
        let both = [follower(2, 10, 0), follower(3, 10, 0)];
        assert_eq!(target(&both, &[2, 3]), TransferTarget::Ready(BrokerId(2)));
        assert_eq!(
            target(&both, &[3]),
            TransferTarget::Ready(BrokerId(3)),
            "the other voter is not eligible"
        );
        let behind = [follower(2, 9, 0), follower(3, 10, 0)];
        assert_eq!(target(&behind, &[2, 3]), TransferTarget::Ready(BrokerId(3)));
        let silent = [follower(2, 10, 300), follower(3, 10, 299)];
        assert_eq!(target(&silent, &[2, 3]), TransferTarget::Ready(BrokerId(3)));
    }

    #[test]
    fn the_transfer_waits_for_an_eligible_voter_although_another_is_ready() {
        assert_eq!(
            target(&[follower(2, 10, 0), follower(3, 9, 0)], &[3]),
            TransferTarget::NotReady
        );
        assert_eq!(target(&[], &[2, 3]), TransferTarget::NotReady);
    }

    #[test]
    fn there_is_no_target_without_an_eligible_voter() {
        let all = [follower(2, 10, 0), follower(3, 10, 0), follower(4, 10, 0)];
        assert_eq!(target(&all, &[]), TransferTarget::None);
        assert_eq!(target(&all, &[4]), TransferTarget::None);
    }
}
