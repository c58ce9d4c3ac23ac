//! Simulated machine of a broker: disk and settings, which survive crashes, and its main function.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use chronik_config::{ConfigFile, NodeConfig, Sources};
use chronik_env::net::{ConnectionFault, set_connection_fault};
use chronik_env::store::{ObjectStore, SimStore};
use chronik_env::{Disk as _, Env, Rng, SimClock, SimDisk};
use chronik_journal::JournalOptions;
use chronik_registry::{Request, Response};
use chronik_security::Principal;
use chronik_server::Running;
use chronik_types::{BrokerId, DirectoryId, Uuid};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinSet;

use super::history::NodeId;
use super::plan::tier::TierTimes;
use super::plan::{Plan, Sizes};
use super::trace;

/// Port for clients.
pub const CLIENT_PORT: u16 = 9092;
/// Port for controllers.
pub const CONTROLLER_PORT: u16 = 9093;
/// The data directory that a new node lists first.
pub const FIRST_DIR: &str = "/data";
/// The other one in a run with scenarios.
pub const SECOND_DIR: &str = "/second";
/// Directory of the primary journal.
pub const JOURNAL_DIR: &str = "/data/journal";
/// Limit of open files of a node.
const OPEN_FILES: usize = 1024;
const META_BYTES_MAX: u64 = 1 << 16;

/// Host name of a broker.
pub fn host_name(node: NodeId) -> String {
    format!("node-{node}")
}

/// State of the process on a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// No process.
    Down,
    /// The process is starting.
    Starting,
    /// The process accepts requests.
    Up,
    /// The process is stopping.
    Stopping,
    /// The process has exited by itself.
    Ended,
}

/// The settings of a node that an operator changes.
#[derive(Clone, Debug)]
pub struct Layout {
    pub log_dirs: Vec<&'static str>,
    /// `log.dirs.lost`.
    pub lost: Option<Uuid>,
    /// The distance of its ports from [`CLIENT_PORT`] and [`CONTROLLER_PORT`].
    pub port_offset: u16,
    pub quorum: QuorumSetting,
}

/// The key with which a node finds the metadata quorum, and the nodes in its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumSetting {
    Voters(Vec<NodeId>),
    BootstrapServers(Vec<NodeId>),
}

impl QuorumSetting {
    /// The line of `server.properties`, for controllers at this port.
    pub fn property(&self, port: u16) -> String {
        let address = |node: &NodeId| format!("{}:{port}", host_name(*node));
        let voter = |node: &NodeId| format!("{node}@{}", address(node));
        let (key, items): (_, Vec<_>) = match self {
            Self::Voters(nodes) => ("voters", nodes.iter().map(voter).collect()),
            Self::BootstrapServers(nodes) => {
                ("bootstrap.servers", nodes.iter().map(address).collect())
            }
        };
        format!("controller.quorum.{key}={}", items.join(","))
    }
}

/// A request to the schema registry, with the channel for its response.
type RegistryCall = (Request, oneshot::Sender<Response>);

/// The disk and the settings of a simulated broker, which survive its crashes.
pub struct Machine {
    pub id: NodeId,
    pub disk: RefCell<SimDisk>,
    /// Wall-clock time, in milliseconds.
    pub wall: Arc<AtomicI64>,
    pub state: Cell<State>,
    /// Whether calls of the disk fail, so that the process may end.
    pub has_disk_errors: Cell<bool>,
    /// The settings of the next process, and the `server.properties` with them.
    settings: RefCell<(Layout, String)>,
    pub sizes: Sizes,
    tier: Option<TierTimes>,
    /// The object store of the next process.
    pub store: RefCell<Option<SimStore>>,
    rng: Rng,
    boots: Cell<u64>,
    stop: Notify,
    /// Duration of the next suspension.
    paused: Cell<Duration>,
    pause: Notify,
    /// The queue of the last process.
    registry: RefCell<Option<mpsc::UnboundedSender<RegistryCall>>>,
}

impl Machine {
    /// The machines of a cluster.
    pub fn all(rng: &Rng, plan: &Plan) -> Vec<Rc<Self>> {
        trace::add_cluster(plan.node_ids().map(host_name).collect());
        plan.node_ids().map(|id| Rc::new(Self::new(id, rng, plan))).collect()
    }

    fn new(id: NodeId, rng: &Rng, plan: &Plan) -> Self {
        let rng = rng.fork(&host_name(id));
        let disk = SimDisk::new(rng.fork("disk").u64());
        disk.set_latency(plan.disk);
        Self {
            id,
            disk: RefCell::new(disk),
            wall: Arc::new(AtomicI64::new(trace::EPOCH)),
            state: Cell::new(State::Starting),
            has_disk_errors: Cell::new(false),
            settings: RefCell::new((plan.layout.clone(), plan.properties(id, &plan.layout))),
            sizes: plan.sizes,
            tier: plan.tier,
            store: RefCell::default(),
            boots: Cell::new(0),
            stop: Notify::new(),
            paused: Cell::default(),
            pause: Notify::new(),
            registry: RefCell::default(),
            rng,
        }
    }

    /// Requests an orderly stop.
    pub fn request_stop(&self) {
        self.state.set(State::Stopping);
        self.stop.notify_one();
    }

    /// Suspends the machine. Afterwards all its timers are late.
    pub fn suspend(&self, duration: Duration) {
        self.paused.set(duration);
        self.pause.notify_one();
    }

    /// Executes a request in the process of this machine. `None` if the process ends or does not run.
    pub async fn call_registry(&self, request: Request) -> Option<Response> {
        let (sender, receiver) = oneshot::channel();
        self.registry.borrow().as_ref()?.send((request, sender)).ok()?;
        receiver.await.ok()
    }

    /// Replaces the disk with an empty one.
    pub fn wipe(&self) {
        let number = self.boots.get();
        let disk = SimDisk::new(self.rng.fork(&format!("disk of boot {number}")).u64());
        *self.disk.borrow_mut() = disk;
    }

    pub fn layout(&self) -> Layout {
        self.settings.borrow().0.clone()
    }

    /// Changes the configuration of the next process.
    pub fn configure(&self, plan: &Plan, layout: Layout) {
        let properties = plan.properties(self.id, &layout);
        self.settings.replace((layout, properties));
    }

    /// An ID in the `meta.properties` of a data directory.
    pub fn id_in(&self, dir: &Path, key: &str) -> Result<Uuid, String> {
        let meta = self.disk.borrow().read(&dir.join("meta.properties"), META_BYTES_MAX);
        let meta = meta.map_err(|error| format!("meta.properties: {error}"))?;
        let meta = String::from_utf8_lossy(&meta);
        let line = meta.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        line.and_then(|text| text.parse().ok()).ok_or_else(|| format!("meta.properties: no {key}"))
    }

    /// The options with which a tool opens the journal of a data directory.
    pub fn journal_options(&self, dir: &Path) -> Result<JournalOptions, String> {
        let mut journal = JournalOptions::new(
            if dir == Path::new(FIRST_DIR) {
                JOURNAL_DIR.into()
            } else {
                dir.join(chronik_log::VOLUME_JOURNAL)
            },
            self.id_in(dir, "cluster.id")?,
            BrokerId(self.id as i32),
            DirectoryId(self.id_in(dir, "directory.id")?),
        );
        journal.file_bytes = self.sizes.journal_file_bytes;
        journal.first_file_bytes = self.sizes.journal_file_bytes;
        journal.max_bytes = self.sizes.journal_max_bytes;
        journal.reserve_bytes = self.sizes.journal_max_bytes / 4;
        journal.free_bytes_floor = 0;
        Ok(journal)
    }

    pub fn config(&self) -> NodeConfig {
        let text = self.settings.borrow().1.clone();
        let file = ConfigFile { path: "server.properties".into(), text };
        let mut sources = Sources { file: Some(file), ..Sources::default() };
        sources.machine.cores = self.sizes.cores;
        let mut config = match chronik_config::parse(&sources) {
            Ok(config) => config,
            Err(errors) => panic!("invalid configuration of the simulator: {errors:?}"),
        };
        config.journal.file_bytes = self.sizes.journal_file_bytes;
        config.journal.max_bytes = self.sizes.journal_max_bytes;
        if !self.sizes.has_direct_writes {
            // The default place, but nodes do not write directly if it is configured.
            config.journal.dir = Some(JOURNAL_DIR.into());
        }
        config.memory.unflushed_bytes = self.sizes.unflushed_bytes;
        config.memory.cached_bytes = self.sizes.cached_bytes;
        config.cluster.snapshot_every = self.sizes.snapshot_every;
        config.tables.memory_bytes = self.sizes.table_bytes;
        if let Some(times) = self.tier {
            config.tier.upload_interval = times.upload_interval;
            config.tier.local_delete_delay = times.local_delete_delay;
            config.tier.delete_delay = times.delete_delay;
            config.tier.catalog_interval = times.catalog_interval;
            config.tier.check_interval = times.delete_delay;
        }
        config
    }

    fn environment(&self) -> Env {
        let boot = self.boots.get();
        self.boots.set(boot + 1);
        Env {
            disk: Arc::new(self.disk.borrow().clone()),
            clock: Arc::new(SimClock::new(Arc::clone(&self.wall))),
            rng: self.rng.fork(&format!("boot {boot}")),
        }
    }

    fn has_working_disk(&self) -> bool {
        self.disk.borrow().has_power() && !self.has_disk_errors.get()
    }
}

/// Main function of a broker machine.
pub async fn run(machine: Rc<Machine>) -> turmoil::Result {
    serve(&machine).await;
    machine.state.set(State::Ended);
    set_connection_fault(&host_name(machine.id), Some(ConnectionFault::Refused));
    Ok(())
}

/// Runs a broker until it stops.
async fn serve(machine: &Rc<Machine>) {
    let host = host_name(machine.id);
    machine.state.set(State::Starting);
    let env = machine.environment();
    // Clears requests that the previous process did not handle.
    let _ = poll_once(machine.stop.notified());
    let _ = poll_once(machine.pause.notified());
    tokio::task::spawn_local(pauses(Rc::clone(machine)));
    let config = machine.config();
    trace::note(&host, format_args!("starting, boot {}", machine.boots.get()));
    let store = machine.store.borrow().clone().map(|store| Arc::new(store) as Arc<dyn ObjectStore>);
    let started = tokio::select! {
        biased;
        () = machine.stop.notified() => None,
        started = Running::start_with_store(env, &config, OPEN_FILES, None, Vec::new(), store) => Some(started),
    };
    let running = match started {
        Some(Ok(running)) => running,
        Some(Err(error)) => {
            trace::note(&host, format_args!("cannot start: {error}"));
            if machine.has_working_disk() {
                trace::violation(format_args!("{host} cannot start: {error}"));
            }
            return;
        }
        None => {
            trace::note(&host, "stopped during startup");
            return;
        }
    };
    if machine.state.get() == State::Starting {
        machine.state.set(State::Up);
    }
    trace::count("started");
    trace::note(&host, "started");
    let reason = tokio::select! {
        biased;
        reason = running.failed() => Some(reason),
        () = machine.stop.notified() => None,
        () = serve_registry(machine, &running) => None,
    };
    match reason {
        Some(reason) => {
            trace::note(&host, format_args!("storage stopped: {reason}"));
            if machine.has_working_disk() {
                trace::violation(format_args!("the storage of {host} stopped: {reason}"));
            }
        }
        None => {
            running.stop().await;
            trace::count("stopped");
            trace::note(&host, "stopped in order");
        }
    }
}

/// Executes the requests of [`Machine::call_registry`]. Never ends.
async fn serve_registry(machine: &Machine, running: &Running) {
    let (sender, mut calls) = mpsc::unbounded_channel::<RegistryCall>();
    machine.registry.replace(Some(sender));
    let registry = running.schema_registry().await.expect("the node has started");
    let mut tasks = JoinSet::new();
    while let Some((request, sender)) = calls.recv().await {
        while tasks.try_join_next().is_some() {}
        let registry = registry.clone();
        tasks.spawn_local(async move {
            let (principal, address) = (Principal::anonymous(), Ipv4Addr::LOCALHOST.into());
            let _ = sender.send(registry.call(&principal, address, request).await);
        });
    }
}

/// Advances the time of this runtime for each suspension of the machine.
async fn pauses(machine: Rc<Machine>) {
    loop {
        machine.pause.notified().await;
        tokio::time::advance(machine.paused.take()).await;
    }
}

/// Polls a future once.
fn poll_once(future: impl Future<Output = ()>) -> bool {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    std::pin::pin!(future).poll(&mut context).is_ready()
}
