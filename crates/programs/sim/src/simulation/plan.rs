//! Plan of a run, derived from its seed: cluster, workload and faults.

mod groups;
pub mod mirror;
mod mix;
pub mod past;
mod scenarios;
mod schemas;
mod tables;
pub mod tier;

use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use chronik_env::{CrashKind, DiskLatency, Rng};
use chronik_types::{Acks, TransactionProtocol};

pub use self::groups::{DEAD_LETTER_TOPIC, GroupKind, GroupsPlan};
pub use self::mix::{Mix, Part};
pub use self::scenarios::Scenario;
pub use self::schemas::SchemasPlan;
pub use self::tables::TablePlan;
use self::tier::TierTimes;
use super::args::Args;
use super::damage;
use super::faults::{self, Fault, Script};
use super::history::NodeId;
use super::node::{CLIENT_PORT, CONTROLLER_PORT, FIRST_DIR, Layout, QuorumSetting, host_name};

/// The compacted topic of the usual clients.
pub const COMPACTED: &str = "compacted";
/// The keys that a run with [`Part::Defaults`] does not set. Short time limits hide outages that last until a timeout.
const TIME_LIMITS: [&str; 4] = [
    "broker.heartbeat.interval.ms=",
    "broker.session.timeout.ms=",
    "replica.lag.time.max.ms=",
    "controller.quorum.election.timeout.ms=",
];
const TUNING: [&str; 4] =
    ["journal.recycle=", "journal.direct.io=", "log.segment.bytes=", "log.cleaner.dedupe."];

/// The cluster, the workload and the faults of one run, derived from its seed.
#[derive(Clone)]
pub struct Plan {
    pub nodes: u64,
    /// The lowest node ID. The nodes of a second cluster follow those of the first.
    first_node: NodeId,
    /// Number of voters of the metadata quorum, which are the first nodes.
    pub voters: u64,
    /// Whether `metadata.acks=leader` is set.
    pub fast_path: bool,
    pub topics: Vec<TopicPlan>,
    pub producers: Vec<ProducerPlan>,
    /// Number of client machines.
    pub client_hosts: u64,
    pub consumers: u64,
    pub committers: u64,
    pub groups: GroupsPlan,
    pub schemas: Option<SchemasPlan>,
    /// Clients with a transactional ID.
    pub transactional: Vec<TransactionalPlan>,
    /// Clients that create and delete topics.
    pub admins: Vec<AdminPlan>,
    /// Whether voters are removed and added.
    pub voter_changes: bool,
    /// Whether the replicas of a further topic change during the faults.
    pub has_reassignments: bool,
    /// Minimum and maximum network latency.
    pub network: (Duration, Duration),
    pub disk: DiskLatency,
    pub script: Script,
    /// With half failures, what happens instead of the script.
    pub scenarios: Vec<Scenario>,
    /// The first ports and directories of each node.
    pub layout: Layout,
    /// `min.insync.replicas` of the brokers, unless a disk is wiped.
    pub min_isr: u64,
    /// Duration of the script. Scenarios end by themselves.
    pub chaos: Duration,
    pub sizes: Sizes,
    /// Whether files are damaged and disks are filled.
    pub has_damage: bool,
    /// `None` without an object store.
    pub tier: Option<TierTimes>,
    /// The tables of these topics, and of those of the tier that lose records.
    pub tables: Vec<TablePlan>,
    /// Whether the nodes are in three racks, and replicate all topics through the store.
    pub has_racks: bool,
    /// Selects the topics that the clients use, by name.
    pub uses_topic: fn(&str) -> bool,
    settings: String,
}

/// A topic that is created before the faults.
#[derive(Clone, Debug)]
pub struct TopicPlan {
    pub name: String,
    pub partitions: i32,
    pub replication: i16,
    pub configs: Configs,
}

/// Topic configuration.
pub type Configs = Vec<(&'static str, String)>;

/// The configuration with this minimum number of in-sync replicas.
pub fn min_isr(replicas: u64) -> Configs {
    vec![("min.insync.replicas", replicas.to_string())]
}

impl TopicPlan {
    pub fn is_compacted(&self) -> bool {
        self.configs.contains(&("cleanup.policy", "compact".to_owned()))
    }
}

/// Settings of a producer.
#[derive(Clone, Copy, Debug)]
pub struct ProducerPlan {
    pub acks: Acks,
    pub idempotent: bool,
    /// Mean time between two batches.
    pub pause: Duration,
    pub records_max: u64,
    pub value_bytes_max: u64,
}

/// Settings of a client with a transactional ID.
#[derive(Clone, Copy, Debug)]
pub struct TransactionalPlan {
    pub protocol: TransactionProtocol,
    /// Whether the transactions also commit offsets of a group.
    pub consumes: bool,
    pub timeout: Duration,
    /// Mean time between two transactions.
    pub pause: Duration,
}

/// Settings of a client that creates and deletes topics.
#[derive(Clone, Copy, Debug)]
pub struct AdminPlan {
    /// Mean time between two requests.
    pub pause: Duration,
    /// Maximum number of existing topics.
    pub topics_max: usize,
    /// Whether requests follow each other almost immediately.
    pub is_fast: bool,
}

/// The protocol value of `acks`.
pub fn wire(acks: Acks) -> i16 {
    match acks {
        Acks::None => 0,
        Acks::Leader => 1,
        Acks::All => -1,
    }
}

/// A random number between `from` and `to`, inclusive.
pub fn between(rng: &Rng, from: u64, to: u64) -> u64 {
    from + rng.below(to - from + 1)
}

/// The items in a random order.
pub fn shuffled<T>(rng: &Rng, mut items: Vec<T>) -> Vec<T> {
    for at in 1..items.len() {
        items.swap(at, rng.below(at as u64 + 1) as usize);
    }
    items
}

impl Plan {
    /// The first cluster with its usual clients.
    pub fn of(args: &Args) -> Self {
        let (rng, mix) = (Rng::from_seed(args.seed).fork("plan"), &args.mix);
        let nodes = args.nodes.unwrap_or_else(|| mix.nodes(args.seed));
        let mut plan = Self::drawn(&rng, 1..nodes + 1, args.groups.clone());
        if mix.has(Part::Faults) {
            plan.add_faults(faults::script(
                &rng.fork("faults"),
                plan.node_ids(),
                plan.client_hosts,
                plan.chaos,
            ));
        }
        if mix.has(Part::CutLinks) {
            plan.add_faults(faults::cut_links(&rng.fork("cut links"), nodes, plan.chaos));
        }
        if mix.has_own_clients() || mix.has(Part::HalfFailures) {
            plan.lighten(&rng.fork("light workload"));
        }
        if mix.has(Part::Schemas) {
            plan.schemas = Some(SchemasPlan::drawn(&rng.fork("schemas")));
        }
        if mix.has(Part::Tier) {
            plan.add_tier(&rng.fork("tier"), mix);
        }
        if mix.has(Part::Tables) {
            plan.add_tables(&rng.fork("tables"));
        }
        if mix.has(Part::Damage) {
            plan.add_damage(&rng.fork("damage"));
        }
        if mix.has(Part::HalfFailures) {
            plan.add_scenarios(&rng.fork("scenarios"), args);
        }
        if mix.has(Part::WriteCaching) {
            plan.add_write_caching(between(&rng.fork("crashing node"), 1, 3));
        }
        if mix.has(Part::Defaults) {
            plan.keep_defaults(&[TIME_LIMITS, TUNING].concat());
        }
        plan.has_reassignments = mix.has(Part::Reassignments);
        plan.has_racks = mix.has(Part::CrossRack);
        // With two voters left, a lost disk would cost the quorum.
        plan.voter_changes &= !plan.wipes();
        plan
    }

    /// What the summary of many runs counts beside the parts of the mix.
    pub fn features(&self) -> impl Iterator<Item = &'static str> {
        let drawn = [
            ("one-node", self.nodes == 1),
            ("fast-path", self.fast_path),
            ("voter-changes", self.voter_changes),
            ("transactions", !self.transactional.is_empty()),
            ("compaction", self.topics.iter().any(TopicPlan::is_compacted)),
        ];
        let drawn = drawn.into_iter().filter_map(|(name, is_drawn)| is_drawn.then_some(name));
        drawn.chain(self.groups.kinds.iter().map(|kind| kind.name()))
    }

    fn add_faults(&mut self, faults: Script) {
        self.script.extend(faults);
        self.script.sort_by_key(|(at, _)| *at);
    }

    /// Removes the settings that begin with one of these texts.
    fn keep_defaults(&mut self, keys: &[&str]) {
        let is_kept = |line: &&str| !keys.iter().any(|key| line.starts_with(key));
        self.settings = self.settings.lines().filter(is_kept).collect::<Vec<_>>().join("\n");
    }

    /// Reduces the usual workload of a run that is long or has further clients.
    fn lighten(&mut self, rng: &Rng) {
        self.topics.retain(|topic| topic.name == "fixed-0" || !topic.name.starts_with("fixed"));
        self.producers.truncate(2);
        for producer in &mut self.producers {
            producer.pause = Duration::from_millis(between(rng, 30, 120));
            producer.records_max = between(rng, 1, 8);
        }
        self.transactional.iter_mut().for_each(|one| one.pause += Duration::from_millis(100));
        self.admins.retain(|admin| !admin.is_fast);
        self.admins.iter_mut().for_each(|admin| admin.topics_max = 3);
        (self.consumers, self.committers) = (1, self.committers.min(1));
    }

    /// The same cluster for the clients of a feature: one with a transactional ID, and producers. They have topics of
    /// their own, which lose records.
    fn beside(&self, rng: &Rng, uses_topic: fn(&str) -> bool, topics: Vec<TopicPlan>) -> Self {
        let mut plan =
            Self { uses_topic, topics, schemas: None, has_damage: false, ..self.clone() };
        plan.has_reassignments = false;
        plan.groups.kinds.clear();
        let client = std::iter::repeat_with(|| transactional(rng)).flatten().take(1);
        plan.transactional = client.collect();
        plan.transactional[0].pause += Duration::from_millis(40);
        // The last markers are written before the logs are read.
        plan.transactional[0].timeout = Duration::from_millis(between(rng, 1_000, 3_000));
        plan
    }

    /// Adapts the plan, so that most records are in small segments, which are read and checked often.
    fn add_damage(&mut self, rng: &Rng) {
        self.has_damage = true;
        // A lost disk could have the only intact copy of a record.
        self.script.retain(|(_, fault)| !matches!(fault, Fault::Wipe { .. }));
        for _ in 0..rng.below(4) {
            let at = Duration::from_millis(rng.below(self.chaos.as_millis() as u64));
            let (nodes, kind) = (vec![between(rng, 1, 3)], CrashKind::Process);
            self.add_faults(vec![
                (at, Fault::Crash { nodes: nodes.clone(), kind }),
                (at + Duration::from_secs(2), Fault::Start { nodes }),
            ]);
        }
        for topic in self.topics.iter_mut().filter(|topic| !topic.is_compacted()) {
            topic.configs.push(("segment.ms", between(rng, 500, 3_000).to_string()));
        }
        self.sizes.unflushed_bytes =
            self.sizes.unflushed_bytes.min(between(rng, 100_000, 200_000) as usize);
        self.sizes.cached_bytes = 0;
        let floor = format!("floor={}", damage::FREE_BYTES_FLOOR);
        self.settings = self.settings.replace("floor=0", &floor);
        let _ = write!(
            self.settings,
            "\nmin.insync.replicas=2\nlog.retention.check.interval.ms=300\nlog.scrub.interval.ms={}",
            between(rng, 2_000, 15_000)
        );
    }

    /// Sets `write.caching=all` for the topics of the plan, and directs all crashes at `victim`.
    fn add_write_caching(&mut self, victim: NodeId) {
        self.topics
            .iter_mut()
            .for_each(|topic| topic.configs.push(("write.caching", "all".to_owned())));
        for (_, fault) in &mut self.script {
            match fault {
                Fault::Crash { nodes, .. } => *nodes = vec![victim],
                Fault::CrashAfterCalls { node, .. } | Fault::Wipe { node } => *node = victim,
                Fault::Start { nodes } if !nodes.contains(&victim) => nodes.push(victim),
                _ => {}
            }
        }
    }

    /// A cluster with its usual clients, without faults.
    fn drawn(rng: &Rng, ids: Range<NodeId>, groups: Option<Vec<GroupKind>>) -> Self {
        let nodes = ids.end - ids.start;
        let replication = nodes.min(3);
        let min_isr = min_isr(if replication == 3 { 2 } else { 1 });
        let transactional = transactional(&rng.fork("transactions"));
        let topics = (0..between(rng, 1, 3)).map(|number| TopicPlan {
            name: format!("fixed-{number}"),
            // Transactional clients use two partitions of the first topic.
            partitions: between(rng, 1, 4).max(2 * u64::from(!transactional.is_empty())) as i32,
            replication: replication as i16,
            configs: min_isr.clone(),
        });
        let mut topics: Vec<_> = topics.collect();
        let groups = GroupsPlan::drawn(&rng.fork("groups"), groups);
        if groups.has_dead_letters() {
            let enabled = vec![("errors.deadletterqueue.group.enable", "true".to_owned())];
            topics.push(TopicPlan {
                name: DEAD_LETTER_TOPIC.to_owned(),
                partitions: 2,
                replication: replication as i16,
                configs: [min_isr.clone(), enabled].concat(),
            });
        }
        let compaction = rng.fork("compaction");
        if compaction.chance(0.5) {
            topics.push(TopicPlan {
                name: COMPACTED.to_owned(),
                partitions: between(&compaction, 1, 2) as i32,
                replication: replication as i16,
                configs: [min_isr, compacted(&compaction)].concat(),
            });
        }
        let producers = (0..between(rng, 2, 5)).map(|_| producer(rng)).collect();
        let chaos = Duration::from_secs(between(rng, 8, 25));
        let fast_path = nodes > 1 && rng.chance(0.4);
        let voter_changes = nodes > 2 && rng.fork("voters").chance(0.6);
        Self {
            nodes,
            first_node: ids.start,
            voters: nodes.min(3),
            fast_path,
            topics,
            producers,
            client_hosts: 2,
            consumers: between(rng, 1, 2),
            committers: rng.below(3),
            transactional,
            admins: admins(rng),
            voter_changes,
            has_reassignments: false,
            network: (
                Duration::from_micros(rng.below(500)),
                Duration::from_micros(between(rng, 500, 5_000)),
            ),
            disk: DiskLatency {
                read: Duration::from_micros(rng.below(200)),
                write: Duration::from_micros(rng.below(1_500)),
                sync: Duration::from_micros(between(rng, 100, 3_000)),
            },
            script: Script::new(),
            scenarios: Vec::new(),
            layout: Layout {
                log_dirs: vec![FIRST_DIR],
                lost: None,
                port_offset: 0,
                quorum: QuorumSetting::Voters(ids.take(3).collect()),
            },
            min_isr: 1,
            chaos,
            sizes: sizes(rng),
            has_damage: false,
            tier: None,
            tables: Vec::new(),
            has_racks: false,
            uses_topic: |name| {
                !tier::is_losing(name) && !tier::is_undone(name) && !mirror::is_mirrored(name)
            },
            settings: settings(rng, nodes, fast_path)
                + &groups.settings(&rng.fork("group settings"), replication),
            groups,
            schemas: None,
        }
    }

    pub fn node_ids(&self) -> Range<NodeId> {
        self.first_node..self.first_node + self.nodes
    }

    /// Number of replicas of each partition.
    pub fn replication(&self) -> usize {
        self.nodes.min(3) as usize
    }

    /// Whether a disk is replaced with an empty one.
    pub fn wipes(&self) -> bool {
        let is_own = |node| self.node_ids().contains(node);
        self.script.iter().any(|(_, fault)| matches!(fault, Fault::Wipe { node } if is_own(node)))
    }

    /// The `min.insync.replicas` of the brokers and of the topics that clients create.
    pub fn default_min_isr(&self) -> u64 {
        // Otherwise the lost disk can have the only in-sync replica of `__consumer_offsets`.
        if self.wipes() { 2 } else { self.min_isr }
    }

    /// The `server.properties` of a broker.
    pub fn properties(&self, node: NodeId, layout: &Layout) -> String {
        let [client_port, controller_port] =
            [CLIENT_PORT, CONTROLLER_PORT].map(|port| port + layout.port_offset);
        let host = host_name(node);
        let mut advertised = format!("PLAINTEXT://{host}:{client_port}");
        if matches!(layout.quorum, QuorumSetting::BootstrapServers(_)) {
            // No entry of `controller.quorum.voters` gives this node its address.
            let _ = write!(advertised, ",CONTROLLER://{host}:{controller_port}");
        }

        let mut text = format!(
            "node.id={node}\n\
             log.dirs={}\n\
             advertised.listeners={advertised}\n\
             admin.listener=\n",
            layout.log_dirs.join(",")
        );
        if let Some(lost) = layout.lost {
            let _ = writeln!(text, "log.dirs.lost={lost}");
        }
        let clients = format!("PLAINTEXT://0.0.0.0:{client_port}");
        if self.nodes == 1 {
            let _ = writeln!(text, "listeners={clients}");
        } else {
            let quorum = layout.quorum.property(controller_port);
            let controllers = format!("CONTROLLER://0.0.0.0:{controller_port}");
            let (roles, listeners) = if node < self.first_node + self.voters {
                ("broker,controller", format!("{clients},{controllers}"))
            } else {
                ("broker", clients)
            };
            let _ = write!(
                text,
                "process.roles={roles}\n\
                 listeners={listeners}\n\
                 {quorum}\n\
                 controller.listener.names=CONTROLLER\n\
                 inter.broker.listener.name=PLAINTEXT\n\
                 cluster.secret=the-secret-of-the-simulated-nodes\n"
            );
        }
        // With three replicas, the default is 2.
        if self.default_min_isr() != 2 || self.replication() < 3 {
            let _ = writeln!(text, "min.insync.replicas={}", self.default_min_isr());
        }
        if self.has_racks {
            // A fourth node shares its rack, so that a leader has followers on both routes.
            let _ = writeln!(text, "broker.rack=rack-{}\ncross.rack.replication=store", node % 3);
        }
        text.push_str(&self.settings);
        text
    }
}

fn producer(rng: &Rng) -> ProducerPlan {
    let acks = match rng.below(10) {
        0 => Acks::None,
        1..=3 => Acks::Leader,
        _ => Acks::All,
    };
    ProducerPlan {
        acks,
        idempotent: acks == Acks::All && rng.chance(0.6),
        pause: Duration::from_millis(between(rng, 2, 60)),
        records_max: between(rng, 1, 12),
        value_bytes_max: between(rng, 0, 2_000),
    }
}

fn transactional(rng: &Rng) -> Vec<TransactionalPlan> {
    let count = if rng.chance(0.5) { between(rng, 1, 2) } else { 0 };
    let plan = |_| TransactionalPlan {
        protocol: match rng.chance(0.5) {
            true => TransactionProtocol::V1,
            false => TransactionProtocol::V2,
        },
        consumes: rng.chance(0.7),
        timeout: Duration::from_millis(between(rng, 1_000, 10_000)),
        pause: Duration::from_millis(between(rng, 2, 100)),
    };
    (0..count).map(plan).collect()
}

/// The configuration of a compacted topic: small segments, which are compacted soon.
fn compacted(rng: &Rng) -> Configs {
    vec![
        ("cleanup.policy", "compact".to_owned()),
        ("segment.ms", between(rng, 100, 3_000).to_string()),
        ("min.cleanable.dirty.ratio", format!("0.{}", rng.below(6))),
        ("delete.retention.ms", between(rng, 0, 1_000).to_string()),
    ]
}

/// At most one slow client, or sometimes three fast ones, so that metadata changes are in flight when faults happen.
fn admins(rng: &Rng) -> Vec<AdminPlan> {
    let one = rng.chance(0.7);
    let rng = rng.fork("admins");
    let is_fast = rng.chance(0.15);
    let (count, fastest, slowest) = if is_fast { (3, 10, 80) } else { (1, 150, 1_500) };
    let plan = |_| AdminPlan {
        pause: Duration::from_millis(between(&rng, fastest, slowest)),
        topics_max: 12,
        is_fast,
    };
    (0..if one { count } else { 0 }).map(plan).collect()
}

/// Size limits, smaller than the configuration allows, so that the code for full buffers and journals runs often.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    pub journal_file_bytes: u32,
    pub journal_max_bytes: u64,
    /// Whether the nodes write large amounts of records to segments without the journal.
    pub has_direct_writes: bool,
    pub unflushed_bytes: usize,
    pub cached_bytes: usize,
    /// Entries of the metadata log between two snapshots.
    pub snapshot_every: u64,
    /// `memory.table.bytes`. With little, a round ends before it has read all records.
    pub table_bytes: usize,
    /// The cores of each node, which decide how many direct writes and reads run at once.
    pub cores: usize,
}

fn sizes(rng: &Rng) -> Sizes {
    let journal_file_bytes = 4_096 * between(rng, 16, 64);
    Sizes {
        journal_file_bytes: journal_file_bytes as u32,
        journal_max_bytes: journal_file_bytes * between(rng, 8, 16),
        has_direct_writes: between(&rng.fork("direct writes"), 0, 1) == 1,
        unflushed_bytes: between(rng, 200_000, 2_000_000) as usize,
        cached_bytes: between(rng, 0, 1_000_000) as usize,
        snapshot_every: between(&rng.fork("snapshots"), 8, 200),
        table_bytes: 1 << 26,
        cores: if between(&rng.fork("cores"), 0, 1) == 1 { 64 } else { 2 },
    }
}

fn settings(rng: &Rng, nodes: u64, fast_path: bool) -> String {
    let replication = nodes.min(3);
    let compaction = rng.fork("compaction settings");
    let heartbeat = between(rng, 200, 1_000);
    [
        format!("metadata.acks={}", if fast_path { "leader" } else { "quorum" }),
        format!("broker.heartbeat.interval.ms={heartbeat}"),
        format!("broker.session.timeout.ms={}", heartbeat * between(rng, 3, 8)),
        format!("replica.lag.time.max.ms={}", between(rng, 1_000, 10_000)),
        format!("controller.quorum.election.timeout.ms={}", between(rng, 500, 1_500)),
        "journal.free.bytes.floor=0".to_owned(),
        format!(
            "journal.flush.interval.ms={}",
            between(&rng.fork("flush interval"), 2_000, 100_000)
        ),
        format!(
            "journal.erase.interval.ms={}",
            between(&rng.fork("erase interval"), 5_000, 200_000)
        ),
        format!("journal.recycle={}", rng.chance(0.9)),
        format!("journal.direct.io={}", rng.fork("direct io").chance(0.7)),
        format!("log.segment.bytes={}", between(rng, 1 << 20, 2 << 20)),
        "offsets.topic.num.partitions=3".to_owned(),
        format!("offsets.topic.replication.factor={replication}"),
        "transaction.state.log.num.partitions=2".to_owned(),
        format!("transaction.state.log.replication.factor={replication}"),
        format!("log.cleaner.backoff.ms={}", between(&compaction, 100, 2_000)),
        // With a short time, the logs of the coordinators are compacted, too.
        format!("log.roll.ms={}", between(&compaction, 1, 20) * 1_000),
        // Often too small for all keys.
        format!("log.cleaner.dedupe.buffer.size={}", 24 * between(&compaction, 4, 40)),
        "auto.create.topics.enable=false".to_owned(),
    ]
    .join("\n")
}
