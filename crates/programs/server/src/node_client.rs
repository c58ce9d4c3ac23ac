//! Clients inside a node: the console, the HTTP proxy and the setup file. Their connections carry a caller to each broker
//! (`chronik-broker`), so they need no listener, certificate or password of their own.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use chronik_broker::Node;
use chronik_client::{ConnectFailure, ConnectionOptions, NodeTransport, Options, Route};
use chronik_config::{HostPort, Listener};
use chronik_net::ListenerInfo;
use chronik_registry_client::{Registry, Request, Transport};
use chronik_security::{Caller, Principal};
use chronik_types::BrokerId;
use futures_util::future::BoxFuture;
use tokio::{io::DuplexStream, runtime::Handle, sync::RwLock};

/// Time limit of a request to the node.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The node of this process; `None` before its start and after its stop.
#[derive(Clone)]
pub(crate) struct NodeHandle {
    node: Arc<RwLock<Option<Node>>>,
    /// The runtime of the node. The HTTP listeners have other threads, which must not serve the connections between nodes.
    runtime: Handle,
}

/// The node does not run.
#[derive(Debug, thiserror::Error)]
#[error("the node is starting or stopping")]
pub(crate) struct NotRunning;

/// A listener for clients, whose addresses a client inside the node sees.
#[derive(Clone)]
pub(crate) struct ClientListener {
    pub settings: Listener,
    pub bound: Arc<ListenerInfo>,
}

impl NodeHandle {
    /// Must be called on the runtime of the node.
    pub fn new(node: &Arc<RwLock<Option<Node>>>) -> Self {
        Self { node: Arc::clone(node), runtime: Handle::current() }
    }

    /// Takes a value from the node.
    pub async fn read<T>(&self, read: impl FnOnce(&Node) -> T) -> Result<T, NotRunning> {
        self.node.read().await.as_ref().map(read).ok_or(NotRunning)
    }

    /// Runs the future of `start` on the runtime of the node, also if its caller stops waiting.
    pub async fn run<F>(&self, start: impl FnOnce(&Node) -> F) -> Result<F::Output, NotRunning>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let work = self.read(start).await?;
        self.runtime.spawn(work).await.map_err(|_| NotRunning)
    }

    /// A client of the node's registry with the rights of this user. It needs no listener.
    pub fn schema_registry(&self, principal: Principal, address: IpAddr) -> Registry {
        let transport = RegistryTransport { node: self.clone(), principal, address };
        Registry::new("the schema registry", Arc::new(transport))
    }
}

impl ClientListener {
    pub fn new(settings: &Listener, bound: &Arc<ListenerInfo>) -> Self {
        Self { settings: settings.clone(), bound: Arc::clone(bound) }
    }

    /// A client whose requests are those of `caller`.
    pub fn with_caller(&self, node: &NodeHandle, client_id: &str, caller: Caller) -> Options {
        let listener = self.bound.name.clone();
        let transport = CallerTransport { node: node.clone(), listener, caller };
        let route = Route::Node(Arc::new(transport));
        let connection = ConnectionOptions { route, ..ConnectionOptions::new(client_id, TIMEOUT) };

        let host = self.local_address().to_string();
        Options { bootstrap: vec![HostPort { host, port: self.bound.address.port() }], connection }
    }

    /// The IP address at which this machine reaches the listener.
    pub fn local_address(&self) -> IpAddr {
        match self.bound.address.ip() {
            ip if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
            ip => ip,
        }
    }
}

struct CallerTransport {
    node: NodeHandle,
    listener: String,
    caller: Caller,
}

impl NodeTransport for CallerTransport {
    fn open(&self, broker: Option<i32>) -> BoxFuture<'_, Result<DuplexStream, ConnectFailure>> {
        Box::pin(async move {
            let connect = |node: &Node| {
                node.connect_caller(
                    self.caller.clone(),
                    self.listener.clone(),
                    broker.map(BrokerId),
                )
            };
            let connected = self.node.run(connect).await.map_err(io::Error::other)?;
            Ok(connected.map_err(io::Error::other)?)
        })
    }
}

struct RegistryTransport {
    node: NodeHandle,
    principal: Principal,
    address: IpAddr,
}

impl Transport for RegistryTransport {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>> {
        Box::pin(async move {
            let response = match request.parse() {
                Ok(parsed) => {
                    let principal = self.principal.clone();
                    let address = self.address;
                    let call = |node: &Node| {
                        let registry = node.schema_registry();
                        async move { registry.call(&principal, address, parsed).await }
                    };
                    self.node.run(call).await.map_err(|error| error.to_string())?
                }
                Err(error) => error.into(),
            };
            Ok((response.status, response.body.into_bytes()))
        })
    }
}
