//! Internal protocol between nodes: handshake, calls, streams.
//!
//! ```text
//!  call ─► call_queue ─► call_client ─┐              ┌─► call_server ─► PeerService::call
//!                                     ├─ connection ─┤
//!  StreamSender ─► stream_driver ─────┘              └─► stream_driver ─► PeerService::stream
//! ```
//!
//! A node connects to the listener of another node. The first frame has a private API key, so that
//! the listener recognizes the protocol and hands the connection over. Each pair of nodes has, per
//! direction and [`Channel`], one connection for calls, opened on first use, and one connection per
//! stream, so that small urgent messages never wait for bulk data. Formats:
//! `docs/formats/internal.md`.
//!
//! A request passes from the task of its caller to the task of the connection, and its response
//! passes back. On the receiving node the task of the connection runs the service.
//!
//! **Invariants**
//! - [`CallError::NotSent`] is returned only if the peer has not processed the request and will not
//!   process it, and [`CallError::Unknown`] only if the request was written completely.
//! - Memory for announced data is never allocated before the data arrives.
//! - A request is sent only on a connection with the protocol version for which it was encoded.
//! - Messages are processed only after both sides have passed [`Authentication`].
//! - All queues are bounded in bytes, and all waits have a deadline. A peer that sends nothing for
//!   [`Options::keepalive_timeout`] is disconnected, even if the network reports no error.
//! - Time comes from tokio's timers and the [`Env`], random numbers from the [`Env`], and every
//!   `select` is biased: the same seed gives the same run.
//!
//! **Not here:** the meaning of messages (their users); listeners (`net`); cluster membership
//! (`raft` and the controller).
//!
//! [`Env`]: chronik_env::Env

mod authentication;
mod call_client;
mod call_queue;
mod call_server;
mod cluster_secret;
mod connection;
mod crash_detector;
mod dialer;
mod error;
mod frame;
mod frame_reader;
mod frame_writer;
#[doc(hidden)]
pub mod fuzzing;
mod handshake;
mod hello;
mod hello_codec;
mod identity;
mod inbound;
mod keepalive;
mod message;
mod mutations;
mod options;
mod peers;
mod reconnect_backoff;
mod release;
mod secure_channel;
mod service;
mod stream;
mod stream_driver;
mod stream_queues;
mod suspects;

#[cfg(test)]
mod tests;

pub use authentication::{Authentication, TlsClient};
pub use cluster_secret::ClusterSecret;
pub use crash_detector::{Suspicion, Suspicions, detect_crashes};
pub use error::{
    CallError, HandshakeRejection, OpenError, RejectionCode, StreamClosed, TrySendError,
};
pub use hello::{ConnectionPurpose, Hello, VERSIONS, VersionRange};
pub use identity::{Identity, IdentityCell};
pub use message::{Channel, Message};
pub use options::Options;
pub use peers::{Address, InboundConnection, Peers};
pub use release::{FeatureLevels, Release};
pub use service::{BoxFuture, PeerService};
pub use stream::{PeerStream, StreamReceiver, StreamSender};
