//! Test support: a service that echoes calls, nodes on loopback sockets, and scripted peers.

use std::{
    collections::BTreeSet, future::Future, net::SocketAddr, sync::Arc, task::Poll, time::Duration,
};

use bytes::{Bytes, BytesMut};
use chronik_env::{Clock, Env, Rng, net::TcpListener};
use chronik_types::{BrokerId, DirectoryId, Monotonic, Timestamp, Uuid};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex},
    sync::{mpsc, watch},
    task::{JoinHandle, JoinSet},
    time::Instant,
};

use crate::{
    Address, BoxFuture, CallError, Channel, ConnectionPurpose, HandshakeRejection, Hello, Identity,
    IdentityCell, Message, OpenError, Options, PeerService, PeerStream, Peers, VERSIONS,
    frame::{EncodedFrame, FrameType, ReceivedFrame},
    frame_reader::{FrameReader, ReadError},
    hello_codec::{HelloResponse, decode_hello_response, encode_hello, take_envelope},
};

pub const CLUSTER: Uuid = Uuid([1; 16]);

/// The identity of node `id` of the cluster.
pub fn identity(id: u8) -> Identity {
    Identity {
        cluster_id: Some(CLUSTER),
        node_id: BrokerId(id.into()),
        directory_id: DirectoryId(Uuid([id; 16])),
        incarnation: Uuid([100 + id; 16]),
    }
}

pub fn hello(from: u8, to: u8, purpose: ConnectionPurpose) -> Hello {
    Hello {
        identity: identity(from),
        versions: VERSIONS,
        channel: Channel::Control,
        purpose,
        expected_node: Some(BrokerId(to.into())),
        expected_directory: None,
        keepalive_timeout: Duration::from_secs(2),
    }
}

/// Message kind of a call that is echoed at once.
pub const ECHO: u16 = 1;
/// Message kinds from here on are echoed after [`TestService::release`] was called with the kind.
pub const BLOCKING: u16 = 0x100;

/// Echoes calls, and passes streams to the test.
pub struct TestService {
    released: watch::Sender<BTreeSet<u16>>,
    calls: watch::Sender<Vec<(Identity, Message)>>,
    streams: mpsc::UnboundedSender<(Channel, Message, PeerStream)>,
    rejection: Mutex<Option<HandshakeRejection>>,
}

pub type Streams = mpsc::UnboundedReceiver<(Channel, Message, PeerStream)>;

impl TestService {
    pub fn new() -> (Arc<Self>, Streams) {
        let (streams, receiver) = mpsc::unbounded_channel();
        let service = Self {
            released: watch::Sender::default(),
            calls: watch::Sender::default(),
            streams,
            rejection: Mutex::default(),
        };
        (Arc::new(service), receiver)
    }

    pub fn release(&self, kind: u16) {
        self.released.send_modify(|released| {
            released.insert(kind);
        });
    }

    pub fn set_rejection(&self, rejection: Option<HandshakeRejection>) {
        *self.rejection.lock() = rejection;
    }

    /// The received calls, in order.
    pub fn calls(&self) -> Vec<(Identity, Message)> {
        self.calls.borrow().clone()
    }

    pub async fn wait_for_calls(&self, count: usize) {
        self.calls.subscribe().wait_for(|calls| calls.len() >= count).await.unwrap();
    }
}

impl PeerService for TestService {
    fn admit(&self, _: &Hello) -> Result<(), HandshakeRejection> {
        self.rejection.lock().clone().map_or(Ok(()), Err)
    }

    fn call<'s>(
        &'s self,
        from: &'s Identity,
        _: Channel,
        request: Message,
    ) -> BoxFuture<'s, Message> {
        self.calls.send_modify(|calls| calls.push((from.clone(), request.clone())));
        Box::pin(async move {
            if request.kind >= BLOCKING {
                let mut released = self.released.subscribe();
                let _ = released.wait_for(|released| released.contains(&request.kind)).await;
            }
            request
        })
    }

    fn stream<'s>(
        &'s self,
        channel: Channel,
        first: Message,
        stream: PeerStream,
    ) -> BoxFuture<'s, ()> {
        self.streams.send((channel, first, stream)).unwrap();
        Box::pin(std::future::ready(()))
    }
}

/// A node that listens on a loopback socket.
pub struct TestNode {
    pub peers: Peers,
    pub identity: Arc<IdentityCell>,
    pub service: Arc<TestService>,
    pub streams: Streams,
    pub address: Address,
    /// Number of accepted connections.
    pub accepted: watch::Receiver<usize>,
    /// Number of open inbound connections.
    pub open: watch::Receiver<usize>,
    draining: watch::Sender<bool>,
    accepting: JoinHandle<()>,
}

impl TestNode {
    pub async fn start(id: u8) -> Self {
        Self::start_as(identity(id), Options::default()).await
    }

    pub async fn start_as(identity: Identity, options: Options) -> Self {
        let (service, streams) = TestService::new();
        let identity = Arc::new(IdentityCell::new(identity));
        let peers = Peers::new(env(), Arc::clone(&identity), options);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = address_of(listener.local_addr().unwrap());
        let (draining, is_draining) = watch::channel(false);
        let (count, accepted) = watch::channel(0);
        let (count_open, open) = watch::channel(0);
        let accepting = tokio::spawn(accept(
            listener,
            peers.clone(),
            Arc::clone(&service),
            is_draining,
            (count, count_open),
        ));
        Self { peers, identity, service, streams, address, accepted, open, draining, accepting }
    }

    pub fn id(&self) -> BrokerId {
        self.identity.get().node_id
    }

    /// Sets the address of `other`.
    pub fn set_address_of(&self, other: &Self) {
        self.peers.set_address(other.id(), other.address.clone());
    }

    pub async fn call(&self, to: &Self, kind: u16) -> Result<Message, CallError> {
        self.peers.call(to.id(), Channel::Control, message(kind), test_deadline()).await
    }

    pub async fn open(&self, to: &Self) -> Result<PeerStream, OpenError> {
        self.peers.open(to.id(), Channel::Live, message(ECHO), test_deadline()).await
    }

    pub fn drain(&self) {
        self.draining.send_replace(true);
    }

    /// Closes the listener and all inbound connections, as the end of the process does.
    pub async fn stop(mut self) -> BrokerId {
        self.accepting.abort();
        let _ = (&mut self.accepting).await;
        self.identity.get().node_id
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(
    listener: TcpListener,
    peers: Peers,
    service: Arc<TestService>,
    is_draining: watch::Receiver<bool>,
    (count, open): (watch::Sender<usize>, watch::Sender<usize>),
) {
    let mut connections = JoinSet::new();
    let open = Arc::new(open);
    loop {
        let (io, _) = listener.accept().await.unwrap();
        io.set_nodelay(true).unwrap();
        count.send_modify(|count| *count += 1);
        open.send_modify(|open| *open += 1);
        let open = Arc::clone(&open);
        let (peers, service, mut is_draining) =
            (peers.clone(), Arc::clone(&service), is_draining.clone());
        connections.spawn(async move {
            let draining = async move {
                let _ = is_draining.wait_for(|is_draining| *is_draining).await;
            };
            if let Some(node) = peers.accept(io, Bytes::new(), service).await {
                node.serve(draining).await;
            }
            open.send_modify(|open| *open -= 1);
        });
    }
}

pub fn address_of(address: SocketAddr) -> Address {
    Address { host: address.ip().to_string(), port: address.port(), directory_id: None }
}

/// An address without a listener.
pub async fn unused_address() -> Address {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    address_of(listener.local_addr().unwrap())
}

pub fn message(kind: u16) -> Message {
    Message::new(kind, &b"head"[..]).with_payload(vec![Bytes::from_static(b"payload")])
}

/// A deadline that no test should reach.
pub fn test_deadline() -> Monotonic {
    deadline_in(Duration::from_secs(30))
}

pub fn deadline_in(wait: Duration) -> Monotonic {
    TokioClock.monotonic().after(wait)
}

fn env() -> Env {
    Env { clock: Arc::new(TokioClock), rng: Rng::from_seed(7), ..Env::real() }
}

/// A clock that follows tokio's paused time.
pub struct TokioClock;

impl Clock for TokioClock {
    fn monotonic(&self) -> Monotonic {
        thread_local! {
            static START: Instant = Instant::now();
        }
        Monotonic(START.with(Instant::elapsed))
    }

    fn wall(&self) -> Timestamp {
        Timestamp(0)
    }
}

/// A peer that sends and expects single frames.
pub struct ScriptedPeer<Io> {
    pub io: Io,
    reader: FrameReader,
}

impl<Io: AsyncRead + AsyncWrite + Unpin> ScriptedPeer<Io> {
    pub fn new(io: Io) -> Self {
        Self { io, reader: FrameReader::new(BytesMut::new(), usize::MAX) }
    }

    pub async fn send(&mut self, frame_type: FrameType, id: u64, message: &Message) {
        let frame = EncodedFrame::new(frame_type, id, message, usize::MAX).unwrap();
        for piece in frame.parts() {
            self.io.write_all(piece).await.unwrap();
        }
    }

    /// The next frame, including pings.
    pub async fn receive(&mut self) -> Result<Option<ReceivedFrame>, ReadError> {
        std::future::poll_fn(|cx| self.reader.poll_frame(cx, &mut self.io)).await
    }

    /// The next frame that is not a ping.
    pub async fn expect(&mut self, frame_type: FrameType) -> ReceivedFrame {
        loop {
            let frame = self.receive().await.unwrap().expect("the connection is open");
            if frame.frame_type != FrameType::Ping {
                assert_eq!(frame.frame_type, frame_type);
                return frame;
            }
        }
    }

    pub async fn expect_disconnect(&mut self) {
        while let Ok(Some(frame)) = self.receive().await {
            assert_eq!(frame.frame_type, FrameType::Ping);
        }
    }
}

/// An inbound connection of node 1 over an in-memory stream, after the handshake.
pub struct ServedConnection {
    pub script: ScriptedPeer<DuplexStream>,
    pub service: Arc<TestService>,
    pub streams: Streams,
    pub draining: watch::Sender<bool>,
    pub task: JoinHandle<()>,
}

impl ServedConnection {
    pub async fn start(purpose: ConnectionPurpose, options: Options) -> Self {
        Self::with_hello(&hello(2, 1, purpose), options).await
    }

    pub async fn with_hello(hello: &Hello, options: Options) -> Self {
        Self::with_hello_over(64 * 1024, hello, options).await
    }

    /// Creates the connection over a stream with a buffer of `bytes` per direction.
    pub async fn with_hello_over(bytes: usize, hello: &Hello, options: Options) -> Self {
        let (service, streams) = TestService::new();
        let (draining, mut is_draining) = watch::channel(false);
        let (io, local_io) = duplex(bytes);
        let peers = node_one(options);
        let task = tokio::spawn({
            let service = Arc::clone(&service);
            async move {
                let draining = async {
                    let _ = is_draining.wait_for(|is_draining| *is_draining).await;
                };
                let node = peers.accept(local_io, Bytes::new(), service).await.unwrap();
                node.serve(draining).await;
            }
        });
        let mut script = ScriptedPeer::new(io);
        assert!(matches!(send_hello(&mut script.io, hello).await, HelloResponse::Accepted(_)));
        Self { script, service, streams, draining, task }
    }
}

fn node_one(options: Options) -> Peers {
    Peers::new(env(), Arc::new(IdentityCell::new(identity(1))), options)
}

/// Serves `io` on node 1.
pub fn serve(
    io: DuplexStream,
    service: Arc<TestService>,
    options: Options,
) -> impl Future<Output = ()> + Send {
    let peers = node_one(options);
    async move {
        if let Some(node) = peers.accept(io, Bytes::new(), service).await {
            node.serve(std::future::pending()).await;
        }
    }
}

/// Sends `hello` and returns the response without checking it.
pub async fn send_hello(io: &mut DuplexStream, hello: &Hello) -> HelloResponse {
    io.write_all(&encode_hello(hello)).await.unwrap();
    let mut read = BytesMut::new();
    loop {
        if let Some(contents) = take_envelope(&mut read).unwrap() {
            assert!(read.is_empty());
            return decode_hello_response(contents).unwrap();
        }
        let byte = io.read_u8().await.unwrap();
        read.extend_from_slice(&[byte]);
    }
}

/// Polls `future` until no other task can make progress. Returns whether it is still pending.
pub async fn is_pending<F: Future + Unpin>(future: &mut F) -> bool {
    for _ in 0..100 {
        if std::future::poll_fn(|cx| {
            Poll::Ready(std::pin::Pin::new(&mut *future).poll(cx).is_ready())
        })
        .await
        {
            return false;
        }
        tokio::task::yield_now().await;
    }
    true
}
