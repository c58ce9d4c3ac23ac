//! CPU cost of topic creation in the controller, the metadata log entry and the metadata image, without disk, network
//! or other threads.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{
    BrokerHeartbeat, Context, Controller, CreatableTopic, CreateTopics, Options, RegisterBroker,
    Request, Response, supported_features,
};
use chronik_metadata::{MetadataDelta, MetadataImage, StorageHealth, decode_batch, encode_batch};
use chronik_types::{BrokerId, DirectoryId, Monotonic, TopicId, Uuid};

use crate::failed::Failed;
use crate::stats::cpu_time;

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 10_000)]
    pub topics: usize,
    /// Number of existing topics.
    #[arg(long, default_value_t = 0)]
    pub present: usize,
    #[arg(long, default_value_t = 1)]
    pub per_request: usize,
    #[arg(long, default_value_t = 1)]
    pub requests_per_entry: usize,
    /// Entries that are durable on the leader, but not committed.
    #[arg(long, default_value_t = 2)]
    pub entries_in_flight: usize,
    #[arg(long, default_value_t = 3)]
    pub brokers: i32,
    #[arg(long, default_value_t = 1)]
    pub partitions: i32,
    #[arg(long, default_value_t = 3)]
    pub replication_factor: i16,
}

pub fn run(load: Load) -> Result<(), Failed> {
    let mut cluster = Cluster::new(load.brokers)?;
    while cluster.created < load.present {
        let count = (load.present - cluster.created).min(1_000);
        cluster.create(load, count)?;
        cluster.propose();
        cluster.commit(0)?;
    }
    let before = cluster.committed.clone();
    cluster.phases = Phases::default();
    cluster.entries.clear();
    let start = cpu_time();
    let end = load.present + load.topics;
    while cluster.created < end {
        for _ in 0..load.requests_per_entry {
            let count = (end - cluster.created).min(load.per_request);
            if count > 0 {
                cluster.create(load, count)?;
            }
        }
        cluster.propose();
        cluster.commit(load.entries_in_flight)?;
    }
    cluster.commit(0)?;
    let over = cpu_time().saturating_sub(start);
    println!(
        "{} topics of {} partitions, {} per request, {} requests per entry, {} existing topics",
        load.topics, load.partitions, load.per_request, load.requests_per_entry, load.present
    );
    let per_topic = |time: Duration| time.as_secs_f64() * 1e6 / load.topics as f64;
    for (name, time) in cluster.phases.0 {
        println!("  {name:<14} {:7.2} µs per topic", per_topic(time));
    }
    println!("  {:<14} {:7.2} µs per topic", "all", per_topic(over));
    let replay = replay(before, &cluster.entries)?;
    println!("  {:<14} {:7.2} µs per topic", "replay", per_topic(replay));
    Ok(())
}

/// Applies all entries again, as a start does.
fn replay(mut image: MetadataImage, entries: &[Bytes]) -> Result<Duration, Failed> {
    let start = cpu_time();
    for entry in entries {
        image.apply_batch(&decode_batch(entry)?)?;
    }
    Ok(cpu_time().saturating_sub(start))
}

/// CPU time of each phase, by name.
#[derive(Default)]
struct Phases(BTreeMap<&'static str, Duration>);

impl Phases {
    fn time<T>(&mut self, name: &'static str, work: impl FnOnce() -> T) -> T {
        let start = cpu_time();
        let result = work();
        *self.0.entry(name).or_default() += cpu_time().saturating_sub(start);
        result
    }
}

/// A controller with a simulated metadata log, whose entries are committed with a delay.
struct Cluster {
    controller: Controller,
    committed: MetadataImage,
    /// Sequence numbers of uncommitted batches.
    in_flight: VecDeque<u64>,
    /// The log: one entry per batch.
    entries: Vec<Bytes>,
    phases: Phases,
    created: usize,
    /// State of the random number generator.
    random_state: u64,
}

impl Cluster {
    fn new(brokers: i32) -> Result<Self, Failed> {
        let configs = [("metadata.acks", "leader")];
        let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let options = Options::new(BrokerId(1), Arc::new(configs.into()));
        let mut controller = Controller::new(options, MetadataImage::default());
        controller.activate(Monotonic::default(), 1, MetadataImage::default());
        let mut cluster = Self {
            controller,
            committed: MetadataImage::default(),
            in_flight: VecDeque::new(),
            entries: Vec::new(),
            phases: Phases::default(),
            created: 0,
            random_state: 0,
        };
        for broker in 1..=brokers {
            cluster.add_broker(BrokerId(broker))?;
        }
        Ok(cluster)
    }

    /// Registers and unfences a broker.
    fn add_broker(&mut self, broker_id: BrokerId) -> Result<(), Failed> {
        let incarnation = self.random_id();
        let registration = RegisterBroker {
            broker_id,
            cluster_id: String::new(),
            incarnation,
            listeners: Vec::new(),
            internal: None,
            rack: None,
            directories: vec![DirectoryId(incarnation)],
            features: supported_features(),
            earlier_incarnations: Vec::new(),
            storage: StorageHealth::Intact,
            clean_shutdown: true,
            cached_topics: Vec::new(),
        };
        let broker_epoch = match self.handle(Request::RegisterBroker(registration))? {
            Response::RegisterBroker(epoch) => epoch?,
            other => return Err(Failed(format!("{other:?}"))),
        };
        let heartbeat = BrokerHeartbeat::new(broker_id, broker_epoch);
        self.handle(Request::BrokerHeartbeat(heartbeat))?;
        self.propose();
        self.commit(0)
    }

    /// Handles one request that creates `count` topics.
    fn create(&mut self, load: Load, count: usize) -> Result<(), Failed> {
        let mut topics = Vec::with_capacity(count);
        for _ in 0..count {
            topics.push(CreatableTopic {
                name: format!("bench-{:07}", self.created),
                topic_id: TopicId(self.random_id()),
                num_partitions: load.partitions,
                replication_factor: load.replication_factor,
                ..CreatableTopic::default()
            });
            self.created += 1;
        }
        match self.handle(Request::CreateTopics(CreateTopics {
            topics,
            validate_only: false,
            client: None,
        }))? {
            Response::CreateTopics(Ok(results)) => {
                results.into_iter().try_for_each(|result| result.result.map(|_| ()))?;
                Ok(())
            }
            other => Err(Failed(format!("{other:?}"))),
        }
    }

    fn handle(&mut self, request: Request) -> Result<Response, Failed> {
        let seed = u64::try_from(self.created)?;
        let context = Context { now: Monotonic::default(), seed };
        let outcome = self.phases.time("1 handle", || self.controller.handle(&context, request))?;
        Ok(outcome.response)
    }

    /// Writes the pending records to the log as one entry.
    fn propose(&mut self) {
        let Some(batch) = self.phases.time("2 next batch", || self.controller.next_batch()) else {
            return;
        };
        self.entries.push(self.phases.time("3 encode", || encode_batch(&batch)));
        self.in_flight.push_back(batch.sequence);
        self.phases.time("4 leader synced", || self.controller.leader_synced(batch.sequence));
    }

    /// Commits entries until at most `in_flight` are uncommitted.
    fn commit(&mut self, in_flight: usize) -> Result<(), Failed> {
        while self.in_flight.len() > in_flight {
            self.in_flight.pop_front();
            let at = self.entries.len() - self.in_flight.len() - 1;
            let Some(entry) = self.entries.get(at) else { return Ok(()) };
            let before = self.committed.clone();
            let batch = self.phases.time("5 decode", || decode_batch(entry))?;
            self.phases.time("6 apply", || self.committed.apply_batch(&batch))?;
            self.phases.time("7 drop batch", || drop(batch));
            let committed = &self.committed;
            let is_active = self.phases.time("8 applied", || self.controller.applied(committed));
            if !is_active {
                return Err(Failed("the controller is not active any more".to_owned()));
            }
            let changes =
                self.phases.time("9 delta", || MetadataDelta::between(&before, committed));
            drop(changes);
            self.phases.time("drop image", || drop(before));
        }
        Ok(())
    }

    /// A unique ID.
    fn random_id(&mut self) -> Uuid {
        let mut half = || {
            // SplitMix64.
            self.random_state = self.random_state.wrapping_add(0x9E37_79B9_7F4A_7C15);
            let mixed =
                (self.random_state ^ (self.random_state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
            let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
            u128::from(mixed ^ (mixed >> 31))
        };
        Uuid(((half() << 64) | half()).to_be_bytes())
    }
}
