//! Messages between members of the metadata quorum: kinds `0x01xx` of the internal protocol.
//!
//! **Invariants**
//! - A protobuf tag is never reused. A missing or invalid field is an error, never a panic, and no
//!   memory is allocated for announced sizes.
//! - A request to a voter names its target directory, so that a node with a replaced disk can
//!   reject requests for its old directory.

use bytes::{Buf, Bytes};
use chronik_peer::Message;
use chronik_types::{DirectoryId, Uuid};
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest, VoteResponse};
use prost::Message as _;

use crate::entry_codec::MembershipBody;
use crate::proposal::Proposal;
use crate::type_config::{CommittedLeaderId, Entry, LogId, TypeConfig, Vote};

pub(crate) use chronik_protocol::node_messages::raft as kind;

/// Why a message from another node was rejected or could not be decoded.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct MessageError(pub String);

impl From<prost::DecodeError> for MessageError {
    fn from(error: prost::DecodeError) -> Self {
        Self(error.to_string())
    }
}

fn missing_field(what: &str) -> MessageError {
    MessageError(format!("message of the metadata quorum without {what}"))
}

/// Encodes a message with this head.
pub(crate) fn encode_message(kind: u16, head: &impl prost::Message) -> Message {
    Message::new(kind, head.encode_to_vec())
}

/// Decodes the head of a message of the expected kind. An error response is returned as its error.
pub(crate) fn decode_head<H: prost::Message + Default>(
    message: &Message,
    kind: u16,
) -> Result<H, MessageError> {
    if message.kind == kind::ERROR {
        return Err(MessageError(ErrorHead::decode(message.head.clone())?.message));
    }
    if message.kind != kind {
        return Err(MessageError(format!(
            "unexpected message kind {:#06x} instead of {kind:#06x}",
            message.kind
        )));
    }
    Ok(H::decode(message.head.clone())?)
}

/// Response to a rejected request.
pub(crate) fn error_response(message: impl Into<String>) -> Message {
    encode_message(kind::ERROR, &ErrorHead { message: message.into() })
}

#[derive(Clone, PartialEq, prost::Message)]
struct ErrorHead {
    #[prost(string, tag = "1")]
    message: String,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct VoteBody {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    node: u64,
    #[prost(bool, tag = "3")]
    committed: bool,
}

impl From<&Vote> for VoteBody {
    fn from(vote: &Vote) -> Self {
        let leader = vote.leader_id;
        Self { term: leader.term, node: leader.voted_for, committed: vote.committed }
    }
}

impl From<VoteBody> for Vote {
    fn from(body: VoteBody) -> Self {
        if body.committed {
            Self::new_committed(body.term, body.node)
        } else {
            Self::new(body.term, body.node)
        }
    }
}

fn vote(body: Option<VoteBody>) -> Result<Vote, MessageError> {
    let vote: Vote = body.ok_or_else(|| missing_field("a vote"))?.into();
    // A term is a leader epoch, and a node id is not negative: both fit.
    let fits = i32::try_from(vote.leader_id.term).is_ok()
        && i32::try_from(vote.leader_id.voted_for).is_ok();
    fits.then_some(vote)
        .ok_or_else(|| MessageError("the term or node id of a vote is out of range".to_owned()))
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct LogIdBody {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    index: u64,
}

impl From<&LogId> for LogIdBody {
    fn from(id: &LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl LogIdBody {
    fn log_id(self) -> Result<LogId, MessageError> {
        let fits = i32::try_from(self.term).is_ok() && i64::try_from(self.index).is_ok();
        let id = LogId { leader_id: CommittedLeaderId::from(self.term), index: self.index };
        fits.then_some(id)
            .ok_or_else(|| MessageError("the term or index of a log id is out of range".to_owned()))
    }
}

fn log_id(body: Option<LogIdBody>) -> Result<Option<LogId>, MessageError> {
    body.map(LogIdBody::log_id).transpose()
}

/// Request for a vote or a pre-vote.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct VoteRequestHead {
    #[prost(bytes = "bytes", tag = "1")]
    pub to: Bytes,
    #[prost(message, optional, tag = "2")]
    vote: Option<VoteBody>,
    #[prost(message, optional, tag = "3")]
    last_log_id: Option<LogIdBody>,
    #[prost(bool, tag = "4")]
    /// Whether the leader of the previous term has requested the election.
    pub leadership_transfer: bool,
}

impl VoteRequestHead {
    pub fn new(to: DirectoryId, request: &VoteRequest<TypeConfig>) -> Self {
        Self {
            to: directory(to),
            vote: Some((&request.vote).into()),
            last_log_id: request.last_log_id.as_ref().map(Into::into),
            leadership_transfer: request.leadership_transfer_from.is_some(),
        }
    }

    /// `own` is the vote of the receiver. A term has one leader, so the message need not name the author of a transfer.
    pub fn request(self, own: Option<Vote>) -> Result<VoteRequest<TypeConfig>, MessageError> {
        let mut request =
            VoteRequest::<TypeConfig>::new(vote(self.vote)?, log_id(self.last_log_id)?);
        let previous = request.vote.leader_id.term.checked_sub(1);
        request.leadership_transfer_from =
            own.filter(|own| self.leadership_transfer && Some(own.leader_id.term) == previous);
        Ok(request)
    }
}

/// Response to [`VoteRequestHead`].
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct VoteResponseHead {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteBody>,
    #[prost(message, optional, tag = "2")]
    last_log_id: Option<LogIdBody>,
    #[prost(bool, tag = "3")]
    granted: bool,
}

impl VoteResponseHead {
    pub fn new(response: &VoteResponse<TypeConfig>) -> Self {
        Self {
            vote: Some((&response.vote).into()),
            last_log_id: response.last_log_id.as_ref().map(Into::into),
            granted: response.vote_granted,
        }
    }

    pub fn response(self) -> Result<VoteResponse<TypeConfig>, MessageError> {
        let (vote, last) = (vote(self.vote)?, log_id(self.last_log_id)?);
        Ok(VoteResponse::new(vote, last, self.granted))
    }
}

/// Request to take over the leadership.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TransferRequestHead {
    #[prost(bytes = "bytes", tag = "1")]
    pub to: Bytes,
    #[prost(message, optional, tag = "2")]
    vote: Option<VoteBody>,
    #[prost(uint64, tag = "3")]
    pub target: u64,
    #[prost(message, optional, tag = "4")]
    last_log_id: Option<LogIdBody>,
}

impl TransferRequestHead {
    pub fn new(to: DirectoryId, vote: &Vote, target: u64, last: Option<&LogId>) -> Self {
        Self {
            to: directory(to),
            vote: Some(vote.into()),
            target,
            last_log_id: last.map(Into::into),
        }
    }

    pub fn parts(self) -> Result<(Vote, u64, Option<LogId>), MessageError> {
        Ok((vote(self.vote)?, self.target, log_id(self.last_log_id)?))
    }
}

/// Response to [`TransferRequestHead`].
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TransferResponseHead {
    /// Why the transfer was rejected; empty if it was accepted.
    #[prost(string, tag = "1")]
    pub error: String,
}

/// First message of an append or snapshot stream.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StreamOpenHead {
    #[prost(bytes = "bytes", tag = "1")]
    pub to: Bytes,
    /// The last entry that the target has acknowledged to the sender, and the term in which it did.
    #[prost(message, optional, tag = "2")]
    acknowledged: Option<LogIdBody>,
    #[prost(uint64, tag = "3")]
    term: u64,
}

/// The term of a leader, and an entry that a follower has acknowledged in it.
pub(crate) type Acknowledged = Option<(u64, LogId)>;

impl StreamOpenHead {
    pub fn new(to: DirectoryId, acknowledged: Acknowledged) -> Self {
        Self {
            to: directory(to),
            acknowledged: acknowledged.map(|(_, entry)| (&entry).into()),
            term: acknowledged.map_or(0, |(term, _)| term),
        }
    }

    pub fn acknowledged(&self) -> Result<Acknowledged, MessageError> {
        Ok(log_id(self.acknowledged)?.map(|entry| (self.term, entry)))
    }
}

/// Append request; a heartbeat has no entries. The payload contains the bytes of the entries.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct AppendRequestHead {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(message, optional, tag = "2")]
    vote: Option<VoteBody>,
    #[prost(message, optional, tag = "3")]
    prev: Option<LogIdBody>,
    #[prost(message, optional, tag = "4")]
    committed: Option<LogIdBody>,
    #[prost(message, repeated, tag = "5")]
    entries: Vec<EntryHead>,
    /// A response is sent only for an error.
    #[prost(bool, tag = "6")]
    suppress_success: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct EntryHead {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(enumeration = "EntryKind", tag = "2")]
    kind: i32,
    #[prost(uint32, tag = "3")]
    bytes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
#[repr(i32)]
enum EntryKind {
    Blank = 0,
    Changes = 1,
    Membership = 2,
}

/// Encodes an append request. With `suppress_success` the follower responds only to report an
/// error.
pub(crate) fn encode_append(
    number: u64,
    request: &AppendEntriesRequest<TypeConfig>,
    suppress_success: bool,
) -> Message {
    let mut payload = Vec::with_capacity(request.entries.len());
    let mut entries = Vec::with_capacity(request.entries.len());
    for entry in &request.entries {
        let (kind, bytes) = match &entry.payload {
            EntryPayload::Blank => (EntryKind::Blank, Bytes::new()),
            EntryPayload::Normal(proposal) => (EntryKind::Changes, proposal.encoded().clone()),
            EntryPayload::Membership(membership) => {
                let body = MembershipBody::from(membership).encode_to_vec();
                (EntryKind::Membership, body.into())
            }
        };
        entries.push(EntryHead {
            term: entry.log_id.leader_id.term,
            kind: kind.into(),
            // An entry fits in a batch, which is far below 4 GiB.
            bytes: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
        });
        if !bytes.is_empty() {
            payload.push(bytes);
        }
    }
    let head = AppendRequestHead {
        number,
        vote: Some((&request.vote).into()),
        prev: request.prev_log_id.as_ref().map(Into::into),
        committed: request.leader_commit.as_ref().map(Into::into),
        entries,
        suppress_success,
    };
    encode_message(kind::APPEND_REQUEST, &head).with_payload(payload)
}

/// A received append request.
#[derive(Debug)]
pub(crate) struct NumberedAppend {
    pub number: u64,
    /// A response is sent only for an error.
    pub suppress_success: bool,
    pub request: AppendEntriesRequest<TypeConfig>,
}

/// Decodes an append request.
///
/// # Errors
/// When it is inconsistent: openraft does not check the order of the entries.
pub(crate) fn decode_append(message: &Message) -> Result<NumberedAppend, MessageError> {
    let head: AppendRequestHead = decode_head(message, kind::APPEND_REQUEST)?;
    let (vote, prev) = (vote(head.vote)?, log_id(head.prev)?);
    let mut body = message.body();
    let mut entries = Vec::new();
    let mut last = prev;
    for entry in head.entries {
        let id = LogId {
            leader_id: CommittedLeaderId::from(entry.term),
            index: last.map_or(0, |last| last.index.saturating_add(1)),
        };
        if last.is_some_and(|last| last.leader_id > id.leader_id)
            || entry.term > vote.leader_id.term
        {
            return Err(MessageError(
                "the entries of an append request are out of order".to_owned(),
            ));
        }
        entries.push(Entry { log_id: id, payload: payload(entry, &mut body)? });
        last = Some(id);
    }
    if body.has_remaining() {
        return Err(MessageError("an append request has bytes after its last entry".to_owned()));
    }
    let leader_commit = log_id(head.committed)?;
    let request = AppendEntriesRequest { vote, prev_log_id: prev, entries, leader_commit };
    Ok(NumberedAppend { number: head.number, suppress_success: head.suppress_success, request })
}

fn payload(
    entry: EntryHead,
    body: &mut Bytes,
) -> Result<EntryPayload<Proposal, openraft::Membership<u64, crate::Member>>, MessageError> {
    let bytes = usize::try_from(entry.bytes).unwrap_or(usize::MAX);
    if bytes > body.len() {
        return Err(MessageError("an entry of an append request is truncated".to_owned()));
    }
    let bytes = body.split_to(bytes);
    match EntryKind::try_from(entry.kind) {
        Ok(EntryKind::Blank) => Ok(EntryPayload::Blank),
        // Copied, because an entry can stay in memory and must not keep the whole message alive.
        Ok(EntryKind::Changes) => {
            let own = Bytes::copy_from_slice(&bytes);
            Ok(EntryPayload::Normal(Proposal::from_encoded(own)))
        }
        Ok(EntryKind::Membership) => {
            let membership = MembershipBody::decode(bytes)?.try_into().map_err(MessageError)?;
            Ok(EntryPayload::Membership(membership))
        }
        Err(_) => Err(MessageError(format!("unknown entry type {}", entry.kind))),
    }
}

/// Response to an append request.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct AppendResponseHead {
    #[prost(uint64, tag = "1")]
    pub number: u64,
    #[prost(oneof = "AppendOutcomeBody", tags = "2, 3, 4")]
    outcome: Option<AppendOutcomeBody>,
}

#[derive(Clone, Copy, PartialEq, prost::Oneof)]
enum AppendOutcomeBody {
    #[prost(message, tag = "2")]
    Match(MatchBody),
    #[prost(message, tag = "3")]
    Conflict(LogIdBody),
    #[prost(message, tag = "4")]
    HigherVote(VoteBody),
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct MatchBody {
    #[prost(message, optional, tag = "1")]
    last: Option<LogIdBody>,
}

type AppendOutcome = openraft::raft::AppendResult<TypeConfig>;

impl AppendResponseHead {
    pub fn new(number: u64, outcome: &AppendOutcome) -> Self {
        let outcome = match outcome {
            Ok(last) => AppendOutcomeBody::Match(MatchBody { last: last.as_ref().map(Into::into) }),
            Err(AppendError::Conflict { log_id, hint: _ }) => {
                AppendOutcomeBody::Conflict(log_id.into())
            }
            Err(AppendError::HigherVote(vote)) => AppendOutcomeBody::HigherVote(vote.into()),
        };
        Self { number, outcome: Some(outcome) }
    }

    pub fn outcome(self) -> Result<AppendOutcome, MessageError> {
        Ok(match self.outcome.ok_or_else(|| missing_field("an outcome"))? {
            AppendOutcomeBody::Match(matching) => Ok(log_id(matching.last)?),
            AppendOutcomeBody::Conflict(id) => {
                Err(AppendError::Conflict { log_id: id.log_id()?, hint: None })
            }
            AppendOutcomeBody::HigherVote(body) => Err(AppendError::HigherVote(vote(Some(body))?)),
        })
    }
}

/// Last message of a snapshot: its metadata. The chunks before it contain the image.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SnapshotEndHead {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteBody>,
    #[prost(message, optional, tag = "2")]
    last: Option<LogIdBody>,
    #[prost(message, optional, tag = "3")]
    membership: Option<MembershipBody>,
    #[prost(message, optional, tag = "4")]
    membership_at: Option<LogIdBody>,
}

type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;

impl SnapshotEndHead {
    pub fn new(vote: &Vote, meta: &SnapshotMeta) -> Self {
        let membership = &meta.last_membership;
        Self {
            vote: Some(vote.into()),
            last: meta.last_log_id.as_ref().map(Into::into),
            membership: Some(membership.membership().into()),
            membership_at: membership.log_id().as_ref().map(Into::into),
        }
    }

    pub fn parts(self) -> Result<(Vote, SnapshotMeta), MessageError> {
        let vote = vote(self.vote)?;
        let last = log_id(self.last)?.ok_or_else(|| missing_field("the last log id"))?;
        if last.leader_id.term > vote.leader_id.term {
            return Err(MessageError(
                "a snapshot has a higher term than the vote of its sender".to_owned(),
            ));
        }
        let membership = self.membership.ok_or_else(|| missing_field("a membership"))?;
        let membership = membership.try_into().map_err(MessageError)?;
        let at = log_id(self.membership_at)?;
        let last_membership = crate::type_config::StoredMembership::new(at, membership);
        Ok((vote, SnapshotMeta { last_log_id: Some(last), last_membership }))
    }
}

/// Response to a snapshot.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct SnapshotResponseHead {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteBody>,
}

impl SnapshotResponseHead {
    pub fn new(vote: &Vote) -> Self {
        Self { vote: Some(vote.into()) }
    }

    pub fn vote(self) -> Result<Vote, MessageError> {
        vote(self.vote)
    }
}

/// Request to the leader to add the sender to the quorum.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JoinRequestHead {
    #[prost(bytes = "bytes", tag = "1")]
    pub directory: Bytes,
    #[prost(string, tag = "2")]
    pub endpoint: String,
    #[prost(bool, tag = "3")]
    pub promotable: bool,
    /// The log of the sender lists it as a member, so the request must not replace another directory.
    #[prost(bool, tag = "4")]
    pub is_member: bool,
    /// The directories that it can replace nevertheless.
    #[prost(bytes = "bytes", repeated, tag = "5")]
    pub given_up: Vec<Bytes>,
    /// The directories of all members in the log of the sender.
    #[prost(bytes = "bytes", repeated, tag = "6")]
    pub members: Vec<Bytes>,
    /// The address of the socket of a starting broker. The leader then checks whether `endpoint` leads to the sender.
    #[prost(string, tag = "7")]
    pub direct_endpoint: String,
}

/// Response to [`JoinRequestHead`].
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JoinResponseHead {
    /// The leader, if the receiver is not the leader but knows it.
    #[prost(int32, optional, tag = "1")]
    pub leader: Option<i32>,
    /// Endpoint of the leader.
    #[prost(string, tag = "2")]
    pub leader_endpoint: String,
    /// Why the request was rejected; empty if it was accepted.
    #[prost(string, tag = "3")]
    pub error: String,
    /// Whether the receiver abstains.
    #[prost(bool, tag = "4")]
    pub abstains: bool,
    /// The voters in the log of the receiver.
    #[prost(int32, repeated, tag = "5")]
    pub voters: Vec<i32>,
    /// Whether the directory of the receiver is none of them, as after the replacement of its disk.
    #[prost(bool, tag = "6")]
    pub is_no_voter: bool,
    /// Why the `endpoint` of the request does not lead to its sender; empty if it does, or was not checked.
    #[prost(string, tag = "7")]
    pub connect_error: String,
    /// The `direct_endpoint` of the request, if the leader has stored it instead.
    #[prost(string, tag = "8")]
    pub direct_endpoint: String,
    /// Whether another process runs with the directory of the sender, which must then end.
    #[prost(bool, tag = "9")]
    pub is_duplicate: bool,
}

/// Encodes a directory id.
pub(crate) fn directory(id: DirectoryId) -> Bytes {
    Bytes::copy_from_slice(&id.0.0)
}

/// Decodes a directory id.
pub(crate) fn parse_directory(bytes: &[u8]) -> Result<DirectoryId, MessageError> {
    let bytes: [u8; 16] = bytes
        .try_into()
        .map_err(|_| MessageError("a directory id does not have 16 bytes".to_owned()))?;
    Ok(DirectoryId(Uuid(bytes)))
}
