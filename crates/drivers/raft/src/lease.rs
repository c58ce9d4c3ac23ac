//! Leader lease of the metadata quorum: whether this node can act as leader now, and notifications
//! when that changes.
//!
//! **Invariants**
//! - The lease is valid while a quorum has acknowledged a request that was sent less than one lease
//!   duration ago, as in openraft. Safety does not depend on it; it bounds the time for which a
//!   leader can acknowledge entries that are not on a quorum.
//! - [`LeadershipStatus`] is evaluated at the time of the call. [`Lease`] updates are published as
//!   soon as a lease starts or expires.
//!
//! **Not here:** the choice of the requests that need only the leader's own sync
//! (`chronik-controller`).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_types::LeaderEpoch;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{Instant as _, Raft};
use openraft_rt_tokio::TokioInstant;
use tokio::sync::watch;

use crate::state_machine::MetadataStateMachine;
use crate::type_config::{TypeConfig, epoch_of_term};

/// The leadership of this node at one point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeadershipStatus {
    /// Whether this node is the leader.
    pub is_leader: bool,
    /// The current term.
    pub epoch: LeaderEpoch,
    /// Whether this node is the leader and its lease is valid.
    pub has_lease: bool,
    /// Whether a leadership transfer is in progress; the leader then accepts no proposals.
    pub transfer_pending: bool,
    /// Time since the oldest uncommitted entry was appended; zero if there is none.
    pub backlog_age: Duration,
}

/// Whether this node can propose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// The current term.
    pub epoch: LeaderEpoch,
    /// Whether this node is the leader in that term and its lease is valid.
    pub held: bool,
}

/// Basis of the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseBasis {
    /// This node is the only voter.
    SingleVoter,
    /// A quorum has acknowledged a request sent at this time.
    QuorumAcked(TokioInstant),
    /// This node is not the leader, or no quorum has responded yet.
    None,
}

/// Evaluates the lease. Clones share the state.
#[derive(Clone)]
pub(crate) struct LeaseMonitor {
    raft: Raft<TypeConfig, MetadataStateMachine>,
    node: u64,
    lease: Duration,
    /// The term of a leadership transfer plus one; 0 for none.
    transfer: Arc<AtomicU64>,
}

impl LeaseMonitor {
    pub fn new(raft: Raft<TypeConfig, MetadataStateMachine>, node: u64, lease: Duration) -> Self {
        Self { raft, node, lease, transfer: Arc::default() }
    }

    /// Records a leadership transfer: openraft accepts no more proposals in this term.
    pub fn begin_transfer(&self, term: u64) {
        self.transfer.store(term.saturating_add(1), Ordering::Relaxed);
    }

    /// The current status.
    pub fn leadership_status(&self, backlog_age: Duration) -> LeadershipStatus {
        let (term, basis) = self.basis();
        LeadershipStatus {
            is_leader: basis != LeaseBasis::None || self.is_leader(),
            epoch: epoch_of_term(term),
            has_lease: !self.remaining(basis).is_zero(),
            transfer_pending: self.transfer.load(Ordering::Relaxed) == term.saturating_add(1),
            backlog_age,
        }
    }

    fn is_leader(&self) -> bool {
        let server = self.raft.server_metrics();
        let vote = server.borrow_watched().vote;
        vote.committed && vote.leader_id.voted_for == self.node
    }

    /// The current term, and the basis of this node's lease in it.
    fn basis(&self) -> (u64, LeaseBasis) {
        let server = self.raft.server_metrics();
        let (vote, single_voter) = {
            let metrics = server.borrow_watched();
            let mut voters = metrics.membership_config.membership().voter_ids();
            let single_voter = voters.next() == Some(self.node) && voters.next().is_none();
            (metrics.vote, single_voter)
        };
        let term = vote.leader_id.term;
        if !vote.committed || vote.leader_id.voted_for != self.node {
            return (term, LeaseBasis::None);
        }
        if single_voter {
            return (term, LeaseBasis::SingleVoter);
        }
        let data = self.raft.data_metrics();
        let acked = data.borrow_watched().last_quorum_acked;
        (term, acked.map_or(LeaseBasis::None, |acked| LeaseBasis::QuorumAcked(acked.into_inner())))
    }

    /// The remaining time of the lease.
    fn remaining(&self, basis: LeaseBasis) -> Duration {
        match basis {
            LeaseBasis::SingleVoter => Duration::MAX,
            LeaseBasis::QuorumAcked(at) => self.lease.saturating_sub(at.elapsed()),
            LeaseBasis::None => Duration::ZERO,
        }
    }

    fn current(&self) -> (Lease, Duration) {
        let (term, basis) = self.basis();
        let remaining = self.remaining(basis);
        (Lease { epoch: epoch_of_term(term), held: !remaining.is_zero() }, remaining)
    }

    /// Starts the task that publishes when the lease starts or expires. It ends when all receivers
    /// are dropped or openraft has stopped.
    pub fn watch(self) -> watch::Receiver<Lease> {
        let (first, _) = self.current();
        let (sender, receiver) = watch::channel(first);
        tokio::spawn(self.publish_changes(sender));
        receiver
    }

    async fn publish_changes(self, sender: watch::Sender<Lease>) {
        let mut server = self.raft.server_metrics();
        let mut data = self.raft.data_metrics();
        loop {
            let (now, remaining) = self.current();
            sender.send_if_modified(|lease| std::mem::replace(lease, now) != now);
            let next_check = async {
                if now.held {
                    // Only expiry or another vote changes a valid lease.
                    tokio::time::sleep(remaining).await;
                } else {
                    // A quorum can respond again.
                    let _ = data.changed().await;
                }
            };
            tokio::select! {
                biased;
                () = sender.closed() => return,
                changed = server.changed() => if changed.is_err() { return },
                () = next_check => {}
            }
        }
    }
}
