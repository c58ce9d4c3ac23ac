//! Server: binds all listeners of a node, serves their connections and shuts them down.
//!
//! Binding is a separate step, so that a port in use is reported before other parts of the node start,
//! and an automatically chosen port is known before it is advertised.

mod callers;

use std::{future::Future, io, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_env::{
    Clock, Env, LogLimit,
    net::{self, TcpStream},
};
use futures_util::future::{OptionFuture, join, join_all, join3};
use rustls::ClientConfig;
use tokio::sync::mpsc;

use self::callers::PendingCaller;
pub use self::callers::{CallerConnection, CallerLogin, CallerRefusal, Callers};
use crate::{
    CloseReason, Connection, ListenerInfo, ListenerOptions, Metrics, NodeHandshake, Options,
    RequestMemory, Service, Stream, TlsError,
    driver::{self, ConnectionOutcome, Stage},
    handshakes::{HandshakeFailure, Handshakes, PendingConnection, PendingConnections},
    limits::{AddressLimit, AddressSlot, Limits, Place},
    listener::{self, Listener},
    metrics::add,
    open_connections::OpenConnections,
    tls::{self, TlsHandshakeError, TlsListener},
};

/// Maximum time for connection tasks to end after they were closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of clients that have not completed their handshake. All clients of a failed broker can connect at once.
const CLIENT_HANDSHAKES_MAX: usize = 10_000;
/// Memory of a connection during its handshake.
const HANDSHAKE_BYTES: usize = 16 * 1024;
/// Maximum number of other nodes that have not completed their handshake.
const NODE_HANDSHAKES_MAX: usize = 64;
/// Memory for the requests of all connections that have not logged in.
const LOGIN_MEMORY_BYTES: usize = 8 * 1024 * 1024;

/// A listener cannot be bound.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Another process listens on the port.
    #[error(
        "{listener}: port in use; stop the process that listens on it (see `ss -ltnp`) or set another \
         port in `listeners`"
    )]
    InUse {
        /// The listener as configured.
        listener: String,
    },
    /// The process has no permission to bind the port.
    #[error(
        "{listener}: permission denied; set a port above 1023 in `listeners` or give the binary \
         CAP_NET_BIND_SERVICE"
    )]
    PermissionDenied {
        /// The listener as configured.
        listener: String,
    },
    /// The machine does not have the address.
    #[error(
        "{listener}: address not available on this machine; set a local address or no address in \
         `listeners`, and the address for clients in `advertised.listeners`"
    )]
    AddressNotAvailable {
        /// The listener as configured.
        listener: String,
    },
    /// The host name cannot be resolved.
    #[error("{listener}: cannot resolve the host name; correct it in `listeners`")]
    Unresolved {
        /// The listener as configured.
        listener: String,
    },
    /// The key store or trust store is not usable.
    #[error("{listener}: {error}")]
    Tls {
        /// The listener as configured.
        listener: String,
        /// The error.
        error: TlsError,
    },
    /// Another error.
    #[error("{listener}: {error}")]
    Other {
        /// The listener as configured.
        listener: String,
        /// The error of the system.
        error: io::Error,
    },
}

impl BindError {
    pub(crate) fn new(options: &ListenerOptions, error: io::Error) -> Self {
        let listener = describe(options);
        match error.kind() {
            io::ErrorKind::AddrInUse => Self::InUse { listener },
            io::ErrorKind::PermissionDenied => Self::PermissionDenied { listener },
            io::ErrorKind::AddrNotAvailable => Self::AddressNotAvailable { listener },
            _ => Self::Other { listener, error },
        }
    }

    pub(crate) fn tls(options: &ListenerOptions, error: TlsError) -> Self {
        Self::Tls { listener: describe(options), error }
    }

    pub(crate) fn unresolved(options: &ListenerOptions) -> Self {
        Self::Unresolved { listener: describe(options) }
    }
}

fn describe(options: &ListenerOptions) -> String {
    format!("listener {}://{}:{}", options.name, options.host, options.port)
}

/// Bound listeners. Clients can connect, but their requests wait until [`Server::serve`].
pub struct Server {
    listeners: Vec<Listener>,
    context: Arc<ServerContext>,
    callers: Callers,
    pending_callers: mpsc::Receiver<PendingCaller>,
}

/// State shared by all connections.
struct ServerContext {
    options: Options,
    clock: Arc<dyn Clock>,
    limits: Arc<Limits>,
    /// Connections to listeners for other nodes that have no place and may be clients.
    pending_nodes: Arc<PendingConnections>,
    memory: Arc<RequestMemory>,
    metrics: Arc<Metrics>,
    connections: OpenConnections,
    /// `None` if no listener for clients uses TLS or SASL.
    handshakes: Option<Handshakes>,
    /// The handshakes of other nodes and on controller listeners; `None` if none of them is encrypted.
    node_handshakes: Option<Handshakes>,
    /// The memory for requests before the login.
    login_memory: Arc<RequestMemory>,
    client_log: LogLimit,
}

/// What a connection occupies until it is closed, or until another node has sent its first message.
struct Admission {
    _place: ConnectionPlace,
    _address: AddressSlot,
}

/// The place of a connection among those of the broker.
enum ConnectionPlace {
    /// A place for clients.
    Taken { _broker: Place, _listener: Option<Place> },
    /// All places are taken, but the connection may come from another node.
    Pending { _place: PendingConnection },
}

/// Binds and serves in one step; see [`Server`].
///
/// # Errors
/// A listener cannot be bound.
pub async fn serve<S: Service + ?Sized>(
    options: Options,
    service: Arc<S>,
    env: &Env,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), BindError> {
    Server::bind(options, env).await?.serve(service, shutdown).await;
    Ok(())
}

impl Server {
    /// Binds all listeners.
    ///
    /// # Errors
    /// A listener cannot be bound.
    pub async fn bind(options: Options, env: &Env) -> Result<Self, BindError> {
        let mut listeners = Vec::new();
        for listener in &options.listeners {
            listeners.push(Listener::bind(listener, options.sockets, env).await?);
        }
        let (threads, limit) = (options.handshake_threads, options.handshake_timeout);
        let is_secured = |of: &&ListenerOptions| of.tls.is_some() || of.sasl;
        let mut secured = options.listeners.iter().filter(is_secured);
        let handshakes = secured.clone().find(|of| !of.controller).map(|of| {
            let started = Handshakes::new("handshakes", threads, handshakes_max(&options), limit);
            started.map_err(|error| BindError::new(of, error))
        });
        let nodes = options.listeners.iter().find(|of| of.internal && options.cluster_secret);
        // A simulation has one thread.
        let nodes = nodes.or(secured.find(|of| of.controller)).filter(|_| !cfg!(chronik_sim));
        let node_handshakes = nodes.map(|of| {
            let started = Handshakes::new("node-handshakes", 1, NODE_HANDSHAKES_MAX, limit);
            started.map_err(|error| BindError::new(of, error))
        });
        let context = ServerContext {
            clock: Arc::clone(&env.clock),
            limits: Limits::new(&options),
            pending_nodes: PendingConnections::new(NODE_HANDSHAKES_MAX),
            memory: RequestMemory::new(
                options.request_memory_bytes,
                options.socket_request_max_bytes,
            ),
            metrics: Arc::default(),
            connections: OpenConnections::default(),
            handshakes: handshakes.transpose()?,
            node_handshakes: node_handshakes.transpose()?,
            login_memory: RequestMemory::new(LOGIN_MEMORY_BYTES, options.login_message_max_bytes),
            client_log: LogLimit::default(),
            options,
        };
        let (callers, pending_callers) = Callers::new();
        Ok(Self { listeners, context: Arc::new(context), callers, pending_callers })
    }

    /// Opens connections in memory.
    #[must_use]
    pub fn callers(&self) -> Callers {
        self.callers.clone()
    }

    /// The listeners, in the order of the options.
    #[must_use]
    pub fn listeners(&self) -> Vec<Arc<ListenerInfo>> {
        self.listeners.iter().map(|listener| Arc::clone(&listener.info)).collect()
    }

    /// The counters of all listeners.
    #[must_use]
    pub fn metrics(&self) -> Arc<Metrics> {
        Arc::clone(&self.context.metrics)
    }

    /// The limits of connections, which can be changed at any time.
    #[must_use]
    pub fn limits(&self) -> Arc<Limits> {
        Arc::clone(&self.context.limits)
    }

    /// The request memory of all listeners.
    #[must_use]
    pub fn memory(&self) -> Arc<RequestMemory> {
        Arc::clone(&self.context.memory)
    }

    /// The TLS configuration for connections to other nodes, if they authenticate with certificates. Returns
    /// the keys and certificates that are active at each call.
    #[must_use]
    pub fn node_client(&self) -> Option<Arc<dyn Fn() -> Arc<ClientConfig> + Send + Sync>> {
        let with_config = |tls: &Arc<TlsListener>| Some((Arc::clone(tls), tls.node_client()?));
        let mut tls = self.listeners.iter().filter_map(|listener| listener.tls.as_ref());
        let (tls, first) = tls.find_map(with_config)?;
        Some(Arc::new(move || tls.node_client().unwrap_or_else(|| Arc::clone(&first))))
    }

    /// The certificates of the listeners.
    #[must_use]
    pub fn certificates(&self) -> tls::Certificates {
        let named = |one: &Listener| Some((one.info.name.clone(), one.tls.clone()?));
        tls::Certificates(self.listeners.iter().filter_map(named).collect())
    }

    /// Serves connections until `shutdown` completes. Then it closes the listeners, waits up to
    /// [`Options::drain_timeout`] for the requests in flight, and closes all connections.
    pub async fn serve<S: Service + ?Sized>(
        self,
        service: Arc<S>,
        shutdown: impl Future<Output = ()> + Send,
    ) {
        let Self { listeners, context, pending_callers, .. } = self;
        let accepting = join_all(listeners.iter().map(|listener| {
            let accept = |stream, peer| context.accept(stream, peer, listener, &service);
            let accepting = listener.accept_loop(accept, |error| context.accept_failed(error));
            join(accepting, context.watch_stores(listener))
        }));
        let accepting_callers = context.accept_callers(pending_callers, &listeners, &service);
        let disconnecting = async {
            loop {
                service.clients_must_leave().await;
                context.connections.for_each(Connection::disconnect_client);
            }
        };
        tokio::select! {
            _ = join3(accepting, accepting_callers, disconnecting) => {}
            () = shutdown => {}
        }
        drop(listeners);
        context.connections.for_each(Connection::drain);
        if !context.connections.wait_until_empty(context.options.drain_timeout).await {
            context.connections.for_each(Connection::close);
            context.connections.wait_until_empty(CLOSE_TIMEOUT).await;
        }
    }
}

impl ServerContext {
    /// Accepts a connection. Returns when the listener may accept the next one.
    async fn accept<S: Service + ?Sized>(
        self: &Arc<Self>,
        stream: TcpStream,
        peer: SocketAddr,
        listener: &Listener,
        service: &Arc<S>,
    ) {
        let Listener { info, tls, .. } = listener;
        let Ok(address) = self.address_slot(peer, &**service) else { return };
        // Clients must not prevent connections between nodes. With only one listener, nodes cannot be
        // distinguished from clients (as in Kafka).
        let is_for_nodes = info.internal && self.options.listeners.len() > 1;
        let place = if is_for_nodes { None } else { Some(self.wait_for_place(info).await) };
        listener::set_socket_options(&stream);
        add(&self.metrics.accepted, 1);
        let connection = self.connections.add(peer, info, &*self.clock);
        let place = place.unwrap_or_else(|| self.place_of_node(&connection));
        let service = Arc::clone(service);
        let admission = Admission { _place: place, _address: address };
        tokio::spawn(Arc::clone(self).run(stream, tls.clone(), connection, admission, service));
    }

    /// Waits until the broker and the listener can have another connection.
    async fn wait_for_place(&self, listener: &ListenerInfo) -> ConnectionPlace {
        let (limits, clock) = (&self.limits, &*self.clock);
        let of_listener = OptionFuture::from(
            limits.listeners.get(&listener.name).map(|places| places.take(clock)),
        );
        let mut places = pin!(join(of_listener, limits.broker.take(clock)));
        let (listener, broker) = tokio::select! {
            biased;
            places = &mut places => places,
            () = std::future::ready(()) => {
                add(&self.metrics.delayed, 1);
                if self.should_warn() {
                    tracing::warn!(
                        listener = listener.name,
                        "new connections wait: max.connections or max.connection.creation.rate reached"
                    );
                }
                places.await
            }
        };
        ConnectionPlace::Taken { _broker: broker, _listener: listener }
    }

    /// The place of a connection that probably comes from another node. It does not wait.
    fn place_of_node(&self, connection: &Arc<Connection>) -> ConnectionPlace {
        match self.limits.broker.try_take() {
            Some(place) => ConnectionPlace::Taken { _broker: place, _listener: None },
            None => ConnectionPlace::Pending { _place: self.pending_nodes.enter(connection) },
        }
    }

    async fn run<S: Service + ?Sized>(
        self: Arc<Self>,
        stream: TcpStream,
        tls: Option<Arc<TlsListener>>,
        connection: Arc<Connection>,
        admission: Admission,
        service: Arc<S>,
    ) {
        let ready = if tls.is_none() && !connection.listener.sasl {
            ConnectionOutcome::LoggedIn { io: Stream::Plain(stream), already_read: Bytes::new() }
        } else {
            self.handshake(stream, tls, &connection, &service).await
        };
        self.serve_ready(ready, connection, admission, service).await;
    }

    /// Serves a connection from the end of its handshake until it is closed.
    async fn serve_ready<S: Service + ?Sized>(
        self: Arc<Self>,
        ready: ConnectionOutcome<Stream>,
        connection: Arc<Connection>,
        admission: Admission,
        service: Arc<S>,
    ) {
        let outcome = match ready {
            ConnectionOutcome::LoggedIn { io, already_read } => {
                let memory = Arc::clone(&self.memory);
                let stream = (io, already_read);
                self.drive(Stage::Requests, stream, &connection, &*service, memory).await
            }
            other => other,
        };
        let reason = match outcome {
            ConnectionOutcome::Closed(reason) => reason,
            ConnectionOutcome::LoggedIn { .. } => CloseReason::Login,
            ConnectionOutcome::HandedOver { io, already_read } => {
                // Connections of other nodes do not count against the limits of clients.
                drop(admission);
                let handshake = service.internal_connection(&connection, io, already_read);
                self.serve_node(&connection, handshake).await
            }
        };
        tracing::debug!(?connection, reason = reason.label(), "connection closed");
        service.connection_closed(&connection);
        self.metrics.count_closed(reason);
        self.connections.remove(&connection);
    }

    /// Serves a connection of another node after its handshake. Returns why it was closed.
    async fn serve_node(
        &self,
        connection: &Arc<Connection>,
        handshake: NodeHandshake,
    ) -> CloseReason {
        let serving = match &self.node_handshakes {
            None => Box::pin(async {
                if let Some(serving) = handshake.await {
                    serving.await;
                }
            }),
            Some(handshakes) => {
                let handshake = |place| async move {
                    let _place = place;
                    handshake.await.ok_or(CloseReason::Internal)
                };
                match handshakes.run(connection, handshake).await {
                    Ok(serving) => serving,
                    Err(HandshakeFailure::Failed(reason)) => return reason,
                    Err(HandshakeFailure::TimedOut) => return CloseReason::HandshakeTimeout,
                    Err(HandshakeFailure::Closed) => return connection.close_reason(),
                }
            }
        };
        tokio::select! {
            biased;
            () = connection.closing() => connection.close_reason(),
            () = serving => CloseReason::Internal,
        }
    }

    async fn drive<S: Service + ?Sized>(
        &self,
        stage: Stage,
        stream: (Stream, Bytes),
        connection: &Arc<Connection>,
        service: &S,
        memory: Arc<RequestMemory>,
    ) -> ConnectionOutcome<Stream> {
        driver::run(stage, stream, service, connection, &self.options, memory, &self.metrics).await
    }

    /// Runs [`Self::log_in`] on the threads for handshakes.
    async fn handshake<S: Service + ?Sized>(
        self: &Arc<Self>,
        stream: TcpStream,
        tls: Option<Arc<TlsListener>>,
        connection: &Arc<Connection>,
        service: &Arc<S>,
    ) -> ConnectionOutcome<Stream> {
        let handshakes = match connection.listener.controller {
            true => &self.node_handshakes,
            false => &self.handshakes,
        };
        let Some(handshakes) = handshakes else {
            return ConnectionOutcome::Closed(CloseReason::Handshake);
        };
        let (context, service) = (Arc::clone(self), Arc::clone(service));
        let log_in = |place| context.log_in(stream, tls, Arc::clone(connection), place, service);
        let reason = match handshakes.run(connection, log_in).await {
            Ok(outcome) => return outcome,
            Err(HandshakeFailure::TimedOut) => CloseReason::HandshakeTimeout,
            Err(HandshakeFailure::Closed) => connection.close_reason(),
            Err(HandshakeFailure::Failed(error)) => {
                if self.should_warn() {
                    tracing::warn!(?connection, %error, "TLS handshake failed");
                }
                CloseReason::Handshake
            }
        };
        ConnectionOutcome::Closed(reason)
    }

    /// Performs the TLS handshake and the login, as far as the listener requires them.
    async fn log_in<S: Service + ?Sized>(
        self: Arc<Self>,
        mut stream: TcpStream,
        tls: Option<Arc<TlsListener>>,
        connection: Arc<Connection>,
        place: PendingConnection,
        service: Arc<S>,
    ) -> Result<ConnectionOutcome<Stream>, TlsHandshakeError> {
        let already_read = Bytes::new();
        let io = match tls {
            None => Stream::Plain(stream),
            Some(_) if self.is_node(&connection, &mut stream).await? => {
                return Ok(ConnectionOutcome::HandedOver {
                    io: Stream::Plain(stream),
                    already_read,
                });
            }
            Some(tls) => tls_handshake(stream, &tls, &connection, &place).await?,
        };
        if !connection.listener.sasl {
            if connection.principal().is_some() {
                service.certificate_accepted(&connection);
            }
            return Ok(ConnectionOutcome::LoggedIn { io, already_read });
        }
        let memory = Arc::clone(&self.login_memory);
        Ok(self.drive(Stage::Login, (io, already_read), &connection, &*service, memory).await)
    }

    /// Whether a connection to a listener with TLS comes from a node with a cluster secret. Such a node sends an
    /// unencrypted request first, whose length field starts with 0, and starts TLS with its own keys later.
    async fn is_node(&self, connection: &Connection, stream: &mut TcpStream) -> io::Result<bool> {
        let mut first = [u8::MAX];
        Ok(self.options.cluster_secret
            && connection.listener.internal
            && net::peek(stream, &mut first).await? == 1
            && first == [0])
    }

    /// Activates changed keys and certificates of a listener.
    async fn watch_stores(&self, listener: &Listener) {
        if let Some(tls) = &listener.tls {
            tls::watch(Arc::clone(tls), &listener.info, &self.connections, &self.metrics).await;
        }
    }

    /// Counts a connection against the limits of its address. The error is the setting of the limit that is reached.
    fn address_slot<S: Service + ?Sized>(
        &self,
        peer: SocketAddr,
        service: &S,
    ) -> Result<AddressSlot, &'static str> {
        let rate = service.connection_rate(peer.ip());
        let limit = match self.limits.addresses.acquire(peer, rate, self.clock.monotonic()) {
            Ok(slot) => return Ok(slot),
            Err(limit) => limit,
        };

        let (counter, setting) = match limit {
            AddressLimit::Connections => (&self.metrics.refused_per_ip, "max.connections.per.ip"),
            AddressLimit::Rate => (&self.metrics.refused_by_rate, "connection_creation_rate"),
        };
        add(counter, 1);
        if self.should_warn() {
            tracing::warn!(%peer, "connection rejected: {setting} reached");
        }
        Err(setting)
    }

    fn accept_failed(&self, error: &io::Error) {
        add(&self.metrics.accept_errors, 1);
        if self.should_warn() {
            tracing::error!(
                %error,
                "accept failed; if the file descriptor limit is reached, raise `ulimit -n`"
            );
        }
    }

    fn should_warn(&self) -> bool {
        self.client_log.allows(&*self.clock)
    }
}

/// The maximum number of clients that have not completed their handshake. They use at most half of the file descriptors
/// for connections, and as much memory as requests.
fn handshakes_max(options: &Options) -> usize {
    let most =
        (options.connections_possible / 2).min(options.request_memory_bytes / HANDSHAKE_BYTES);
    most.clamp(NODE_HANDSHAKES_MAX, CLIENT_HANDSHAKES_MAX)
}

/// Performs the TLS handshake. With SASL, the name of the client is that of its login.
async fn tls_handshake(
    stream: TcpStream,
    tls: &TlsListener,
    connection: &Connection,
    place: &PendingConnection,
) -> Result<Stream, TlsHandshakeError> {
    let (stream, principal) = tls.accept(stream, place).await?;
    if let Some(principal) = principal.filter(|_| !connection.listener.sasl) {
        connection.set_principal(principal);
    }
    Ok(Stream::Tls(Box::new(stream)))
}
