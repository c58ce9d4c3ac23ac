//! Network client for the other members of the quorum: vote requests, one stream for appends, one
//! for heartbeats, one for a snapshot. Each stream has its own connection.
//!
//! **Invariants**
//! - A response counts for a member only if it comes from that member's directory: every request
//!   names its target directory, and the directory of a stream's peer is checked.
//! - A heartbeat never waits for entries or a snapshot.
//!
//! **Not here:** handling of requests from other members (`inbound`).

mod append_stream;
pub(crate) mod messages;
pub(crate) mod snapshot_stream;

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Env;
use chronik_peer::{Channel, Message, Peers};
use chronik_types::{DirectoryId, Monotonic};
use openraft::OptionalSend;
use openraft::anyerror::AnyError;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
    RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use parking_lot::Mutex;

use crate::duplicates::Processes;
use crate::election_pause::ElectionPause;
use crate::network::append_stream::AppendConnection;
use crate::network::messages::{
    Acknowledged, MessageError, StreamOpenHead, TransferRequestHead, TransferResponseHead,
    VoteRequestHead, VoteResponseHead, decode_head, encode_message, kind,
};
use crate::network::snapshot_stream::send_snapshot;
use crate::state_machine::ImageSnapshot;
use crate::type_config::{Member, TypeConfig, Vote, broker_of};

/// Limit of the wait for a vote, which the voter must sync first. A pending request delays no other election, and
/// openraft ignores a response that comes after the end of its election.
const VOTE_TIMEOUT: Duration = Duration::from_secs(60);

/// Creates clients for other members.
pub(crate) struct NetworkFactory {
    env: Env,
    peers: Peers,
    election_pause: ElectionPause,
    processes: Processes,
    acknowledged: BTreeMap<(u64, DirectoryId), Arc<Mutex<Acknowledged>>>,
}

impl NetworkFactory {
    pub fn new(
        env: Env,
        peers: Peers,
        election_pause: ElectionPause,
        processes: Processes,
    ) -> Self {
        Self { env, peers, election_pause, processes, acknowledged: BTreeMap::new() }
    }
}

/// The member that a client connects to.
#[derive(Clone)]
pub(crate) struct TargetMember {
    pub env: Env,
    pub peers: Peers,
    pub processes: Processes,
    pub node: u64,
    pub member: Member,
    /// The last acknowledgement of the member, shared by all its clients. It only grows.
    pub acknowledged: Arc<Mutex<Acknowledged>>,
}

impl TargetMember {
    /// The first message of a stream of this kind.
    pub fn open_message(&self, kind: u16) -> Message {
        encode_message(kind, &StreamOpenHead::new(self.member.directory, *self.acknowledged.lock()))
    }

    pub fn deadline_in(&self, wait: Duration) -> Monotonic {
        self.env.clock.monotonic().after(wait)
    }
}

/// Client for one member. openraft creates several of them per member.
pub(crate) struct MemberClient {
    target: TargetMember,
    appends: AppendConnection,
    election_pause: ElectionPause,
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = MemberClient;

    async fn new_client(&mut self, node: u64, member: &Member) -> MemberClient {
        let acknowledged =
            Arc::clone(self.acknowledged.entry((node, member.directory)).or_default());
        let target = TargetMember {
            env: self.env.clone(),
            peers: self.peers.clone(),
            processes: self.processes.clone(),
            node,
            member: member.clone(),
            acknowledged,
        };
        let appends = AppendConnection::new(target.clone());
        MemberClient { target, appends, election_pause: self.election_pause.clone() }
    }
}

impl MemberClient {
    async fn call(
        &self,
        request: Message,
        timeout: Duration,
    ) -> Result<Message, RPCError<TypeConfig>> {
        let deadline = self.target.deadline_in(timeout);
        let to = broker_of(self.target.node);
        let response = self.target.peers.call(to, Channel::Raft, request, deadline).await;
        response.map_err(|error| unreachable(&error).into())
    }

    async fn request_vote(
        &self,
        kind: u16,
        request: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let request =
            encode_message(kind, &VoteRequestHead::new(self.target.member.directory, request));
        let response = self.call(request, timeout).await?;
        let read = || decode_head::<VoteResponseHead>(&response, kind::VOTE_RESPONSE)?.response();
        read().map_err(|error| response_error(&error))
    }
}

impl NetVote<TypeConfig> for MemberClient {
    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.request_vote(kind::VOTE_REQUEST, &request, VOTE_TIMEOUT).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        if self.election_pause.is_active(self.target.env.clock.monotonic()) {
            let reason = "pre-vote not sent: the last election can still be in progress";
            return Err(Unreachable::new(&AnyError::error(reason)).into());
        }
        self.request_vote(kind::PRE_VOTE_REQUEST, &request, option.soft_ttl()).await
    }
}

impl NetTransferLeader<TypeConfig> for MemberClient {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let (vote, target) = (*request.from_leader(), *request.to_node_id());
        let to = self.target.member.directory;
        let transfer = TransferRequestHead::new(to, &vote, target, request.last_log_id());
        let transfer = encode_message(kind::TRANSFER_REQUEST, &transfer);
        let response = self.call(transfer, option.soft_ttl()).await?;
        let response: TransferResponseHead = decode_head(&response, kind::TRANSFER_RESPONSE)
            .map_err(|error| response_error(&error))?;
        if response.error.is_empty() {
            return Ok(Ok(()));
        }
        tracing::warn!(
            node = self.target.node,
            error = response.error,
            "leadership transfer rejected by the target node"
        );
        let expected = request.last_log_id().copied();
        Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual: None }))
    }
}

impl NetBackoff<TypeConfig> for MemberClient {
    fn backoff(&self) -> Option<Backoff> {
        None
    }
}

impl NetStreamAppend<TypeConfig> for MemberClient {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<
            BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>,
            RPCError<TypeConfig>,
        >,
    >
    where
        S: futures_util::Stream<Item = AppendEntriesRequest<TypeConfig>>
            + OptionalSend
            + Unpin
            + 'static,
    {
        Box::pin(self.appends.run(input))
    }
}

impl NetSnapshot<TypeConfig> for MemberClient {
    type SnapshotData = ImageSnapshot;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, ImageSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = send_snapshot(&self.target, vote, snapshot) => sent,
        }
    }
}

fn unreachable(error: &(impl std::error::Error + 'static)) -> Unreachable<TypeConfig> {
    Unreachable::new(&AnyError::error(error.to_string()))
}

/// The member responded with an error or an invalid message. An immediate retry would not help.
fn response_error(error: &MessageError) -> RPCError<TypeConfig> {
    unreachable(error).into()
}

/// The connection was lost; openraft can reconnect at once.
fn disconnected(reason: &str) -> NetworkError<TypeConfig> {
    NetworkError::new(&AnyError::error(reason.to_owned()))
}
