//! Interface between connections and the broker, which handles the requests.

use std::{fmt, future::Future, net::IpAddr, pin::Pin, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use chronik_protocol::codec::Chunks;

use crate::{Connection, MemoryPermit, Stream};

/// A response that becomes available later. `None`: the request has no response.
pub type DeferredResponse = Pin<Box<dyn Future<Output = Option<Chunks>> + Send>>;

/// The handshake of a connection of another node. Its result serves the connection.
pub type NodeHandshake = Pin<Box<dyn Future<Output = Option<NodeConnection>> + Send>>;

/// Serves a connection of another node, which is closed when the future completes. On shutdown,
/// [`Connection::draining`] completes; the future is dropped when the drain timeout expires.
pub type NodeConnection = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Handler of requests.
pub trait Service: Send + Sync + 'static {
    /// Handles a request. A connection awaits each call before it starts the next one. Work that must
    /// keep the order of requests, such as an append, therefore belongs in this call; waiting for
    /// durability or for new records belongs in [`ServiceResponse::Deferred`].
    ///
    /// The future is dropped before completion only if the drain timeout of a shutdown expires.
    fn call<'s>(
        &'s self,
        connection: &'s Arc<Connection>,
        frame: RequestFrame,
    ) -> Pin<Box<dyn Future<Output = ServiceResponse> + Send + 's>>;

    /// Whether the call for this request must wait until the earlier responses of its connection are complete.
    fn waits_for_earlier_responses(&self, frame: &RequestFrame) -> bool {
        let _ = frame;
        false
    }

    /// The maximum number of connections per second from an address; `None` without a quota.
    fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        let _ = address;
        None
    }

    /// A client has identified itself with its certificate.
    fn certificate_accepted(&self, connection: &Connection) {
        let _ = connection;
    }

    /// A connection has ended. No call or response of it is in progress.
    fn connection_closed(&self, connection: &Connection) {
        let _ = connection;
    }

    /// Completes when all clients must be disconnected, because their requests cannot succeed on this node. It is
    /// then called again.
    fn clients_must_leave(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(std::future::pending())
    }

    /// Takes over a connection of another node. The returned future authenticates the node, and its
    /// result serves the connection; `None` closes it. `already_read` contains all bytes received so far.
    /// Called only on listeners with [`ListenerOptions::internal`](crate::ListenerOptions::internal).
    fn internal_connection(
        &self,
        connection: &Arc<Connection>,
        io: Stream,
        already_read: Bytes,
    ) -> NodeHandshake {
        tracing::debug!(?connection, "connections of other nodes are not supported");
        drop((io, already_read));
        Box::pin(std::future::ready(None))
    }
}

/// The result of [`Service::call`].
pub enum ServiceResponse {
    /// The response with its header, without the length prefix.
    Ready(Chunks),
    /// The response becomes available later. Responses to later requests wait for it; their processing
    /// does not.
    Deferred(DeferredResponse),
    /// The request has no response (`acks=0`).
    NoResponse,
    /// Close the connection after the responses to earlier requests are sent.
    CloseConnection,
}

impl fmt::Debug for ServiceResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ready(_) => "Ready",
            Self::Deferred(_) => "Deferred",
            Self::NoResponse => "NoResponse",
            Self::CloseConnection => "CloseConnection",
        })
    }
}

/// A request frame without the length prefix.
#[derive(Debug)]
pub struct RequestFrame {
    /// The request. The buffer holds only this frame, so keeping a part of it does not keep the memory
    /// of other requests.
    pub bytes: BytesMut,
    /// The memory reservation of `bytes`. Code that keeps the bytes after the request is handled must
    /// keep the reservation until it has accounted for them elsewhere.
    pub permit: MemoryPermit,
    /// The time from the length prefix to the last byte; zero if they arrived together.
    pub read_time: Duration,
}

impl RequestFrame {
    /// A frame without a reservation of request memory, for a [detached](Connection::detached) connection.
    #[must_use]
    pub fn detached(bytes: BytesMut) -> Self {
        Self { bytes, permit: MemoryPermit::empty(), read_time: Duration::ZERO }
    }
}
