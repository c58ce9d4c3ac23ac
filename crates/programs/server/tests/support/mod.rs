//! Nodes in the test process, and a client that sends one request per connection.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use chronik_config::{ConfigFile, NodeConfig, Sources};
use chronik_env::{Env, SimDisk};
use chronik_protocol::codec::Request;
use chronik_protocol::header;
use chronik_server::Running;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::program::free_port;
use crate::wait::wait_for_async;

/// Time limit of a test. A wait fails earlier, because it has the better report.
const TEST_TIMEOUT: Duration = crate::wait::TIMEOUT.saturating_mul(2);

/// Runs a test on a multi-threaded runtime, like the server.
pub fn multi_threaded(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        tokio::time::timeout(TEST_TIMEOUT, test).await.unwrap();
    });
    runtime.shutdown_timeout(Duration::from_secs(1));
}

/// The real environment with a simulated disk.
pub fn on_disk(disk: &SimDisk) -> Env {
    Env { disk: Arc::new(disk.clone()), ..Env::real() }
}

/// Several nodes. Their data is removed after the test.
pub struct Cluster {
    directory: PathBuf,
    voters: String,
    settings: Vec<String>,
    controller_ports: BTreeMap<i32, u16>,
    nodes: BTreeMap<i32, Node>,
    /// The disks and clocks of the first nodes.
    envs: BTreeMap<i32, Env>,
}

/// A running node.
pub struct Node {
    pub id: i32,
    pub running: Running,
}

impl Cluster {
    /// Starts nodes 1 to `count` as brokers and controllers.
    pub async fn start(count: i32, settings: &[&str]) -> Self {
        Self::of(count, "broker,controller", settings).await
    }

    /// Starts nodes 1 to `count`, all voters, with these roles.
    pub async fn of(count: i32, roles: &str, settings: &[&str]) -> Self {
        Self::in_envs((0..count).map(|_| Env::real()).collect(), roles, settings).await
    }

    /// The same with a node for each environment.
    pub async fn in_envs(envs: Vec<Env>, roles: &str, settings: &[&str]) -> Self {
        let envs: BTreeMap<i32, Env> = (1..).zip(envs).collect();
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("chronik-cluster-{}-{number}", std::process::id());
        let directory = std::env::temp_dir().join(name);
        let _ = std::fs::remove_dir_all(&directory);
        let controller_ports: BTreeMap<_, _> = envs.keys().map(|id| (*id, free_port())).collect();
        let voters = controller_ports.iter().map(|(id, port)| format!("{id}@127.0.0.1:{port}"));
        let mut cluster = Self {
            directory,
            voters: voters.collect::<Vec<_>>().join(","),
            settings: settings.iter().map(|setting| (*setting).to_owned()).collect(),
            controller_ports,
            nodes: BTreeMap::new(),
            envs,
        };
        let ids: Vec<i32> = cluster.controller_ports.keys().copied().collect();
        let configs: Vec<_> = ids.iter().map(|id| cluster.config(*id, roles, &[])).collect();
        let starting =
            ids.iter().zip(&configs).map(|(id, config)| Node::start(*id, cluster.env(*id), config));
        for node in futures_util::future::join_all(starting).await {
            cluster.nodes.insert(node.id, node);
        }
        cluster
    }

    fn env(&self, id: i32) -> Env {
        self.envs.get(&id).cloned().unwrap_or_else(Env::real)
    }

    fn config(&self, id: i32, roles: &str, settings: &[&str]) -> NodeConfig {
        let mut lines = vec![
            format!("node.id={id}"),
            format!("process.roles={roles}"),
            format!("controller.quorum.voters={}", self.voters),
            "controller.listener.names=CONTROLLER".to_owned(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
            format!("log.dirs={}", self.directory.join(id.to_string()).display()),
            "admin.listener=".to_owned(),
            "journal.file.bytes=16777216".to_owned(),
        ];
        let controller = |port| format!("CONTROLLER://127.0.0.1:{port}");
        // The port stays reserved after a stop. Otherwise a client could find the cluster of another test there.
        let clients = format!("PLAINTEXT://127.0.0.1:{}", free_port());
        lines.push(match self.controller_ports.get(&id) {
            Some(port) if roles == "controller" => format!("listeners={}", controller(*port)),
            Some(port) => format!("listeners={clients},{}", controller(*port)),
            None => format!("listeners={clients}"),
        });
        lines.extend(self.settings.iter().cloned());
        lines.extend(settings.iter().map(|setting| (*setting).to_owned()));
        let file = ConfigFile { path: PathBuf::from("test"), text: lines.join("\n") };
        let sources = Sources { file: Some(file), ..Sources::default() };
        chronik_config::parse(&sources).unwrap_or_else(|errors| panic!("{errors:?}"))
    }

    /// Adds a node with these roles.
    pub async fn add(&mut self, id: i32, roles: &str, settings: &[&str]) {
        let node = Node::start(id, self.env(id), &self.config(id, roles, settings)).await;
        self.nodes.insert(id, node);
    }

    /// Adds a node that is listed in its own `controller.quorum.voters`. Returns its controller port.
    pub async fn add_voter(&mut self, id: i32) -> u16 {
        let port = free_port();
        self.controller_ports.insert(id, port);
        self.voters = format!("{},{id}@127.0.0.1:{port}", self.voters);
        self.add(id, "broker,controller", &[]).await;
        port
    }

    pub async fn start_node(&mut self, id: i32) {
        let node = Node::start(id, self.env(id), &self.config(id, "broker,controller", &[])).await;
        self.nodes.insert(id, node);
    }

    /// Restarts a voter with a wrong address of another one, so that it cannot connect to that node.
    pub async fn cut_link(&mut self, from: i32, to: i32) {
        let voter = |port| format!("{to}@127.0.0.1:{port}");
        let voters = self.voters.replace(&voter(self.controller_ports[&to]), &voter(free_port()));
        self.stop_node(from).await;
        self.add(from, "broker,controller", &[&format!("controller.quorum.voters={voters}")]).await;
    }

    pub async fn stop_node(&mut self, id: i32) {
        self.nodes.remove(&id).unwrap().running.stop().await;

        // A process that another test starts has a copy of each socket of this one until it executes its program.
        // Meanwhile the node could not listen on its port again.
        if let Some(&port) = self.controller_ports.get(&id) {
            let listens = async || TcpStream::connect(("127.0.0.1", port)).await.is_ok();
            wait_for_async("the end of the controller listener", listens, |listens| !listens).await;
        }
    }

    /// Gives a running node to the caller, which must stop it.
    pub fn take_node(&mut self, id: i32) -> Node {
        self.nodes.remove(&id).unwrap()
    }

    pub fn node(&self, id: i32) -> &Node {
        &self.nodes[&id]
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values()
    }

    /// Stops every node.
    pub async fn stop(mut self) {
        let nodes = std::mem::take(&mut self.nodes);
        let stopping = nodes.into_values().map(|node| node.running.stop());
        futures_util::future::join_all(stopping).await;
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

impl Node {
    async fn start(id: i32, env: Env, config: &NodeConfig) -> Self {
        let running = Running::start(env, config, 4_096, None, Vec::new()).await;
        Self { id, running: running.unwrap_or_else(|error| panic!("node {id}: {error}")) }
    }

    /// Sends a request on a new connection.
    pub async fn call<R: Request<'static>>(
        &self,
        version: i16,
        request: &R,
    ) -> R::Response<'static> {
        self.call_on("PLAINTEXT", version, request).await.unwrap()
    }

    /// Sends a request to a listener. `None` if the node closes the connection. The response bytes are leaked, so
    /// that the response can borrow them.
    pub async fn call_on<R: Request<'static>>(
        &self,
        listener: &str,
        version: i16,
        request: &R,
    ) -> Option<R::Response<'static>> {
        let listener = self.running.listeners().iter().find(|info| info.name == listener);
        let mut stream = TcpStream::connect(listener.unwrap().address).await.unwrap();
        let frame = header::encode_request(1, Some("test"), version, request).unwrap();
        stream.write_all(&frame).await.ok()?;
        let length = stream.read_i32().await.ok()?;
        let mut response = vec![0; usize::try_from(length).unwrap()];
        stream.read_exact(&mut response).await.unwrap();
        Some(header::decode_response::<R>(response.leak(), version).unwrap().1)
    }
}
