//! Connections in memory, for the users of HTTP listeners. The node has authenticated them already.
//!
//! **Invariant:** such a connection has the limits, the throttling and the shutdown of a connection with a socket.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use chronik_security::Principal;
use tokio::{
    io::DuplexStream,
    sync::{mpsc, oneshot},
};

use super::{Admission, ServerContext};
use crate::{
    CloseReason, Connection, ListenerInfo, Service, Stream, driver::ConnectionOutcome,
    listener::Listener, metrics::add,
};

/// The bytes that each direction of a connection holds, like the buffer of a socket.
const BUFFER_BYTES: usize = 64 << 10;
/// The connections that wait to be accepted, like the backlog of a listener.
const BACKLOG: usize = 128;

/// Opens connections to a [`Server`](super::Server) without a socket. The default belongs to no server.
#[derive(Clone)]
pub struct Callers(mpsc::Sender<PendingCaller>);

/// The client of a connection in memory.
pub struct CallerLogin {
    /// The listener whose addresses and limits apply.
    pub listener: String,
    /// The address of the client.
    pub address: IpAddr,
    /// The user; `None` for an anonymous client.
    pub principal: Option<Principal>,
    /// The time after which the connection is closed.
    pub lifetime: Option<Duration>,
}

/// An accepted connection in memory.
pub struct CallerConnection {
    /// The end of the client, which carries Kafka's protocol without a login.
    pub io: DuplexStream,
    /// The handle of the server.
    pub connection: Arc<Connection>,
}

/// The reason why a server accepts no connection in memory.
#[derive(Debug, thiserror::Error)]
pub enum CallerRefusal {
    /// The server does not serve.
    #[error("the node is stopping")]
    Stopped,
    /// The nodes have different listeners.
    #[error("the node has no listener {0} for clients; give all brokers the same listeners")]
    UnknownListener(String),
    /// The node of the caller needs no login, but this one does.
    #[error("listener {0} of the node requires a login; give all brokers the same listeners")]
    Anonymous(String),
    /// The address has too many connections.
    #[error("the address {address} has reached its limit {setting}")]
    Limit {
        /// The address of the client.
        address: IpAddr,
        /// The key or the quota.
        setting: &'static str,
    },
}

pub(super) struct PendingCaller {
    login: CallerLogin,
    respond: oneshot::Sender<Result<CallerConnection, CallerRefusal>>,
}

impl Default for Callers {
    fn default() -> Self {
        Self::new().0
    }
}

impl Callers {
    pub(super) fn new() -> (Self, mpsc::Receiver<PendingCaller>) {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        (Self(sender), receiver)
    }

    /// Opens a connection. It waits while the node has reached `max.connections`.
    ///
    /// # Errors
    /// See [`CallerRefusal`].
    pub async fn connect(&self, login: CallerLogin) -> Result<CallerConnection, CallerRefusal> {
        let (respond, response) = oneshot::channel();
        self.0.send(PendingCaller { login, respond }).await.map_err(|_| CallerRefusal::Stopped)?;
        response.await.unwrap_or(Err(CallerRefusal::Stopped))
    }
}

impl ServerContext {
    /// Accepts connections in memory, one after the other.
    pub(super) async fn accept_callers<S: Service + ?Sized>(
        self: &Arc<Self>,
        mut pending: mpsc::Receiver<PendingCaller>,
        listeners: &[Listener],
        service: &Arc<S>,
    ) {
        while let Some(PendingCaller { login, respond }) = pending.recv().await {
            // If the client no longer waits, its end is dropped, which closes the connection.
            let _ = respond.send(self.accept_caller(login, listeners, service).await);
        }
    }

    async fn accept_caller<S: Service + ?Sized>(
        self: &Arc<Self>,
        login: CallerLogin,
        listeners: &[Listener],
        service: &Arc<S>,
    ) -> Result<CallerConnection, CallerRefusal> {
        let CallerLogin { listener, address, principal, lifetime } = login;
        let mut infos = listeners.iter().map(|listener| &*listener.info);
        let info = infos.find(|info| info.name == listener && !info.controller);
        let info = info.ok_or(CallerRefusal::UnknownListener(listener))?;
        if info.sasl && principal.is_none() {
            return Err(CallerRefusal::Anonymous(info.name.clone()));
        }

        let peer = SocketAddr::new(address.to_canonical(), 0);
        let address_slot = self.address_slot(peer, &**service);
        let address_slot =
            address_slot.map_err(|setting| CallerRefusal::Limit { address, setting })?;
        let place = self.wait_for_place(info).await;

        // The client neither logs in again, nor can it pose as a node.
        let info = Arc::new(ListenerInfo { sasl: false, internal: false, ..info.clone() });
        add(&self.metrics.accepted, 1);
        let connection = self.connections.add(peer, &info, &*self.clock);
        connection.of_caller.get_or_init(|| ());
        if let Some(principal) = principal {
            connection.set_principal(principal);
        }

        let (io, own_end) = tokio::io::duplex(BUFFER_BYTES);
        let ready =
            ConnectionOutcome::LoggedIn { io: Stream::Memory(own_end), already_read: Bytes::new() };
        let serving = Arc::clone(self).serve_ready(
            ready,
            Arc::clone(&connection),
            Admission { _place: place, _address: address_slot },
            Arc::clone(service),
        );
        let expiry = close_after(lifetime, Arc::clone(&connection));
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = expiry => {}
                () = serving => {}
            }
        });
        Ok(CallerConnection { io, connection })
    }
}

/// Closes a connection at the end of its login, after the responses in flight. Never completes.
async fn close_after(lifetime: Option<Duration>, connection: Arc<Connection>) {
    if let Some(lifetime) = lifetime {
        tokio::time::sleep(lifetime).await;
        connection.drain_with(CloseReason::Login);
    }
    std::future::pending().await
}
