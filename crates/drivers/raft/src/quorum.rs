//! Status of the metadata quorum: its members, and the replication lag of the followers.

use std::time::Duration;

use chronik_types::{BrokerId, Monotonic, Offset};
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::node::MetadataNode;
use crate::type_config::{Member, broker_of, node_of, offset_of};

/// A member of the quorum, as DescribeQuorum reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    /// The node id.
    pub node_id: BrokerId,
    /// Directory, endpoint and role from the membership.
    pub member: Member,
    /// Whether it is a voter.
    pub voter: bool,
    /// The end of its log. Only the leader knows the log ends of other members.
    pub log_end: Option<Offset>,
}

/// Replication state of a follower, as its leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerLag {
    /// The node id of the follower.
    pub node_id: BrokerId,
    /// The end of the log that the follower has acknowledged as durable; `None` before its first
    /// acknowledgement.
    pub matched: Option<Offset>,
    /// Time since the leader sent the last request that the follower acknowledged; `None` if it
    /// never acknowledged one.
    pub last_contact: Option<Duration>,
    /// Time since its first missing entry was appended; zero if it has all entries.
    pub lag: Duration,
}

impl MetadataNode {
    /// The members of the quorum and their log ends, as known to this node.
    #[must_use]
    pub fn members(&self) -> Vec<QuorumMember> {
        let own_end = self.log_end();
        // Tasks wait for changes of the server metrics. openraft publishes its complete metrics later, so another thread
        // could read the old membership there, and never wake again.
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let membership = membership.membership();
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let matched = |id: &u64| {
            let matched = metrics.replication.as_ref()?.get(id)?.as_ref()?;
            Some(offset_of(matched.index).next())
        };
        membership
            .nodes()
            .map(|(&id, member)| QuorumMember {
                node_id: broker_of(id),
                member: member.clone(),
                voter: voters.contains(&id),
                log_end: if id == node_of(self.node_id) { own_end } else { matched(&id) },
            })
            .collect()
    }

    /// Whether a change of the voter set is in progress. Until it is committed, decisions also need
    /// a majority of the old voters.
    #[must_use]
    pub fn membership_change_in_progress(&self) -> bool {
        let metrics = self.raft.server_metrics();
        let metrics = metrics.borrow_watched();
        let effective = &metrics.membership_config;
        let done = effective.log_id() == metrics.committed_membership_config.log_id();
        !done || effective.membership().get_joint_config().len() > 1
    }

    /// Whether this node has the leader lease, or has received a request from a leader within the same time.
    #[must_use]
    pub fn has_leader_contact(&self) -> bool {
        let since = Monotonic(self.env.clock.monotonic().0.saturating_sub(self.lease_time));
        self.lease().borrow().held || self.previous_leader.has_contact_after(since)
    }

    /// The replication state of all followers; empty unless this node is the leader.
    #[must_use]
    pub fn followers(&self) -> Vec<FollowerLag> {
        let now = self.env.clock.monotonic();
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let Some(replication) = &metrics.replication else { return Vec::new() };
        let mut followers = Vec::with_capacity(replication.len());
        for (id, matched) in replication.iter().filter(|(id, _)| broker_of(**id) != self.node_id) {
            let matched = matched.as_ref().map(|matched| offset_of(matched.index).next());
            let acked = metrics.heartbeat.as_ref().and_then(|acked| *acked.get(id)?);
            followers.push(FollowerLag {
                node_id: broker_of(*id),
                matched,
                last_contact: acked.map(|acked| acked.elapsed()),
                lag: self.store.lag(matched.unwrap_or(Offset::ZERO), now),
            });
        }
        let slowest = followers.iter().map(|f| f.matched.unwrap_or(Offset::ZERO)).min();
        if let Some(slowest) = slowest {
            self.store.on_followers_matched(slowest);
        }
        followers
    }
}
