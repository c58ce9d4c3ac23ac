//! Broker: the components of a node that request handlers and background tasks share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{RECORD_VERSION, RECOVERY_LEVEL};
use chronik_coordinator::share_state::ShareStateConfig;
use chronik_env::{Clock, Env};
use chronik_journal::WriteClass;
use chronik_log::{AdmitError, AppendPermit, Storage};
use chronik_metadata::MetadataImage;
use chronik_raft::{CommittedImage, MetadataNode};
use chronik_security::quota::Quota;
use chronik_types::{BrokerId, ErrorCode, Monotonic, Offset, Uuid};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};

use crate::authentication::scram_sessions::ScramSessions;
use crate::authentication::token_keys::ProviderKeys;
use crate::control::detour::Detours;
use crate::controller::ControllerHandle;
use crate::controller::unclean_recovery::UncleanRecovery;
use crate::coordinator::{
    GroupCoordinator, MarkerSender, RunningClock, ShareCoordinator, TransactionCoordinator,
};
use crate::fetch_sessions::FetchSessions;
use crate::librdkafka::LostBrokers;
use crate::mirror::Mirrors;
use crate::monitoring::Monitoring;
use crate::monitoring::metrics::Metrics;
use crate::mutations;
use crate::node::disk_watch::DiskWatch;
use crate::node::options::Options;
use crate::node::outdated_image::OutdatedImage;
use crate::partition::Partition;
use crate::partition::latch::Latch;
use crate::partition::offset_waiters::AckCondition;
use crate::partition::table::Partitions;
use crate::partition::topic_settings::SettingsSource;
use crate::producer_ids::ProducerIds;
use crate::reader::LogReader;
use crate::repair::Repairs;
use crate::replication::Replication;
use crate::replication::quota::ReplicationQuotas;
use crate::request::context::RequestContext;
use crate::request::quotas::ClientQuotas;
use crate::schema_registry::Schemas;
use crate::share::ShareLeader;
use crate::share_groups::GroupLocks;
use crate::share_state::StateSender;
use crate::tier::Tier;

/// The number of subscription patterns that are matched at the same time.
const PATTERN_THREADS_MAX: usize = 4;

/// The shared components of a node. All are set at construction.
pub(crate) struct Broker {
    pub env: Env,
    pub options: Options,
    pub cluster_id: Uuid,
    pub storage: Storage,
    pub metadata: MetadataNode,
    /// The committed metadata image and its offset.
    pub committed: watch::Receiver<CommittedImage>,
    pub partitions: Partitions,
    pub replication: Replication,
    pub controller: ControllerHandle,
    pub unclean_recovery: UncleanRecovery,
    pub outdated_image: OutdatedImage,
    pub disk_watch: DiskWatch,
    pub detours: Detours,
    pub groups: GroupCoordinator,
    /// Limits the threads that match subscription patterns.
    pub pattern_slots: Arc<Semaphore>,
    pub transactions: TransactionCoordinator,
    pub marker_sender: MarkerSender,
    pub share_state: ShareCoordinator,
    pub share_state_sender: StateSender,
    pub share_group_locks: GroupLocks,
    pub fetch_sessions: Mutex<FetchSessions>,
    pub share_leader: ShareLeader,
    pub producer_ids: ProducerIds,
    pub lost_brokers: LostBrokers,
    pub scram_sessions: ScramSessions,
    pub quotas: ClientQuotas,
    pub replication_quotas: ReplicationQuotas,
    /// The keys of identity providers, by the name of the listener.
    pub token_keys: BTreeMap<String, Arc<ProviderKeys>>,
    pub monitoring: Monitoring,
    pub reader: LogReader,
    pub repairs: Repairs,
    pub schemas: Schemas,
    pub mirrors: Mirrors,
    pub tier: Tier,
}

/// The components that start before the [`Broker`] is created.
pub(crate) struct BrokerParts {
    pub storage: Storage,
    pub metadata: MetadataNode,
    pub committed: watch::Receiver<CommittedImage>,
    pub controller: ControllerHandle,
    pub metrics: Metrics,
    pub replication: Replication,
    /// Becomes true when the node stops.
    pub stopped: watch::Receiver<bool>,
}

/// The address of a node for the clients of one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeEndpoint {
    pub id: BrokerId,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
}

impl Broker {
    pub fn new(env: Env, options: Options, cluster_id: Uuid, parts: BrokerParts) -> Self {
        let BrokerParts { storage, metadata, committed, controller, metrics, replication, stopped } =
            parts;
        let settings = SettingsSource::new(
            options.node_id,
            Arc::clone(&options.static_configs),
            options.producer_id_expiration_ms,
            options.decompressed_batch_max_bytes,
        );
        let partitions = Partitions::new(
            options.node_id,
            storage.clone(),
            committed.clone(),
            settings,
            Arc::clone(&replication.leader),
        );
        let quotas = ClientQuotas::new(options.controller().quota_windows("quota.window."));
        let replication_quotas = ReplicationQuotas::new(&options);
        let token_keys = options.sasl.iter().filter_map(|(listener, sasl)| {
            let provider = sasl.identity_provider.clone()?;
            Some((listener.clone(), Arc::new(ProviderKeys::new(env.clone(), provider))))
        });
        let token_keys = token_keys.collect();
        let clock = RunningClock::start(Arc::clone(&env.clock));
        let updates_per_snapshot = options.groups.settings.of_node().updates_per_snapshot();
        let share_state = ShareStateConfig { updates_per_snapshot };
        Self {
            share_leader: ShareLeader::new(&options, Arc::clone(&clock), stopped),
            partitions,
            replication,
            unclean_recovery: UncleanRecovery::default(),
            outdated_image: OutdatedImage::default(),
            disk_watch: DiskWatch::default(),
            detours: Detours::default(),
            pattern_slots: Arc::new(Semaphore::new(PATTERN_THREADS_MAX)),
            groups: GroupCoordinator::new(options.groups.clone(), Arc::clone(&clock)),
            share_state: ShareCoordinator::new(share_state, Arc::clone(&clock)),
            share_state_sender: StateSender::default(),
            share_group_locks: GroupLocks::default(),
            transactions: TransactionCoordinator::new(options.transactions.clone(), clock),
            marker_sender: MarkerSender::default(),
            fetch_sessions: Mutex::new(FetchSessions::new(options.fetch_session_slots)),
            producer_ids: ProducerIds::default(),
            lost_brokers: LostBrokers::new(options.node_id, env.clock.monotonic()),
            reader: LogReader::default(),
            repairs: Repairs::default(),
            schemas: Schemas::default(),
            mirrors: Mirrors::default(),
            tier: Tier::new(&env, &options.tier),
            scram_sessions: ScramSessions::default(),
            quotas,
            replication_quotas,
            token_keys,
            monitoring: Monitoring::new(metrics),
            cluster_id,
            env,
            options,
            storage,
            metadata,
            committed,
            controller,
        }
    }

    /// Whether the image contains the current registration of this broker. Before that, the image contains
    /// the leadership of an earlier incarnation, possibly with another disk.
    pub fn is_registered(&self, image: &MetadataImage) -> bool {
        let own = *self.controller.broker_epoch().borrow();
        let registered = image.broker(self.options.node_id).map(|broker| broker.epoch);
        own.is_some() && own == registered || mutations::lead_unregistered()
    }

    /// Whether all nodes support the messages of [`RECOVERY_LEVEL`].
    pub fn has_recovery_level(&self) -> bool {
        self.committed.borrow().image.feature(RECORD_VERSION) >= Some(RECOVERY_LEVEL)
    }

    /// Whether this is the active broker with the lowest ID, which has the tasks that concern the whole cluster.
    pub fn is_manager(&self, image: &MetadataImage) -> bool {
        let lowest = image.brokers().find(|broker| broker.is_active());
        lowest.is_some_and(|broker| broker.id == self.options.node_id)
    }

    /// Waits for `done`. Returns `false` if it is not complete at `deadline`.
    pub async fn until(&self, deadline: Monotonic, done: impl Future<Output = ()>) -> bool {
        let left = deadline.since(self.env.clock.monotonic());
        tokio::time::timeout(left, done).await.is_ok()
    }

    /// Waits until the records below `end` are replicated in the role term of `partition`.
    pub async fn until_replicated(
        &self,
        partition: &Partition,
        end: Offset,
        deadline: Monotonic,
    ) -> Result<(), ErrorCode> {
        let replicated = AckCondition::Replicated(end);
        let latch = Arc::new(Latch::new(1));
        if partition.notify(replicated, &latch) {
            self.until(deadline, latch.opened()).await;
        }
        match partition.is_released(replicated) {
            true => Ok(()),
            false if partition.has_ended() => Err(ErrorCode::NotLeaderOrFollower),
            false => Err(ErrorCode::RequestTimedOut),
        }
    }

    /// The clock for the processing time of requests; `None` if no client has a quota for it.
    pub fn request_clock(&self) -> Option<&dyn Clock> {
        self.quotas.has(Quota::RequestPercentage).then_some(&*self.env.clock)
    }

    /// The deadline of a request that arrives now with this timeout.
    pub fn deadline(&self, timeout_ms: i32) -> Monotonic {
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
        self.env.clock.monotonic().after(timeout)
    }

    /// Reserves append capacity for `bytes` of a client's batches, waiting until `deadline`.
    pub async fn admit_client(
        &self,
        bytes: usize,
        deadline: Monotonic,
    ) -> Result<AppendPermit, AdmitError> {
        match self.storage.try_admit(WriteClass::Client, bytes) {
            Some(permit) => Ok(permit),
            None => self.storage.admit(WriteClass::Client, bytes, deadline).await,
        }
    }

    /// The address of `node` on the listener on which the request of `ctx` arrived.
    pub fn endpoint_of(&self, node: BrokerId, ctx: &RequestContext) -> Option<NodeEndpoint> {
        let committed = self.committed.borrow();
        let registration = committed.image.broker(node)?;
        let name = &ctx.connection.listener.name;
        let listener = registration.listeners.iter().find(|listener| listener.name == *name)?;
        Some(NodeEndpoint {
            id: node,
            host: listener.host.clone(),
            port: listener.port,
            rack: registration.rack.clone(),
        })
    }

    /// Whether this node leads the metadata quorum.
    pub fn leads_quorum(&self) -> bool {
        self.metadata.leads(self.metadata.leadership())
    }

    /// The active controller: the leader of the metadata quorum.
    pub fn controller_id(&self) -> BrokerId {
        self.metadata.leadership().leader.unwrap_or(BrokerId::NONE)
    }

    /// Whether the listener with this name serves controller requests only.
    pub fn is_controller_listener(&self, name: &str) -> bool {
        self.options.controller_listeners.contains(name)
    }

    /// Whether the committed image contains this partition.
    pub fn exists(&self, topic: &str, partition: i32) -> bool {
        let committed = self.committed.borrow();
        let topic = committed.image.topic_named(topic);
        topic.is_some_and(|topic| topic.partitions.get(partition).is_some())
    }
}
