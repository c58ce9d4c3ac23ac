//! Control messages between nodes: their encoding, and the calls in `detour`.
//!
//! **Invariants**
//! - A request with an unknown field or variant is rejected, never handled in part. A sender
//!   therefore sets a new field of a request only if the protocol version of the connection has it.
//! - Unknown fields of a response are ignored.
//! - A response has the protocol version of its request.
//!
//! **Not here:** the kinds of messages (`chronik_protocol::node_messages`), their meaning (their
//! users), connections (`chronik-peer`).

pub mod detour;
pub mod feature_requests;
pub mod protobuf;
mod schema;

use chronik_peer::Message;

pub use self::protobuf::Protobuf;

pub use chronik_protocol::node_messages::control as kind;

/// The head of a message is not a valid encoding of the expected type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed or unsupported message")]
pub struct DecodeError;

/// The head is a protobuf message with the content in this field.
const CONTENT_TAG: u32 = 1;

/// The message of this kind with `content`, in a protocol version.
pub fn encode(kind: u16, content: &impl Protobuf, version: u32) -> Message {
    let mut head = Vec::new();
    content.put_field(CONTENT_TAG, &mut head);
    Message { version, ..Message::new(kind, head) }
}

/// The content of a request of this kind.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown field or variant.
pub fn decode_request<T: Protobuf>(kind: u16, message: &Message) -> Result<T, DecodeError> {
    let content: T = decode_response(kind, message)?;
    // The encoding of known fields is unique, so another length means an unknown field.
    let is_whole = encode(kind, &content, message.version).head.len() == message.head.len();
    if is_whole { Ok(content) } else { Err(DecodeError) }
}

/// The content of a response of this kind.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown variant.
pub fn decode_response<T: Protobuf>(kind: u16, message: &Message) -> Result<T, DecodeError> {
    if message.kind != kind {
        return Err(DecodeError);
    }
    T::get_field(&message.head, CONTENT_TAG)
}
