//! openraft type configuration, and conversions between Raft and Kafka numbers.
//!
//! **Invariants**
//! - A log index is an offset of the metadata log, and a term is its leader epoch. Both are
//!   converted at the boundary of this crate and nowhere else.
//! - `leader_id_std` allows one leader per term; openraft's default allows several. Term and index
//!   alone identify an entry.
//! - openraft draws its random numbers from a seed of this crate ([`seeded`]), so that a simulation
//!   is reproducible. Every call that can make openraft spawn a task runs inside [`seeded`].

use std::future::Future;

use chronik_env::Rng;
use chronik_types::{BrokerId, DirectoryId, LeaderEpoch, Offset};
use openraft::impls::leader_id_std;
use openraft_rt::deterministic_rng::DeterministicRng;
use openraft_rt_tokio::TokioRuntime;

use crate::proposal::{ApplyOutcome, Proposal};

/// A member of the quorum, voter or observer. Its identity is the pair of node id and directory id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The data directory of the member. A node that rejoins with another directory is another
    /// member.
    pub directory: DirectoryId,
    /// `host:port` of its controller listener; empty on a single-node cluster.
    pub endpoint: String,
    /// Whether the leader promotes it to voter once it has caught up.
    pub promotable: bool,
}

/// tokio runtime with seeded random numbers.
pub type Runtime = DeterministicRng<TokioRuntime>;

/// Runs `work`, in which openraft can spawn tasks and draw random numbers, with a random stream
/// seeded by `rng`.
pub(crate) fn seeded<F: Future>(rng: &Rng, work: F) -> impl Future<Output = F::Output> + use<F> {
    Runtime::scope(rng.u64(), work)
}

openraft::declare_raft_types!(
    /// openraft on the metadata log.
    pub TypeConfig:
        D = Proposal,
        R = ApplyOutcome,
        NodeId = u64,
        Node = Member,
        Term = u64,
        LeaderId = leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = Runtime,
);

/// Term and index of an entry.
pub type LogId = openraft::LogId<CommittedLeaderId>;
/// A term with an elected leader.
pub type CommittedLeaderId = openraft::type_config::alias::CommittedLeaderIdOf<TypeConfig>;
/// A vote; a committed one names the leader of its term.
pub type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
/// One entry of the metadata log.
pub type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
/// A membership and the log id of its entry.
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;

/// The log id of the entry at `offset`, written in `epoch`.
pub fn log_id(epoch: LeaderEpoch, offset: Offset) -> LogId {
    // An offset in a log is never negative; -1 ("none") has no log id.
    LogId {
        leader_id: CommittedLeaderId::from(term_of(epoch)),
        index: u64::try_from(offset.0).unwrap_or(0),
    }
}

/// The offset of a Raft index.
pub fn offset_of(index: u64) -> Offset {
    Offset(i64::try_from(index).unwrap_or(i64::MAX))
}

/// The leader epoch of a Raft log id.
pub fn epoch_of(id: &LogId) -> LeaderEpoch {
    epoch_of_term(id.leader_id.term)
}

/// The leader epoch of a Raft term.
pub fn epoch_of_term(term: u64) -> LeaderEpoch {
    LeaderEpoch(i32::try_from(term).unwrap_or(i32::MAX))
}

/// The Raft term of a leader epoch; the epoch of a log is never negative.
pub fn term_of(epoch: LeaderEpoch) -> u64 {
    u64::try_from(epoch.0).unwrap_or(0)
}

/// The Raft node id of a node; node ids are never negative.
pub fn node_of(broker: BrokerId) -> u64 {
    u64::try_from(broker.0).unwrap_or(0)
}

/// The node with this Raft node id.
pub fn broker_of(node: u64) -> BrokerId {
    BrokerId(i32::try_from(node).unwrap_or(BrokerId::NONE.0))
}
