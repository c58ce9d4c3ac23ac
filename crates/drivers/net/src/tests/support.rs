//! Test service whose behavior each request selects, and test clients.

use std::{
    collections::HashSet,
    future::Future,
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use bytes::Bytes;
use chronik_protocol::codec::Chunks;
use chronik_types::Timestamp;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex},
    sync::watch,
    task::JoinHandle,
};

use crate::{
    CloseReason, Connection, ListenerInfo, MemoryPermit, Metrics, Options, RequestFrame,
    RequestMemory, Service, ServiceResponse,
    driver::{self, ConnectionOutcome, Stage},
};

impl crate::quick_acks::Socket for DuplexStream {
    fn acknowledge(&self) {}
}

/// See [`Behavior::Throttle`].
pub const THROTTLE: Duration = Duration::from_millis(200);

/// The behavior of the service for a test request. Encoded as the API key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i16)]
pub enum Behavior {
    /// Echo immediately.
    Echo,
    /// Deferred echo after [`TestService::release`].
    DeferredEcho,
    /// Deferred result without response, after [`TestService::release`].
    DeferredNoResponse,
    /// No response.
    NoResponse,
    /// The call waits for [`TestService::release`] before it returns the echo.
    BlockingEcho,
    /// Close the connection, as for unknown keys.
    Close,
    /// Echo immediately and keep the memory permit until [`TestService::drop_kept_permits`].
    KeepPermit,
    /// A response of 1 MiB.
    LargeResponse,
    /// Echo immediately, and throttle the connection for [`THROTTLE`].
    Throttle,
    /// Echo immediately, and set the idle timeout to [`THROTTLE`].
    ShortIdleTimeout,
}

/// The bytes of a request with length prefix.
pub fn request(behavior: Behavior, id: i32, payload: &[u8]) -> Vec<u8> {
    let length = i32::try_from(8 + payload.len()).unwrap();
    let mut bytes = length.to_be_bytes().to_vec();
    bytes.extend((behavior as i16).to_be_bytes());
    bytes.extend(0i16.to_be_bytes());
    bytes.extend(id.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// The test service, controlled by the test.
pub struct TestService {
    released: watch::Sender<HashSet<i32>>,
    calls: watch::Sender<Vec<i32>>,
    kept: Mutex<Vec<MemoryPermit>>,
}

impl Default for TestService {
    fn default() -> Self {
        Self {
            released: watch::Sender::new(HashSet::new()),
            calls: watch::Sender::new(Vec::new()),
            kept: Mutex::default(),
        }
    }
}

impl TestService {
    pub fn release(&self, id: i32) {
        self.released.send_modify(|released| {
            released.insert(id);
        });
    }

    /// The ids of all requests received so far, in order.
    pub fn calls(&self) -> Vec<i32> {
        self.calls.borrow().clone()
    }

    pub async fn wait_for_calls(&self, count: usize) {
        let mut calls = self.calls.subscribe();
        calls.wait_for(|calls| calls.len() >= count).await.unwrap();
    }

    pub fn drop_kept_permits(&self) {
        self.kept.lock().clear();
    }

    fn released(&self, id: i32) -> impl Future<Output = ()> + Send + use<> {
        let mut released = self.released.subscribe();
        async move {
            let _ = released.wait_for(|released| released.contains(&id)).await;
        }
    }
}

impl Service for TestService {
    fn call<'s>(
        &'s self,
        connection: &'s Arc<Connection>,
        frame: RequestFrame,
    ) -> Pin<Box<dyn Future<Output = ServiceResponse> + Send + 's>> {
        let behavior = i16::from_be_bytes(frame.bytes[..2].try_into().unwrap());
        let id = i32::from_be_bytes(frame.bytes[4..8].try_into().unwrap());
        assert_eq!(frame.bytes.capacity(), frame.bytes.len(), "the buffer holds only this frame");
        self.calls.send_modify(|calls| calls.push(id));
        let RequestFrame { bytes, permit, .. } = frame;
        let request = bytes.freeze();
        // Several chunks, including an empty one.
        let chunks =
            vec![request.slice(..4), Bytes::new(), request.slice(4..8), request.slice(8..)];
        let echo = Chunks::from(chunks);
        Box::pin(async move {
            match behavior {
                key if key == Behavior::Echo as i16 => ServiceResponse::Ready(echo),
                key if key == Behavior::DeferredEcho as i16
                    || key == Behavior::DeferredNoResponse as i16 =>
                {
                    let released = self.released(id);
                    let responds = key == Behavior::DeferredEcho as i16;
                    ServiceResponse::Deferred(Box::pin(async move {
                        released.await;
                        responds.then_some(echo)
                    }))
                }
                key if key == Behavior::NoResponse as i16 => ServiceResponse::NoResponse,
                key if key == Behavior::BlockingEcho as i16 => {
                    self.released(id).await;
                    ServiceResponse::Ready(echo)
                }
                key if key == Behavior::KeepPermit as i16 => {
                    self.kept.lock().push(permit);
                    ServiceResponse::Ready(echo)
                }
                key if key == Behavior::Throttle as i16 => {
                    connection.throttle(THROTTLE);
                    ServiceResponse::Ready(echo)
                }
                key if key == Behavior::ShortIdleTimeout as i16 => {
                    connection.set_idle_timeout(Some(THROTTLE));
                    ServiceResponse::Ready(echo)
                }
                key if key == Behavior::LargeResponse as i16 => {
                    let rest = Bytes::from(vec![0; 1 << 20]);
                    ServiceResponse::Ready(Chunks::from(vec![request.slice(..8), rest]))
                }
                _ => ServiceResponse::CloseConnection,
            }
        })
    }
}

/// Reads the id and payload of a response; `None` at the end of the stream.
pub async fn response<Io: AsyncRead + Unpin>(io: &mut Io) -> Option<(i32, Vec<u8>)> {
    let length = io.read_i32().await.ok()?;
    let mut bytes = vec![0; usize::try_from(length).unwrap()];
    io.read_exact(&mut bytes).await.ok()?;
    let id = i32::from_be_bytes(bytes[4..8].try_into().unwrap());
    Some((id, bytes.split_off(8)))
}

pub async fn send<Io: AsyncWrite + Unpin>(io: &mut Io, requests: &[(Behavior, i32)]) {
    let bytes: Vec<u8> =
        requests.iter().flat_map(|(behavior, id)| request(*behavior, *id, b"x")).collect();
    io.write_all(&bytes).await.unwrap();
}

pub async fn expect_ids<Io: AsyncRead + Unpin>(io: &mut Io, ids: &[i32]) {
    for id in ids {
        assert_eq!(response(io).await.map(|(id, _)| id), Some(*id));
    }
}

/// A connection without a socket.
pub fn connection_from(id: u64, peer: SocketAddr) -> Arc<Connection> {
    let listener = ListenerInfo {
        name: "PLAINTEXT".into(),
        advertised_host: "localhost".into(),
        advertised_port: 9092,
        address: SocketAddr::from(([127, 0, 0, 1], 9092)),
        internal: false,
        controller: false,
        sasl: false,
    };
    Arc::new(Connection::new(id, peer, Arc::new(listener), Timestamp::NONE, None))
}

/// A connection task on an in-memory stream.
pub struct TestConnection {
    pub client: DuplexStream,
    pub service: Arc<TestService>,
    pub handle: Arc<Connection>,
    pub metrics: Arc<Metrics>,
    pub task: JoinHandle<CloseReason>,
}

/// Buffer size of the in-memory stream in each direction.
pub const STREAM_BYTES: usize = 64 * 1024;

impl TestConnection {
    pub fn new(options: Options) -> Self {
        let memory =
            RequestMemory::new(options.request_memory_bytes, options.socket_request_max_bytes);
        Self::with_memory(options, memory)
    }

    pub fn with_memory(options: Options, memory: Arc<RequestMemory>) -> Self {
        let (client, io) = duplex(STREAM_BYTES);
        let service: Arc<TestService> = Arc::default();
        let metrics: Arc<Metrics> = Arc::default();
        let peer = SocketAddr::from(([127, 0, 0, 1], 1));
        let handle = connection_from(0, peer);
        let task = tokio::spawn({
            let (service, handle) = (Arc::clone(&service), Arc::clone(&handle));
            let metrics = Arc::clone(&metrics);
            async move {
                let (stage, io) = (Stage::Requests, (io, Bytes::new()));
                match driver::run(stage, io, &*service, &handle, &options, memory, &metrics).await {
                    ConnectionOutcome::Closed(reason) => reason,
                    _ => panic!("handed over"),
                }
            }
        });
        Self { client, service, handle, metrics, task }
    }

    pub fn requests(&self) -> u64 {
        self.metrics.requests.load(Relaxed)
    }

    /// Checks that the connection closes with this reason and without further bytes.
    pub async fn expect_closed(mut self, reason: CloseReason) {
        let mut rest = Vec::new();
        self.client.read_to_end(&mut rest).await.unwrap();
        assert_eq!(rest, b"");
        assert_eq!(self.task.await.unwrap(), reason);
    }
}
