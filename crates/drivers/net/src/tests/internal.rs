//! Tests of the takeover of connections from other nodes.

use std::{future::Future, net::SocketAddr, pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_env::{Env, net::TcpStream};
use chronik_protocol::{api::INTERNAL_API_KEY, codec::Chunks};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::{mpsc, oneshot},
    task::JoinHandle,
};

use crate::{
    CloseReason, Connection, ListenerOptions, Metrics, NodeConnection, NodeHandshake, Options,
    RequestFrame, Server, Service, ServiceResponse, Stream,
};

/// Echoes requests. Takes over connections of nodes until they drain.
struct TestService {
    handed_over: mpsc::UnboundedSender<Bytes>,
    ignores_drain: bool,
}

impl Service for TestService {
    fn call<'s>(
        &'s self,
        _: &'s Arc<Connection>,
        frame: RequestFrame,
    ) -> Pin<Box<dyn Future<Output = ServiceResponse> + Send + 's>> {
        Box::pin(async { ServiceResponse::Ready(Chunks::from(vec![frame.bytes.freeze()])) })
    }

    fn internal_connection(
        &self,
        connection: &Arc<Connection>,
        mut io: Stream,
        already_read: Bytes,
    ) -> NodeHandshake {
        self.handed_over.send(already_read).unwrap();
        let (connection, ignores_drain) = (Arc::clone(connection), self.ignores_drain);
        let serving = async move {
            connection.draining().await;
            io.write_all(b"bye").await.unwrap();
            if ignores_drain {
                std::future::pending::<()>().await;
            }
        };
        Box::pin(async { Some(Box::pin(serving) as NodeConnection) })
    }
}

struct TestServer {
    address: SocketAddr,
    metrics: Arc<Metrics>,
    handed_over: mpsc::UnboundedReceiver<Bytes>,
    shutdown: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

async fn start(internal: bool, ignores_drain: bool) -> TestServer {
    let listener = ListenerOptions {
        name: "CONTROLLER".into(),
        host: "127.0.0.1".into(),
        port: 0,
        advertised_host: "localhost".into(),
        advertised_port: 0,
        internal,
        controller: false,
        tls: None,
        nodes: None,
        sasl: false,
    };
    let drain_timeout = Duration::from_millis(if ignores_drain { 50 } else { 60_000 });
    let options = Options { listeners: vec![listener], drain_timeout, ..Options::default() };
    let bound = Server::bind(options, &Env::real()).await.unwrap();
    let (address, metrics) = (bound.listeners()[0].address, bound.metrics());
    let (sender, handed_over) = mpsc::unbounded_channel();
    let (shutdown, requested) = oneshot::channel();
    let service = Arc::new(TestService { handed_over: sender, ignores_drain });
    let task = tokio::spawn(bound.serve(service, async {
        let _ = requested.await;
    }));
    TestServer { address, metrics, handed_over, shutdown, task }
}

/// The bytes of a request for this API, with length prefix.
fn frame(api_key: i16, rest: &[u8]) -> Vec<u8> {
    let mut bytes = u32::try_from(8 + rest.len()).unwrap().to_be_bytes().to_vec();
    bytes.extend(api_key.to_be_bytes());
    bytes.extend([0; 6]);
    bytes.extend(rest);
    bytes
}

/// Sends the first frame of a connection in these parts, and expects that the service takes over.
async fn assert_taken_over(parts: &[&[u8]]) {
    let mut server = start(true, false).await;
    let mut node = TcpStream::connect(server.address).await.unwrap();
    for part in parts {
        node.write_all(part).await.unwrap();
        tokio::task::yield_now().await;
    }
    assert_eq!(server.handed_over.recv().await.unwrap(), parts.concat());
    server.shutdown.send(()).unwrap();
    let mut last = Vec::new();
    node.read_to_end(&mut last).await.unwrap();
    assert_eq!(last, b"bye");
    server.task.await.unwrap();
    assert_eq!(server.metrics.closed(CloseReason::Internal), 1);
    assert_eq!(server.metrics.open(), 0);
}

#[tokio::test]
async fn internal_api_key_in_the_first_frame_hands_over_the_connection() {
    let hello = frame(INTERNAL_API_KEY, b"hello");
    assert_taken_over(&[&hello]).await;
    let (start, end) = hello.split_at(3);
    assert_taken_over(&[start, end]).await;
}

#[tokio::test]
async fn bytes_after_the_first_frame_are_handed_over() {
    let mut server = start(true, false).await;
    let mut node = TcpStream::connect(server.address).await.unwrap();
    let mut bytes = frame(INTERNAL_API_KEY, &[7; 100]);
    bytes.extend(frame(INTERNAL_API_KEY, b"another"));
    bytes.extend([9; 5]);
    node.write_all(&bytes).await.unwrap();
    assert_eq!(server.handed_over.recv().await.unwrap(), bytes);
}

#[tokio::test]
async fn internal_api_key_has_no_effect_in_later_frames_or_on_client_listeners() {
    for (internal, requests) in
        [(true, vec![18, INTERNAL_API_KEY]), (false, vec![INTERNAL_API_KEY])]
    {
        let mut server = start(internal, false).await;
        let mut client = TcpStream::connect(server.address).await.unwrap();
        for api_key in requests {
            let request = frame(api_key, b"x");
            client.write_all(&request).await.unwrap();
            let mut echo = vec![0; request.len()];
            client.read_exact(&mut echo).await.unwrap();
            assert_eq!(echo, request);
        }
        assert!(server.handed_over.try_recv().is_err());
    }
}

#[tokio::test]
async fn node_connection_is_closed_after_the_drain_timeout() {
    let mut server = start(true, true).await;
    let mut node = TcpStream::connect(server.address).await.unwrap();
    node.write_all(&frame(INTERNAL_API_KEY, b"hello")).await.unwrap();
    server.handed_over.recv().await.unwrap();
    server.shutdown.send(()).unwrap();
    server.task.await.unwrap();
    let mut last = Vec::new();
    node.read_to_end(&mut last).await.unwrap();
    assert_eq!(last, b"bye");
    assert_eq!(server.metrics.closed(CloseReason::Shutdown), 1);
}
