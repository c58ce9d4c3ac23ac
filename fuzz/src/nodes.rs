//! Fuzz target for messages between nodes: handshakes, frames, forwarded requests, transactions, replication, Raft
//! entries.

use bytes::Bytes;
use chronik_peer::Message;
use chronik_replication::{ToFollower, ToLeader};

use crate::take;

/// Decodes the input as a stream of frames and as a message whose kind the input selects.
pub fn peers(mut data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    chronik_peer::fuzzing::hello(&bytes);
    chronik_peer::fuzzing::frames(&bytes);
    chronik_raft::fuzzing::entries(&bytes);
    let kind = u16::from_be_bytes([take(&mut data), take(&mut data)]);
    let head = usize::from(take(&mut data)) << 1;
    let (head, payload) = data.split_at(head.min(data.len()));
    let payload = Bytes::copy_from_slice(payload);
    let _ = ToLeader::decode(kind, head);
    if let Ok(ToFollower::Data(data)) = ToFollower::decode(kind, head) {
        let _ = data.split(payload.clone());
    }
    let message = Message::new(kind, Bytes::copy_from_slice(head)).with_payload(vec![payload]);
    for version in chronik_peer::VERSIONS.min..=chronik_peer::VERSIONS.max {
        let message = Message { version, ..message.clone() };
        chronik_broker::fuzzing::forwarded(&message);
        chronik_broker::fuzzing::transaction(&message);
    }
}
