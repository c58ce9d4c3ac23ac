//! Membership changes of the metadata quorum: adds, promotes, replaces and removes members.
//!
//! ```text
//! unknown ──add──► observer ──caught up and promotable──► voter
//!    ▲                │ ▲                                   │
//!    └────remove──────┘ └────────────remove voter───────────┘
//! ```
//!
//! **Invariants**
//! - Only the leader changes the membership, one change at a time, under one lock.
//! - A member is a pair of node id and directory id. A node that rejoins with another directory is
//!   removed and added again, never updated in place: the new directory does not contain the
//!   entries that the old one acknowledged. A voter is replaced only while its old directory is
//!   disconnected.
//! - An observer becomes a voter only after it has caught up, and the last voter is never removed.
//! - A voter is removed only if a majority of the others responds, and added only if it responds itself.
//!   Otherwise the new membership could commit nothing, not even the change that undoes it.
//!
//! **Not here:** sending and receiving join requests (`join`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use chronik_types::{BrokerId, DirectoryId, Monotonic};
use openraft::ChangeMembers;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};

use crate::node::MetadataNode;
use crate::quorum::QuorumMember;
use crate::type_config::{Member, TypeConfig, broker_of, node_of};

/// An observer with less lag than this has caught up.
const OBSERVER_MAX_LAG: Duration = Duration::from_millis(500);
/// Time between two checks whether an observer has caught up.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why a membership change failed or has an unknown outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// This node is not the leader of the quorum. Contains the leader, if one is known.
    #[error("this node is not the leader of the metadata quorum")]
    NotLeader(Option<BrokerId>),
    /// The node is a voter already.
    #[error("node {0} is a voter already")]
    DuplicateVoter(BrokerId),
    /// No voter has this node id and directory id.
    #[error("no voter has node id {0} and the given directory id")]
    NoSuchVoter(BrokerId),
    /// The last voter cannot be removed.
    #[error("node {0} is the only voter and cannot be removed")]
    LastVoter(BrokerId),
    /// Without this voter, the voters that respond are no majority.
    #[error(
        "without node {node}, no majority of the voters responds; first start or remove node {}",
        .silent.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    )]
    NoMajority {
        /// The voter to remove.
        node: BrokerId,
        /// The other voters that do not respond.
        silent: Vec<BrokerId>,
    },
    /// The observer that would become a voter does not respond.
    #[error("node {0} does not respond; start it before it becomes a voter")]
    NotResponding(BrokerId),
    /// A member with the same node id and another directory is connected.
    #[error(
        "a member with node id {0} and another directory is connected; check that node.id is unique"
    )]
    NodeIdInUse(BrokerId),
    /// The change did not complete before the deadline; it can still complete.
    #[error(
        "timed out waiting for the membership change of the metadata quorum; it may still complete"
    )]
    TimedOut,
    /// openraft has stopped on this node.
    #[error("the metadata quorum on this node is stopped: {0}")]
    Stopped(String),
}

impl MembershipError {
    pub(crate) fn stopped(error: impl fmt::Display) -> Self {
        Self::Stopped(error.to_string())
    }
}

/// The role requested for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestedRole {
    /// The role in the membership or, for a new member, the one in its own request.
    Unchanged,
    /// Voter, requested by an operator.
    Voter,
}

pub(crate) type Changes = ChangeMembers<u64, Member>;

impl MetadataNode {
    /// Makes `member` a voter once it has caught up; adds it first if it is not a member.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn add_voter(
        &self,
        node: BrokerId,
        member: Member,
        deadline: Monotonic,
    ) -> Result<(), MembershipError> {
        let known = self.member(node);
        let known = known.filter(|known| known.member.directory == member.directory);
        if known.as_ref().is_some_and(|known| known.voter) {
            return Err(MembershipError::DuplicateVoter(node));
        }
        let change = async {
            let has_same_endpoint =
                known.is_some_and(|known| known.member.endpoint == member.endpoint);
            if has_same_endpoint && self.wait_for_responses(&[node], 1).await.is_err() {
                return Err(MembershipError::NotResponding(node));
            }
            self.add_or_update(node, member, RequestedRole::Voter).await?;
            while self.wait_for_responses(&[node], 1).await.is_err()
                || !self.promote_if_caught_up(node).await?
            {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Ok(())
        };
        self.with_timeout(deadline, change).await
    }

    /// Demotes the voter to an observer.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub async fn remove_voter(
        &self,
        node: BrokerId,
        directory: DirectoryId,
        deadline: Monotonic,
    ) -> Result<(), MembershipError> {
        let change = async {
            let _guard = self.membership.lock().await;
            let known = self.member(node).filter(|known| known.voter);
            let known = known.filter(|known| known.member.directory == directory);
            let known = known.ok_or(MembershipError::NoSuchVoter(node))?;
            let voters = self.members().into_iter().filter(|member| member.voter);
            let rest: Vec<_> = voters.map(|voter| voter.node_id).filter(|id| *id != node).collect();
            if rest.is_empty() {
                return Err(MembershipError::LastVoter(node));
            }
            let responses = self.wait_for_responses(&rest, rest.len() / 2 + 1).await;
            responses.map_err(|silent| MembershipError::NoMajority { node, silent })?;
            let member = Member { promotable: false, ..known.member };
            self.change(Changes::SetNodes(BTreeMap::from([(node_of(node), member)]))).await?;
            self.change(Changes::RemoveVoters(BTreeSet::from([node_of(node)]))).await
        };
        self.with_timeout(deadline, change).await
    }

    /// Adds `member`, or updates its entry. The `promotable` flag of `member` applies only when it
    /// joins for the first time; afterwards the flag in the membership is authoritative.
    pub(crate) async fn add_or_update(
        &self,
        node: BrokerId,
        member: Member,
        requested: RequestedRole,
    ) -> Result<(), MembershipError> {
        let _guard = self.membership.lock().await;
        let id = node_of(node);
        let as_voter = requested == RequestedRole::Voter;
        let Some(known) = self.member(node) else {
            let member = Member { promotable: member.promotable || as_voter, ..member };
            return self.change(Changes::AddNodes(BTreeMap::from([(id, member)]))).await;
        };
        let promotable = known.voter || known.member.promotable || as_voter;
        let member = Member { promotable, ..member };
        if known.member.directory == member.directory {
            if known.member == member {
                return Ok(());
            }
            return self.change(Changes::SetNodes(BTreeMap::from([(id, member)]))).await;
        }
        self.reject_if_connected(&known)?;
        tracing::warn!(node = node.0, "node rejoined with another directory; replacing its member");
        if known.voter {
            if self.members().iter().filter(|member| member.voter).count() == 1 {
                return Err(MembershipError::LastVoter(node));
            }
            self.change(Changes::RemoveVoters(BTreeSet::from([id]))).await?;
        }
        self.change(Changes::RemoveNodes(BTreeSet::from([id]))).await?;
        self.change(Changes::AddNodes(BTreeMap::from([(id, member)]))).await
    }

    /// Makes `node` a voter if it is promotable and has caught up. Returns whether it is a voter.
    pub(crate) async fn promote_if_caught_up(
        &self,
        node: BrokerId,
    ) -> Result<bool, MembershipError> {
        let _guard = self.membership.lock().await;
        let Some(known) = self.member(node) else { return Ok(false) };
        if known.voter {
            return Ok(true);
        }
        let follower = self.followers().into_iter().find(|follower| follower.node_id == node);
        // A dead observer has no lag while the log is idle.
        let caught_up = follower.is_some_and(|follower| {
            follower.matched.is_some()
                && follower.lag < OBSERVER_MAX_LAG
                && follower.last_contact.is_some_and(|contact| contact < self.lease_time)
        });
        if !known.member.promotable || !caught_up {
            return Ok(false);
        }
        self.change(Changes::AddVoterIds(BTreeSet::from([node_of(node)]))).await?;
        Ok(true)
    }

    /// Waits until `count` of these nodes have acknowledged a request that was sent after this call: an earlier one can
    /// be from a node that has just ended. The error contains the nodes that have not.
    async fn wait_for_responses(
        &self,
        nodes: &[BrokerId],
        count: usize,
    ) -> Result<(), Vec<BrokerId>> {
        let mut waited = Duration::ZERO;
        loop {
            let mut silent = nodes.to_vec();
            silent.retain(|id| *id != self.node_id);
            for follower in self.followers() {
                if follower.last_contact.is_some_and(|contact| contact < waited) {
                    silent.retain(|id| *id != follower.node_id);
                }
            }
            if nodes.len() - silent.len() >= count {
                return Ok(());
            }
            if waited >= self.lease_time * 2 {
                return Err(silent);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            waited += POLL_INTERVAL;
        }
    }

    fn reject_if_connected(&self, known: &QuorumMember) -> Result<(), MembershipError> {
        let follower = self.followers().into_iter().find(|f| f.node_id == known.node_id);
        let last_contact = follower.and_then(|follower| follower.last_contact);
        if known.node_id == self.node_id
            || last_contact.is_some_and(|last_contact| last_contact < self.lease_time)
        {
            return Err(MembershipError::NodeIdInUse(known.node_id));
        }
        Ok(())
    }

    /// A voter or observer, according to the log of this node.
    #[must_use]
    pub fn member(&self, node: BrokerId) -> Option<QuorumMember> {
        self.members().into_iter().find(|member| member.node_id == node)
    }

    /// Makes one change. It also completes a joint membership left by an earlier leader.
    pub(crate) async fn change(&self, changes: Changes) -> Result<(), MembershipError> {
        match self.raft.change_membership(changes, true).await {
            Ok(_) => Ok(()),
            Err(RaftError::Fatal(fatal)) => Err(MembershipError::stopped(fatal)),
            Err(RaftError::APIError(error)) => Err(membership_error(error)),
        }
    }

    async fn with_timeout<T>(
        &self,
        deadline: Monotonic,
        work: impl Future<Output = Result<T, MembershipError>>,
    ) -> Result<T, MembershipError> {
        let leadership = self.leadership();
        if !self.leads(leadership) {
            return Err(MembershipError::NotLeader(leadership.leader));
        }
        let left = deadline.since(self.env.clock.monotonic());
        tokio::time::timeout(left, work).await.unwrap_or(Err(MembershipError::TimedOut))
    }
}

fn membership_error(error: ClientWriteError<TypeConfig>) -> MembershipError {
    match error {
        ClientWriteError::ForwardToLeader(to) => {
            MembershipError::NotLeader(to.leader_id.map(broker_of))
        }
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_))
        | ClientWriteError::LogEntryDiscarded(_) => MembershipError::TimedOut,
        other => MembershipError::stopped(other),
    }
}
