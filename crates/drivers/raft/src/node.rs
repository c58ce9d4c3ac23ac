//! Metadata quorum on this node: start, proposals, leadership and the committed image.
//!
//! **Not here:** membership changes (`membership`); connections to the other members (`network`);
//! cluster discovery, which runs before the storage is opened (`bootstrap`).

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Env;
use chronik_log::{LogConfig, Volume};
use chronik_metadata::{MetadataBatch, MetadataImage};
use chronik_peer::{Message, Peers, Suspicions, detect_crashes};
use chronik_types::{BrokerId, DirectoryId, LeaderEpoch, Monotonic, Offset, Uuid};
use futures_util::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{InitializeError, RaftError};
use openraft::impls::ProgressResponder;
use openraft::{ConfigError, Raft, ServerState};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::abstention::Abstention;
use crate::addresses::use_discovered;
use crate::bootstrap::{BootstrapDecision, DirectoryState, QuorumRole, Voter, probe_response};
use crate::duplicates::Processes;
use crate::foreign_log::ForeignLogs;
use crate::lease::{LeadershipStatus, Lease, LeaseMonitor};
use crate::log_store::{ElectionCounts, LogStore};
use crate::network::NetworkFactory;
use crate::previous_leader::{PreviousLeader, PreviousLeaderTracker};
use crate::proposal::{AppliedFuture, PendingProposal, Proposal, ProposeError};
use crate::reachability::AddressCheck;
use crate::settings::{self, ElectionTimeouts, InvalidSettings, SnapshotSettings};
use crate::snapshot_file::SnapshotFiles;
use crate::state_machine::{CommittedImage, MetadataStateMachine};
use crate::stored_state::StoredState;
use crate::tick;
use crate::type_config::{
    CommittedLeaderId, LogId, Member, TypeConfig, broker_of, epoch_of_term, node_of, offset_of,
    seeded, term_of,
};

/// Configuration of the metadata quorum on this node.
pub struct Options {
    /// The node id of this node.
    pub node_id: BrokerId,
    /// This node as a member of the quorum.
    pub member: Member,
    /// The socket behind the endpoint of a node that is only a broker. It is used if the leader cannot reach that endpoint.
    pub bound_address: Option<SocketAddr>,
    /// Directory of the snapshots of the image.
    pub snapshot_dir: PathBuf,
    /// Directory of the journal, which has the mark of an abstention.
    pub journal_dir: PathBuf,
    /// Election timeouts and heartbeat interval.
    pub timeouts: ElectionTimeouts,
    /// Snapshot interval, and number of entries retained in the log.
    pub snapshots: SnapshotSettings,
    /// The configured voters, contacted while no leader is known.
    pub voters: Vec<BrokerId>,
    /// Whether the configuration contains the addresses of `voters`. Otherwise bootstrap servers have provided them.
    pub voters_are_configured: bool,
    /// The search at the bootstrap servers, for a member that starts without `voters`.
    pub discovery: Option<BoxFuture<'static, Vec<Voter>>>,
    /// Directories that an operator has given up. This one replaces them, even if they have replaced it before.
    pub given_up: Vec<DirectoryId>,
    /// The cluster id and the role of this node ([`crate::bootstrap`]).
    pub decision: BootstrapDecision,
    /// Connections to the other nodes.
    pub peers: Peers,
}

/// Configuration of the metadata log. Retention by time and size is off: entries are removed only
/// after a snapshot.
pub(crate) fn log_config() -> LogConfig {
    LogConfig {
        retention_ms: -1,
        retention_bytes: -1,
        cleanup_delete: false,
        cleanup_compact: false,
        segment_bytes: 64 << 20,
        ..LogConfig::default()
    }
}

/// Why the metadata quorum could not be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The timeouts in the configuration are inconsistent.
    #[error(transparent)]
    Settings(#[from] InvalidSettings),
    /// The metadata log or a snapshot could not be opened.
    #[error("cannot open the metadata log: {0}")]
    Log(#[from] chronik_log::LogError),
    /// The vote, the log or a snapshot could not be read.
    #[error("cannot read the metadata log: {0}")]
    Read(#[from] io::Error),
    /// openraft failed to start.
    #[error("cannot start the metadata quorum: {0}")]
    Raft(#[from] RaftError<TypeConfig, ConfigError>),
    /// This directory has voted, but its journal has no vote.
    #[error(
        "the journal of this voter of the metadata quorum is missing (marker file in {0}); restore \
         the journal, or remove the data directories so that this node joins as a new one"
    )]
    VoteLost(PathBuf),
    /// Entries are damaged, and no other voter is configured.
    #[error(
        "the metadata log is damaged from offset {from} on: {cause}. If the cluster has other voters, add them to \
         controller.quorum.voters. If it has other brokers, recover on the one with the best copy of this log \
         (docs/operations.md#damaged-metadata). Otherwise restore the data directory from a backup, or give up the \
         metadata changes from that offset on with `chronik quorum recover --abstaining {node}`"
    )]
    Damaged {
        /// This node.
        node: BrokerId,
        /// The first entry that cannot be read.
        from: Offset,
        /// The damage.
        cause: String,
    },
    /// No entry can be read, and no other voter is configured.
    #[error(
        "the metadata of this node is lost: {0}. If a data directory with __chronik_metadata-0 was removed from \
         log.dirs, list it again. If the cluster has other voters, add them to controller.quorum.voters. If it has \
         other brokers, recover on one of them. Otherwise restore the data directory from a backup \
         (docs/operations.md#damaged-metadata)"
    )]
    Lost(String),
    /// The initial membership could not be written.
    #[error("cannot write the initial membership of the metadata quorum: {0}")]
    Initialize(String),
}

/// The leader of the metadata quorum, as known to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// The leader, if one is known.
    pub leader: Option<BrokerId>,
    /// The Raft term, which is also the leader epoch of the metadata log.
    pub epoch: LeaderEpoch,
}

/// The metadata quorum on this node. Clones share it.
#[derive(Clone)]
pub struct MetadataNode {
    pub(crate) env: Env,
    pub(crate) raft: Raft<TypeConfig, MetadataStateMachine>,
    pub(crate) store: LogStore,
    pub(crate) snapshots: SnapshotFiles,
    pub(crate) abstention: Abstention,
    pub(crate) lease_monitor: LeaseMonitor,
    committed: watch::Receiver<CommittedImage>,
    lease: watch::Receiver<Lease>,
    pub(crate) node_id: BrokerId,
    /// This node as a member of the quorum. Only the start of a broker can change its endpoint (`reachability`).
    pub(crate) own: watch::Sender<Member>,
    pub(crate) address_check: Arc<Mutex<AddressCheck>>,
    pub(crate) cluster_id: Uuid,
    /// The voters that the configuration or a bootstrap server has named.
    pub(crate) voters: Arc<Mutex<Vec<BrokerId>>>,
    pub(crate) voters_are_configured: bool,
    pub(crate) given_up: Arc<Vec<DirectoryId>>,
    pub(crate) foreign_logs: ForeignLogs,
    pub(crate) processes: Processes,
    pub(crate) peers: Peers,
    suspicions: Suspicions,
    /// Start time of this node. Its acknowledgements from an earlier run are older.
    pub(crate) started: Monotonic,
    /// Whether this directory had a leader before this start. That leader can still hold a lease.
    pub(crate) had_leader: bool,
    /// The leader before this node.
    pub(crate) previous_leader: PreviousLeaderTracker,
    /// Serializes membership changes.
    pub(crate) membership: Arc<tokio::sync::Mutex<()>>,
    /// Duration of the leader lease after an acknowledgement by a quorum.
    pub(crate) lease_time: Duration,
    recovered_end: Offset,
}

impl MetadataNode {
    /// Opens the metadata log and joins the quorum. The only voter of a quorum becomes leader at
    /// once.
    ///
    /// # Errors
    /// When the log, the vote or a snapshot cannot be read, or openraft fails to start.
    pub fn start(
        env: Env,
        storage: Volume,
        mut options: Options,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let started = env.clock.monotonic();
            let config = settings::config(options.timeouts, options.snapshots)?;
            let mut stored =
                StoredState::read(&env, storage, &options.snapshot_dir, &options.journal_dir)
                    .await?;
            // A log that may have lost entries can lack voters, too.
            let is_intact = stored.loss.is_none() && !stored.abstention.is_active();
            if !is_intact && let Some(discovery) = options.discovery.take() {
                tracing::info!(
                    "the metadata log may have lost entries; asking controller.quorum.bootstrap.servers for the voters"
                );
                options.voters = use_discovered(&options.peers, options.node_id, discovery.await);
            }
            let is_alone = options.voters == [options.node_id];
            let store = stored.repair(options.node_id, is_alone).await?;
            let StoredState { files, snapshot, abstention, .. } = stored;
            let (state, committed) =
                MetadataStateMachine::new(env.clone(), files.clone(), snapshot);
            let snapshot_last = committed.borrow().applied;
            if let Some(last) = snapshot_last {
                store.reconcile_with_snapshot(last).await?;
            }
            if let Some(last) = snapshot_last.max(store.last_log_id()) {
                store.raise_term(last.leader_id.term, node_of(options.node_id)).await?;
            }
            let snapshot_end = committed.borrow().end();
            let recovered_end = store.recovered_committed_end().await?.max(snapshot_end);
            let id = node_of(options.node_id);
            let had_leader = store.had_leader();
            let processes = Processes::default();
            let network = NetworkFactory::new(
                env.clone(),
                options.peers.clone(),
                store.election_pause().clone(),
                processes.clone(),
            );
            let raft = Raft::new(id, config, network, store.clone(), state);
            let raft = seeded(&env.rng, raft).await?;
            // Until its task has begun, openraft reports a log without members. A join request with that
            // report would pass for one of a new node, which any leader accepts.
            raft.with_raft_state(|_| ()).await.map_err(RaftError::Fatal)?;
            tokio::spawn(tick::pause_while_alone(raft.clone()));
            let lease_time = options.timeouts.election_timeout_max;
            let lease_monitor = LeaseMonitor::new(raft.clone(), id, lease_time);
            let lease = lease_monitor.clone().watch();
            let node = Self {
                suspicions: detect_crashes(options.peers.clone(), Arc::clone(&env.clock)),
                env,
                raft,
                store,
                snapshots: files,
                abstention,
                lease_monitor,
                committed,
                lease,
                node_id: options.node_id,
                own: watch::Sender::new(options.member),
                address_check: Arc::new(Mutex::new(AddressCheck::new(options.bound_address))),
                cluster_id: options.decision.cluster_id,
                voters: Arc::new(Mutex::new(options.voters)),
                voters_are_configured: options.voters_are_configured,
                given_up: Arc::new(options.given_up),
                foreign_logs: ForeignLogs::default(),
                processes,
                peers: options.peers,
                started,
                had_leader,
                previous_leader: PreviousLeaderTracker::default(),
                membership: Arc::default(),
                lease_time,
                recovered_end,
            };
            if is_alone && node.abstention.is_active() {
                node.continue_if_only_member().await?;
            }
            if !node.abstention.is_active() {
                node.raft.runtime_config().elect(true);
                node.initialize_or_elect(options.decision.role).await?;
            }
            node.spawn_abstention_task();
            node.spawn_address_updates();
            if let Some(discovery) = options.discovery {
                node.spawn_discovery(discovery);
            }
            node.spawn_join_task();
            node.spawn_crash_elections();
            Ok(node)
        })
    }

    pub(crate) fn own_directory(&self) -> DirectoryId {
        self.own.borrow().directory
    }

    pub(crate) fn own_endpoint(&self) -> String {
        self.own.borrow().endpoint.clone()
    }

    /// Ends the abstention of a node without other members, because no other copy of its log exists.
    async fn continue_if_only_member(&self) -> Result<(), StartError> {
        let members = self.raft.with_raft_state(|state| {
            state.membership_state.effective().nodes().map(|(id, _)| *id).collect::<Vec<_>>()
        });
        let members = members.await.map_err(RaftError::Fatal)?;
        if members.is_empty() {
            self.shutdown().await;
            return Err(StartError::Lost(
                "the skipped part of the journal has its start".to_owned(),
            ));
        }
        if members == [node_of(self.node_id)] {
            tracing::warn!(
                "the only voter continues after a skipped part of the journal; check the last metadata changes"
            );
            self.abstention.end().await?;
        }
        Ok(())
    }

    /// Writes the initial membership to an empty log. On an existing log starts an election at once
    /// if this node is the only voter, because there is no leader to wait for.
    async fn initialize_or_elect(&self, role: QuorumRole) -> Result<(), StartError> {
        if let QuorumRole::Initialize(initial_voters) = role {
            let members: BTreeMap<u64, Member> =
                initial_voters.into_iter().map(|(id, member)| (node_of(id), member)).collect();
            match self.raft.initialize(members).await {
                Ok(()) => return Ok(()),
                Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
                Err(other) => return Err(StartError::Initialize(other.to_string())),
            }
        }
        let mut voters = self.raft.voter_ids();
        if voters.next() == Some(node_of(self.node_id)) && voters.next().is_none() {
            self.raft.trigger().elect(false).await.map_err(RaftError::Fatal)?;
        }
        Ok(())
    }

    /// The committed image, as applied on this node; O(1).
    #[must_use]
    pub fn image(&self) -> MetadataImage {
        self.committed.borrow().image.clone()
    }

    /// Watches the committed image and its position.
    #[must_use]
    pub fn committed(&self) -> watch::Receiver<CommittedImage> {
        self.committed.clone()
    }

    /// The end of the committed log, as recovered at start. This node serves no metadata before its
    /// image has reached this offset.
    #[must_use]
    pub fn recovered_end(&self) -> Offset {
        self.recovered_end
    }

    /// The current leader and term, as known to this node.
    #[must_use]
    pub fn leadership(&self) -> Leadership {
        let metrics = self.raft.server_metrics();
        let vote = metrics.borrow_watched().vote;
        Leadership {
            leader: vote.committed.then(|| broker_of(vote.leader_id.voted_for)),
            epoch: epoch_of_term(vote.leader_id.term),
        }
    }

    /// Whether this node is the leader in `leadership`.
    #[must_use]
    pub fn leads(&self, leadership: Leadership) -> bool {
        leadership.leader == Some(self.node_id)
    }

    /// Whether this node has been elected in this run. The vote of a restarted leader still names it.
    pub(crate) fn is_elected(&self) -> bool {
        self.raft.server_metrics().borrow_watched().state == ServerState::Leader
    }

    /// Waits until the leadership differs from `seen`. Returns `seen` when openraft has stopped.
    pub async fn leadership_changed(&self, seen: Leadership) -> Leadership {
        let mut metrics = self.raft.server_metrics();
        loop {
            let now = self.leadership();
            if now != seen || metrics.changed().await.is_err() {
                return now;
            }
        }
    }

    /// The previous leader when this node is leader in `epoch`, with its last contact; `None` on
    /// later calls in that epoch.
    #[must_use]
    pub fn take_previous_leader(&self, epoch: LeaderEpoch) -> Option<PreviousLeader> {
        self.previous_leader.take_previous_leader(term_of(epoch))
    }

    /// Status of leadership, lease and replication. Checked before a response is sent for an entry
    /// that is durable only on the leader.
    #[must_use]
    pub fn leadership_status(&self) -> LeadershipStatus {
        self.lease_monitor.leadership_status(self.store.backlog_age(self.env.clock.monotonic()))
    }

    /// Watches whether this node can propose.
    #[must_use]
    pub fn lease(&self) -> watch::Receiver<Lease> {
        self.lease.clone()
    }

    /// Watches the other nodes whose process may have ended.
    #[must_use]
    pub fn suspicions(&self) -> Suspicions {
        self.suspicions.clone()
    }

    /// The number of elections and leader changes since the start.
    #[must_use]
    pub fn election_counts(&self) -> ElectionCounts {
        self.store.election_counts()
    }

    /// Proposes `batch` in `epoch`. Proposals are appended in the order of the calls; all calls
    /// come from one task.
    ///
    /// # Errors
    /// When openraft has stopped on this node.
    pub async fn propose(
        &self,
        epoch: LeaderEpoch,
        batch: MetadataBatch,
    ) -> Result<PendingProposal, ProposeError> {
        let (responder, receiver) = ProgressResponder::complete_only();
        let (proposal, leader_synced) = Proposal::new(batch);
        self.raft
            .write(proposal)
            .with_leader(CommittedLeaderId::from(term_of(epoch)))
            .responder(responder)
            .await
            .map_err(|e| ProposeError::Stopped(e.to_string()))?;
        Ok(PendingProposal { leader_synced, applied: AppliedFuture::new(receiver) })
    }

    /// Requests a snapshot; returns before it is written.
    ///
    /// # Errors
    /// When openraft has stopped on this node.
    pub async fn snapshot(&self) -> Result<(), ProposeError> {
        let requested = self.raft.trigger().snapshot().await;
        requested.map_err(|e| ProposeError::Stopped(e.to_string()))
    }

    /// Completes when openraft has stopped, for example after an entry could not be applied.
    pub async fn stopped(&self) {
        let mut metrics = self.raft.server_metrics();
        while metrics.changed().await.is_ok() {}
    }

    /// Stops openraft. Acknowledged entries are already on disk.
    pub async fn shutdown(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "error while stopping the metadata quorum");
        }
    }

    /// The offsets of the entries in the log of this node; earlier ones are in a snapshot.
    #[must_use]
    pub fn log_range(&self) -> Range<Offset> {
        let metrics = self.raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let after = |id: &LogId| offset_of(id.index).next();
        let start = metrics.purged.as_ref().map_or(Offset::ZERO, after);
        start..metrics.last_log.as_ref().map_or(start, after)
    }

    /// Responds to a probe of [`crate::bootstrap`].
    pub(crate) fn probe_response(&self) -> Message {
        let local = if self.store.is_empty() {
            DirectoryState::Formatted(self.cluster_id)
        } else {
            DirectoryState::Member(self.cluster_id)
        };
        probe_response(local, self.own_directory(), &self.voters.lock().iter().copied().collect())
    }

    /// End of the log on this node.
    pub(crate) fn log_end(&self) -> Option<Offset> {
        let metrics = self.raft.data_metrics();
        let last = metrics.borrow_watched().last_log;
        last.map(|id| offset_of(id.index).next())
    }
}
