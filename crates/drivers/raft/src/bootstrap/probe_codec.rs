//! Encoding of bootstrap probes: a request without content, and a response with the state of a
//! node.

use std::collections::BTreeSet;

use bytes::Bytes;
use chronik_peer::Message;
use chronik_types::{BrokerId, DirectoryId, Uuid};

use super::decision::{DirectoryState, ProbeResponse};
use crate::network::messages::{
    MessageError, decode_head, directory, encode_message, kind, parse_directory,
};

#[derive(Clone, PartialEq, prost::Message)]
struct ProbeResponseHead {
    #[prost(enumeration = "StateField", tag = "1")]
    state: i32,
    #[prost(bytes = "bytes", tag = "2")]
    cluster_id: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    directory: Bytes,
    #[prost(sint32, repeated, tag = "4")]
    voters: Vec<i32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
#[repr(i32)]
enum StateField {
    Empty = 0,
    Formatted = 1,
    Member = 2,
}

fn encode(
    directory_state: DirectoryState,
    own: DirectoryId,
    voters: &BTreeSet<BrokerId>,
) -> ProbeResponseHead {
    let (state, cluster_id) = match directory_state {
        DirectoryState::Empty => (StateField::Empty, None),
        DirectoryState::Formatted(id) => (StateField::Formatted, Some(id)),
        DirectoryState::Member(id) => (StateField::Member, Some(id)),
    };
    ProbeResponseHead {
        state: state.into(),
        cluster_id: cluster_id.map(|id| Bytes::copy_from_slice(&id.0)).unwrap_or_default(),
        directory: directory(own),
        voters: voters.iter().map(|voter| voter.0).collect(),
    }
}

/// A probe request.
pub(crate) fn probe_request() -> Message {
    Message::new(kind::PROBE_REQUEST, Vec::new())
}

/// A probe response.
pub(crate) fn probe_response(
    directory_state: DirectoryState,
    own: DirectoryId,
    voters: &BTreeSet<BrokerId>,
) -> Message {
    encode_message(kind::PROBE_RESPONSE, &encode(directory_state, own, voters))
}

/// Decodes a probe response.
pub(crate) fn decode_probe_response(response: &Message) -> Result<ProbeResponse, MessageError> {
    let response: ProbeResponseHead = decode_head(response, kind::PROBE_RESPONSE)?;
    let cluster = || {
        let bytes: [u8; 16] = (*response.cluster_id).try_into().ok()?;
        Some(Uuid(bytes))
    };
    let cluster =
        || cluster().ok_or_else(|| MessageError("a cluster id does not have 16 bytes".to_owned()));
    let directory_state = match StateField::try_from(response.state) {
        Ok(StateField::Empty) => DirectoryState::Empty,
        Ok(StateField::Formatted) => DirectoryState::Formatted(cluster()?),
        Ok(StateField::Member) => DirectoryState::Member(cluster()?),
        Err(_) => return Err(MessageError("unknown directory state".to_owned())),
    };
    Ok(ProbeResponse {
        directory_state,
        directory: parse_directory(&response.directory)?,
        voters: response.voters.into_iter().map(BrokerId).collect(),
    })
}
