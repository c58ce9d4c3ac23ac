//! Frames of connections that require a login: which of them are requests, and which are not allowed.

use chronik_net::Connection;
use chronik_protocol::api::ApiKey;
use chronik_protocol::header::RequestPrefix;
use chronik_security::sasl::{FrameKind, RequestKind};
use chronik_types::Monotonic;

/// The kind of a frame. Connections without login accept only requests.
pub(crate) fn classify(connection: &Connection, frame: &[u8], now: Monotonic) -> FrameKind {
    if !connection.listener.sasl {
        return FrameKind::Request;
    }
    let api = RequestPrefix::parse(frame).ok().and_then(|prefix| ApiKey::from_i16(prefix.api_key));
    let request = match api {
        Some(ApiKey::ApiVersions) => RequestKind::ApiVersions,
        Some(ApiKey::SaslHandshake) => RequestKind::SaslHandshake,
        Some(ApiKey::SaslAuthenticate) => RequestKind::SaslAuthenticate,
        _ => RequestKind::Other,
    };
    connection.login.lock().classify(request, now)
}
