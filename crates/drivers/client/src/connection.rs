//! Connection to one broker: establishment, version negotiation, requests and their responses.
//!
//! A task owns the socket (`socket`). Requests are pipelined, and brokers respond in order.
//!
//! **Invariants**
//! - Every wait has a timeout. A connection with a late response is closed, because it would delay the
//!   following requests.
//! - Memory for a response is allocated as its bytes arrive.
//! - A caller can stop waiting at any time; the connection stays usable.

use std::{
    marker::PhantomData,
    sync::{
        Arc,
        atomic::{AtomicI32, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use chronik_env::DecompressionBudget;
use chronik_env::net::{TcpStream, lookup_host};
use chronik_protocol::{
    codec::{Request, Versioned},
    header,
};
use chronik_security::sasl::ClientCredentials;
use chronik_types::HostPort;
use futures_util::future::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{Notify, mpsc, oneshot},
};

use crate::{
    error::{ConnectError, ConnectFailure, Error},
    handshake::{Handshake, SupportedVersions, authenticate_version},
    race::first_success,
    route::{Destination, Route},
    socket::{IN_FLIGHT_MAX, NewSocket, Outgoing, Session, drive},
    tls::ClientTls,
    tokens::Tokens,
};

/// Settings of connections.
#[derive(Clone, Debug)]
pub struct ConnectionOptions {
    /// Appears in the logs, metrics and quotas of the broker.
    pub client_id: String,
    /// Time limit for a connection attempt and for a request.
    pub timeout: Duration,
    /// Encryption and login.
    pub security: Security,
    /// The budget for fetched batches, in a process that has other work than this client.
    pub decompression: Option<Arc<DecompressionBudget>>,
    /// The ID of the cluster. A connection to a broker of another one fails.
    pub cluster_id: Option<String>,
    /// The way to the brokers.
    pub route: Route,
}

impl ConnectionOptions {
    /// Settings for listeners without TLS and SASL.
    #[must_use]
    pub fn new(client_id: &str, timeout: Duration) -> Self {
        Self {
            client_id: client_id.to_owned(),
            timeout,
            security: Security::default(),
            decompression: None,
            cluster_id: None,
            route: Route::Advertised,
        }
    }
}

/// Encryption and login of connections.
#[derive(Clone, Debug, Default)]
pub struct Security {
    /// `None` for connections without TLS.
    pub tls: Option<ClientTls>,
    /// `None` for listeners without SASL.
    pub login: Option<ClientCredentials>,
    /// The tokens that replace the password of the login.
    pub tokens: Option<Arc<Tokens>>,
}

/// A connection to a broker. Clones share the connection, which is closed with the last one.
#[derive(Clone)]
pub struct Connection {
    inner: Arc<Inner>,
}

struct Inner {
    address: HostPort,
    options: ConnectionOptions,
    supported: SupportedVersions,
    requests: mpsc::Sender<Outgoing>,
    next_correlation_id: AtomicI32,
    close: Arc<Notify>,
}

/// An encoded request, which can be sent repeatedly. Clones share the bytes.
#[derive(Clone)]
pub struct EncodedRequest {
    api: &'static str,
    frame: Bytes,
}

/// A request whose response is pending, for [`Connection::receive`].
pub struct StartedRequest {
    api: &'static str,
    frame: oneshot::Receiver<Bytes>,
}

/// The response to a request of type `M`.
pub struct Reply<M> {
    frame: Bytes,
    version: i16,
    address: HostPort,
    request: PhantomData<fn() -> M>,
}

impl<M> Reply<M> {
    /// Decodes the response, which borrows from the reply.
    ///
    /// # Errors
    /// [`Error::Malformed`].
    pub fn decode<'m>(&self) -> Result<M::Response<'_>, Error>
    where
        M: Request<'m>,
    {
        let decoded = header::decode_response::<M>(&self.frame, self.version);
        decoded.map(|(_, response)| response).map_err(|error| Error::Malformed {
            address: self.address.clone(),
            api: M::KEY.name(),
            reason: error.to_string(),
        })
    }

    /// The encoded response, from which the decoded one borrows.
    #[must_use]
    pub fn frame(&self) -> &Bytes {
        &self.frame
    }
}

impl Connection {
    /// Connects to a broker, requests the versions that it supports, and logs in.
    ///
    /// # Errors
    /// The address is not reachable, not that of a Kafka broker, or the login fails.
    pub fn open<'a>(
        address: &'a HostPort,
        options: &'a ConnectionOptions,
    ) -> BoxFuture<'a, Result<Self, ConnectError>> {
        Self::open_to(Destination::at(address), options)
    }

    pub(crate) fn open_to(
        destination: Destination,
        options: &ConnectionOptions,
    ) -> BoxFuture<'_, Result<Self, ConnectError>> {
        Box::pin(async move {
            let address = &destination.address;
            let opening = async {
                let inner = match (&options.route, &options.security.tls) {
                    (Route::Node(node), _) => {
                        Inner::open(node.open(destination.broker).await?, address, options).await?
                    }
                    (_, Some(tls)) => {
                        let stream = tls.connect(&address.host, dial(address).await?).await;
                        Inner::open(stream.map_err(ConnectFailure::Tls)?, address, options).await?
                    }
                    (_, None) => Inner::open(dial(address).await?, address, options).await?,
                };
                Ok(Self { inner: Arc::new(inner) })
            };
            let opened = tokio::time::timeout(options.timeout, opening).await;
            opened
                .unwrap_or(Err(ConnectFailure::TimedOut(options.timeout)))
                .map_err(|reason| ConnectError { address: address.clone(), reason })
        })
    }

    /// The address of the broker.
    #[must_use]
    pub fn address(&self) -> &HostPort {
        &self.inner.address
    }

    /// Whether the connection has ended.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.inner.requests.is_closed()
    }

    /// The highest version of a request that both sides support, at most `max`; `None` if there is none.
    #[must_use]
    pub fn version<'m, M: Request<'m> + Versioned>(&self, max: i16) -> Option<i16> {
        let private = M::KEY.is_private().then_some(&(0, 0));
        let (broker_min, broker_max) = self.inner.supported.get(&M::KEY.code()).or(private)?;
        let version = M::MAX.min(*broker_max).min(max);
        (version >= M::MIN.max(*broker_min)).then_some(version)
    }

    /// Whether both sides have a version of a request in common.
    #[must_use]
    pub fn supports<'m, M: Request<'m> + Versioned>(&self) -> bool {
        self.version::<M>(i16::MAX).is_some()
    }

    /// Sends a request in the highest version that both sides support.
    ///
    /// # Errors
    /// See [`Error`]. The response can contain further errors.
    pub async fn call<'m, M: Request<'m> + Versioned>(
        &self,
        request: &M,
    ) -> Result<Reply<M>, Error> {
        self.call_up_to(i16::MAX, request, Duration::ZERO).await
    }

    /// Sends a request in a version of at most `max`. `wait` is the time that the broker can wait
    /// deliberately before it responds.
    ///
    /// # Errors
    /// See [`Error`]. The response can contain further errors.
    pub async fn call_up_to<'m, M: Request<'m> + Versioned>(
        &self,
        max: i16,
        request: &M,
        wait: Duration,
    ) -> Result<Reply<M>, Error> {
        let version = self.version::<M>(max).ok_or_else(|| self.unsupported(M::KEY.name()))?;
        let timeout = self.inner.options.timeout.saturating_add(wait);
        let request = self.inner.encode(version, request)?;
        let frame = self.inner.exchange(version, request, timeout).await?;
        Ok(Reply { frame, version, address: self.inner.address.clone(), request: PhantomData })
    }

    /// Sends a request to which the broker does not respond: Produce without acknowledgement.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send<'m, M: Request<'m> + Versioned>(
        &self,
        max: i16,
        request: &M,
    ) -> Result<(), Error> {
        let version = self.version::<M>(max).ok_or_else(|| self.unsupported(M::KEY.name()))?;
        let request = self.inner.encode(version, request)?;
        self.inner.enqueue(request, None).await
    }

    /// Encodes a request in exactly this version, for [`Self::start`].
    ///
    /// # Errors
    /// [`Error::Unsupported`] and [`Error::Encode`].
    pub fn encode<'m, M: Request<'m> + Versioned>(
        &self,
        version: i16,
        request: &M,
    ) -> Result<EncodedRequest, Error> {
        if self.version::<M>(version) != Some(version) {
            return Err(self.unsupported(M::KEY.name()));
        }
        self.inner.encode(version, request)
    }

    /// Sends a request without copying it and without waiting for the response.
    ///
    /// # Errors
    /// [`Error::Closed`] and [`Error::TimedOut`].
    pub async fn start(&self, request: &EncodedRequest) -> Result<StartedRequest, Error> {
        let (respond, frame) = oneshot::channel();
        let queued = self.inner.enqueue(request.clone(), Some(respond));
        self.inner.within(self.inner.options.timeout, request.api, queued).await?;
        Ok(StartedRequest { api: request.api, frame })
    }

    /// Waits for the encoded response to a request that was started on this connection.
    ///
    /// # Errors
    /// [`Error::Closed`] and [`Error::TimedOut`].
    pub async fn receive(&self, pending: StartedRequest) -> Result<Bytes, Error> {
        let StartedRequest { api, frame } = pending;
        let response = async { frame.await.map_err(|_| self.inner.closed(api)) };
        self.inner.within(self.inner.options.timeout, api, response).await
    }

    fn unsupported(&self, api: &'static str) -> Error {
        Error::Unsupported { address: self.inner.address.clone(), api }
    }
}

impl Inner {
    async fn open(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        address: &HostPort,
        options: &ConnectionOptions,
    ) -> Result<Self, ConnectFailure> {
        tracing::debug!(%address, "connected");
        let mut socket = NewSocket(stream);
        let mut handshake = Handshake { transport: &mut socket, client_id: &options.client_id };
        let supported = handshake.supported_versions().await?;
        let mut session = None;
        if let Some(credentials) = &options.security.login {
            let (client_id, credentials) = (options.client_id.clone(), credentials.clone());
            let security = options.security.clone();
            let renew =
                handshake.log_in(&credentials, &security, authenticate_version(&supported)).await?;
            session = renew.map(|renew| Session { client_id, credentials, security, renew });
        }
        if let Some(expected) = &options.cluster_id {
            handshake.check_cluster(expected, &supported).await?;
        }
        Ok(Self { supported, ..Self::start(socket.0, session, address, options) })
    }

    fn start(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
        session: Option<Session>,
        address: &HostPort,
        options: &ConnectionOptions,
    ) -> Self {
        let (requests, outgoing) = mpsc::channel(IN_FLIGHT_MAX);
        let close = Arc::new(Notify::new());
        tokio::spawn(drive(stream, outgoing, session, Arc::clone(&close)));
        Self {
            address: address.clone(),
            options: options.clone(),
            supported: SupportedVersions::new(),
            requests,
            next_correlation_id: AtomicI32::new(0),
            close,
        }
    }

    /// Not generic, so that it is compiled once and not for each API.
    async fn exchange(
        &self,
        version: i16,
        request: EncodedRequest,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        let api = request.api;
        let (respond, response) = oneshot::channel();
        tracing::debug!(address = %self.address, version, "request {api}");
        let exchange = async {
            self.enqueue(request, Some(respond)).await?;
            response.await.map_err(|_| self.closed(api))
        };
        let frame = self.within(timeout, api, exchange).await?;
        tracing::debug!(address = %self.address, bytes = frame.len(), "response {api}");
        Ok(frame)
    }

    /// Closes the connection if `wait` does not end in time.
    async fn within<T>(
        &self,
        timeout: Duration,
        api: &'static str,
        wait: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::time::timeout(timeout, wait).await.unwrap_or_else(|_| {
            self.close.notify_one();
            Err(Error::TimedOut { address: self.address.clone(), api, after: timeout })
        })
    }

    fn encode<'m, M: Request<'m>>(
        &self,
        version: i16,
        request: &M,
    ) -> Result<EncodedRequest, Error> {
        let api = M::KEY.name();
        let correlation_id = self.next_correlation_id.fetch_add(1, Ordering::Relaxed);
        let client_id = Some(self.options.client_id.as_str());
        let frame = header::encode_request(correlation_id, client_id, version, request)
            .map_err(|error| Error::Encode { api, error })?;
        Ok(EncodedRequest { api, frame: frame.freeze() })
    }

    async fn enqueue(
        &self,
        request: EncodedRequest,
        respond: Option<oneshot::Sender<Bytes>>,
    ) -> Result<(), Error> {
        let EncodedRequest { api, frame } = request;
        self.requests.send(Outgoing { frame, respond }).await.map_err(|_| self.closed(api))
    }

    fn closed(&self, api: &'static str) -> Error {
        Error::Closed { address: self.address.clone(), api }
    }
}

/// Connects to the first address of the host that accepts the connection.
async fn dial(address: &HostPort) -> Result<TcpStream, ConnectFailure> {
    // Simulated hosts have names, and faults of their connections.
    if cfg!(chronik_sim) {
        return Ok(chronik_env::net::connect(&address.host, address.port).await?);
    }
    let found = lookup_host(&address.host, address.port).await;
    let targets = found.map_err(|_| ConnectFailure::Unresolved)?;
    let attempts: Vec<_> = targets.into_iter().map(TcpStream::connect).collect();
    let connected = first_success(attempts).await;
    let stream = connected.map_err(|errors| {
        errors.into_iter().next().map_or(ConnectFailure::Unresolved, ConnectFailure::Io)
    })?;
    // Only a latency optimization, so that errors are ignored.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn started_requests_are_pipelined_and_a_late_response_closes_the_connection() {
        let (stream, mut broker) = tokio::io::duplex(64);
        let options = ConnectionOptions::new("test", Duration::from_secs(1));
        let inner = Arc::new(Inner::start(stream, None, &HostPort::default(), &options));
        let connection = Connection { inner };
        let request = EncodedRequest { api: "Produce", frame: Bytes::from_static(b"r") };
        let first = connection.start(&request).await.unwrap();
        let second = connection.start(&request).await.unwrap();
        broker.write_all(&[0, 0, 0, 1, 7]).await.unwrap();
        assert_eq!(connection.receive(first).await.unwrap().to_vec(), [7u8]);
        assert!(matches!(connection.receive(second).await, Err(Error::TimedOut { .. })));
        let mut sent = String::new();
        let closed = tokio::time::timeout(options.timeout, broker.read_to_string(&mut sent));
        closed.await.unwrap().unwrap();
        assert_eq!(sent, "rr");
    }
}
