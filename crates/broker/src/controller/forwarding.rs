//! Forwarding of controller requests between nodes: the messages and their encoding.
//!
//! **Invariants**
//! - A request with an unknown field or variant is rejected, never handled in part.
//! - The outcome distinguishes requests that were carried out, were not carried out, or may have been
//!   carried out.
//!
//! **Not here:** the encoding of requests and responses (`chronik_controller::Codec`); routing and
//! retries (`client`); connections (`chronik-peer`).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{Codec, DecodeError, Request, Response, impl_codec};
use chronik_metadata::MetadataImage;
use chronik_peer::Message;
use chronik_types::Offset;

/// The kind of a message with a forwarded request.
pub(crate) const FORWARD: u16 = 0x0201;
/// The kind of a message with the outcome of a forwarded request.
const FORWARDED: u16 = 0x0202;

/// The outcome of a request on the node that received it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ForwardOutcome {
    /// The controller has responded.
    Completed {
        /// Its response.
        response: Response,
        /// The committed image up to this offset includes the change.
        visible_at: Offset,
    },
    /// Not carried out: the node is not the active controller.
    NotController,
    /// It is unknown whether the request was carried out.
    Unknown,
    /// Not carried out: the node does not support the request.
    Unsupported,
    /// Not carried out: the access control entries have changed since the request was authorized.
    RightsChanged,
}
impl_codec!(enum ForwardOutcome {
    1 = Completed { response, visible_at },
    2 = NotController,
    3 = Unknown,
    4 = Unsupported,
    5 = RightsChanged,
});

/// A request to the controller, with the fingerprint of the access control entries that allowed it. It is `None` for
/// requests of nodes and super users.
#[derive(Clone, Debug)]
pub(crate) struct AuthorizedRequest {
    pub request: Request,
    pub acls: Option<u64>,
    /// The author of the change; `None` for requests of nodes. It grants no rights.
    pub principal: Option<Arc<str>>,
}

impl AuthorizedRequest {
    /// Whether these are still the entries of the cluster. Otherwise, the rights of the client may have been revoked.
    pub fn is_current(&self, image: &MetadataImage) -> bool {
        self.acls.is_none_or(|acls| acls == image.acls().fingerprint())
    }
}

/// The message that forwards a request; the receiver has `timeout` to respond.
pub(crate) fn encode_request(authorized: &AuthorizedRequest, timeout: Duration) -> Message {
    let mut head = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX).to_bytes();
    authorized.acls.encode(&mut head);
    authorized.request.encode(&mut head);
    // Nodes that do not record authors ignore the payload.
    let principal = authorized.principal.iter().map(|name| Bytes::copy_from_slice(name.as_bytes()));
    Message::new(FORWARD, head).with_payload(principal.collect())
}

/// Decodes a forwarded request and its timeout.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown field or variant.
pub(crate) fn decode_request(
    message: &Message,
) -> Result<(AuthorizedRequest, Duration), DecodeError> {
    if message.kind != FORWARD {
        return Err(DecodeError);
    }
    let (timeout_ms, (acls, request)) = Codec::from_bytes(&message.head)?;
    let payload = message.body();
    let name = str::from_utf8(&payload).map_err(|_| DecodeError)?;
    let principal = (!name.is_empty()).then(|| Arc::from(name));
    Ok((AuthorizedRequest { request, acls, principal }, Duration::from_millis(timeout_ms)))
}

/// The message with the outcome of a forwarded request.
pub(crate) fn encode_outcome(outcome: &ForwardOutcome) -> Message {
    Message::new(FORWARDED, outcome.to_bytes())
}

/// Decodes an outcome. It is unknown if the message is malformed, because the request may have been
/// carried out.
pub(crate) fn decode_outcome(message: &Message) -> ForwardOutcome {
    let outcome = (message.kind == FORWARDED).then(|| Codec::from_bytes(&message.head));
    outcome.and_then(Result::ok).unwrap_or(ForwardOutcome::Unknown)
}

#[cfg(test)]
pub(crate) mod tests;
