//! Listener: binds a socket and accepts connections.

use std::{
    io,
    net::{Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use chronik_env::{
    Env,
    net::{self, Keepalive, ListenOptions, TcpListener, TcpStream},
};
use chronik_types::Backoff;

use crate::{ListenerInfo, ListenerOptions, server::BindError, tls::TlsListener};

/// Initial delay after a failed `accept`.
const ACCEPT_BACKOFF_MIN: Duration = Duration::from_millis(10);
/// Maximum delay after repeated failures, for example without free file descriptors.
const ACCEPT_BACKOFF_MAX: Duration = Duration::from_secs(1);
const KEEPALIVE: Keepalive = Keepalive {
    idle: Duration::from_secs(60),
    interval: Duration::from_secs(10),
    user_timeout: Duration::from_secs(60),
};

/// A bound listener.
pub(crate) struct Listener {
    socket: TcpListener,
    pub(crate) info: Arc<ListenerInfo>,
    pub(crate) tls: Option<Arc<TlsListener>>,
}

impl Listener {
    /// Loads the TLS settings, and binds the first address of the host that can be bound.
    pub(crate) async fn bind(
        options: &ListenerOptions,
        sockets: ListenOptions,
        env: &Env,
    ) -> Result<Self, BindError> {
        // Nodes accept each other by their subjects, so the certificate of a controller needs no host.
        let host = if options.controller { "" } else { options.advertised_host.as_str() };
        let load = |tls| {
            let (nodes, disk) = (options.nodes.clone(), Arc::clone(&env.disk));
            TlsListener::load(Arc::clone(tls), host, nodes, disk).map(Arc::new)
        };
        let tls = options.tls.as_ref().map(load).transpose();
        let tls = tls.map_err(|error| BindError::tls(options, error))?;
        let mut first_error = None;
        for address in addresses(options).await? {
            match net::listen(address, sockets).await {
                Ok(socket) => return Self::bound(options, address, socket, tls),
                Err(error) => first_error = first_error.or(Some(BindError::new(options, error))),
            }
        }
        Err(first_error.unwrap_or_else(|| BindError::unresolved(options)))
    }

    fn bound(
        options: &ListenerOptions,
        mut address: SocketAddr,
        socket: TcpListener,
        tls: Option<Arc<TlsListener>>,
    ) -> Result<Self, BindError> {
        let bound = socket.local_addr().map_err(|error| BindError::new(options, error))?;
        address.set_port(bound.port());
        let advertised_port = match options.advertised_port {
            0 => address.port(),
            port => port,
        };
        let info = ListenerInfo {
            name: options.name.clone(),
            advertised_host: options.advertised_host.clone(),
            advertised_port,
            address,
            internal: options.internal,
            controller: options.controller,
            sasl: options.sasl,
        };
        Ok(Self { socket, info: Arc::new(info), tls })
    }

    /// Accepts connections forever, the next one when `on_connection` has completed. `on_error` is not called for errors of a single connection.
    pub(crate) async fn accept_loop<F: Future<Output = ()>>(
        &self,
        on_connection: impl Fn(TcpStream, SocketAddr) -> F,
        on_error: impl Fn(&io::Error),
    ) {
        let mut backoff = Backoff::new(ACCEPT_BACKOFF_MIN, ACCEPT_BACKOFF_MAX);
        loop {
            match self.socket.accept().await {
                Ok((stream, mut peer)) => {
                    // A socket for both versions reports IPv4 clients as `::ffff:a.b.c.d`.
                    peer.set_ip(peer.ip().to_canonical());
                    backoff.reset();
                    on_connection(stream, peer).await;
                }
                Err(error) if is_connection_error(&error) => {}
                Err(error) => {
                    on_error(&error);
                    tokio::time::sleep(backoff.step()).await;
                }
            }
        }
    }
}

async fn addresses(options: &ListenerOptions) -> Result<Vec<SocketAddr>, BindError> {
    let port = options.port;
    if options.host.is_empty() {
        return Ok(vec![(Ipv6Addr::UNSPECIFIED, port).into()]);
    }
    let host = options.host.trim_start_matches('[').trim_end_matches(']');
    let found = net::lookup_host(host, port).await;
    found.map_err(|_| BindError::unresolved(options))
}

/// Whether only this connection failed, so that the next `accept` can succeed.
fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted, WouldBlock};
    matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted | WouldBlock)
}

/// Sets the socket options of a connection.
pub(crate) fn set_socket_options(stream: &TcpStream) {
    net::configure(stream, KEEPALIVE);
}
