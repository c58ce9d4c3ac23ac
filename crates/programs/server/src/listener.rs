//! HTTP listeners: the sockets, threads, TLS and time limits of the admin listener, the schema registry and the proxy.
//!
//! ```text
//!  accept ─► connections (limit) ─► [TLS handshake] ─► requests ─► routes, which admit the connection
//! ```
//!
//! **Invariants**
//! - Each listener has its own threads, so that it delays neither the clients of the node nor the other listeners.
//! - A listener with TLS answers only its [`Service::probes`] in clear text.
//! - A connection that is not admitted within [`ADMISSION_TIMEOUT`] is closed.
//! - No connection receives requests for longer than [`AGE_MAX`], so that a removed certificate authority takes effect.
//!   After such a removal, the endless responses to clients with certificates end within the same time.

mod connections;
mod forwarded;

use std::{
    future::ready,
    io, net,
    pin::pin,
    sync::{Arc, Once},
    thread,
    time::Duration,
};

use axum::{
    Router,
    extract::Request,
    http::{HeaderMap, StatusCode},
    response::IntoResponse as _,
};
use chronik_config::{HostPort, HttpAddress, NodeConfig};
#[cfg(not(chronik_sim))]
use chronik_env::net::{Keepalive, ListenOptions, configure, listen};
use chronik_env::{Env, LogLimit};
use chronik_net::{Certificates, TlsAcceptor, TlsError};
use chronik_security::{ClientAddress, acl::Host, tls::describe};
use futures_util::future::{BoxFuture, Either};
use hyper::{
    body::Incoming,
    server::conn::http1,
    service::{Service as _, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    runtime::Builder,
    sync::watch,
    time::{sleep, timeout},
};

pub(crate) use self::connections::Peer;
use self::{
    connections::{Connections, Place},
    forwarded::InvalidHeader,
};

/// Threads of a listener. A long request must not delay all others, such as health checks.
const THREADS: usize = 2;
/// Time limit for the TLS handshake, the headers of the first request and the login.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for the headers of the next request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// The age at which a connection is closed after its current response.
const AGE_MAX: Duration = Duration::from_secs(300);
/// Time limit for the last response of a connection, unless it is an endless stream.
const LAST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Also ends a response that the client does not read, which holds memory that other clients wait for.
#[cfg(not(chronik_sim))]
const KEEPALIVE: Keepalive = Keepalive {
    idle: Duration::from_secs(60),
    interval: Duration::from_secs(10),
    user_timeout: Duration::from_secs(30),
};
/// Size limit of the first line and the headers of a request.
const HEAD_BYTES_MAX: usize = 128 << 10;
/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 22;

/// An HTTP listener cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum HttpListenerError {
    /// The address cannot be bound.
    #[error(
        "{key} {address}: {error}; set {key} to a free port of this machine, or leave it empty to \
         disable this listener"
    )]
    Bind {
        /// The key that sets the address.
        key: &'static str,
        /// The address.
        address: HostPort,
        /// The error of the system.
        error: io::Error,
    },
    /// The stores are invalid.
    #[error("{key}: {error}")]
    Tls {
        /// The key that sets the address.
        key: &'static str,
        /// The error.
        error: TlsError,
    },
}

/// A bound listener. Clients can connect, but their requests wait until it is served.
pub(crate) struct HttpListener {
    env: Env,
    key: &'static str,
    socket: net::TcpListener,
    tls: Option<TlsAcceptor>,
    proxies: Vec<Host>,
    /// The port, also if the system has selected it.
    pub port: u16,
}

/// The routes of a listener and its limits. Each request has the extensions `Arc<Peer>` and [`ClientAddress`].
pub(crate) struct Service {
    pub routes: Router,
    pub connections_max: usize,
    /// Whether responses can be endless, as the live data of the console.
    pub has_streams: bool,
    /// The paths that need no TLS. A probe cannot know the scheme of each node while a cluster changes it.
    pub probes: &'static [&'static str],
}

/// The requests that a connection may send.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Requests {
    All,
    /// The client of a listener with TLS has sent clear text.
    OneProbe,
}

/// A listener on its own threads. It stops when this value is dropped.
pub(crate) struct Serving(watch::Sender<bool>);

impl Serving {
    /// Closes the socket, and waits until the requests in flight are complete.
    pub async fn stop(self, limit: Duration) {
        self.0.send_replace(true);
        let _ = timeout(limit, self.0.closed()).await;
    }
}

impl HttpListener {
    /// Loads the stores and binds the address. A listener outside of a `node` has neither TLS nor trusted proxies.
    pub async fn bind(
        env: &Env,
        address: &HttpAddress,
        node: Option<&NodeConfig>,
    ) -> Result<Self, HttpListenerError> {
        let HttpAddress { key, ref host, port, ref tls } = *address;
        let bound = bind(host, port).await.and_then(|socket| Ok((socket.local_addr()?, socket)));
        let (local, socket) = bound.map_err(|error| HttpListenerError::Bind {
            key,
            address: HostPort { host: host.clone(), port },
            error,
        })?;

        let advertised = node.map_or(host.as_str(), |config| advertised_host(config, address));
        let tls = tls.clone().map(|tls| TlsAcceptor::load(tls, advertised, Arc::clone(&env.disk)));
        let tls = tls.transpose().map_err(|error| HttpListenerError::Tls { key, error })?;
        Ok(Self {
            env: env.clone(),
            key,
            socket,
            tls,
            proxies: node.map(|config| config.trusted_proxies.clone()).unwrap_or_default(),
            port: local.port(),
        })
    }

    /// Lets the node report the faults of the certificates.
    pub fn add_to(&self, certificates: &mut Certificates) {
        if let Some(tls) = &self.tls {
            certificates.add(self.key, tls);
        }
    }

    /// Handles requests on new threads with this name.
    pub fn start(self, name: &str, service: Service) -> Serving {
        self.start_beside(name, service, Box::pin(async {}))
    }

    /// The same, with other work for those threads. A stop waits for it as for a request.
    pub fn start_beside(
        self,
        name: &str,
        service: Service,
        work: BoxFuture<'static, ()>,
    ) -> Serving {
        let (stop, stopping) = watch::channel(false);
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(THREADS).thread_name(name).enable_all();

        let key = self.key;
        let spawned = thread::Builder::new().name(name.to_owned()).spawn(move || {
            let served = builder
                .build()
                .and_then(|runtime| runtime.block_on(self.serve(service, work, stopping)));
            if let Err(error) = served {
                tracing::error!(%error, "{key} has failed");
            }
        });
        if let Err(error) = spawned {
            tracing::error!(%error, "the threads of {key} cannot be started");
        }
        Serving(stop)
    }

    /// Handles requests until the sender of `stopping` is dropped.
    async fn serve(
        self,
        service: Service,
        work: BoxFuture<'static, ()>,
        mut stopping: watch::Receiver<bool>,
    ) -> io::Result<()> {
        let Self { env, key, socket, tls, proxies, .. } = self;
        let mut socket = TcpListener::from_std(socket)?;
        if let Some(tls) = tls.clone() {
            tokio::spawn(tls.watch(key));
        }
        let connections = Connections::new(service.connections_max);
        let context = Arc::new(Context {
            env,
            key,
            tls,
            proxies,
            service,
            log: LogLimit::default(),
            unknown_proxy: Once::new(),
        });

        let mut tasks = tokio::task::JoinSet::new();
        tasks.spawn(work);
        loop {
            tokio::select! {
                // This function waits and tries again after errors.
                (stream, address) = axum::serve::Listener::accept(&mut socket) => {
                    let place = connections.enter(address);
                    tasks.spawn(Arc::clone(&context).run(stream, place, stopping.clone()));
                }
                Some(_) = tasks.join_next() => {}
                _ = stopping.changed() => break,
            }
        }

        drop(socket);
        // The open connections can finish until `Serving` is dropped.
        tokio::select! {
            _ = tasks.join_all() => {}
            _ = async { while stopping.changed().await.is_ok() {} } => {}
        }
        Ok(())
    }
}

async fn bind(host: &str, port: u16) -> io::Result<net::TcpListener> {
    // A simulation has no HTTP listeners, and `listen` returns a simulated socket there.
    #[cfg(not(chronik_sim))]
    if is_wildcard(host) {
        let address = (net::Ipv6Addr::UNSPECIFIED, port).into();
        return listen(address, ListenOptions::default()).await?.into_std();
    }
    TcpListener::bind((host, port)).await?.into_std()
}

/// The host at which clients reach a listener.
pub(crate) fn advertised_host<'c>(config: &'c NodeConfig, address: &'c HttpAddress) -> &'c str {
    let advertised = config.listeners.first().filter(|_| is_wildcard(&address.host));
    advertised.map_or(&address.host, |listener| &listener.advertised_host)
}

/// Whether the host means all interfaces.
fn is_wildcard(host: &str) -> bool {
    ["", "0.0.0.0", "::"].contains(&host)
}

/// State shared by the connections of a listener.
struct Context {
    env: Env,
    key: &'static str,
    tls: Option<TlsAcceptor>,
    proxies: Vec<Host>,
    service: Service,
    log: LogLimit,
    /// The warning about a proxy that is not trusted.
    unknown_proxy: Once,
}

impl Context {
    async fn run(self: Arc<Self>, stream: TcpStream, place: Place, stop: watch::Receiver<bool>) {
        let peer = &place.peer;
        #[cfg(not(chronik_sim))]
        configure(&stream, KEEPALIVE);
        let serving = async {
            let Some(tls) = &self.tls else {
                return self.serve(stream, peer, Requests::All, stop).await;
            };
            let mut first = [TLS_HANDSHAKE];
            if stream.peek(&mut first).await.is_ok() && first != [TLS_HANDSHAKE] {
                return self.serve(stream, peer, Requests::OneProbe, stop).await;
            }

            let revocation = tls.next_revocation(AGE_MAX);
            match tls.accept(stream).await {
                Ok((stream, principal)) => {
                    let has_certificate = peer.certificate.get_or_init(|| principal).is_some();
                    tokio::select! {
                        () = self.serve(stream, peer, Requests::All, stop) => {}
                        () = revocation, if has_certificate => self.warn(peer, "an authority has left the trust store"),
                    }
                }
                // Probes of load balancers only open and close a connection.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Err(error) => self.warn(peer, &describe(&error, "client")),
            }
        };

        let admission_timeout = async {
            sleep(ADMISSION_TIMEOUT).await;
            if peer.is_admitted() {
                std::future::pending::<()>().await;
            }
        };

        tokio::select! {
            () = serving => {}
            () = admission_timeout => {}
            () = place.displaced() => self.warn(peer, "the limit of connections is reached"),
        }
    }

    async fn serve<S>(
        &self,
        stream: S,
        peer: &Arc<Peer>,
        requests: Requests,
        mut stop: watch::Receiver<bool>,
    ) where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let routes = TowerToHyperService::new(self.service.routes.clone());
        let peer = Arc::clone(peer);
        let service = service_fn(move |mut request: Request<Incoming>| {
            let refuse = |reason: String| {
                let refusal = (StatusCode::BAD_REQUEST, reason + "\n");
                Either::Left(ready(Ok(refusal.into_response())))
            };
            if requests == Requests::OneProbe
                && !self.service.probes.contains(&request.uri().path())
            {
                return refuse(format!("{} uses TLS; use https://", self.key));
            }
            let address = match self.client_address(&peer, request.headers()) {
                Ok(address) => address,
                Err(error) => return refuse(error.to_string()),
            };
            request.extensions_mut().insert(Arc::clone(&peer));
            request.extensions_mut().insert(address);
            Either::Right(routes.call(request))
        });

        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT);
        http.max_buf_size(HEAD_BYTES_MAX).keep_alive(requests == Requests::All);
        let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
        tokio::select! {
            _ = &mut connection => return,
            _ = timeout(AGE_MAX, stop.changed()) => {}
        }

        connection.as_mut().graceful_shutdown();
        let limit = if self.service.has_streams { Duration::MAX } else { LAST_RESPONSE_TIMEOUT };
        let _ = timeout(limit, connection).await;
    }

    fn client_address(
        &self,
        peer: &Peer,
        headers: &HeaderMap,
    ) -> Result<ClientAddress, InvalidHeader> {
        let from = peer.address.ip().to_canonical();
        if headers.contains_key(forwarded::HEADER) && !forwarded::is_trusted(from, &self.proxies) {
            self.unknown_proxy.call_once(|| {
                tracing::warn!(
                    "{}: X-Forwarded-For from {from} is ignored, so rights and the audit log use that address; if it \
                     is your proxy, add it to http.trusted.proxies",
                    self.key
                );
            });
        }
        forwarded::client_address(from, headers, &self.proxies).map(ClientAddress)
    }

    fn warn(&self, peer: &Peer, reason: &str) {
        if self.log.allows(&*self.env.clock) {
            tracing::warn!(peer = %peer.address, reason, "{}: connection closed", self.key);
        }
    }
}
