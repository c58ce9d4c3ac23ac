//! Conversion between replication messages and the messages of a peer stream.

use bytes::Bytes;
use chronik_peer::Message;
use chronik_replication::{DecodeError, ToFollower, ToLeader};

pub(crate) fn to_leader(message: &ToLeader) -> Message {
    let (kind, head) = message.encode();
    Message::new(kind as u16, head)
}

/// `payload` contains the records of a data message.
pub(crate) fn to_follower(message: &ToFollower, payload: Vec<Bytes>) -> Message {
    let (kind, head) = message.encode();
    Message::new(kind as u16, head).with_payload(payload)
}

/// # Errors
/// When the message is malformed. The caller must close the stream.
pub(crate) fn from_follower(message: &Message) -> Result<ToLeader, DecodeError> {
    ToLeader::decode(message.kind, &message.head)
}

/// # Errors
/// As [`from_follower`].
pub(crate) fn from_leader(message: &Message) -> Result<ToFollower, DecodeError> {
    ToFollower::decode(message.kind, &message.head)
}
