//! Encoding of a Raft entry as a record batch with one record.
//!
//! The value of the record is a protobuf message with exactly one payload: blank, changes (an
//! encoded `MetadataBatch`) or membership. An unknown payload or field stops the node,
//! because skipping an entry would make its image diverge from the others. Each entry also stores
//! the end of the committed log at the time of writing, which a restart reads back.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Bytes, BytesMut};
use chronik_protocol::batch::{self, BatchBuilder, BuildError};
use chronik_types::{BrokerId, DirectoryId, LeaderEpoch, Offset, Timestamp, Uuid, newer_content};
use openraft::{EntryPayload, Membership};
use prost::Message;

use crate::proposal::Proposal;
use crate::type_config::{Entry, Member, broker_of, log_id, node_of};

/// An entry on disk that this version cannot read.
#[derive(Debug, thiserror::Error)]
#[error("cannot decode the metadata log entry at offset {offset}: {reason}")]
pub struct EntryError {
    offset: Offset,
    reason: String,
}

#[derive(Clone, PartialEq, Message)]
struct EntryBody {
    #[prost(oneof = "PayloadBody", tags = "1, 2, 3")]
    kind: Option<PayloadBody>,
    /// End of the committed log, as known when the entry was written.
    #[prost(int64, tag = "4")]
    committed_end: i64,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum PayloadBody {
    #[prost(message, tag = "1")]
    Blank(Blank),
    #[prost(bytes = "bytes", tag = "2")]
    Changes(Bytes),
    #[prost(message, tag = "3")]
    Membership(MembershipBody),
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Blank {}

/// Encoding of a membership: the joint voter sets, and the members.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct MembershipBody {
    #[prost(message, repeated, tag = "1")]
    configs: Vec<VoterSet>,
    #[prost(message, repeated, tag = "2")]
    members: Vec<MemberBody>,
}

#[derive(Clone, PartialEq, Message)]
struct VoterSet {
    #[prost(int32, repeated, tag = "1")]
    voters: Vec<i32>,
}

#[derive(Clone, PartialEq, Message)]
struct MemberBody {
    #[prost(int32, tag = "1")]
    node_id: i32,
    #[prost(bytes = "bytes", tag = "2")]
    directory: Bytes,
    #[prost(string, tag = "3")]
    endpoint: String,
    #[prost(bool, tag = "4")]
    promotable: bool,
}

impl From<&Membership<u64, Member>> for MembershipBody {
    fn from(membership: &Membership<u64, Member>) -> Self {
        let configs = membership.get_joint_config().iter();
        let voters = |ids: &BTreeSet<u64>| ids.iter().map(|&id| broker_of(id).0).collect();
        Self {
            configs: configs.map(|ids| VoterSet { voters: voters(ids) }).collect(),
            members: membership
                .nodes()
                .map(|(&node_id, member)| MemberBody {
                    node_id: broker_of(node_id).0,
                    directory: Bytes::copy_from_slice(&member.directory.0.0),
                    endpoint: member.endpoint.clone(),
                    promotable: member.promotable,
                })
                .collect(),
        }
    }
}

impl TryFrom<MembershipBody> for Membership<u64, Member> {
    type Error = String;

    fn try_from(body: MembershipBody) -> Result<Self, String> {
        let mut nodes = BTreeMap::new();
        for member in body.members {
            let directory = <[u8; 16]>::try_from(&*member.directory)
                .map_err(|_| "a directory id does not have 16 bytes".to_owned())?;
            let directory = DirectoryId(Uuid(directory));
            let node = node_of(BrokerId(member.node_id));
            let (endpoint, promotable) = (member.endpoint, member.promotable);
            nodes.insert(node, Member { directory, endpoint, promotable });
        }
        let voters = |config: VoterSet| {
            config.voters.into_iter().map(|id| node_of(BrokerId(id))).collect::<BTreeSet<u64>>()
        };
        let configs: Vec<_> = body.configs.into_iter().map(voters).collect();
        Self::new(configs, nodes).map_err(|e| e.to_string())
    }
}

/// Encodes `entry` as a batch with its offset and epoch.
///
/// # Errors
/// When the entry is larger than a batch can be.
pub(crate) fn encode(
    entry: &Entry,
    epoch: LeaderEpoch,
    offset: Offset,
    now: Timestamp,
    committed_end: Offset,
) -> Result<BytesMut, BuildError> {
    let kind = match &entry.payload {
        EntryPayload::Blank => PayloadBody::Blank(Blank {}),
        EntryPayload::Normal(proposal) => PayloadBody::Changes(proposal.encoded().clone()),
        EntryPayload::Membership(membership) => PayloadBody::Membership(membership.into()),
    };
    let value = EntryBody { kind: Some(kind), committed_end: committed_end.0 }.encode_to_vec();
    let mut builder = BatchBuilder::new().base_offset(offset).leader_epoch(epoch);
    builder.append(now, None, Some(&value), &[])?;
    builder.build()
}

/// An entry read from the log, with the end of the committed log stored in it.
pub(crate) struct StoredEntry {
    pub entry: Entry,
    pub committed_end: Offset,
    /// The time at which this node appended the entry.
    pub time: Timestamp,
}

/// Decodes the entries in `chunk`, which holds whole batches.
pub(crate) fn decode(chunk: &Bytes) -> Result<Vec<StoredEntry>, EntryError> {
    let mut entries = Vec::new();
    for item in batch::batches(chunk) {
        let error = |offset, reason: String| EntryError { offset, reason };
        let (header, bytes) = item.map_err(|e| error(Offset::UNKNOWN, e.to_string()))?;
        let offset = header.base_offset;
        let records =
            batch::records(bytes, bytes.len()).map_err(|e| error(offset, e.to_string()))?;
        let record = records
            .iter()
            .next()
            .ok_or_else(|| error(offset, "the batch has no record".to_owned()))?
            .map_err(|e| error(offset, e.to_string()))?;
        let value =
            record.value.ok_or_else(|| error(offset, "the record has no value".to_owned()))?;
        let body = EntryBody::decode(value).map_err(|e| error(offset, e.to_string()))?;
        // The encoding of known fields is unique, and the log has verified the checksum.
        if body.encoded_len() != value.len() {
            return Err(error(offset, newer_content("the entry", "type or fields")));
        }
        let committed_end = Offset(body.committed_end);
        let payload = payload(body).map_err(|reason| error(offset, reason))?;
        let entry = Entry { log_id: log_id(header.leader_epoch, offset), payload };
        entries.push(StoredEntry { entry, committed_end, time: Timestamp(header.max_timestamp) });
    }
    Ok(entries)
}

fn payload(body: EntryBody) -> Result<EntryPayload<Proposal, Membership<u64, Member>>, String> {
    match body.kind {
        Some(PayloadBody::Blank(_)) => Ok(EntryPayload::Blank),
        Some(PayloadBody::Changes(bytes)) => {
            Ok(EntryPayload::Normal(Proposal::from_encoded(bytes)))
        }
        Some(PayloadBody::Membership(body)) => Ok(EntryPayload::Membership(body.try_into()?)),
        None => Err("the entry has no type".into()),
    }
}
