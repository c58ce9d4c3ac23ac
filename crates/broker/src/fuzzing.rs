//! Entry points for fuzzing the private decoders of this crate.

use chronik_peer::Message;

use crate::control::decode_request;
use crate::controller::forwarding;
use crate::transaction::messages::{AddPartitions, WriteMarkers};

/// Decodes a forwarded controller request or its response.
pub fn forwarded(message: &Message) {
    let _ = forwarding::decode_request(message).is_ok();
    let _ = forwarding::decode_outcome(message);
}

/// Decodes a message between a partition leader and a transaction coordinator.
pub fn transaction(message: &Message) {
    let _ = decode_request::<AddPartitions>(message.kind, message).is_ok();
    let _ = decode_request::<WriteMarkers>(message.kind, message).is_ok();
}
