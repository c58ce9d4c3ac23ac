//! Quorum relay: forwards Kafka requests about the members and replicas of the metadata quorum to its
//! leader, because no other node can serve them. Requests and responses stay encoded.
//!
//! **Invariants**
//! - A request is relayed once; the receiver never relays it again.
//! - A request that was not carried out is retried at the current leader. A request that may have been
//!   carried out is not retried.
//!
//! **Not here:** serving a relayed request (`api::cluster::relayed_requests`).

use std::time::Duration;

use bytes::Bytes;
use chronik_peer::{CallError, Channel, Message};
use chronik_protocol::api::ApiKey;
use chronik_protocol::codec::{Encode, EncodeError, Writer};
use chronik_types::Monotonic;
use prost::Message as _;

use crate::control::kind::{RELAY, RELAYED};
use crate::controller::ControllerHandle;

/// The maximum wait for a leadership change before a request is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The head of a relayed request; its body is the payload.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
struct RelayHead {
    /// The Kafka API key.
    #[prost(int32, tag = "1")]
    api_key: i32,
    #[prost(int32, tag = "2")]
    version: i32,
}

/// The head of the response to a relayed request.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
struct RelayedHead {
    /// Whether the receiver is the leader and has served the request; its response is the payload.
    #[prost(bool, tag = "1")]
    served: bool,
}

/// The response to a request that the leader of the quorum serves.
pub enum QuorumResponse<M> {
    /// The response of this node: it is the leader, or no leader has responded.
    Local(M),
    /// The encoded response of the leader.
    Relayed(Bytes),
}

impl<M: Encode> Encode for QuorumResponse<M> {
    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        match self {
            Self::Local(message) => message.encode(w, version),
            Self::Relayed(body) => {
                w.put(body);
                Ok(())
            }
        }
    }
}

/// A request that another node has relayed.
pub struct RelayedRequest {
    pub api_key: ApiKey,
    pub version: i16,
    pub body: Bytes,
}

impl RelayedRequest {
    /// Decodes a relayed request; `None` if this node does not support it.
    pub fn decode(message: &Message) -> Option<Self> {
        let head = RelayHead::decode(message.head.clone()).ok()?;
        let api_key = ApiKey::from_i16(head.api_key.try_into().ok()?)?;
        let version = head.version.try_into().ok()?;
        let body = message.body();
        api_key.api().supports(version).then_some(Self { api_key, version, body })
    }
}

/// The encoding of a request or response; `None` if `version` does not support it.
pub fn encode(message: &impl Encode, version: i16) -> Option<Bytes> {
    let mut w = Writer::new();
    message.encode(&mut w, version).ok()?;
    Some(w.finish().concat().freeze())
}

/// The message with the response to a relayed request; `None` if it was not served.
pub fn encode_response(response: Option<Bytes>) -> Message {
    let head = RelayedHead { served: response.is_some() };
    Message::new(RELAYED, head.encode_to_vec()).with_payload(response.into_iter().collect())
}

fn is_served(message: &Message) -> bool {
    let head = RelayedHead::decode(message.head.clone());
    message.kind == RELAYED && head.is_ok_and(|head| head.served)
}

impl ControllerHandle {
    /// Relays a request to the leader of the quorum, which is another node, and returns the encoded
    /// response. Returns `None` if there is no response by `deadline`; the request may have been carried
    /// out.
    pub async fn relay_to_quorum_leader(
        &self,
        (api_key, version): (ApiKey, i16),
        request: &impl Encode,
        deadline: Monotonic,
    ) -> Option<Bytes> {
        let (metadata, peers) = (self.metadata(), self.peers());
        let body = encode(request, version)?;
        let head = RelayHead { api_key: api_key.code().into(), version: version.into() };
        let response = async {
            loop {
                let seen = metadata.leadership();
                if let Some(leader) = seen.leader.filter(|_| !metadata.leads(seen)) {
                    let message = Message::new(RELAY, head.encode_to_vec());
                    let message = message.with_payload(vec![body.clone()]);
                    match peers.call(leader, Channel::Control, message, deadline).await {
                        Ok(response) if is_served(&response) => return Some(response.body()),
                        Err(CallError::Unknown(_)) => return None,
                        Ok(_) | Err(_) => {}
                    }
                }
                let changed = metadata.leadership_changed(seen);
                if let Ok(now) = tokio::time::timeout(RETRY_BACKOFF, changed).await
                    && now == seen
                {
                    // The quorum has stopped on this node.
                    return None;
                }
            }
        };
        tokio::time::timeout(self.time_until(deadline), response).await.unwrap_or(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_match_their_golden_file() {
        let request = RelayHead { api_key: 55, version: 2 }.encode_to_vec();
        chronik_golden::check("messages/relay-1", "RELAY", &request);
        let response = encode_response(Some(Bytes::new()));
        chronik_golden::check("messages/relay-1", "RELAYED", &response.head);
    }
}
