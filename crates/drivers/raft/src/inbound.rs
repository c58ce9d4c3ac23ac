//! Handlers for requests from other members of the quorum: votes, appends, snapshots, leadership
//! transfers, joins.
//!
//! **Invariants**
//! - Requests are handled only if they address this directory in this cluster: a node with a
//!   replaced disk neither votes nor acknowledges entries as its former member.
//! - A vote or an append must come from the node that its vote names, and not from a clone of it (`duplicates`).
//! - For one lease duration after its start this node rejects vote requests, unless it never had a
//!   leader: it may have acknowledged a lease shortly before the restart. A leadership transfer is
//!   exempt, because the leader itself requested it.
//! - A node that abstains refuses votes and transfers, and the entries of a leader that it has not checked.
//! - The appends of one stream reach openraft in the order of their arrival and are answered in
//!   that order. Up to [`APPENDS_MAX`] of them are in openraft at once.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use chronik_peer::{Identity, Message, PeerStream};
use chronik_types::DirectoryId;
use openraft::SnapshotMeta;
use openraft::errors::RaftError;
use openraft::raft::{AppendResult, TransferLeaderRequest};
use openraft::type_config::alias::SnapshotOf;

use crate::network::messages::{
    AppendResponseHead, MessageError, NumberedAppend, SnapshotResponseHead, StreamOpenHead,
    TransferRequestHead, TransferResponseHead, VoteRequestHead, VoteResponseHead, decode_append,
    decode_head, encode_message, error_response, kind, parse_directory,
};
use crate::network::snapshot_stream::receive_snapshot;
use crate::node::MetadataNode;
use crate::type_config::{LogId, TypeConfig, Vote, node_of, seeded};

/// Limit of the appends of one stream that are in openraft at once.
const APPENDS_MAX: usize = 128;

impl MetadataNode {
    /// Handles a request of kind `0x01xx`.
    pub async fn handle(&self, from: &Identity, request: Message) -> Message {
        let response = match request.kind {
            kind::PROBE_REQUEST => return self.probe_response(),
            kind::VOTE_REQUEST | kind::PRE_VOTE_REQUEST => {
                self.handle_vote_request(from, &request).await
            }
            kind::TRANSFER_REQUEST => self.handle_transfer(from, &request).await,
            kind::JOIN_REQUEST => self.handle_join(from, &request).await,
            other => Err(MessageError(format!("unknown message kind {other:#06x}"))),
        };
        response.unwrap_or_else(|error| error_response(error.to_string()))
    }

    /// Serves a stream whose first message is of kind `0x01xx`.
    pub async fn stream(&self, first: Message, mut stream: PeerStream) {
        // openraft can spawn tasks while it handles requests.
        let served = seeded(&self.env.rng, self.serve(&first, &mut stream)).await;
        if let Err(error) = served {
            let node = stream.peer.node_id.0;
            tracing::debug!(node, %error, "closing a metadata quorum stream after an error");
            // The peer may have disconnected.
            let _ = stream.sender.send(error_response(error.to_string())).await;
        }
    }

    async fn serve(&self, first: &Message, stream: &mut PeerStream) -> Result<(), MessageError> {
        let open: StreamOpenHead = decode_head(first, first.kind)?;
        self.check_request(&stream.peer, &open.to).await?;
        if let Some((term, entry)) = open.acknowledged()? {
            let checked = self.check_acknowledged(term, entry).await;
            checked.map_err(|error| MessageError(error.to_string()))?;
        }
        self.check_leader(&stream.peer)?;
        match first.kind {
            kind::APPEND_STREAM => self.serve_appends(stream).await,
            kind::SNAPSHOT_STREAM => self.serve_snapshot(stream).await,
            other => Err(MessageError(format!("unknown message kind {other:#06x}"))),
        }
    }

    /// Checks that a request addresses this directory and comes from the only process of a node of this cluster.
    async fn check_request(&self, from: &Identity, to: &[u8]) -> Result<(), MessageError> {
        let to: DirectoryId = parse_directory(to)?;
        if to != self.own_directory() {
            return Err(MessageError(format!(
                "the request is for directory {}, which this node does not have",
                to.0
            )));
        }
        if from.cluster_id != Some(self.cluster_id) {
            return Err(MessageError("the sender has not joined this cluster".to_owned()));
        }
        self.check_only_process(from).await.map_err(|error| MessageError(error.to_string()))
    }

    fn check_leader(&self, from: &Identity) -> Result<(), MessageError> {
        if self.may_follow(from.node_id) { Ok(()) } else { Err(abstains()) }
    }

    fn check_sender(from: &Identity, vote: &Vote) -> Result<(), MessageError> {
        if vote.leader_id.voted_for == node_of(from.node_id) {
            return Ok(());
        }
        Err(MessageError("the vote names another node than the sender".to_owned()))
    }

    async fn handle_vote_request(
        &self,
        from: &Identity,
        request: &Message,
    ) -> Result<Message, MessageError> {
        let head: VoteRequestHead = decode_head(request, request.kind)?;
        self.check_request(from, &head.to).await?;
        let own = match head.leadership_transfer {
            true => self.raft.with_raft_state(|state| *state.vote_ref()).await.ok(),
            false => None,
        };
        let vote_request = head.request(own)?;
        Self::check_sender(from, &vote_request.vote)?;
        if !self.may_vote() {
            return Err(abstains());
        }
        let started = self.env.clock.monotonic().since(self.started);
        let is_transfer = vote_request.leadership_transfer_from.is_some();
        if self.had_leader && !is_transfer && started < self.lease_time {
            return Err(MessageError(
                "vote rejected: this node has restarted and waits for one leader lease".to_owned(),
            ));
        }

        let is_pre_vote = request.kind == kind::PRE_VOTE_REQUEST;
        let response = if is_pre_vote {
            self.raft.pre_vote(vote_request).await
        } else {
            self.raft.vote(vote_request).await
        };
        let mut response = response.map_err(|error| MessageError(error.to_string()))?;

        // Checked last, because the request can have waited in openraft for the sync that begins the pause.
        if is_pre_vote && self.store.election_pause().is_active(self.env.clock.monotonic()) {
            response.vote_granted = false;
        }
        Ok(encode_message(kind::VOTE_RESPONSE, &VoteResponseHead::new(&response)))
    }

    async fn handle_transfer(
        &self,
        from: &Identity,
        request: &Message,
    ) -> Result<Message, MessageError> {
        let head: TransferRequestHead = decode_head(request, kind::TRANSFER_REQUEST)?;
        self.check_request(from, &head.to).await?;
        let (vote, target, last) = head.parts()?;
        Self::check_sender(from, &vote)?;
        if target == node_of(self.node_id) && self.abstention.is_active() {
            return Err(abstains());
        }
        let transfer = TransferLeaderRequest::new(vote, target, last);
        let response = self.raft.handle_transfer_leader(transfer).await;
        let response = response.map_err(|error| MessageError(error.to_string()))?;
        let error = response.err().map(|error| error.to_string()).unwrap_or_default();
        Ok(encode_message(kind::TRANSFER_RESPONSE, &TransferResponseHead { error }))
    }

    /// Records the contact of a leader.
    fn record_leader_contact(&self, leader: &Identity, vote: &Vote) {
        let now = self.env.clock.monotonic();
        self.previous_leader.record_contact(leader.node_id, vote.leader_id.term, now);
        self.processes.record_contact(leader, now);
    }

    async fn serve_snapshot(&self, stream: &mut PeerStream) -> Result<(), MessageError> {
        let received = receive_snapshot(stream).await?;
        Self::check_sender(&stream.peer, &received.vote)?;
        self.record_leader_contact(&stream.peer, &received.vote);
        let meta = SnapshotMeta {
            last_log_id: received.meta.last_log_id,
            last_membership: received.meta.last_membership,
        };
        let snapshot = SnapshotOf::<TypeConfig, _> { meta, snapshot: received.image };
        let installed = self.raft.install_full_snapshot(received.vote, snapshot).await;
        let installed = installed.map_err(|error| MessageError(error.to_string()))?;
        let response =
            encode_message(kind::SNAPSHOT_RESPONSE, &SnapshotResponseHead::new(&installed.vote));
        // The leader may have disconnected; it then sends the snapshot again.
        let _ = stream.sender.send(response).await;
        Ok(())
    }

    async fn serve_appends(&self, stream: &mut PeerStream) -> Result<(), MessageError> {
        let mut pending: VecDeque<PendingAppend> = VecDeque::new();
        let mut entries_accepted = false;
        loop {
            let has_capacity = pending.len() < APPENDS_MAX;
            tokio::select! {
                biased;
                outcome = oldest_outcome(&mut pending), if !pending.is_empty() => {
                    let outcome = outcome.map_err(|error| MessageError(error.to_string()))?;
                    let Some(finished) = pending.pop_front() else { continue };
                    let succeeded = outcome.is_ok();
                    if !entries_accepted && succeeded && finished.last != finished.prev {
                        entries_accepted = true;
                        let leader = stream.peer.node_id.0;
                        tracing::info!(leader, "WalReceiver configured for metadata replication");
                    }
                    if succeeded && finished.catches_up && self.abstention.is_active() {
                        let ended = self.end_abstention().await;
                        ended.map_err(|error| MessageError(error.to_string()))?;
                    }
                    if finished.suppress_success && succeeded {
                        continue;
                    }
                    let response = AppendResponseHead::new(finished.number, &outcome);
                    if stream.sender.send(encode_message(kind::APPEND_RESPONSE, &response)).await.is_err() {
                        return Ok(());
                    }
                }
                arrived = stream.receiver.next(), if has_capacity => {
                    let Some(arrived) = arrived else { return Ok(()) };
                    let append = decode_append(&arrived)?;
                    Self::check_sender(&stream.peer, &append.request.vote)?;
                    self.check_leader(&stream.peer)?;
                    self.record_leader_contact(&stream.peer, &append.request.vote);
                    pending.push_back(self.begin_append(append));
                }
            }
        }
    }

    /// Passes an append to openraft, before any later one.
    fn begin_append(&self, append: NumberedAppend) -> PendingAppend {
        let NumberedAppend { number, suppress_success, request } = append;
        let prev = request.prev_log_id;
        let last = request.entries.last().map(|last| last.log_id).or(prev);
        // `prev` is at least what the leader counts as acknowledged.
        let term = request.vote.leader_id.term;
        let catches_up = self.abstention.is_active()
            && request
                .leader_commit
                .is_some_and(|id| id.leader_id.term == term && last >= Some(id));
        let raft = self.raft.clone();
        let mut outcome: AppendFuture = Box::pin(async move { raft.append_entries(request).await });
        // The first poll enqueues the request in openraft.
        let mut context = Context::from_waker(Waker::noop());
        let ready = match Future::poll(Pin::new(&mut outcome), &mut context) {
            Poll::Ready(outcome) => Some(outcome),
            Poll::Pending => None,
        };
        PendingAppend { number, suppress_success, catches_up, prev, last, outcome, ready }
    }
}

fn abstains() -> MessageError {
    MessageError("this node may have lost entries, and abstains until it has caught up".to_owned())
}

type Outcome = Result<AppendResult<TypeConfig>, RaftError<TypeConfig>>;
type AppendFuture = Pin<Box<dyn Future<Output = Outcome> + Send>>;

/// An append that openraft is processing.
struct PendingAppend {
    number: u64,
    /// A response is sent only for an error.
    suppress_success: bool,
    /// Whether its success ends the abstention of this node.
    catches_up: bool,
    /// The entry before the first one.
    prev: Option<LogId>,
    /// The last entry; the one before if the append has no entries.
    last: Option<LogId>,
    outcome: AppendFuture,
    /// The outcome, if the first poll returned one.
    ready: Option<Outcome>,
}

/// The outcome of the oldest append.
async fn oldest_outcome(pending: &mut VecDeque<PendingAppend>) -> Outcome {
    let Some(first) = pending.front_mut() else { return std::future::pending().await };
    match first.ready.take() {
        Some(outcome) => outcome,
        None => (&mut first.outcome).await,
    }
}
