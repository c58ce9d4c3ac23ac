//! Control messages between nodes: their encoding in each protocol version, and the calls in `detour`.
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
pub mod version_1;

use chronik_peer::Message;

use self::protobuf::Protobuf;
use self::version_1::Positional;

pub use chronik_protocol::node_messages::control as kind;

/// The head of a message is not a valid encoding of the expected type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed or unsupported message")]
pub struct DecodeError;

/// The content of a message.
pub trait Content: Protobuf + Positional {}

impl<T: Protobuf + Positional> Content for T {}

/// The head is a protobuf message with the content in this field.
const CONTENT_TAG: u32 = 1;

/// The message of this kind with `content`, in a protocol version.
pub fn encode(kind: u16, content: &impl Content, version: u32) -> Message {
    let mut head = Vec::new();
    match version {
        1 => content.encode(&mut head),
        _ => content.put_field(CONTENT_TAG, &mut head),
    }
    Message { version, ..Message::new(kind, head) }
}

/// The content of a request of this kind.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown field or variant.
pub fn decode_request<T: Content>(kind: u16, message: &Message) -> Result<T, DecodeError> {
    let content: T = decode_response(kind, message)?;
    // The encoding of known fields is unique, so another length means an unknown field.
    let is_whole = encode(kind, &content, message.version).head.len() == message.head.len();
    if is_whole { Ok(content) } else { Err(DecodeError) }
}

/// The content of a response of this kind.
///
/// # Errors
/// If the message is of another kind, malformed, or has an unknown variant.
pub fn decode_response<T: Content>(kind: u16, message: &Message) -> Result<T, DecodeError> {
    match message.version {
        _ if message.kind != kind => Err(DecodeError),
        1 => T::from_bytes(&message.head),
        _ => T::get_field(&message.head, CONTENT_TAG),
    }
}
