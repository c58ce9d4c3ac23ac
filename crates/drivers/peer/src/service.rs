//! Service interface for calls and streams from other nodes.

use std::{future::Future, pin::Pin};

use crate::{Channel, HandshakeRejection, Hello, Identity, Message, PeerStream};

/// A boxed future.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Handles the calls and streams of other nodes.
pub trait PeerService: Send + Sync + 'static {
    /// Decides whether to accept a connection. Node id, directory and version are already checked,
    /// and also the cluster id if both sides know theirs.
    ///
    /// # Errors
    /// The rejection that is sent to the peer.
    fn admit(&self, hello: &Hello) -> Result<(), HandshakeRejection>;

    /// Handles one call. The calls of a connection start in the order in which they were sent and
    /// run concurrently, in one task. The future is dropped when the connection ends.
    fn call<'s>(
        &'s self,
        from: &'s Identity,
        channel: Channel,
        request: Message,
    ) -> BoxFuture<'s, Message>;

    /// Handles one stream, in the task of its connection, until both halves of `stream` are dropped
    /// or the connection is lost.
    fn stream<'s>(
        &'s self,
        channel: Channel,
        first: Message,
        stream: PeerStream,
    ) -> BoxFuture<'s, ()>;
}
