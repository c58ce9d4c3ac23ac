//! Test harness: members of a quorum in one process, each with its own runtime, simulated disk and
//! listener on the loopback interface.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use chronik_env::{CrashKind, Env, RealClock, Rng, SimDisk};
use chronik_log::Volume;
use chronik_metadata::record::{Change, NoOp};
use chronik_metadata::{MetadataBatch, MetadataImage};
use chronik_peer::{
    BoxFuture, Channel, HandshakeRejection, Hello, Identity, IdentityCell, Message, PeerService,
    PeerStream, Peers,
};
use chronik_raft::bootstrap::{self, BootstrapOptions, ProbeResponder, Voter};
use chronik_raft::{
    ElectionTimeouts, Member, MetadataNode, Options, PendingProposal, SnapshotSettings,
};
use chronik_types::{BrokerId, DirectoryId, Offset, Uuid};
use parking_lot::Mutex;
use tokio::net::TcpSocket;
use tokio::runtime::Runtime;

/// Limit of every wait; a test fails after it.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until `holds` returns true, or fails the test.
pub fn eventually(description: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < TIMEOUT, "timed out: {description}");
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

/// Serves the bootstrap probes of a starting node, then the requests to its quorum.
struct Service {
    probe_responder: ProbeResponder,
    node: Mutex<Option<MetadataNode>>,
}

impl PeerService for Service {
    fn admit(&self, _hello: &Hello) -> Result<(), HandshakeRejection> {
        Ok(())
    }

    fn call<'s>(
        &'s self,
        from: &'s Identity,
        _channel: Channel,
        request: Message,
    ) -> BoxFuture<'s, Message> {
        Box::pin(async move {
            let node = self.node.lock().clone();
            match node {
                Some(node) => node.handle(from, request).await,
                None => self.probe_responder.handle(&request).unwrap_or_default(),
            }
        })
    }

    fn stream<'s>(
        &'s self,
        _channel: Channel,
        first: Message,
        stream: PeerStream,
    ) -> BoxFuture<'s, ()> {
        Box::pin(async move {
            let node = self.node.lock().clone();
            if let Some(node) = node {
                node.stream(first, stream).await;
            }
        })
    }
}

/// A node and its persistent state.
pub struct Host {
    pub id: BrokerId,
    pub address: SocketAddr,
    pub voters: Vec<Voter>,
    pub snapshots: SnapshotSettings,
    pub timeouts: ElectionTimeouts,
    /// Replaced by [`Host::replace_disk`].
    pub disk: SimDisk,
    pub directory: DirectoryId,
    cluster: Arc<Mutex<Option<Uuid>>>,
    rng: Rng,
    running: Option<RunningNode>,
}

struct RunningNode {
    runtime: Runtime,
    opened: Arc<Opened>,
}

/// The parts of a starting node that are open.
#[derive(Default)]
struct Opened {
    storage: OnceLock<Volume>,
    node: OnceLock<MetadataNode>,
}

fn env(disk: &SimDisk, rng: &Rng) -> Env {
    Env {
        disk: Arc::new(disk.clone()),
        clock: Arc::new(RealClock::new()),
        rng: Rng::from_seed(rng.u64()),
    }
}

impl Host {
    /// Starts the node; returns before its quorum is open.
    pub fn start(&mut self) {
        assert!(self.running.is_none(), "node {} is running", self.id);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let opened = Arc::new(Opened::default());
        let env = env(&self.disk, &self.rng);
        let directory_state =
            bootstrap::directory_state(&env, *self.cluster.lock(), Path::new("/snapshots"));
        let options = BootstrapOptions {
            node_id: self.id,
            directory: self.directory,
            endpoint: self.address.to_string(),
            voters: self.voters.clone(),
            excluded_voters: BTreeSet::new(),
            directory_state,
        };
        let (address, snapshots, cluster) =
            (self.address, self.snapshots, Arc::clone(&self.cluster));
        let node =
            run(env, options, address, snapshots, self.timeouts, cluster, Arc::clone(&opened));
        runtime.spawn(node);
        self.running = Some(RunningNode { runtime, opened });
    }

    /// Stops the node with a power cut.
    pub fn power_cut(&mut self) {
        let running = self.running.take().expect("the node is running");
        self.disk.cut_power_after(0);
        running.runtime.shutdown_timeout(Duration::from_millis(200));

        // The threads of the journal must end without power. Later, they could remove a file of the next run.
        if let Some(storage) = running.opened.storage.get() {
            storage.shutdown();
        }
        self.disk.crash(CrashKind::PowerCut);
    }

    /// Replaces the disk of the stopped node by an empty one.
    pub fn replace_disk(&mut self) {
        assert!(self.running.is_none(), "node {} is running", self.id);
        self.disk = SimDisk::new(self.rng.u64());
        self.directory = DirectoryId(self.rng.uuid());
        *self.cluster.lock() = None;
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// The quorum on this node; waits until it is open.
    pub fn node(&self) -> MetadataNode {
        let running = self.running.as_ref().expect("the node is running");
        eventually("the quorum on a node is opened", || running.opened.node.get().is_some());
        running.opened.node.get().unwrap().clone()
    }

    /// The quorum on this node, if it is open.
    pub fn try_node(&self) -> Option<MetadataNode> {
        self.running.as_ref().and_then(|running| running.opened.node.get().cloned())
    }

    /// Writes the log of the running node to segments.
    pub fn flush(&self) {
        let storage = self.running.as_ref().unwrap().opened.storage.get().unwrap();
        storage.flush_all().unwrap();
    }
}

async fn run(
    env: Env,
    options: BootstrapOptions,
    address: SocketAddr,
    snapshots: SnapshotSettings,
    timeouts: ElectionTimeouts,
    cluster: Arc<Mutex<Option<Uuid>>>,
    opened: Arc<Opened>,
) {
    let me = Identity {
        cluster_id: options.directory_state.cluster_id(),
        node_id: options.node_id,
        directory_id: options.directory,
        incarnation: env.rng.uuid(),
    };
    let cell = Arc::new(IdentityCell::new(me));
    let peers = Peers::new(env.clone(), Arc::clone(&cell), chronik_peer::Options::default());
    let probe_responder = ProbeResponder::new(&options);
    let service =
        Arc::new(Service { probe_responder: probe_responder.clone(), node: Mutex::new(None) });
    tokio::spawn(listen(address, peers.clone(), Arc::clone(&service)));
    let (node_id, directory) = (options.node_id, options.directory);
    let voters = options.voters.iter().map(|voter| voter.node_id).collect();
    let promotable = options.voters.iter().any(|voter| voter.node_id == node_id);
    let format = |id| {
        *cluster.lock() = Some(id);
        std::future::ready(Ok(()))
    };
    let decision =
        bootstrap::discover_cluster(&env, &peers, options, &probe_responder, format).await.unwrap();
    cell.set_cluster_id(decision.cluster_id);
    let mut journal = chronik_journal::JournalOptions::new(
        PathBuf::from("/journal"),
        decision.cluster_id,
        node_id,
        directory,
    );
    journal.first_file_bytes = 1 << 20;
    journal.file_bytes = 4 << 20;
    journal.max_bytes = 64 << 20;
    journal.reserve_bytes = 16 << 20;
    let options = chronik_log::Options::new(vec![PathBuf::from("/logs")], journal);
    let (storage, completions, _) = Volume::open(env.clone(), options).unwrap();
    opened.storage.get_or_init(|| storage.clone());
    tokio::spawn(completions.run());
    tokio::spawn(flush(storage.clone()));
    let options = Options {
        node_id,
        member: Member { directory, endpoint: address.to_string(), promotable },
        bound_address: (!promotable).then_some(address),
        snapshot_dir: PathBuf::from("/snapshots"),
        journal_dir: PathBuf::from("/journal"),
        timeouts,
        snapshots,
        voters,
        voters_are_configured: true,
        discovery: None,
        given_up: Vec::new(),
        decision,
        peers,
    };
    let node = MetadataNode::start(env, storage, options).await.unwrap();
    *service.node.lock() = Some(node.clone());
    opened.node.get_or_init(|| node);
}

/// Flushes the logs as the broker's flush task does.
async fn flush(storage: Volume) {
    loop {
        storage.flush_needed().await;
        let storage = storage.clone();
        tokio::task::spawn_blocking(move || storage.flush_round()).await.unwrap();
    }
}

async fn listen(address: SocketAddr, peers: Peers, service: Arc<Service>) {
    let listener = loop {
        // The previous run of the node may not have released the port yet.
        match tokio::net::TcpListener::bind(address).await {
            Ok(listener) => break listener,
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    };
    loop {
        let (io, _) = listener.accept().await.unwrap();
        io.set_nodelay(true).unwrap();
        let (peers, service) = (peers.clone(), Arc::clone(&service) as Arc<dyn PeerService>);
        tokio::spawn(async move {
            if let Some(node) = peers.accept(io, Bytes::new(), service).await {
                node.serve(std::future::pending()).await;
            }
        });
    }
}

fn reserve_port() -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    socket
}

pub struct Cluster {
    pub hosts: Vec<Host>,
    /// Bound, but not listening. They keep other tests from getting the port of a stopped node.
    _reserved_ports: Vec<TcpSocket>,
    runtime: Runtime,
}

impl Cluster {
    /// Creates a cluster of `voters` voters and `observers` observers; no node is started.
    pub fn new(seed: u64, voters: i32, observers: i32) -> Self {
        Self::with(seed, voters, observers, SnapshotSettings::default())
    }

    pub fn with(seed: u64, voters: i32, observers: i32, snapshots: SnapshotSettings) -> Self {
        // RUST_LOG enables the nodes' log output. This fails if another test of the process has set
        // it up.
        let logs = tracing_subscriber::fmt()
            .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
            .try_init();
        drop(logs);
        let rng = Rng::from_seed(seed);
        let reserved: Vec<_> = (0..voters + observers).map(|_| reserve_port()).collect();
        let addresses: Vec<_> = reserved.iter().map(|port| port.local_addr().unwrap()).collect();
        let configured: Vec<Voter> = (1..=voters)
            .zip(&addresses)
            .map(|(id, address)| Voter { node_id: BrokerId(id), endpoint: address.to_string() })
            .collect();
        let hosts = (1..).zip(addresses).map(|(id, address)| Host {
            id: BrokerId(id),
            address,
            voters: configured.clone(),
            snapshots,
            timeouts: ElectionTimeouts::default(),
            disk: SimDisk::new(rng.u64()),
            directory: DirectoryId(rng.uuid()),
            cluster: Arc::default(),
            rng: rng.fork(&id.to_string()),
            running: None,
        });
        let hosts = hosts.collect();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        Self { hosts, _reserved_ports: reserved, runtime }
    }

    /// Creates a cluster and starts all nodes.
    pub fn started(seed: u64, voters: i32, observers: i32) -> Self {
        let mut cluster = Self::new(seed, voters, observers);
        cluster.hosts.iter_mut().for_each(Host::start);
        cluster
    }

    /// Starts a cluster in which node 1 is the first leader, and keeps its lease through the pauses of a busy
    /// machine. No other node starts an election because of a timeout.
    pub fn without_timed_elections(seed: u64, voters: i32, observers: i32) -> Self {
        Self::with_late_elections(seed, voters, observers, Duration::from_secs(3_600))
    }

    /// The same, but the other nodes have this election timeout.
    pub fn with_late_elections(seed: u64, voters: i32, observers: i32, late: Duration) -> Self {
        let mut cluster = Self::new(seed, voters, observers);
        for host in &mut cluster.hosts {
            let timeout = if host.id.0 == 1 { Duration::from_secs(3) } else { late };
            host.timeouts.election_timeout_min = timeout;
            host.timeouts.election_timeout_max = timeout + Duration::from_secs(1);
            host.start();
        }
        cluster
    }

    pub fn host(&mut self, id: i32) -> &mut Host {
        self.hosts.iter_mut().find(|host| host.id.0 == id).expect("a node")
    }

    pub fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let with_timeout = async { tokio::time::timeout(TIMEOUT, work).await };
        self.runtime.block_on(with_timeout).expect("timed out")
    }

    /// Waits for a leader that has a lease and has applied the first entry of its term.
    pub fn leader(&self) -> MetadataNode {
        let mut found = None;
        eventually("there is a leader", || {
            found = self.hosts.iter().filter_map(Host::try_node).find(|node| {
                let status = node.leadership_status();
                status.has_lease && node.committed().borrow().activated == Some(status.epoch)
            });
            found.is_some()
        });
        found.unwrap()
    }

    pub fn leader_id(&self) -> i32 {
        let leader = self.leader();
        leader.leadership().leader.expect("a leader").0
    }

    /// Waits until all running nodes have the leader's image.
    pub fn wait_until_caught_up(&self) {
        let leader = self.leader();
        eventually("all nodes have the leader's image", || {
            let end = leader.committed().borrow().end();
            self.hosts.iter().filter(|host| host.is_running()).all(|host| {
                host.try_node().is_some_and(|node| node.committed().borrow().end() >= end)
            })
        });
        let images: Vec<MetadataImage> =
            self.hosts.iter().filter_map(Host::try_node).map(|n| n.image()).collect();
        let hash = leader.image().hash();
        assert!(images.iter().all(|image| image.hash() == hash), "the images differ");
    }
}

/// Proposes batches on one node with sequence numbers, as a controller does.
pub struct Proposer {
    pub node: MetadataNode,
    epoch: chronik_types::LeaderEpoch,
    sequence: u64,
}

impl Proposer {
    pub fn new(node: MetadataNode) -> Self {
        let epoch = node.leadership_status().epoch;
        Self { node, epoch, sequence: 0 }
    }

    pub async fn propose(&mut self) -> PendingProposal {
        let previous_sequence = self.sequence;
        self.sequence += 1;
        let batch = MetadataBatch {
            term: u64::try_from(self.epoch.0).unwrap(),
            sequence: self.sequence,
            previous_sequence,
            records: vec![Change::NoOp(NoOp {}).into()],
            authors: vec![],
        };
        self.node.propose(self.epoch, batch).await.unwrap()
    }

    /// Proposes `count` batches at once and waits until all are applied. Returns the offset of the
    /// last one.
    pub async fn propose_and_apply(&mut self, count: u64) -> Offset {
        let mut proposed = Vec::new();
        for _ in 0..count {
            proposed.push(self.propose().await);
        }
        let mut last = Offset::ZERO;
        for pending in proposed {
            last = pending.applied.await.unwrap();
        }
        last
    }
}
