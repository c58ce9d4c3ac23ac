//! Messages between nodes, and the channels that carry them.

use bytes::Bytes;

use crate::VERSIONS;

/// Type of the connections between two nodes. Each channel has its own connections, so that urgent
/// messages never wait for bulk data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Channel {
    /// Votes, appends and snapshots of the metadata log.
    Raft,
    /// Requests to the active controller.
    Control,
    /// Replication of new records.
    Live,
    /// Replication of the records that a follower missed.
    CatchUp,
    /// Requests of the users of HTTP listeners, from protocol version 13 on.
    Callers,
}

impl Channel {
    /// All channels.
    pub const ALL: [Self; 5] =
        [Self::Raft, Self::Control, Self::Live, Self::CatchUp, Self::Callers];

    pub(crate) fn from_code(number: u32) -> Option<Self> {
        Self::ALL.into_iter().find(|channel| channel.code() == number)
    }

    pub(crate) fn code(self) -> u32 {
        match self {
            Self::Raft => 1,
            Self::Control => 2,
            Self::Live => 3,
            Self::CatchUp => 4,
            Self::Callers => 5,
        }
    }
}

/// One message. Its meaning is defined by its user; `chronik_protocol::node_messages` lists the kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The message type.
    pub kind: u16,
    /// The protocol version of its connection, which determines the encoding of the head.
    pub version: u32,
    /// An encoded protobuf message.
    pub head: Bytes,
    /// Raw bytes, written without a copy. A received payload has one part, or none if it is empty.
    pub payload: Vec<Bytes>,
}

impl Message {
    /// Creates a message without a payload, in the newest protocol version.
    #[must_use]
    pub fn new(kind: u16, head: impl Into<Bytes>) -> Self {
        Self { kind, version: VERSIONS.max, head: head.into(), payload: Vec::new() }
    }

    /// Sets the payload.
    #[must_use]
    pub fn with_payload(self, payload: Vec<Bytes>) -> Self {
        Self { payload, ..self }
    }

    /// The payload of a received message.
    #[must_use]
    pub fn body(&self) -> Bytes {
        self.payload.first().cloned().unwrap_or_default()
    }

    /// Size of head and payload in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.payload.iter().fold(self.head.len(), |sum, piece| sum.saturating_add(piece.len()))
    }
}
