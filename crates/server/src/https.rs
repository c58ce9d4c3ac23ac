//! Connections of the admin listener with TLS.
//!
//! **Invariant:** handshakes run concurrently; their number and their duration are limited.

use std::{io, net::SocketAddr, time::Duration};

use axum::serve::Listener;
use chronik_net::{TlsAcceptor, TlsStream};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit of incomplete handshakes. Further connections wait in the queue of the socket.
const HANDSHAKES_MAX: usize = 1_000;

/// Accepts connections and returns them after their handshake.
pub(crate) struct HttpsListener {
    socket: TcpListener,
    tls: TlsAcceptor,
    handshakes: JoinSet<io::Result<(TlsStream<TcpStream>, SocketAddr)>>,
}

impl HttpsListener {
    pub fn new(socket: TcpListener, tls: TlsAcceptor) -> Self {
        tokio::spawn(tls.clone().watch("admin"));
        Self { socket, tls, handshakes: JoinSet::new() }
    }
}

impl Listener for HttpsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let has_room = self.handshakes.len() < HANDSHAKES_MAX;
            tokio::select! {
                (stream, peer) = Listener::accept(&mut self.socket), if has_room => {
                    let tls = self.tls.clone();
                    self.handshakes.spawn(async move {
                        Ok((timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await??, peer))
                    });
                }
                Some(ended) = self.handshakes.join_next() => {
                    match ended.unwrap_or_else(|error| Err(error.into())) {
                        Ok(connection) => return connection,
                        Err(error) => tracing::debug!(%error, "admin listener: handshake failed"),
                    }
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}
