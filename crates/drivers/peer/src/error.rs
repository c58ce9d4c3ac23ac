//! Errors of calls, streams and handshakes.

use std::fmt;

use crate::Message;

/// Why a call has no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The peer has not processed the request and will not process it.
    #[error("request not sent: {0}")]
    NotSent(String),
    /// The peer may have processed the request.
    #[error("request sent, but its outcome is unknown: {0}")]
    Unknown(String),
    /// One of the two nodes rejected the handshake; the request was not sent.
    #[error(transparent)]
    Rejected(#[from] HandshakeRejection),
}

/// Why a stream could not be opened. The service of the peer has not received the first message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The connection could not be established.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    /// See [`CallError::Rejected`].
    #[error(transparent)]
    Rejected(#[from] HandshakeRejection),
}

/// A rejected handshake.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("handshake rejected ({code}): {text}")]
pub struct HandshakeRejection {
    /// The reason.
    pub code: RejectionCode,
    /// Details for the log.
    pub text: String,
}

impl HandshakeRejection {
    /// Creates a rejection by the service.
    #[must_use]
    pub fn not_admitted(text: impl Into<String>) -> Self {
        Self::new(RejectionCode::NotAdmitted, text)
    }

    /// Creates the rejection of a directory that an operator has declared lost.
    #[must_use]
    pub fn declared_lost(text: impl Into<String>) -> Self {
        Self::new(RejectionCode::DeclaredLost, text)
    }

    pub(crate) fn new(code: RejectionCode, text: impl Into<String>) -> Self {
        Self { code, text: text.into() }
    }
}

macro_rules! rejection_codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal $text:literal,)+) => {
        /// Why a handshake was rejected.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum RejectionCode {
            $($(#[$doc])* $name,)+
            /// A reason that this version does not know.
            Other(u32),
        }

        impl RejectionCode {
            pub(crate) fn code(self) -> u32 {
                match self {
                    $(Self::$name => $number,)+
                    Self::Other(number) => number,
                }
            }

            pub(crate) fn from_code(number: u32) -> Self {
                match number {
                    $($number => Self::$name,)+
                    other => Self::Other(other),
                }
            }
        }

        impl fmt::Display for RejectionCode {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$name => f.write_str($text),)+
                    Self::Other(number) => write!(f, "code {number}"),
                }
            }
        }
    };
}

rejection_codes! {
    /// The nodes belong to different clusters.
    ClusterMismatch = 1 "different clusters",
    /// The address belongs to another node.
    NodeMismatch = 2 "unexpected node",
    /// The node has another directory than expected: its disk was replaced.
    DirectoryMismatch = 3 "unexpected data directory",
    /// Both nodes have the same `node.id`.
    DuplicateNodeId = 4 "duplicate node.id",
    /// The nodes have no protocol version in common.
    UnsupportedVersion = 5 "no common protocol version",
    /// The service rejected the peer.
    NotAdmitted = 6 "not admitted",
    /// The hello could not be decoded.
    InvalidHello = 7 "invalid hello",
    /// The peer has not proved that it knows the cluster secret.
    NotAuthenticated = 8 "not authenticated",
    /// The node has no cluster secret.
    NoClusterSecret = 9 "no cluster secret",
    /// An operator has declared the directory of the peer lost.
    DeclaredLost = 10 "declared lost",
}

/// The stream has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stream is closed")]
pub struct StreamClosed;

/// Why a message was not queued; contains the message.
#[derive(Debug, thiserror::Error)]
pub enum TrySendError {
    /// The send queue is full.
    #[error("the send queue of the stream is full")]
    Full(Message),
    /// The stream has ended.
    #[error("the stream is closed")]
    Closed(Message),
}
