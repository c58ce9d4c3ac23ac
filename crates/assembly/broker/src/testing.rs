//! Test cluster: brokers in one process with simulated disks, real connections over loopback, and one
//! controller that commits each change immediately.
//!
//! **Not here:** a metadata quorum. The test controller gives the brokers the committed image.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a failed expectation ends the test"
)]

mod node_listener;
mod options;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_config::Authorizer;
use chronik_controller::{
    Bootstrap, BrokerHeartbeat, Context, Controller, CreatableTopic, CreateTopics, DeleteTopics,
    RegisterBroker, ReplicaAssignment, Request, Response, TopicReference,
};
use chronik_coordinator::group::GroupSettings;
use chronik_coordinator_runtime::transaction::messages::{AddPartitions, AddedPartitions};
use chronik_core::controller::forwarding::{AuthorizedRequest, ForwardOutcome};
use chronik_core::controller::handled_by;
use chronik_core::metrics::CoreMetrics;
use chronik_core::node::options::Options;
use chronik_core::partition::Partition;
use chronik_core::partition::journal_reclaim::open_blocking_logs;
use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_core::state::CoreParts;
use chronik_env::{Clock, CrashKind, Env, RealClock, Rng, SimDisk};
use chronik_features::FeatureOptions;
use chronik_log::Volume;
use chronik_log::{AppendOrigin, Log, LogRead, ReadLimit, Storage};
use chronik_metadata::{Listener, MetadataImage, Partition as PartitionState, StorageHealth};
use chronik_net::{Connection, ListenerInfo, RequestFrame, ServiceResponse};
use chronik_peer::{Address, Identity, IdentityCell, Peers};
use chronik_protocol::batch::{BatchBuilder, BatchHeader, assign_base_offset};
use chronik_protocol::codec::Request as ProtocolRequest;
use chronik_protocol::header::encode_request;
use chronik_protocol::validate::ValidBatch;
use chronik_raft::bootstrap::{BootstrapDecision, QuorumRole};
use chronik_raft::{CommittedImage, Member, MetadataNode, SnapshotSettings};
use chronik_security::Principal;
use chronik_types::{
    BrokerId, DirectoryId, ErrorCode, Monotonic, Offset, TopicId, TopicPartition, Uuid,
};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use crate::broker::Broker;
use crate::node::background;
use crate::request::router::route;
use crate::testing::node_listener::{TestPeerService, listen};

pub(crate) use waits::{eventually, wait_for};

/// Time limit of each wait in a test.
const TIMEOUT: Duration = Duration::from_secs(20);
const CLUSTER_ID: Uuid = Uuid([7; 16]);

/// The controller of a test cluster. Clones share the state.
#[derive(Clone)]
pub(crate) struct TestController {
    state: Arc<Mutex<ControllerState>>,
    committed: watch::Sender<CommittedImage>,
}

struct ControllerState {
    controller: Controller,
    image: MetadataImage,
    /// Brokers that get no responses.
    disconnected: BTreeSet<BrokerId>,
    preceding: Option<Request>,
    seed: u64,
}

impl TestController {
    fn new(settings: &[(&str, &str)]) -> Self {
        let settings = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let options = chronik_controller::Options::new(BrokerId(1), Arc::new(settings.collect()));
        let mut controller = Controller::new(options, MetadataImage::default());
        controller.activate(Monotonic::default(), 1, MetadataImage::default());
        let state = ControllerState {
            controller,
            image: MetadataImage::default(),
            disconnected: BTreeSet::new(),
            preceding: None,
            seed: 0,
        };
        let this = Self {
            state: Arc::new(Mutex::new(state)),
            committed: watch::Sender::new(CommittedImage::default()),
        };
        this.handle(Request::Bootstrap(Bootstrap {
            cluster_id: CLUSTER_ID,
            ..Bootstrap::default()
        }));
        this
    }

    /// Handles a request, commits its records, and publishes the image to the brokers.
    pub fn handle(&self, request: Request) -> Response {
        let mut state = self.state.lock();
        state.seed += 1;
        let context = Context { now: Monotonic::default(), seed: state.seed };
        let outcome = state.controller.handle(&context, request).expect("active");
        let mut image = state.image.clone();
        while let Some(batch) = state.controller.next_batch() {
            image.apply_batch(&batch).expect("proposed records are valid");
            assert!(state.controller.applied(&image), "no other controller proposes records");
        }
        state.image = image.clone();
        self.committed.send_modify(|committed| committed.image = image);
        outcome.response
    }

    /// Handles `change` directly before the next request of a broker.
    pub fn precede_next_request(&self, change: Request) {
        self.state.lock().preceding = Some(change);
    }

    /// Stops responding to a broker.
    pub fn disconnect(&self, id: i32) {
        self.state.lock().disconnected.insert(BrokerId(id));
    }

    /// Handles the request of a broker.
    fn respond_to(&self, from: BrokerId, authorized: AuthorizedRequest) -> Option<ForwardOutcome> {
        if self.state.lock().disconnected.contains(&from) {
            return None;
        }
        let preceding = self.state.lock().preceding.take();
        preceding.into_iter().for_each(|change| drop(self.handle(change)));
        if !authorized.is_current(&self.image()) {
            return Some(ForwardOutcome::RightsChanged);
        }
        let response = self.handle(authorized.request);
        Some(ForwardOutcome::Completed { response, visible_at: Offset::ZERO })
    }

    pub fn image(&self) -> MetadataImage {
        self.committed.borrow().image.clone()
    }
}

/// Answers the questions of partition leaders to the transaction coordinator, if it is another broker.
pub(crate) struct TestCoordinator {
    pub epoch: i32,
    /// The answer for each partition. `None`: the transaction coordinator of the broker answers.
    pub answer: Option<Result<(), ErrorCode>>,
    pub questions: Vec<AddPartitions>,
}

impl TestCoordinator {
    fn respond(&mut self, question: &AddPartitions) -> Option<Result<AddedPartitions, ErrorCode>> {
        let results = vec![self.answer?; question.partitions.len()];
        self.questions.push(question.clone());
        Some(Ok(AddedPartitions { coordinator_epoch: self.epoch, results }))
    }
}

type Configure = dyn Fn(&mut Options, &mut FeatureOptions) + Send + Sync;

/// A cluster of brokers in this process.
pub(crate) struct Cluster {
    pub controller: TestController,
    pub coordinator: Arc<Mutex<TestCoordinator>>,
    nodes: BTreeMap<i32, TestNode>,
    replica_lag_time_max: Duration,
    cached_bytes: usize,
    journal_bytes: u64,
    /// The interval of retention checks on nodes that start later.
    pub retention_check: Duration,
    authorizer: Option<Authorizer>,
    group_settings: GroupSettings,
    /// Changes the options of nodes that start later.
    configure: Box<Configure>,
    addresses: Arc<Mutex<BTreeMap<BrokerId, Address>>>,
}

struct TestNode {
    disk: SimDisk,
    running: Option<Running>,
    starts: u64,
}

struct Running {
    broker: Arc<Broker>,
    stop: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
    peers: Peers,
    listening: JoinHandle<()>,
    close_listener: Arc<Notify>,
    registry: prometheus_client::registry::Registry,
}

impl Cluster {
    /// Starts brokers 1 to `count`.
    pub async fn start(count: i32, replica_lag_time_max: Duration) -> Self {
        Self::with_cache(count, replica_lag_time_max, 8 << 20).await
    }

    /// As [`Cluster::start`], with this size of the cache for flushed batches.
    pub async fn with_cache(
        count: i32,
        replica_lag_time_max: Duration,
        cached_bytes: usize,
    ) -> Self {
        Self::with_sizes(count, replica_lag_time_max, cached_bytes, 256 << 20).await
    }

    /// As [`Cluster::start`], with this journal size.
    pub async fn with_journal(
        count: i32,
        replica_lag_time_max: Duration,
        journal_bytes: u64,
    ) -> Self {
        Self::with_sizes(count, replica_lag_time_max, 8 << 20, journal_bytes).await
    }

    async fn with_sizes(
        count: i32,
        replica_lag_time_max: Duration,
        cached_bytes: usize,
        journal_bytes: u64,
    ) -> Self {
        // Prints log lines with RUST_LOG and --nocapture.
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
        let mut cluster = Self {
            controller: TestController::new(&[]),
            coordinator: Arc::new(Mutex::new(TestCoordinator {
                epoch: 1,
                answer: Some(Ok(())),
                questions: Vec::new(),
            })),
            nodes: BTreeMap::new(),
            replica_lag_time_max,
            cached_bytes,
            journal_bytes,
            retention_check: Duration::from_secs(3_600),
            authorizer: None,
            group_settings: GroupSettings::default(),
            configure: Box::new(|_, _| {}),
            addresses: Arc::default(),
        };
        for id in 1..=count {
            let disk = SimDisk::new(u64::try_from(id).unwrap());
            cluster.nodes.insert(id, TestNode { disk, running: None, starts: 0 });
            cluster.start_node(id).await;
        }
        cluster
    }

    /// One broker whose clients have only the rights of their access control entries.
    pub async fn restricted(authorizer: Authorizer) -> Self {
        let mut cluster = Self::start(0, Duration::from_secs(30)).await;
        cluster.authorizer = Some(authorizer);
        cluster.replace_node(1).await;
        cluster
    }

    /// One broker with these keys for groups in its static configuration.
    pub async fn with_group_settings(settings: &[(&str, &str)]) -> Self {
        let mut cluster = Self::start(0, Duration::from_secs(30)).await;
        cluster.group_settings = settings.iter().copied().collect();
        cluster.replace_node(1).await;
        cluster
    }

    /// Brokers 1 to `count` with changed options.
    pub async fn configured(
        count: i32,
        configure: impl Fn(&mut Options, &mut FeatureOptions) + Send + Sync + 'static,
    ) -> Self {
        Self::with_controller_settings(count, &[], configure).await
    }

    /// As [`Cluster::configured`], with these keys in the static configuration of the controller.
    pub async fn with_controller_settings(
        count: i32,
        settings: &[(&str, &str)],
        configure: impl Fn(&mut Options, &mut FeatureOptions) + Send + Sync + 'static,
    ) -> Self {
        let mut cluster = Self::start(0, Duration::from_secs(30)).await;
        cluster.controller = TestController::new(settings);
        cluster.configure = Box::new(configure);
        for id in 1..=count {
            cluster.replace_node(id).await;
        }
        cluster
    }

    /// Starts a node with a new disk.
    pub async fn replace_node(&mut self, id: i32) {
        let starts = self.nodes.get(&id).map_or(0, |node| node.starts);
        self.nodes.insert(id, TestNode { disk: SimDisk::new(1), running: None, starts });
        self.start_node(id).await;
    }

    /// Starts a node with the content of its disk.
    pub async fn start_node(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).unwrap();
        assert!(node.running.is_none(), "the node is already running");
        node.starts += 1;
        let rng = Rng::from_seed(u64::try_from(id).unwrap() * 1_000 + node.starts);
        let env = Env { disk: Arc::new(node.disk.clone()), clock: Arc::new(RealClock::new()), rng };
        let mut options = options::of_node(id, self.replica_lag_time_max, self.cached_bytes);
        options.retention_check = self.retention_check;
        options.authorizer = self.authorizer.clone();
        options.groups.settings =
            GroupSettings { node_id: BrokerId(id), ..self.group_settings.clone() };
        options.audit = self.authorizer.is_some();
        options.auto_create_topics = self.authorizer.is_some();
        options.journal_max_bytes = self.journal_bytes;
        options.journal_file_bytes = u32::try_from(self.journal_bytes / 16).unwrap();
        let mut features = FeatureOptions::default();
        (self.configure)(&mut options, &mut features);
        let mut running = run(env, (options, features), &self.controller, &self.addresses).await;
        self.listen(id, &mut running).await;
        self.nodes.get_mut(&id).unwrap().running = Some(running);
    }

    /// Simulates a power failure of a node.
    pub async fn power_cut(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).unwrap();
        let running = node.running.take().expect("the node is running");
        running.stop.send_replace(true);
        node.disk.crash(CrashKind::PowerCut);
        for task in running.tasks.into_iter().chain([running.listening]) {
            task.abort();
            let _ = task.await;
        }
        let storage = running.broker.storage.clone();
        chronik_env::blocking(move || storage.shutdown()).await;
        running.broker.metadata.shutdown().await;
        // The registration remains until the node is fenced.
    }

    /// Closes the listener of a node and all its incoming connections.
    pub async fn close_listener(&self, id: i32) {
        let running = self.nodes.get(&id).unwrap().running.as_ref().expect("the node is running");
        running.close_listener.notify_one();
        eventually("closed connections", || running.listening.is_finished()).await;
    }

    /// Opens the listener again after [`Cluster::close_listener`].
    pub async fn reopen_listener(&mut self, id: i32) {
        let mut running =
            self.nodes.get_mut(&id).unwrap().running.take().expect("the node is running");
        self.listen(id, &mut running).await;
        self.nodes.get_mut(&id).unwrap().running = Some(running);
    }

    async fn listen(&self, id: i32, running: &mut Running) {
        let broker = Arc::clone(&running.broker);
        let service = TestPeerService { broker, coordinator: Arc::clone(&self.coordinator) };
        running.close_listener = Arc::default();
        let (address, listening) =
            listen(service, &running.peers, Arc::clone(&running.close_listener)).await;
        running.listening = listening;
        self.addresses.lock().insert(BrokerId(id), address);
    }

    /// The IDs of all nodes, and whether they are running.
    pub fn nodes(&self) -> Vec<(i32, bool)> {
        self.nodes.iter().map(|(id, node)| (*id, node.running.is_some())).collect()
    }

    /// Fences a broker.
    pub fn fence(&self, id: i32) {
        let id = BrokerId(id);
        let epoch = self.controller.image().broker(id).unwrap().epoch;
        let beat = BrokerHeartbeat { wants_fence: true, ..BrokerHeartbeat::new(id, epoch) };
        let response = self.controller.handle(Request::BrokerHeartbeat(beat));
        assert!(matches!(response, Response::BrokerHeartbeat(Ok(_))), "{response:?}");
    }

    /// Unfences a broker.
    pub fn unfence(&self, id: i32) {
        unfence(&self.controller, BrokerId(id));
    }

    /// Removes a running node from the cluster, and registers it again.
    pub fn register_again(&self, id: i32) {
        let id = BrokerId(id);
        let incarnation = self.controller.image().broker(id).unwrap().incarnation;
        let response = self.controller.handle(Request::UnregisterBroker(id));
        assert!(matches!(response, Response::UnregisterBroker(Ok(_))), "{response:?}");
        register(&self.controller, &self.broker(id.0).options, incarnation);
    }

    /// The disk of a node.
    pub fn disk(&self, id: i32) -> &SimDisk {
        &self.nodes.get(&id).unwrap().disk
    }

    pub fn broker(&self, id: i32) -> &Arc<Broker> {
        &self.nodes.get(&id).unwrap().running.as_ref().expect("the node is running").broker
    }

    /// The metrics of a node, in the text format.
    pub fn metrics(&self, id: i32) -> String {
        let running = self.nodes.get(&id).unwrap().running.as_ref().expect("the node is running");
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &running.registry).unwrap();
        text
    }

    /// Creates a topic with all partitions on `replicas`; the first one is the leader.
    pub fn create_topic(&self, name: &str, partitions: i32, replicas: &[i32]) -> TopicId {
        self.create_topic_with(name, partitions, replicas, &[])
    }

    pub fn create_topic_with(
        &self,
        name: &str,
        partitions: i32,
        replicas: &[i32],
        configs: &[(&str, &str)],
    ) -> TopicId {
        let mut bytes = [0; 16];
        for (to, from) in bytes.iter_mut().zip(name.bytes()) {
            *to = from;
        }
        let topic_id = TopicId(Uuid(bytes));
        let brokers: Vec<_> = replicas.iter().copied().map(BrokerId).collect();
        let topic = CreatableTopic {
            name: name.to_owned(),
            topic_id,
            num_partitions: -1,
            replication_factor: -1,
            assignments: (0..partitions)
                .map(|partition| ReplicaAssignment { partition, brokers: brokers.clone() })
                .collect(),
            configs: configs
                .iter()
                .map(|(k, v)| ((*k).to_owned(), Some((*v).to_owned())))
                .collect(),
        };
        let request = CreateTopics { topics: vec![topic], ..Default::default() };
        let response = self.controller.handle(Request::CreateTopics(request));
        let Response::CreateTopics(Ok(results)) = response else { panic!("{response:?}") };
        for result in results {
            result.result.expect("created");
        }
        topic_id
    }

    pub fn delete_topic(&self, name: &str) {
        let topic = TopicReference { name: Some(name.to_owned()), ..TopicReference::default() };
        let request =
            Request::DeleteTopics(DeleteTopics { topics: vec![topic], ..Default::default() });
        let response = self.controller.handle(request);
        assert!(matches!(response, Response::DeleteTopics(Ok(_))), "{response:?}");
    }

    /// The committed state of a partition.
    pub fn state(&self, tp: TopicPartition) -> PartitionState {
        self.controller.image().partition(tp).cloned().expect("it exists")
    }

    /// Stops all nodes.
    pub async fn stop(mut self) {
        let ids: Vec<_> = self.nodes.keys().copied().collect();
        for id in ids {
            if self.nodes.get(&id).unwrap().running.is_some() {
                self.power_cut(id).await;
            }
        }
    }
}

fn unfence(controller: &TestController, id: BrokerId) {
    let epoch = controller.image().broker(id).unwrap().epoch;
    let beat = BrokerHeartbeat::new(id, epoch);
    let response = controller.handle(Request::BrokerHeartbeat(beat));
    assert!(matches!(response, Response::BrokerHeartbeat(Ok(_))), "{response:?}");
}

fn directory(id: i32) -> DirectoryId {
    DirectoryId(Uuid([100 + u8::try_from(id).unwrap(); 16]))
}

async fn run(
    env: Env,
    (options, features): (Options, FeatureOptions),
    controller: &TestController,
    addresses: &Arc<Mutex<BTreeMap<BrokerId, Address>>>,
) -> Running {
    let me = options.node_id;
    let journal = chronik_journal::JournalOptions::new(
        PathBuf::from("/data/journal"),
        CLUSTER_ID,
        me,
        directory(me.0),
    );
    let mut storage_options = chronik_log::Options::new(options.log_dirs.clone(), journal);
    storage_options.journal.file_bytes = options.journal_file_bytes;
    let first = storage_options.journal.first_file_bytes;
    storage_options.journal.first_file_bytes = first.min(options.journal_file_bytes);
    storage_options.journal.max_bytes = options.journal_max_bytes;
    storage_options.journal.reserve_bytes = options.journal_max_bytes / 4;
    storage_options.unflushed_bytes_max = options.unflushed_bytes_max;
    storage_options.cached_bytes_max = options.cached_bytes_max;
    let (primary, completions, _report) =
        Volume::open(env.clone(), storage_options).expect("the disk is readable");
    let storage = Storage::new(primary);
    let mut tasks = vec![tokio::spawn(completions.run())];
    let identity = Identity {
        cluster_id: Some(CLUSTER_ID),
        node_id: me,
        directory_id: directory(me.0),
        incarnation: env.rng.uuid(),
    };
    let incarnation = identity.incarnation;
    let peers = Peers::new(
        env.clone(),
        Arc::new(IdentityCell::new(identity)),
        chronik_peer::Options::default(),
    );
    let metadata = quorum_of_one(&env, storage.primary(), &options).await;
    let mut registry = prometheus_client::registry::Registry::default();
    let metrics = CoreMetrics::register(&mut registry);
    let (stop, stopped) = watch::channel(false);

    let test_controller = controller.clone();
    let handle = handled_by(env.clone(), metadata.clone(), peers.clone(), move |request| {
        test_controller.respond_to(me, request)
    });
    let committed = controller.committed.subscribe();
    let parts = CoreParts { storage, metadata, committed, controller: handle, metrics, stopped };
    let broker = Arc::new(Broker::new(env, (options, features), CLUSTER_ID, parts, &mut registry));
    tasks.push(tokio::spawn(update_addresses(peers.clone(), me, Arc::clone(addresses))));
    register(controller, &broker.options, incarnation);
    let epoch = controller.image().broker(me).map(|broker| broker.epoch);
    broker.controller.set_broker_epoch(epoch);
    background::spawn_flush(broker.storage.primary(), &broker.stopped);
    broker.spawn(open_blocking_logs(Arc::clone(&broker.core)));
    background::spawn_unregistered(&broker);
    // Replaced by `Cluster::listen`.
    let listening = tokio::spawn(async {});
    Running { broker, stop, tasks, peers, listening, close_listener: Arc::default(), registry }
}

/// Updates the addresses of the other nodes, which change when a node restarts.
async fn update_addresses(
    peers: Peers,
    me: BrokerId,
    addresses: Arc<Mutex<BTreeMap<BrokerId, Address>>>,
) {
    loop {
        let known = addresses.lock().clone();
        for (node, address) in known.into_iter().filter(|(node, _)| *node != me) {
            if peers.addresses().get(&node) != Some(&address) {
                peers.set_address(node, address);
            }
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn quorum_of_one(env: &Env, storage: &Volume, options: &Options) -> MetadataNode {
    let me = options.node_id;
    let member = Member { directory: directory(me.0), endpoint: String::new(), promotable: true };
    let identity = Identity {
        cluster_id: Some(CLUSTER_ID),
        node_id: me,
        directory_id: directory(me.0),
        incarnation: env.rng.uuid(),
    };
    let voters = BTreeMap::from([(me, member.clone())]);
    let quorum = chronik_raft::Options {
        node_id: me,
        member,
        snapshot_dir: PathBuf::from("/data/snapshots"),
        journal_dir: PathBuf::from("/data/journal"),
        timeouts: options.election,
        snapshots: SnapshotSettings::default(),
        voters: vec![me],
        voters_are_configured: true,
        bound_address: None,
        discovery: None,
        given_up: Vec::new(),
        decision: BootstrapDecision {
            cluster_id: CLUSTER_ID,
            role: QuorumRole::Initialize(voters),
        },
        peers: Peers::new(
            env.clone(),
            Arc::new(IdentityCell::new(identity)),
            chronik_peer::Options::default(),
        ),
    };
    MetadataNode::start(env.clone(), storage.clone(), quorum).await.expect("a quorum of one")
}

fn register(controller: &TestController, options: &Options, incarnation: Uuid) {
    let me = options.node_id;
    let earlier = controller.image().broker(me).map(|broker| broker.incarnation);
    let registration = RegisterBroker {
        broker_id: me,
        cluster_id: CLUSTER_ID.to_string(),
        incarnation,
        listeners: vec![Listener {
            name: "PLAINTEXT".into(),
            host: "127.0.0.1".into(),
            port: 9092,
            security_protocol: 0,
        }],
        internal: None,
        rack: options.rack.clone(),
        directories: vec![directory(me.0)],
        features: chronik_controller::supported_features(),
        earlier_incarnations: earlier.into_iter().collect(),
        storage: StorageHealth::Intact,
        clean_shutdown: true,
        cached_topics: Vec::new(),
        was_running: false,
    };
    let response = controller.handle(Request::RegisterBroker(registration));
    assert!(matches!(response, Response::RegisterBroker(Ok(_))), "{response:?}");
    unfence(controller, me);
}

/// Sends a request as a client would. Returns the response frame, or `None` if there is no response or the
/// broker closes the connection.
pub(crate) async fn send<'a, R: ProtocolRequest<'a>>(
    broker: &Arc<Broker>,
    version: i16,
    request: &R,
) -> Option<Bytes> {
    let frame = encode_request(1, Some("test"), version, request).expect("a valid request");
    send_frame(broker, frame).await
}

/// As [`send`], for an authenticated user.
pub(crate) async fn send_as<'a, R: ProtocolRequest<'a>>(
    broker: &Arc<Broker>,
    user: &str,
    version: i16,
    request: &R,
) -> Option<Bytes> {
    let frame = encode_request(1, Some("test"), version, request).expect("a valid request");
    let user = Principal::authenticated(user).expect("a valid name");
    send_frame_on(broker, &connection_of(Some(user)), frame).await
}

/// As [`send`], for an encoded request with its length prefix.
pub(crate) async fn send_frame(broker: &Arc<Broker>, frame: BytesMut) -> Option<Bytes> {
    send_frame_on(broker, &connection_of(None), frame).await
}

/// The connection of a client.
pub(crate) fn connection_of(user: Option<Principal>) -> Arc<Connection> {
    let listener = ListenerInfo {
        name: "PLAINTEXT".into(),
        advertised_host: "127.0.0.1".into(),
        advertised_port: 9092,
        address: ([127, 0, 0, 1], 9092).into(),
        internal: false,
        controller: false,
        sasl: false,
    };
    let connection = Connection::detached(([127, 0, 0, 1], 50_000).into(), listener);
    if let Some(user) = user {
        connection.set_principal(user);
    }
    connection
}

/// As [`send_frame`], on a connection that can have had other requests.
pub(crate) async fn send_frame_on(
    broker: &Arc<Broker>,
    connection: &Arc<Connection>,
    mut frame: BytesMut,
) -> Option<Bytes> {
    let frame = RequestFrame::detached(frame.split_off(4));
    let response = match Box::pin(route(broker, connection, frame)).await {
        ServiceResponse::Ready(response) => Some(response),
        ServiceResponse::Deferred(response) => response.await,
        ServiceResponse::NoResponse | ServiceResponse::CloseConnection => None,
    };
    response.map(|chunks| chunks.concat().freeze())
}

/// A batch of `count` records with `text`.
pub(crate) fn batch(text: &str, count: usize) -> ValidBatch {
    let mut builder = BatchBuilder::new();
    // A recent timestamp, so that retention keeps the batch.
    let now = RealClock::new().wall();
    for at in 0..count {
        let value = format!("{text}-{at}");
        builder.append(now, None, Some(value.as_bytes()), &[]).expect("it fits");
    }
    let batch = builder.build().expect("a batch");
    let header = BatchHeader::of(&batch).expect("a header");
    ValidBatch { batch, header, max_timestamp: now, offset_of_max_timestamp_delta: 0 }
}

/// Appends to a partition as leader. Returns the offset after the batch.
pub(crate) fn append(broker: &Broker, tp: TopicPartition, text: &str) -> Result<Offset, ErrorCode> {
    let partition = broker.partitions.by_id(tp).map_err(|error| error.code)?;
    append_to(broker, &partition, batch(text, 1))
}

pub(crate) fn append_to(
    broker: &Broker,
    partition: &Partition,
    batch: ValidBatch,
) -> Result<Offset, ErrorCode> {
    let mut permit = broker
        .storage
        .primary()
        .try_admit(chronik_journal::WriteClass::Client, batch.batch.len())
        .expect("append capacity");
    let appended = partition.append(&mut permit, batch, AppendOrigin::Client);
    appended.map(|appended| appended.last_offset.next()).map_err(|error| error.code)
}

/// Appends batches that become durable together, so that no round of a background task sees only some. Returns the end offset.
pub(crate) fn append_together(
    broker: &Broker,
    partition: &Partition,
    batches: impl IntoIterator<Item = BytesMut>,
) -> Offset {
    let (mut all, mut end) = (Vec::new(), partition.log.end());
    for mut batch in batches {
        assign_base_offset(&mut batch, end, partition.leader_epoch());
        end = BatchHeader::of(&batch).expect("a header").next_offset();
        all.extend_from_slice(&batch);
    }
    let permit = broker.storage.primary().try_admit(chronik_journal::WriteClass::Client, all.len());
    partition.log.append_at(&mut permit.expect("append capacity"), all).expect("an append");
    partition.update_leader(|leader| leader.on_append(end));
    end
}

/// Waits until the high watermark reaches `end`.
pub(crate) async fn replicated(broker: &Broker, tp: TopicPartition, end: Offset) {
    let partition = broker.partitions.by_id(tp).expect("this broker is the leader");
    let latch = Arc::new(Latch::new(1));
    assert!(partition.notify(AckCondition::Replicated(end), &latch), "the partition is open");
    let waited = tokio::time::timeout(TIMEOUT, latch.opened()).await;
    assert!(waited.is_ok(), "{:?}, timed out waiting for {end}", partition.log.offsets());
}

/// All batches of a log.
pub(crate) fn content(log: &Arc<Log>) -> Vec<u8> {
    let (mut at, end) = (log.start(), log.end());
    let mut content = Vec::new();
    while at < end {
        let limit = ReadLimit { max_bytes: 1 << 20, end, at_least_one: true };
        let fetched = match log.read(at, limit).expect("readable") {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(job) => job.run().expect("readable"),
        };
        assert!(fetched.next_offset > at, "no records at {at}, log end offset {end}");
        fetched.chunks.iter().for_each(|chunk| content.extend_from_slice(chunk));
        at = fetched.next_offset;
    }
    content
}
