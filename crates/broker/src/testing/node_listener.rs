//! Listener of a test node for other nodes.

use std::sync::Arc;

use bytes::Bytes;
use chronik_peer::{
    Address, BoxFuture, Channel, HandshakeRejection, Hello, Identity, Message, PeerService,
    PeerStream, Peers,
};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::TestCoordinator;
use crate::broker::Broker;
use crate::control::kind::{
    ADD_PARTITIONS, ADDED_PARTITIONS, APPEND, APPEND_DEAD_LETTERS, APPEND_SCHEMAS, DESCRIBE_UNREAD,
    READ_INTACT, READ_SCHEMAS, SHARE_STATE, WRITE_MARKERS,
};
use crate::control::{decode_request, encode};
use crate::monitoring::internal_log;
use crate::monitoring::lag::unread;
use crate::repair;
use crate::replication;
use crate::share::dead_letters;
use crate::transaction::markers;
use crate::transaction::messages::AddPartitions;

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

    fn call<'s>(&'s self, _: &'s Identity, _: Channel, request: Message) -> BoxFuture<'s, Message> {
        Box::pin(async move {
            match request.kind {
                ADD_PARTITIONS => {
                    let question: AddPartitions =
                        decode_request(ADD_PARTITIONS, &request).expect("valid");
                    let replaced = self.coordinator.lock().respond(&question);
                    let answer = match replaced {
                        Some(answer) => answer,
                        None => {
                            self.broker.transactions.add_partitions(&self.broker, question).await
                        }
                    };
                    encode(ADDED_PARTITIONS, &answer, request.version)
                }
                DESCRIBE_UNREAD => unread::handle(&self.broker, &request).await.expect("valid"),
                SHARE_STATE => {
                    self.broker.share_state.handle(&self.broker, &request).await.expect("valid")
                }
                WRITE_MARKERS => markers::handle(&self.broker, &request).await.expect("valid"),
                APPEND => internal_log::handle(&self.broker, &request).await.expect("valid"),
                APPEND_DEAD_LETTERS => {
                    dead_letters::append::handle(&self.broker, &request).await.expect("valid")
                }
                READ_SCHEMAS | APPEND_SCHEMAS => {
                    let handled = crate::schema_registry::messages::handle(&self.broker, &request);
                    handled.await.expect("valid")
                }
                READ_INTACT => {
                    repair::messages::handle(&self.broker, &request).await.expect("valid")
                }
                _ => Message::default(),
            }
        })
    }

    fn stream<'s>(&'s self, _: Channel, first: Message, stream: PeerStream) -> BoxFuture<'s, ()> {
        Box::pin(replication::serve(Arc::clone(&self.broker), first, stream))
    }
}
