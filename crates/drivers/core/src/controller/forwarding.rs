//! Forwarding of controller requests between nodes: the messages.
//!
//! **Invariant:** the outcome distinguishes requests that were carried out, were not carried out, or may
//! have been carried out.
//!
//! **Not here:** their encoding (`control`); routing and retries (`client`); connections (`chronik-peer`).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{Request, Response};
use chronik_metadata::MetadataImage;
use chronik_peer::Message;
use chronik_types::Offset;

use crate::control::{self, DecodeError, kind};

/// The content of a message with a forwarded request. Its payload is the principal.
#[derive(Clone, Debug)]
pub struct ForwardedRequest {
    /// The time that the receiver has to respond.
    pub timeout_ms: u64,
    /// See [`AuthorizedRequest`].
    pub acls: Option<u64>,
    pub request: Request,
}

/// The outcome of a request on the node that received it.
#[derive(Clone, Debug, PartialEq)]
pub enum ForwardOutcome {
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

/// A request to the controller, with the fingerprint of the entries and roles that allowed it. It is `None` for
/// requests of nodes and super users.
#[derive(Clone, Debug)]
pub struct AuthorizedRequest {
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

/// The content and the payload of the message that forwards a request.
pub fn forward(
    authorized: &AuthorizedRequest,
    timeout: Duration,
) -> (ForwardedRequest, Option<Bytes>) {
    let AuthorizedRequest { request, acls, principal } = authorized.clone();
    let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    let payload = principal.map(|name| Bytes::copy_from_slice(name.as_bytes()));
    (ForwardedRequest { timeout_ms, acls, request }, payload)
}

/// Decodes a forwarded request and its timeout.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown field or variant.
pub fn decode_request(message: &Message) -> Result<(AuthorizedRequest, Duration), DecodeError> {
    let ForwardedRequest { timeout_ms, acls, request } =
        control::decode_request(kind::FORWARD, message)?;
    let payload = message.body();
    let name = str::from_utf8(&payload).map_err(|_| DecodeError)?;
    let principal = (!name.is_empty()).then(|| Arc::from(name));
    Ok((AuthorizedRequest { request, acls, principal }, Duration::from_millis(timeout_ms)))
}

/// Decodes an outcome. It is unknown if the message is malformed, because the request may have been
/// carried out.
pub fn decode_outcome(message: &Message) -> ForwardOutcome {
    control::decode_response(kind::FORWARDED, message).unwrap_or(ForwardOutcome::Unknown)
}
