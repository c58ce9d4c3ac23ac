//! Network interface: the socket types of all crates. Builds with `--cfg chronik_sim` use a
//! simulated network.

#[cfg(chronik_sim)]
mod connection_faults;

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::time::Duration;

#[cfg(not(chronik_sim))]
pub use tokio::net::{TcpListener, TcpStream};
#[cfg(chronik_sim)]
pub use turmoil::net::{TcpListener, TcpStream};

#[cfg(chronik_sim)]
pub use self::connection_faults::{
    ConnectionFault, connect, enable_connection_faults, set_connection_fault,
};

/// TCP keepalive settings, which detect a lost peer of an idle or blocked connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    /// Idle time before the first keepalive probe.
    pub idle: Duration,
    /// Time between two probes.
    pub interval: Duration,
    /// Time without an acknowledgement of sent data after which the connection is closed.
    pub user_timeout: Duration,
}

/// Options of a listening socket. Its connections inherit the sizes of the buffers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListenOptions {
    /// The number of connections that can wait to be accepted.
    pub backlog: i32,
    /// The size of the receive buffer; without one, the operating system adapts it.
    pub receive_buffer_bytes: Option<NonZeroUsize>,
    /// The same for the send buffer.
    pub send_buffer_bytes: Option<NonZeroUsize>,
}

impl Default for ListenOptions {
    fn default() -> Self {
        Self { backlog: 1024, receive_buffer_bytes: None, send_buffer_bytes: None }
    }
}

/// Binds a listening socket. As in Java, both `0.0.0.0` and `::` accept IPv4 and, if the machine has it, IPv6.
///
/// # Errors
///
/// The error of the operating system.
#[cfg(not(chronik_sim))]
#[expect(clippy::unused_async, reason = "same signature as in a simulation")]
pub async fn listen(address: SocketAddr, options: ListenOptions) -> io::Result<TcpListener> {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use socket2::{Domain, Socket, Type};

    let bind = |address: SocketAddr| {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        // Before `listen`, because the handshake of a connection fixes the scale of its window.
        if let Some(bytes) = options.receive_buffer_bytes {
            socket.set_recv_buffer_size(bytes.get())?;
        }
        if let Some(bytes) = options.send_buffer_bytes {
            socket.set_send_buffer_size(bytes.get())?;
        }
        socket.bind(&address.into())?;
        socket.listen(options.backlog)?;
        TcpListener::from_std(socket.into())
    };
    if !address.ip().is_unspecified() {
        return bind(address);
    }
    let port = address.port();
    bind((Ipv6Addr::UNSPECIFIED, port).into())
        .or_else(|_| bind((Ipv4Addr::UNSPECIFIED, port).into()))
}

/// Binds a simulated socket, which has no options.
///
/// # Errors
///
/// The address is in use.
#[cfg(chronik_sim)]
pub async fn listen(address: SocketAddr, _options: ListenOptions) -> io::Result<TcpListener> {
    TcpListener::bind(address).await
}

/// Opens a TCP connection.
///
/// # Errors
///
/// The error of the resolver or of the connection attempt.
#[cfg(not(chronik_sim))]
pub async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    TcpStream::connect((host, port)).await
}

/// Resolves a host name.
///
/// # Errors
///
/// The error of the resolver.
#[cfg(not(chronik_sim))]
pub async fn lookup_host(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    Ok(tokio::net::lookup_host((host, port)).await?.collect())
}

/// Parses the address of a simulated host.
///
/// # Errors
///
/// `NotFound` when `host` is not an address: a simulation has no resolver.
#[cfg(chronik_sim)]
#[expect(clippy::unused_async, reason = "same signature as on a real machine")]
pub async fn lookup_host(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let ip: std::net::IpAddr = host.parse().map_err(|_| io::ErrorKind::NotFound)?;
    Ok(vec![SocketAddr::new(ip, port)])
}

/// Waits for received bytes and copies them to `buffer`, without removing them from the stream.
///
/// # Errors
///
/// The connection has failed.
pub async fn peek(stream: &mut TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    stream.peek(buffer).await
}

/// Disables Nagle's algorithm and sets the keepalive options. Ignores errors: they mean that the
/// connection is already closed, which the next read reports.
#[cfg(not(chronik_sim))]
pub fn configure(stream: &TcpStream, keepalive: Keepalive) {
    let socket = socket2::SockRef::from(stream);
    let probes =
        socket2::TcpKeepalive::new().with_time(keepalive.idle).with_interval(keepalive.interval);
    let _ = socket.set_tcp_nodelay(true);
    let _ = socket.set_tcp_keepalive(&probes);
    #[cfg(target_os = "linux")]
    let _ = socket.set_tcp_user_timeout(Some(keepalive.user_timeout));
}

/// Sends the TCP acknowledgement of the received bytes now, instead of with the next response. Only Linux has this.
pub fn acknowledge(stream: &TcpStream) {
    #[cfg(all(target_os = "linux", not(chronik_sim)))]
    let _ = socket2::SockRef::from(stream).set_tcp_quickack(true);
    let _ = stream;
}

/// Does nothing: a simulated connection has no options, and timeouts detect a lost peer.
#[cfg(chronik_sim)]
pub fn configure(_stream: &TcpStream, _keepalive: Keepalive) {}

#[cfg(all(test, not(chronik_sim)))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connections_have_the_buffers_of_their_listener() {
        let [receive_buffer_bytes, send_buffer_bytes] = [10_000, 30_000].map(NonZeroUsize::new);
        let options = ListenOptions { backlog: 5, receive_buffer_bytes, send_buffer_bytes };
        let listener = listen(([127, 0, 0, 1], 0).into(), options).await.unwrap();
        let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let socket = socket2::SockRef::from(&accepted);
        // Linux doubles the sizes.
        assert!((10_000..=20_000).contains(&socket.recv_buffer_size().unwrap()));
        assert!((30_000..=60_000).contains(&socket.send_buffer_size().unwrap()));
    }
}
