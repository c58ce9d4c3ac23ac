//! Relayed requests: other nodes relay them to this node because it leads the metadata quorum.

use std::sync::Arc;

use bytes::Bytes;
use chronik_core::controller::quorum_relay::{RelayedRequest, encode, encode_response};
use chronik_peer::Message;
use chronik_protocol::api::ApiKey;
use chronik_protocol::codec::{Decode, Reader};

use crate::Broker;
use crate::api::cluster::{describe_quorum, raft_voters};

/// Handles a relayed request if this node still leads the quorum.
pub(crate) async fn handle(broker: &Arc<Broker>, message: &Message) -> Message {
    let response = match RelayedRequest::decode(message) {
        Some(request) if broker.leads_quorum() => serve(broker, &request).await,
        _ => None,
    };
    encode_response(response)
}

async fn serve(broker: &Arc<Broker>, request: &RelayedRequest) -> Option<Bytes> {
    let RelayedRequest { api_key, version, body } = request;
    match api_key {
        ApiKey::AddRaftVoter => {
            let request = decode(body, *version)?;
            encode(&raft_voters::add_as_leader(broker, request).await, *version)
        }
        ApiKey::RemoveRaftVoter => {
            let request = decode(body, *version)?;
            encode(&raft_voters::remove_as_leader(broker, request).await, *version)
        }
        ApiKey::DescribeQuorum => {
            let request = decode(body, *version)?;
            encode(&describe_quorum::describe_local(broker, *version, request), *version)
        }
        _ => None,
    }
}

fn decode<'b, M: Decode<'b>>(body: &'b [u8], version: i16) -> Option<M> {
    M::decode(&mut Reader::new(body), version).ok()
}
