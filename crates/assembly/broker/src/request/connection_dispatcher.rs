//! Connection dispatcher: passes client requests to the router, and messages of other nodes to the metadata
//! quorum, the controller or replication.
//!
//! **Invariants**
//! - Discovery requests of other nodes get a response as soon as the listener is open, because a new cluster
//!   depends on them to start.
//! - A client request waits until the node serves clients; on a controller listener, until the metadata
//!   quorum runs.
//! - Only nodes of the same cluster can use the controller and replication, and name a caller.
//!
//! **Not here:** sockets (`chronik-net`), framing and handshake (`chronik-peer`).

use std::future::Future;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use chronik_config::NodeAuthentication;
use chronik_core::audit::Kind;
use chronik_core::control::{self, detour, kind};
use chronik_core::controller::forwarding::ForwardOutcome;
use chronik_core::controller::unclean_recovery;
use chronik_core::feature::Feature;
use chronik_core::node::options::Options;
use chronik_core::node::{lost_quorum, outdated_image};
use chronik_core::{internal_log, replication};
use chronik_net::{
    CloseReason, Connection, NodeConnection, NodeHandshake, RequestFrame, Service, ServiceResponse,
    Stream,
};
use chronik_peer::{
    BoxFuture, Channel, HandshakeRejection, Hello, Identity, Message, PeerService, PeerStream,
    Peers,
};
use chronik_protocol::api::ApiKey;
use chronik_raft::bootstrap::ProbeResponder;
use chronik_security::Principal;
use chronik_security::quota::Quota;
use chronik_types::BrokerId;
use tokio::sync::watch;

use crate::Broker;
use crate::request::processing_time::measured;
use crate::request::{callers, client_relay, router};

/// The stage of the node start.
enum StartStage {
    /// The node discovers its cluster or opens its storage.
    Starting,
    /// The metadata quorum runs on this node.
    Joined(Arc<Broker>),
    /// The broker is registered and unfenced, and serves clients.
    Serving(Arc<Broker>),
}

/// Dispatcher for client requests and messages of other nodes. Clones share the state.
#[derive(Clone)]
pub(crate) struct ConnectionDispatcher {
    inner: Arc<Inner>,
}

struct Inner {
    peers: Peers,
    /// Responds to discovery requests during the start.
    probe_responder: ProbeResponder,
    controller_listeners: std::collections::BTreeSet<String>,
    node_authentication: NodeAuthentication,
    stage: watch::Sender<StartStage>,
    /// The broker once it serves clients, for access without a lock.
    serving: OnceLock<Arc<Broker>>,
}

impl ConnectionDispatcher {
    pub fn new(peers: Peers, probe_responder: ProbeResponder, options: &Options) -> Self {
        let inner = Inner {
            peers,
            probe_responder,
            controller_listeners: options.controller_listeners.clone(),
            node_authentication: options.node_authentication.clone(),
            stage: watch::Sender::new(StartStage::Starting),
            serving: OnceLock::new(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Starts to serve other nodes and controller listeners. The metadata quorum must run.
    pub fn quorum_started(&self, broker: &Arc<Broker>) {
        self.inner.stage.send_replace(StartStage::Joined(Arc::clone(broker)));
    }

    /// Starts to serve clients.
    pub fn serve_clients(&self, broker: &Arc<Broker>) {
        let _ = self.inner.serving.set(Arc::clone(broker));
        self.inner.stage.send_replace(StartStage::Serving(Arc::clone(broker)));
    }
}

impl Inner {
    /// Waits until the metadata quorum runs.
    async fn joined(&self) -> Option<Arc<Broker>> {
        let mut stage = self.stage.subscribe();
        let stage = stage.wait_for(|stage| !matches!(stage, StartStage::Starting)).await.ok()?;
        match &*stage {
            StartStage::Starting => None,
            StartStage::Joined(broker) | StartStage::Serving(broker) => Some(Arc::clone(broker)),
        }
    }

    /// Waits until the broker serves clients.
    async fn serving(&self) -> Option<Arc<Broker>> {
        let mut stage = self.stage.subscribe();
        let stage = stage.wait_for(|stage| matches!(stage, StartStage::Serving(_))).await.ok()?;
        match &*stage {
            StartStage::Starting | StartStage::Joined(_) => None,
            StartStage::Serving(broker) => Some(Arc::clone(broker)),
        }
    }

    /// Completes when a connection that another node has opened must accept no more messages.
    async fn node_connection_ends(&self, connection: &Connection) {
        connection.draining().await;
        if connection.close_reason() != CloseReason::Shutdown {
            return;
        }

        // The response to a change waits for its entry, which arrives on a connection of the leader. Other requests
        // do not delay the end, because it tells the other nodes that this one has stopped.
        let controller = match &*self.stage.borrow() {
            StartStage::Starting => return,
            StartStage::Joined(broker) | StartStage::Serving(broker) => broker.controller.clone(),
        };
        controller.client_requests_ended().await;
    }

    async fn broker_for(&self, connection: &Connection) -> Option<Arc<Broker>> {
        if let Some(broker) = self.serving.get() {
            return Some(Arc::clone(broker));
        }
        if self.controller_listeners.contains(&connection.listener.name) {
            self.joined().await
        } else {
            self.serving().await
        }
    }

    async fn respond(&self, from: &Identity, request: Message) -> Option<Message> {
        if is_for_quorum(&request)
            && matches!(*self.stage.borrow(), StartStage::Starting)
            && let Some(response) = self.probe_responder.handle(&request)
        {
            return Some(response);
        }
        let broker = self.joined().await?;
        // The connection can be older than the image.
        lost_quorum::admit(&broker, from).ok()?;
        if is_for_quorum(&request) {
            return Some(broker.metadata.handle(from, request).await);
        }
        if from.cluster_id != Some(broker.cluster_id) {
            return None;
        }
        if request.kind == kind::FORWARD && !may_use_controller(&broker, from).await {
            return Some(control::encode(
                kind::FORWARDED,
                &ForwardOutcome::NotController,
                request.version,
            ));
        }
        respond_to_node(&broker, from.node_id, &request).await
    }
}

/// Whether `from` may send requests to the controller, above all its registration.
async fn may_use_controller(broker: &Broker, from: &Identity) -> bool {
    // A node that the quorum has not admitted can have another metadata log.
    if broker.metadata.member(from.node_id).is_none() {
        return false;
    }

    // The controller would take a clone for a restart, and fence the original. The response to its join request tells
    // the clone why it is refused.
    broker.metadata.check_only_process(from).await.is_ok()
}

/// Handles a control message of another node of this cluster; `None` if it is malformed or unknown.
pub(crate) async fn respond_to_node(
    broker: &Arc<Broker>,
    from: BrokerId,
    request: &Message,
) -> Option<Message> {
    let handles = |feature: &Arc<dyn Feature>| feature.message_kinds().contains(&request.kind);
    let feature = broker.core.features.iter().find(handles);
    if let Some(feature) = feature {
        return feature.handle(request).await;
    }
    match request.kind {
        kind::FORWARD => Some(broker.controller.handle_forwarded(from, request).await),
        kind::RELAY => Some(router::route_relayed(broker, request).await),
        kind::DESCRIBE_LOG_EXTENTS => unclean_recovery::logs::handle(&broker.core, request).await,
        kind::DESCRIBE_FENCING => outdated_image::describe(broker, from, request),
        kind::CLIENT_REQUEST => client_relay::handle(broker, request).await,
        kind::DETOUR => detour::handle(broker, request).await,
        kind::APPEND => internal_log::APPEND.handle(broker, request).await,
        _ => match broker.coordinators.handle(request).await {
            None => broker.monitoring.handle(request).await,
            response => response,
        },
    }
}

/// Whether the metadata quorum handles a message.
fn is_for_quorum(message: &Message) -> bool {
    message.kind >> 8 == 0x01
}

impl Service for ConnectionDispatcher {
    fn call<'s>(
        &'s self,
        connection: &'s Arc<Connection>,
        frame: RequestFrame,
    ) -> Pin<Box<dyn Future<Output = ServiceResponse> + Send + 's>> {
        Box::pin(async move {
            match self.inner.broker_for(connection).await {
                Some(broker) => {
                    let response = pin!(router::route(&broker, connection, frame));
                    measured(broker.request_clock(), Duration::ZERO, response).await
                }
                None => ServiceResponse::CloseConnection,
            }
        })
    }

    /// An end offset must not be older than that in the response to a waiting fetch before it. Java's consumer would
    /// compute a negative lag, and Kafka Streams then stops the task until another record arrives.
    fn waits_for_earlier_responses(&self, frame: &RequestFrame) -> bool {
        frame.bytes.starts_with(&ApiKey::ListOffsets.code().to_be_bytes())
    }

    fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        let broker = self.inner.serving.get()?;
        let is_limited = broker.quotas.has(Quota::ConnectionCreationRate);
        is_limited.then(|| broker.committed.borrow().image.quotas().connection_rate(address))?
    }

    fn certificate_accepted(&self, connection: &Connection) {
        if let (Some(broker), Some(user)) = (self.inner.serving.get(), connection.principal()) {
            broker.audit(Kind::Login, user.as_str(), connection.peer.ip(), "certificate");
        }
    }

    fn connection_closed(&self, connection: &Connection) {
        if let Some(broker) = self.inner.serving.get() {
            broker.features.queues.close_connection(connection.id);
        }
    }

    fn clients_must_leave(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async move {
            match self.inner.serving().await {
                Some(broker) => broker.outdated_image.begins().await,
                None => std::future::pending().await,
            }
        })
    }

    fn internal_connection(
        &self,
        connection: &Arc<Connection>,
        io: Stream,
        already_read: Bytes,
    ) -> NodeHandshake {
        let (inner, connection) = (Arc::clone(&self.inner), Arc::clone(connection));
        Box::pin(async move {
            let principal = connection.principal().cloned();
            let service = Arc::new(NodeService { inner: Arc::clone(&inner), principal });
            let node = inner.peers.accept(io, already_read, service).await?;
            let serving = async move { node.serve(inner.node_connection_ends(&connection)).await };
            Some(Box::pin(serving) as NodeConnection)
        })
    }
}

/// Service for the messages of another node.
struct NodeService {
    inner: Arc<Inner>,
    /// The principal of its certificate.
    principal: Option<Principal>,
}

impl PeerService for NodeService {
    fn admit(&self, hello: &Hello) -> Result<(), HandshakeRejection> {
        if let StartStage::Joined(broker) | StartStage::Serving(broker) =
            &*self.inner.stage.borrow()
        {
            lost_quorum::admit(broker, &hello.identity)?;
        }
        match &self.inner.node_authentication {
            NodeAuthentication::None | NodeAuthentication::Secret { .. } => Ok(()),
            NodeAuthentication::Certificates(nodes) => match &self.principal {
                Some(principal) if nodes.contains(principal.as_str()) => Ok(()),
                principal => {
                    let name = principal.as_ref().map_or("anonymous", Principal::as_str);
                    let reason = format!("the node is {name}, which is not in super.users; add it");
                    Err(HandshakeRejection::not_admitted(reason))
                }
            },
            NodeAuthentication::Rejected => {
                let reason = "this node requires its clients to authenticate, which other nodes could \
                              bypass; set the same cluster.secret on all nodes";
                Err(HandshakeRejection::not_admitted(reason))
            }
        }
    }

    fn call<'s>(
        &'s self,
        from: &'s Identity,
        _channel: Channel,
        request: Message,
    ) -> BoxFuture<'s, Message> {
        Box::pin(async move {
            let kind = request.kind;
            match self.inner.respond(from, request).await {
                Some(response) => response,
                None => {
                    tracing::warn!(
                        from = from.node_id.0,
                        kind,
                        "unsupported message from another node"
                    );
                    Message::new(kind::UNSUPPORTED, Bytes::new())
                }
            }
        })
    }

    fn stream<'s>(
        &'s self,
        channel: Channel,
        first: Message,
        stream: PeerStream,
    ) -> BoxFuture<'s, ()> {
        Box::pin(async move {
            let Some(broker) = self.inner.joined().await else { return };
            if lost_quorum::admit(&broker, &stream.peer).is_err() {
                return;
            }
            if is_for_quorum(&first) {
                broker.metadata.stream(first, stream).await;
                return;
            }
            if stream.peer.cluster_id != Some(broker.cluster_id) {
                return;
            }
            match channel {
                Channel::Callers => callers::serve(&broker, &first, stream).await,
                _ => replication::serve(Arc::clone(&broker.core), first, stream).await,
            }
        })
    }
}
