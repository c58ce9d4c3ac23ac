//! Peers: connections to and from all other nodes.

use std::{
    collections::BTreeMap,
    fmt,
    future::Future,
    io,
    net::IpAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use chronik_env::{Clock, Env, LogLimit, Rng, net};
use chronik_types::{BrokerId, DirectoryId, Monotonic};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::watch,
    time::timeout,
};

use crate::{
    BoxFuture, CallError, Channel, ConnectionPurpose, Hello, Identity, IdentityCell, Message,
    OpenError, Options, PeerService, PeerStream, Release, VERSIONS, call_client,
    call_queue::CallQueue,
    connection::FramedConnection,
    dialer::{DialError, Dialer, LocalNode},
    frame::{EncodedFrame, FrameType},
    handshake::{HandshakeError, HandshakePeer},
    hello_codec::ServerHello,
    inbound, stream_driver,
    stream_queues::StreamQueues,
    suspects::{Suspects, Symptom},
};

/// Address of a node's internal listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// Host name or IP address.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The directory that the node must have; `None` accepts any.
    pub directory_id: Option<DirectoryId>,
}

/// The other nodes. Clones share the connections; when the last clone is dropped, the connections
/// for calls are closed.
#[derive(Clone)]
pub struct Peers {
    inner: Arc<PeersInner>,
}

struct PeersInner {
    clock: Arc<dyn Clock>,
    rng: Rng,
    local: Arc<LocalNode>,
    nodes: Mutex<BTreeMap<BrokerId, Arc<RemoteNode>>>,
    rejection_log: LogLimit,
}

struct RemoteNode {
    address: watch::Sender<Address>,
    channels: BTreeMap<Channel, OutboundChannel>,
}

/// The connections to one node on one channel.
struct OutboundChannel {
    dialer: Arc<Dialer>,
    call_queue: Arc<CallQueue>,
}

impl Peers {
    /// Creates an instance without other nodes. Connections are opened on first use.
    #[must_use]
    pub fn new(env: Env, identity: Arc<IdentityCell>, options: Options) -> Self {
        let inner = PeersInner {
            rng: env.rng.fork("peers"),
            clock: env.clock,
            local: Arc::new(LocalNode {
                identity,
                options,
                suspects: Suspects::default(),
                version_min: VERSIONS.min.into(),
                declared_lost: watch::Sender::default(),
            }),
            nodes: Mutex::default(),
            rejection_log: LogLimit::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// The id of this node.
    #[must_use]
    pub fn node_id(&self) -> BrokerId {
        self.inner.local.identity.get().node_id
    }

    /// Completes when another node has rejected this one because an operator has declared it lost. Returns the
    /// text of the rejection.
    pub async fn declared_lost(&self) -> String {
        let mut rejection = self.inner.local.declared_lost.subscribe();
        let text = rejection.wait_for(Option::is_some).await;
        text.ok().and_then(|text| text.clone()).unwrap_or_default()
    }

    /// Refuses new connections with nodes that do not support this protocol version.
    pub fn require_version(&self, version: u32) {
        self.inner.local.version_min.fetch_max(version, Ordering::Relaxed);
    }

    /// Sets the address of `node`. An existing connection is kept. A changed address ends the
    /// backoff.
    pub fn set_address(&self, node: BrokerId, address: Address) {
        let mut nodes = self.inner.nodes.lock();
        let Some(remote) = nodes.get(&node) else {
            nodes.insert(node, Arc::new(self.inner.node(node, address)));
            return;
        };
        let changed = remote.address.send_if_modified(|current| {
            let changes = *current != address;
            *current = address;
            changes
        });
        if changed {
            remote.reset_backoff();
        }
    }

    /// Removes `node`. Its connections for calls are closed; its streams continue until their users
    /// end them.
    pub fn remove(&self, node: BrokerId) {
        let removed = self.inner.nodes.lock().remove(&node);
        if let Some(removed) = removed {
            removed.close();
        }
    }

    /// The known addresses of the other nodes.
    #[must_use]
    pub fn addresses(&self) -> BTreeMap<BrokerId, Address> {
        let nodes = self.inner.nodes.lock();
        nodes.iter().map(|(id, node)| (*id, node.address.borrow().clone())).collect()
    }

    /// [`Self::call_with`] for a request that is the same in all protocol versions.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call(
        &self,
        to: BrokerId,
        channel: Channel,
        request: Message,
        deadline: Monotonic,
    ) -> Result<Message, CallError> {
        self.call_with(to, channel, |_| request.clone(), deadline).await
    }

    /// Sends the request that `encode` returns for the protocol version of the connection to `to`,
    /// and waits for the response. Connects first if there is no connection. A failed connection
    /// attempt fails all calls that wait for it. Dropping the future cancels the call.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_with(
        &self,
        to: BrokerId,
        channel: Channel,
        encode: impl Fn(u32) -> Message,
        deadline: Monotonic,
    ) -> Result<Message, CallError> {
        let Some(call_queue) = self.call_queue(to, channel) else {
            return Err(CallError::NotSent(format!("the address of node {to} is unknown")));
        };
        loop {
            let version = call_queue.version();
            match self.send(&call_queue, Message { version, ..encode(version) }, deadline).await {
                Err(CallError::NotSent(_)) if call_queue.version() != version => {}
                outcome => return outcome,
            }
        }
    }

    fn send<'a>(
        &'a self,
        call_queue: &'a CallQueue,
        request: Message,
        deadline: Monotonic,
    ) -> BoxFuture<'a, Result<Message, CallError>> {
        Box::pin(async move {
            let mut call =
                match timeout(self.remaining(deadline), call_queue.enqueue(request)).await {
                    Ok(call) => call?,
                    Err(_) => {
                        return Err(CallError::NotSent(
                            "timed out waiting for space in the send queue".to_owned(),
                        ));
                    }
                };
            match timeout(self.remaining(deadline), call.response()).await {
                Ok(response) => response,
                Err(_) => Err(call.timed_out()),
            }
        })
    }

    /// Sends `request` to the node at `address`, on a separate connection, and also returns the
    /// identity of that node. For nodes whose id is unknown.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_at(
        &self,
        address: &Address,
        channel: Channel,
        request: Message,
        deadline: Monotonic,
    ) -> Result<(Identity, Message), CallError> {
        let local = &*self.inner.local;
        let HandshakePeer { hello, version, socket, already_read } =
            self.connect_once(address, None, channel, deadline).await?;
        let call_queue = CallQueue::new(&local.options);
        call_queue.connected(version);
        let connection = FramedConnection::new(
            socket,
            already_read,
            version,
            hello.keepalive_timeout,
            &local.options,
        );
        let mut call = call_queue.enqueue(Message { version, ..request }).await?;
        let connection_task = async {
            call_client::run_connection(&call_queue, connection, std::future::pending()).await;
            call_queue.connection_failed(CallError::NotSent("disconnected".to_owned()));
            std::future::pending().await
        };
        let response = async {
            tokio::select! {
                biased;
                response = call.response() => response,
                unreachable = connection_task => unreachable,
            }
        };
        match timeout(self.remaining(deadline), response).await {
            Ok(response) => Ok((hello.identity, response?)),
            Err(_) => Err(call.timed_out()),
        }
    }

    /// The release that runs as `node` at `address` now. A node responds as soon as it listens.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn release_of(
        &self,
        node: BrokerId,
        address: &Address,
        deadline: Monotonic,
    ) -> Result<Release, CallError> {
        let peer = self.connect_once(address, Some(node), Channel::Control, deadline).await?;
        Ok(peer.hello.release)
    }

    /// The process that responds at `address` now. It responds as soon as it listens.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn identity_at(
        &self,
        address: &Address,
        deadline: Monotonic,
    ) -> Result<Identity, CallError> {
        let peer = self.connect_once(address, None, Channel::Control, deadline).await?;
        Ok(peer.hello.identity)
    }

    /// The address of this machine in a connection to `node`; `None` without a connection after `limit`. Sends no data.
    pub async fn local_ip_towards(&self, node: BrokerId, limit: Duration) -> Option<IpAddr> {
        let address = self.inner.nodes.lock().get(&node)?.address.borrow().clone();
        let connected = timeout(limit, net::connect(&address.host, address.port)).await.ok()?;
        Some(connected.ok()?.local_addr().ok()?.ip())
    }

    /// Makes one attempt to open a separate connection for calls.
    async fn connect_once(
        &self,
        address: &Address,
        node: Option<BrokerId>,
        channel: Channel,
        deadline: Monotonic,
    ) -> Result<HandshakePeer<ServerHello>, CallError> {
        let connecting = self.inner.local.connect(address, node, channel, ConnectionPurpose::Calls);
        let Ok(connected) = timeout(self.remaining(deadline), connecting).await else {
            return Err(CallError::NotSent("timed out while connecting".to_owned()));
        };
        let target = format!("{}:{}", address.host, address.port);
        Ok(connected.map_err(|error| DialError::new(&target, error))?.peer)
    }

    pub(crate) fn suspects(&self) -> &Suspects {
        &self.inner.local.suspects
    }

    /// Whether the address of `node` accepts TCP connections; `None` if that is unknown after
    /// `limit`. Sends no data.
    pub async fn is_listening(&self, node: BrokerId, limit: Duration) -> Option<bool> {
        let address = self.inner.nodes.lock().get(&node)?.address.borrow().clone();
        match timeout(limit, net::connect(&address.host, address.port)).await {
            Ok(Ok(_)) => Some(true),
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Some(false),
            Ok(Err(_)) | Err(_) => None,
        }
    }

    /// Opens a stream to `to` on its own connection, and sends `first`.
    ///
    /// # Errors
    /// When the node cannot be reached before `deadline`, or rejects the connection.
    pub async fn open(
        &self,
        to: BrokerId,
        channel: Channel,
        first: Message,
        deadline: Monotonic,
    ) -> Result<PeerStream, OpenError> {
        let unreachable = |text: String| Err(OpenError::Unreachable(text));
        let Some(dialer) = self.dialer(to, channel) else {
            return unreachable(format!("the address of node {to} is unknown"));
        };
        let options = &self.inner.local.options;
        let first =
            match EncodedFrame::new(FrameType::StreamMessage, 0, &first, options.frame_bytes_max) {
                Ok(first) => first,
                Err(error) => return unreachable(error.to_string()),
            };
        let attempt =
            timeout(self.remaining(deadline), dialer.connect(ConnectionPurpose::Stream)).await;
        let Ok(connected) = attempt else {
            return unreachable(format!("timed out while connecting to node {to}"));
        };
        let HandshakePeer { hello, version, socket, already_read } = connected?.peer;
        let mut connection =
            FramedConnection::new(socket, already_read, version, hello.keepalive_timeout, options);
        connection.push((), first);
        let queues = Arc::new(StreamQueues::new(options));
        let stream = PeerStream::new(hello.identity, &queues);
        tokio::spawn(async move {
            if let Err(error) = stream_driver::run(connection, &queues).await {
                tracing::debug!(node = %to, ?channel, %error, "stream disconnected");
            }
        });
        Ok(stream)
    }

    /// Performs the handshake of a connection from another node. `already_read` contains everything
    /// received so far. Returns `None` if the handshake fails, which is logged.
    pub async fn accept<Io>(
        &self,
        io: Io,
        already_read: Bytes,
        service: Arc<dyn PeerService>,
    ) -> Option<InboundConnection>
    where
        Io: AsyncRead + AsyncWrite + Unpin + Send + fmt::Debug + 'static,
    {
        let LocalNode { identity, options, .. } = &*self.inner.local;
        let local = identity.get();
        let io = Box::new(io);
        let versions = self.inner.local.versions();
        match inbound::handshake(io, already_read, &local, options, &*service, versions).await {
            Ok(peer) => {
                self.inner.on_inbound_connection(peer.hello.identity.node_id);
                Some(InboundConnection {
                    local_node: Arc::clone(&self.inner.local),
                    local,
                    peer,
                    service,
                })
            }
            Err(error) => {
                self.inner.log_rejected(&error);
                None
            }
        }
    }

    fn remaining(&self, deadline: Monotonic) -> Duration {
        deadline.since(self.inner.clock.monotonic())
    }

    fn dialer(&self, to: BrokerId, channel: Channel) -> Option<Arc<Dialer>> {
        let nodes = self.inner.nodes.lock();
        Some(Arc::clone(&nodes.get(&to)?.channels.get(&channel)?.dialer))
    }

    fn call_queue(&self, to: BrokerId, channel: Channel) -> Option<Arc<CallQueue>> {
        let nodes = self.inner.nodes.lock();
        let outbound = nodes.get(&to)?.channels.get(&channel)?;
        let call_queue = Arc::clone(&outbound.call_queue);
        if call_queue.start_task() {
            tokio::spawn(call_client::run(Arc::clone(&call_queue), Arc::clone(&outbound.dialer)));
        }
        Some(call_queue)
    }
}

/// An accepted connection from another node.
pub struct InboundConnection {
    local_node: Arc<LocalNode>,
    /// The identity that this node has sent.
    local: Identity,
    peer: HandshakePeer<Hello>,
    service: Arc<dyn PeerService>,
}

impl InboundConnection {
    /// Serves the connection until it ends. Once `draining` completes, no further call is accepted and
    /// the connection ends after the responses of the accepted ones; a stream ends at once.
    pub async fn serve(self, draining: impl Future<Output = ()> + Send) {
        let Self { local_node, local, peer, service } = self;
        let (node, channel) = (peer.hello.identity.node_id, peer.hello.channel);
        let purpose = peer.hello.purpose;
        let draining_or_replaced = async {
            tokio::select! {
                biased;
                () = local_node.identity.wait_for_change(&local) => {}
                () = draining => {}
            }
        };
        let served = inbound::serve(peer, &*service, &local_node.options, draining_or_replaced);
        if let Err(error) = served.await {
            tracing::debug!(%node, ?channel, %error, "node disconnected");
        }
        // Other nodes also connect for a single call, and the streams of callers end with their work.
        if purpose == ConnectionPurpose::Stream && channel != Channel::Callers {
            local_node.suspects.add(node, Symptom::Disconnected);
        }
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers").field("addresses", &self.addresses()).finish_non_exhaustive()
    }
}

impl PeersInner {
    fn node(&self, node: BrokerId, address: Address) -> RemoteNode {
        let (address, current) = watch::channel(address);
        let outbound = |channel| {
            let dialer = Dialer {
                node,
                channel,
                address: current.clone(),
                local: Arc::clone(&self.local),
                clock: Arc::clone(&self.clock),
                rng: self.rng.fork(&format!("{node}/{channel:?}")),
                backoff: Default::default(),
            };
            let call_queue = CallQueue::new(&self.local.options);
            OutboundChannel { dialer: Arc::new(dialer), call_queue: Arc::new(call_queue) }
        };
        let channels = Channel::ALL.map(|channel| (channel, outbound(channel))).into();
        RemoteNode { address, channels }
    }

    /// Resets the backoff for `node`: a node that connects to this one is running.
    fn on_inbound_connection(&self, node: BrokerId) {
        let remote = self.nodes.lock().get(&node).cloned();
        if let Some(remote) = remote {
            remote.reset_backoff();
        }
    }

    fn log_rejected(&self, error: &HandshakeError) {
        if self.rejection_log.allows(&*self.clock) {
            tracing::warn!(%error, "rejected a connection from another node");
        }
    }
}

impl Drop for PeersInner {
    fn drop(&mut self) {
        self.nodes.get_mut().values().for_each(|node| node.close());
    }
}

impl RemoteNode {
    fn reset_backoff(&self) {
        self.channels.values().for_each(|outbound| outbound.dialer.backoff.reset());
    }

    fn close(&self) {
        self.channels.values().for_each(|outbound| outbound.call_queue.close());
    }
}
