//! Tests of complete servers on loopback sockets.

use std::{
    net::SocketAddr,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use chronik_config::{AcceptLimits, AddressLimits, ConnectionLimits};
use chronik_env::{
    Env,
    net::{TcpListener, TcpStream},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::oneshot,
    task::JoinHandle,
    time::Instant,
};

use super::support::{Behavior, THROTTLE, TestService, expect_ids, request, response, send};
use crate::{
    BindError, CallerLogin, CallerRefusal, Callers, CloseReason, Limits, ListenerOptions, Metrics,
    Options, Server,
};

fn listener(name: &str) -> ListenerOptions {
    ListenerOptions {
        name: name.into(),
        host: "127.0.0.1".into(),
        port: 0,
        advertised_host: "localhost".into(),
        advertised_port: 0,
        internal: false,
        controller: false,
        tls: None,
        nodes: None,
        sasl: false,
    }
}

/// The limit of all connections together.
fn limited_to(connections: usize) -> ConnectionLimits {
    let broker = AcceptLimits { connections, ..Default::default() };
    ConnectionLimits { broker, ..Default::default() }
}

struct TestServer {
    addresses: Vec<SocketAddr>,
    service: Arc<TestService>,
    metrics: Arc<Metrics>,
    limits: Arc<Limits>,
    callers: Callers,
    shutdown: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl TestServer {
    async fn start(options: Options) -> Self {
        let listeners = vec![listener("PLAINTEXT"), listener("OTHER")];
        let bound = Server::bind(Options { listeners, ..options }, &Env::real()).await.unwrap();
        let addresses = bound.listeners().iter().map(|info| info.address).collect();
        let (service, metrics) = (Arc::<TestService>::default(), bound.metrics());
        let limits = bound.limits();
        let callers = bound.callers();
        let (shutdown, requested) = oneshot::channel();
        let task = tokio::spawn(bound.serve(Arc::clone(&service), async {
            let _ = requested.await;
        }));
        Self { addresses, service, metrics, limits, callers, shutdown, task }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.addresses[0]).await.unwrap()
    }
}

#[tokio::test]
async fn large_request_and_response_arrive() {
    let server = TestServer::start(Options::default()).await;
    let (mut reader, mut writer) = server.connect().await.into_split();
    let payload: Vec<u8> = (0..5_000_000u32).map(|i| (i >> 7) as u8).collect();
    let frame = request(Behavior::Echo, 9, &payload);
    let (sent, got) = tokio::join!(writer.write_all(&frame), response(&mut reader));
    sent.unwrap();
    assert!(got.unwrap() == (9, payload));
    assert_eq!(server.metrics.open(), 1);
}

#[tokio::test]
async fn all_listeners_serve_and_advertise_the_bound_port() {
    let options = Options { listeners: vec![listener("A")], ..Options::default() };
    let server = Server::bind(options, &Env::real()).await.unwrap();
    let info = &server.listeners()[0];
    assert_ne!(info.address.port(), 0);
    assert_eq!(info.advertised_port, info.address.port());

    let server = TestServer::start(Options::default()).await;
    for address in &server.addresses {
        let mut client = TcpStream::connect(address).await.unwrap();
        send(&mut client, &[(Behavior::Echo, 1)]).await;
        expect_ids(&mut client, &[1]).await;
    }
}

#[tokio::test]
async fn connections_over_the_per_address_limit_are_closed() {
    let addresses = AddressLimits { each: 2, ..Default::default() };
    let limits = ConnectionLimits { addresses, ..Default::default() };
    let server = TestServer::start(Options { limits, ..Options::default() }).await;
    let mut first = server.connect().await;
    let mut second = server.connect().await;
    for client in [&mut first, &mut second] {
        send(client, &[(Behavior::Echo, 1)]).await;
        expect_ids(client, &[1]).await;
    }
    let mut third = server.connect().await;
    assert_eq!(third.read(&mut [0]).await.unwrap_or(0), 0);
    assert_eq!(server.metrics.refused_per_ip.load(Relaxed), 1);

    drop(first);
    let deadline = async {
        loop {
            let mut client = server.connect().await;
            let _ = client.write_all(&request(Behavior::Echo, 5, b"")).await;
            if response(&mut client).await.is_some() {
                break;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(10), deadline).await.unwrap();
}

#[tokio::test]
async fn total_limit_counts_all_listeners() {
    let limits = limited_to(1);
    let server = TestServer::start(Options { limits, ..Options::default() }).await;
    let mut first = server.connect().await;
    send(&mut first, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut first, &[1]).await;
    let mut second = TcpStream::connect(server.addresses[1]).await.unwrap();
    send(&mut second, &[(Behavior::Echo, 2)]).await;
    let delayed = async {
        while server.metrics.delayed.load(Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), delayed).await.unwrap();
    assert_eq!(server.service.calls(), [1], "the second connection waits");
    drop(first);
    expect_ids(&mut second, &[2]).await;
    let mut third = server.connect().await;
    send(&mut third, &[(Behavior::Echo, 3)]).await;
    server.limits.set(&limited_to(2));
    expect_ids(&mut third, &[3]).await;
}

#[tokio::test]
async fn nodes_connect_when_clients_have_taken_all_places() {
    let nodes = ListenerOptions { internal: true, ..listener("NODES") };
    let (listeners, limits) = (vec![listener("A"), nodes], limited_to(1));
    let options = Options { listeners, limits, ..Options::default() };
    let server = Server::bind(options, &Env::real()).await.unwrap();
    let addresses: Vec<_> = server.listeners().iter().map(|info| info.address).collect();
    let serving = tokio::spawn(server.serve(Arc::<TestService>::default(), std::future::pending()));
    let mut client = TcpStream::connect(addresses[0]).await.unwrap();
    send(&mut client, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut client, &[1]).await;
    let mut connections = Vec::new();
    for id in 0..65 {
        let mut connection = TcpStream::connect(addresses[1]).await.unwrap();
        send(&mut connection, &[(Behavior::Echo, id)]).await;
        expect_ids(&mut connection, &[id]).await;
        connections.push(connection);
    }
    // Connections that do not come from a node are limited too.
    assert_eq!(connections[0].read(&mut [0]).await.unwrap_or(0), 0);
    serving.abort();
}

#[tokio::test]
async fn throttled_connection_is_not_read_for_that_time() {
    let server = TestServer::start(Options::default()).await;
    let mut client = server.connect().await;
    let sent = Instant::now();
    send(&mut client, &[(Behavior::Throttle, 1), (Behavior::Echo, 2)]).await;
    expect_ids(&mut client, &[1, 2]).await;
    assert!(sent.elapsed() >= THROTTLE);
}

#[tokio::test]
async fn idle_timeout_of_the_service_outlasts_requests_and_spares_those_in_flight() {
    let server = TestServer::start(Options::default()).await;
    let (mut waiting, mut silent) = (server.connect().await, server.connect().await);
    send(&mut waiting, &[(Behavior::ShortIdleTimeout, 1), (Behavior::DeferredEcho, 2)]).await;
    expect_ids(&mut waiting, &[1]).await;
    send(&mut silent, &[(Behavior::ShortIdleTimeout, 3), (Behavior::Echo, 4)]).await;
    expect_ids(&mut silent, &[3, 4]).await;
    assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
    send(&mut waiting, &[(Behavior::Echo, 5)]).await;
    server.service.release(2);
    expect_ids(&mut waiting, &[2, 5]).await;
}

#[tokio::test]
async fn shutdown_finishes_requests_in_flight() {
    let server = TestServer::start(Options::default()).await;
    let mut client = server.connect().await;
    let mut idle = server.connect().await;
    send(&mut client, &[(Behavior::DeferredEcho, 1)]).await;
    server.service.wait_for_calls(1).await;
    server.shutdown.send(()).unwrap();
    assert_eq!(idle.read(&mut [0]).await.unwrap(), 0);
    assert!(TcpStream::connect(server.addresses[0]).await.is_err());
    server.service.release(1);
    expect_ids(&mut client, &[1]).await;
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    server.task.await.unwrap();
    assert_eq!(server.metrics.closed(CloseReason::Shutdown), 2);
    assert_eq!(server.metrics.open(), 0);
}

#[tokio::test]
async fn shutdown_closes_connections_after_the_drain_timeout() {
    let drain_timeout = Duration::from_millis(50);
    let server = TestServer::start(Options { drain_timeout, ..Options::default() }).await;
    let mut client = server.connect().await;
    send(&mut client, &[(Behavior::BlockingEcho, 1)]).await;
    server.service.wait_for_calls(1).await;
    server.shutdown.send(()).unwrap();
    tokio::time::timeout(Duration::from_secs(10), server.task).await.unwrap().unwrap();
    assert_eq!(client.read(&mut [0]).await.unwrap_or(0), 0);
}

#[tokio::test]
async fn wildcard_listeners_accept_both_versions_of_ip() {
    let has_ipv6 = TcpListener::bind("[::1]:0").await.is_ok();
    for host in ["", "0.0.0.0", "::"] {
        let listeners = vec![ListenerOptions { host: host.into(), ..listener("A") }];
        let options = Options { listeners, ..Options::default() };
        let server = Server::bind(options, &Env::real()).await.unwrap();
        let port = server.listeners()[0].address.port();
        TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        assert_eq!(TcpStream::connect(("::1", port)).await.is_ok(), has_ipv6, "{host}");
    }
}

#[tokio::test]
async fn bind_errors_are_distinguished() {
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let in_use = ListenerOptions { port: other.local_addr().unwrap().port(), ..listener("A") };
    let not_local = ListenerOptions { host: "192.0.2.1".into(), ..listener("B") };
    let unknown = ListenerOptions { host: "no such host".into(), ..listener("C") };
    let bind = async |listener| {
        let options = Options { listeners: vec![listener], ..Options::default() };
        Server::bind(options, &Env::real()).await.err()
    };
    assert!(matches!(bind(in_use).await, Some(BindError::InUse { .. })));
    assert!(matches!(bind(not_local).await, Some(BindError::AddressNotAvailable { .. })));
    assert!(matches!(bind(unknown).await, Some(BindError::Unresolved { .. })));
}

fn caller(listener: &str, lifetime: Option<Duration>) -> CallerLogin {
    let address = [192, 0, 2, 1].into();
    CallerLogin { listener: listener.to_owned(), address, principal: None, lifetime }
}

#[tokio::test]
async fn callers_have_the_limits_of_their_address_and_end_with_their_login_or_the_server() {
    let addresses = AddressLimits { each: 2, ..Default::default() };
    let limits = ConnectionLimits { addresses, ..Default::default() };
    let server = TestServer::start(Options { limits, ..Options::default() }).await;
    let connect = async |login| server.callers.connect(login).await.map(|accepted| accepted.io);

    let mut lasting = connect(caller("OTHER", None)).await.unwrap();
    let mut expiring = connect(caller("OTHER", Some(Duration::from_millis(50)))).await.unwrap();
    assert_eq!(response(&mut expiring).await, None);
    send(&mut lasting, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut lasting, &[1]).await;

    // The expired connection can still have its slot, so the limit is reached by the first or second attempt.
    let attempts = [connect(caller("OTHER", None)).await, connect(caller("OTHER", None)).await];
    assert!(attempts.iter().any(|attempt| matches!(attempt, Err(CallerRefusal::Limit { .. }))));
    assert!(matches!(connect(caller("NONE", None)).await, Err(CallerRefusal::UnknownListener(_))));

    server.shutdown.send(()).unwrap();
    server.task.await.unwrap();
    assert_eq!(response(&mut lasting).await, None);
    assert!(matches!(
        server.callers.connect(caller("OTHER", None)).await,
        Err(CallerRefusal::Stopped)
    ));
}
