//! Network settings, built from Kafka's configuration keys by the `server` crate.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_config::{ConnectionLimits, Tls};
use chronik_env::net::ListenOptions;
use chronik_security::quota::Windows;

/// A listener, from `listeners` and `advertised.listeners`.
#[derive(Clone)]
pub struct ListenerOptions {
    /// The listener name, such as `PLAINTEXT`.
    pub name: String,
    /// The host or address to bind; empty for all addresses.
    pub host: String,
    /// The port to bind; 0 for a free port.
    pub port: u16,
    /// The advertised host.
    pub advertised_host: String,
    /// The advertised port; 0 for the bound port.
    pub advertised_port: u16,
    /// Whether the listener accepts connections of other nodes, which
    /// [`Service::internal_connection`](crate::Service::internal_connection) takes over.
    pub internal: bool,
    /// Whether the listener is for controllers only. Its handshakes do not wait for those of clients.
    pub controller: bool,
    /// TLS settings; `None` for unencrypted connections.
    pub tls: Option<Arc<Tls>>,
    /// The principals of other nodes, if they authenticate with certificates.
    pub nodes: Option<Arc<BTreeSet<String>>>,
    /// Whether clients must log in before other requests are accepted.
    pub sasl: bool,
}

/// The settings of all listeners.
#[derive(Clone)]
pub struct Options {
    /// The listeners; at least one.
    pub listeners: Vec<ListenerOptions>,
    /// The options of their sockets.
    pub sockets: ListenOptions,
    /// `socket.request.max.bytes`: the maximum length of a request.
    pub socket_request_max_bytes: usize,
    /// The initial limits of connections; without effect on listeners for other nodes.
    pub limits: ConnectionLimits,
    /// The maximum number of connections with the file descriptors of the process.
    pub connections_possible: usize,
    /// The windows in which the rates of new connections are measured.
    pub quota_windows: Windows,
    /// `connections.max.idle.ms`: connections without traffic and requests in flight are closed after
    /// this time, or up to 25% later; `None` for never.
    pub connections_max_idle: Option<Duration>,
    /// `queued.max.request.bytes`: the memory for the requests in flight of all connections.
    pub request_memory_bytes: usize,
    /// The maximum number of requests in flight per connection.
    pub in_flight_max: usize,
    /// A connection reads no further requests while it has this many response bytes queued.
    pub send_queue_bytes_max: usize,
    /// A partially received frame must receive [`Self::frame_progress_bytes`] in each such interval.
    pub frame_progress_interval: Duration,
    /// See [`Self::frame_progress_interval`].
    pub frame_progress_bytes: u64,
    /// The same, while the frame holds request memory that other connections wait for.
    pub contended_progress_interval: Duration,
    /// See [`Self::contended_progress_interval`].
    pub contended_progress_bytes: u64,
    /// The maximum time that a frame waits for request memory.
    pub memory_timeout: Duration,
    /// The maximum time without written bytes while responses are queued.
    pub send_timeout: Duration,
    /// The maximum time for the requests in flight after a connection stops reading.
    pub drain_timeout: Duration,
    /// `sasl.server.max.receive.size`: the maximum length of a request before the login.
    pub login_message_max_bytes: usize,
    /// The maximum time for the TLS handshake and the login of a connection.
    pub handshake_timeout: Duration,
    /// The number of threads for TLS handshakes and logins.
    pub handshake_threads: usize,
    /// Whether other nodes authenticate with a cluster secret. They connect to every internal listener without the
    /// TLS and SASL settings of the listener.
    pub cluster_secret: bool,
    /// The complete response to an HTTP request, which a browser sends to the port of Kafka clients.
    pub http_response: Bytes,
}

impl Default for Options {
    /// Kafka's defaults, without listeners.
    fn default() -> Self {
        Self {
            listeners: Vec::new(),
            sockets: ListenOptions::default(),
            socket_request_max_bytes: 100 * 1024 * 1024,
            limits: ConnectionLimits::default(),
            connections_possible: usize::MAX,
            quota_windows: Windows::default(),
            connections_max_idle: Some(Duration::from_secs(600)),
            request_memory_bytes: 512 * 1024 * 1024,
            in_flight_max: 256,
            send_queue_bytes_max: 1024 * 1024,
            frame_progress_interval: Duration::from_secs(30),
            frame_progress_bytes: 30 * 1024,
            contended_progress_interval: Duration::from_secs(4),
            contended_progress_bytes: 4 * 64 * 1024,
            memory_timeout: Duration::from_secs(60),
            send_timeout: Duration::from_secs(60),
            drain_timeout: Duration::from_secs(10),
            login_message_max_bytes: 512 * 1024,
            handshake_timeout: Duration::from_secs(10),
            handshake_threads: 1,
            cluster_secret: false,
            http_response: Bytes::new(),
        }
    }
}
