//! Entry points for fuzzing the private decoders of this crate.

use chronik_coordinator_runtime::transaction::messages::{AddPartitions, WriteMarkers};
use chronik_core::control::decode_request;
use chronik_core::controller::forwarding;
use chronik_peer::Message;

/// Decodes a forwarded controller request or its response.
pub fn forwarded(message: &Message) {
    chronik_features::controller_requests::register();
    let _ = forwarding::decode_request(message).is_ok();
    let _ = forwarding::decode_outcome(message);
}

/// Decodes a message between a partition leader and a transaction coordinator.
pub fn transaction(message: &Message) {
    let _ = decode_request::<AddPartitions>(message.kind, message).is_ok();
    let _ = decode_request::<WriteMarkers>(message.kind, message).is_ok();
}
