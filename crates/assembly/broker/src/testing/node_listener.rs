//! Listener of a test node for other nodes.

use std::sync::Arc;

use bytes::Bytes;
use chronik_coordinator_runtime::transaction::messages::AddPartitions;
use chronik_core::control::kind::{ADD_PARTITIONS, ADDED_PARTITIONS};
use chronik_core::control::{decode_request, encode};
use chronik_core::replication;
use chronik_peer::{
    Address, BoxFuture, Channel, HandshakeRejection, Hello, Identity, Message, PeerService,
    PeerStream, Peers,
};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::TestCoordinator;
use crate::broker::Broker;
use crate::request::connection_dispatcher::respond_to_node;

/// Serves other nodes until `close`. The task ends when all connections are closed.
pub(super) async fn listen(
    service: TestPeerService,
    peers: &Peers,
    close: Arc<Notify>,
) -> (Address, JoinHandle<()>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("bound").port();
    let address = Address { host: "127.0.0.1".into(), port, directory_id: None };
    let service: Arc<dyn PeerService> = Arc::new(service);
    let peers = peers.clone();
    let task = tokio::spawn(async move {
        let mut connections = tokio::task::JoinSet::new();
        while let Some(Ok((io, _))) = tokio::select! {
            accepted = listener.accept() => Some(accepted),
            () = close.notified() => None,
        } {
            let _ = io.set_nodelay(true);
            let (peers, service) = (peers.clone(), Arc::clone(&service));
            connections.spawn(async move {
                if let Some(node) = peers.accept(io, Bytes::new(), service).await {
                    node.serve(std::future::pending()).await;
                }
            });
        }
        drop(listener);
        connections.shutdown().await;
    });
    (address, task)
}

/// Serves the replication streams of followers, and the messages between partition leaders and transaction
/// coordinators.
pub(super) struct TestPeerService {
    pub broker: Arc<Broker>,
    pub coordinator: Arc<Mutex<TestCoordinator>>,
}

impl PeerService for TestPeerService {
    fn admit(&self, _: &Hello) -> Result<(), HandshakeRejection> {
        Ok(())
    }

    fn call<'s>(
        &'s self,
        from: &'s Identity,
        _: Channel,
        request: Message,
    ) -> BoxFuture<'s, Message> {
        Box::pin(async move {
            let question = decode_request::<AddPartitions>(ADD_PARTITIONS, &request).ok();
            match question.and_then(|question| self.coordinator.lock().respond(&question)) {
                Some(answer) => encode(ADDED_PARTITIONS, &answer, request.version),
                None => respond_to_node(&self.broker, from.node_id, &request).await.expect("valid"),
            }
        })
    }

    fn stream<'s>(&'s self, _: Channel, first: Message, stream: PeerStream) -> BoxFuture<'s, ()> {
        Box::pin(replication::serve(Arc::clone(&self.broker.core), first, stream))
    }
}
