//! Cluster discovery: probes the voters until the cluster and the role of this node are known.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Env;
use chronik_peer::{Address, Channel, Message, Peers};
use chronik_types::{BrokerId, DirectoryId, Uuid};
use parking_lot::Mutex;

use super::decision::{BootstrapDecision, BootstrapState, BootstrapStep, DirectoryState, Voter};
use super::probe_codec::{decode_probe_response, probe_request, probe_response};
use crate::endpoint::parse_endpoint;
use crate::network::messages::kind;
use crate::type_config::Member;
use crate::voted_marker::VotedMarker;

const PROBE_INTERVAL: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Configuration and directory state of this node.
#[derive(Clone, Debug)]
pub struct BootstrapOptions {
    /// The node id.
    pub node_id: BrokerId,
    /// Id of the first data directory; already persistent.
    pub directory: DirectoryId,
    /// `host:port` for connections from other nodes.
    pub endpoint: String,
    /// The configured voters.
    pub voters: Vec<Voter>,
    /// Voters that an operator has declared lost, to form a cluster without them.
    pub excluded_voters: BTreeSet<BrokerId>,
    /// The state of the data directory.
    pub directory_state: DirectoryState,
}

/// The state of a node's data directories. `cluster_id` comes from `meta.properties`;
/// `snapshot_dir` is the directory of the metadata snapshots.
#[must_use]
pub fn directory_state(env: &Env, cluster_id: Option<Uuid>, snapshot_dir: &Path) -> DirectoryState {
    match cluster_id {
        None => DirectoryState::Empty,
        Some(id) if VotedMarker::read(env, snapshot_dir).is_set() => DirectoryState::Member(id),
        Some(id) => DirectoryState::Formatted(id),
    }
}

/// Why the cluster could not be discovered.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// The address of a voter is invalid.
    #[error("invalid voter address `{0}`; expected host:port")]
    Endpoint(String),
    /// `meta.properties` could not be written.
    #[error("cannot write meta.properties: {0}")]
    Format(#[from] io::Error),
}

/// Responds to probes of other nodes until the quorum on this node runs. Clones share the state.
#[derive(Clone)]
pub struct ProbeResponder {
    directory_state: Arc<Mutex<DirectoryState>>,
    directory: DirectoryId,
    voters: Arc<BTreeSet<BrokerId>>,
}

impl ProbeResponder {
    /// Creates the responder of `node`.
    #[must_use]
    pub fn new(node: &BootstrapOptions) -> Self {
        Self {
            directory_state: Arc::new(Mutex::new(node.directory_state)),
            directory: node.directory,
            voters: Arc::new(node.voters.iter().map(|voter| voter.node_id).collect()),
        }
    }

    /// Responds to `request`, if it is a probe.
    #[must_use]
    pub fn handle(&self, request: &Message) -> Option<Message> {
        (request.kind == kind::PROBE_REQUEST)
            .then(|| probe_response(*self.directory_state.lock(), self.directory, &self.voters))
    }
}

/// Probes the voters until the cluster and the role of this node are known; there is no time limit.
/// `format` writes and syncs `meta.properties` with the given cluster id; it is called only for an
/// empty directory. Meanwhile `probe_responder` must respond to the probes of other nodes.
///
/// # Errors
/// See [`BootstrapError`].
pub async fn discover_cluster<F>(
    env: &Env,
    peers: &Peers,
    node: BootstrapOptions,
    probe_responder: &ProbeResponder,
    mut format: impl FnMut(Uuid) -> F,
) -> Result<BootstrapDecision, BootstrapError>
where
    F: Future<Output = io::Result<()>>,
{
    for voter in node.voters.iter().filter(|voter| voter.node_id != node.node_id) {
        let endpoint = &voter.endpoint;
        let (host, port) =
            parse_endpoint(endpoint).ok_or_else(|| BootstrapError::Endpoint(endpoint.clone()))?;
        peers.set_address(voter.node_id, Address { host, port, directory_id: None });
    }
    let own = Member { directory: node.directory, endpoint: node.endpoint, promotable: true };
    let mut state = BootstrapState::new(
        node.node_id,
        own,
        &node.voters,
        node.excluded_voters,
        node.directory_state,
    );
    let mut last_log_at = None;
    loop {
        match state.step() {
            BootstrapStep::Done(decision) => return Ok(decision),
            BootstrapStep::Format(cluster_id) => {
                let cluster_id = cluster_id.unwrap_or_else(|| env.rng.uuid());
                format(cluster_id).await?;
                state.formatted(cluster_id);
                *probe_responder.directory_state.lock() = state.directory_state();
            }
            BootstrapStep::Probe(reason) => {
                let now = env.clock.monotonic();
                if last_log_at.is_some_and(|at| now.since(at) >= LOG_INTERVAL) {
                    tracing::info!(reason, "waiting to discover the cluster");
                }
                if last_log_at.is_none_or(|at| now.since(at) >= LOG_INTERVAL) {
                    last_log_at = Some(now);
                }
                probe_voters(env, peers, node.node_id, &node.voters, &mut state).await;
            }
        }
    }
}

/// Probes all other voters once.
async fn probe_voters(
    env: &Env,
    peers: &Peers,
    me: BrokerId,
    voters: &[Voter],
    state: &mut BootstrapState,
) {
    let deadline = env.clock.monotonic().after(PROBE_TIMEOUT);
    let probes = voters.iter().filter(|voter| voter.node_id != me).map(|voter| async {
        let result = peers.call(voter.node_id, Channel::Raft, probe_request(), deadline).await;
        let node = voter.node_id.0;
        let response = match result.map(|response| decode_probe_response(&response)) {
            Ok(Ok(response)) => Some(response),
            Ok(Err(error)) => {
                tracing::debug!(node, %error, "invalid probe response from a voter");
                None
            }
            Err(error) => {
                tracing::debug!(node, %error, "no probe response from a voter");
                None
            }
        };
        (voter.node_id, response)
    });
    let responses = futures_util::future::join_all(probes).await;
    for (node, response) in responses {
        if let Some(response) = response {
            state.on_probe_response(node, response);
        }
    }
    if !matches!(state.step(), BootstrapStep::Done(_) | BootstrapStep::Format(_)) {
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}
