//! The state that all parts of a node share.

use std::net::IpAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chronik_env::{Env, LogLimit};
use chronik_log::VolumeHealth;
use chronik_log::{AdmitError, AppendPermit, Storage};
use chronik_metadata::{DiskSpeed, MetadataImage};
use chronik_raft::{CommittedImage, MetadataNode};
use chronik_security::Principal;
use chronik_security::acl::{AclIndex, Action};
use chronik_types::{BrokerId, ErrorCode, Monotonic, Offset, Uuid};
use tokio::sync::watch;

use crate::audit::AuditLog;
use crate::control::detour::Detours;
use crate::controller::ControllerHandle;
use crate::controller::unclean_recovery::UncleanRecovery;
use crate::event::EventSink;
use crate::feature::FeatureList;
use crate::metrics::CoreMetrics;
use crate::mutations;
use crate::node::disk_watch::DiskWatch;
use crate::node::options::Options;
use crate::node::outdated_image::OutdatedImage;
use crate::node::sync_times::SyncTimes;
use crate::node::volume_list::VolumeListLock;
use crate::partition::Partition;
use crate::partition::latch::Latch;
use crate::partition::offset_waiters::AckCondition;
use crate::partition::table::Partitions;
use crate::partition::topic_settings::SettingsSource;
use crate::problem::ReportedProblems;
use crate::reader::LogReader;
use crate::replication::Replication;
use crate::replication::quota::ReplicationQuotas;
use crate::tasks::Failures;

/// The core of a node. All components are set at construction.
pub struct Core {
    pub env: Env,
    pub options: Options,
    pub cluster_id: Uuid,
    pub storage: Storage,
    pub metadata: MetadataNode,
    /// The committed metadata image and its offset.
    pub committed: watch::Receiver<CommittedImage>,
    pub partitions: Partitions,
    pub reader: LogReader,
    pub replication: Replication,
    pub replication_quotas: ReplicationQuotas,
    pub controller: ControllerHandle,
    pub unclean_recovery: UncleanRecovery,
    pub outdated_image: OutdatedImage,
    pub disk_watch: DiskWatch,
    pub sync_times: SyncTimes,
    pub volume_list: VolumeListLock,
    pub detours: Detours,
    pub features: FeatureList,
    pub failures: Failures,
    pub reported_problems: ReportedProblems,
    pub metrics: CoreMetrics,
    pub events: Arc<dyn EventSink>,
    pub audit_log: AuditLog,
    /// The time at which this broker was first unfenced in this run.
    pub joined_at: OnceLock<Monotonic>,
    /// Whether a log that blocks the journal has failed to open. Until the first attempt, each unused log blocks it.
    pub has_unopenable_logs: AtomicBool,
    /// Limits log lines that clients can cause.
    pub client_log: LogLimit,
    /// Becomes true when the node stops.
    pub stopped: watch::Receiver<bool>,
}

/// The components that start before the [`Core`] is created.
pub struct CoreParts {
    pub storage: Storage,
    pub metadata: MetadataNode,
    pub committed: watch::Receiver<CommittedImage>,
    pub controller: ControllerHandle,
    pub metrics: CoreMetrics,
    pub stopped: watch::Receiver<bool>,
}

impl Core {
    pub fn new(
        env: Env,
        options: Options,
        cluster_id: Uuid,
        parts: CoreParts,
        events: Arc<dyn EventSink>,
    ) -> Self {
        let CoreParts { storage, metadata, committed, controller, metrics, stopped } = parts;
        let me = options.node_id;
        let features = FeatureList::default();
        let lag_time_max = options.cluster.replica_lag_time_max;
        let peers = controller.peers().clone();
        let replication =
            Replication::new(me, lag_time_max, Arc::clone(&env.clock), peers, stopped.clone());
        let settings = SettingsSource::new(&options, features.clone());
        let leader = Arc::clone(&replication.leader);
        Self {
            partitions: Partitions::new(me, storage.clone(), committed.clone(), settings, leader),
            reader: LogReader::new(
                options.fetch_bytes_max,
                options.concurrency.segment_reads,
                Arc::clone(&env.clock),
            ),
            replication,
            replication_quotas: ReplicationQuotas::new(&options),
            unclean_recovery: UncleanRecovery::default(),
            outdated_image: OutdatedImage::default(),
            disk_watch: DiskWatch::default(),
            sync_times: SyncTimes::default(),
            volume_list: VolumeListLock::default(),
            detours: Detours::default(),
            failures: Failures::default(),
            reported_problems: ReportedProblems::default(),
            audit_log: AuditLog::default(),
            joined_at: OnceLock::new(),
            has_unopenable_logs: AtomicBool::new(false),
            client_log: LogLimit::default(),
            features,
            metrics,
            events,
            stopped,
            cluster_id,
            env,
            options,
            storage,
            metadata,
            committed,
            controller,
        }
    }

    /// The committed metadata image.
    pub fn image(&self) -> MetadataImage {
        self.committed.borrow().image.clone()
    }

    #[inline]
    pub fn now(&self) -> Monotonic {
        self.env.clock.monotonic()
    }

    /// The deadline of a timeout that begins now.
    pub fn after(&self, timeout: Duration) -> Monotonic {
        self.now().after(timeout)
    }

    /// Whether the image contains the current registration of this broker. Before that, the image contains
    /// the leadership of an earlier incarnation, possibly with another disk.
    pub fn is_registered(&self, image: &MetadataImage) -> bool {
        let own = *self.controller.broker_epoch().borrow();
        let registered = image.broker(self.options.node_id).map(|broker| broker.epoch);
        own.is_some() && own == registered || mutations::lead_unregistered()
    }

    /// What the controller has found about the speed of this node's disks.
    pub fn disk_speed(&self) -> DiskSpeed {
        let committed = self.committed.borrow();
        committed.image.broker(self.options.node_id).map_or(DiskSpeed::Normal, |own| own.disk_speed)
    }

    /// Whether this is the active broker with the lowest ID, which has the tasks that concern the whole cluster.
    pub fn is_manager(&self, image: &MetadataImage) -> bool {
        let lowest = image.brokers().find(|broker| broker.is_active());
        lowest.is_some_and(|broker| broker.id == self.options.node_id)
    }

    /// Waits for `done`. Returns `false` if it is not complete at `deadline`.
    pub async fn until(&self, deadline: Monotonic, done: impl Future<Output = ()>) -> bool {
        let left = deadline.since(self.now());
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

    /// The deadline of a request that arrives now with this timeout.
    pub fn deadline(&self, timeout_ms: i32) -> Monotonic {
        let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
        self.after(timeout)
    }

    /// Reserves append capacity for `bytes` of a client's batches for `partition`, waiting until `deadline`.
    pub async fn admit_client(
        &self,
        partition: &Partition,
        bytes: usize,
        deadline: Monotonic,
    ) -> Result<AppendPermit, AdmitError> {
        let volume = partition.log.volume();
        // The wait for its response would delay those of other partitions on the same connection.
        if volume.health() == VolumeHealth::Stalled {
            return Err(AdmitError::Offline);
        }
        partition.log.admit_client(bytes, deadline).await
    }

    /// Whether this node leads the metadata quorum.
    pub fn leads_quorum(&self) -> bool {
        self.metadata.leads(self.metadata.leadership())
    }

    /// The active controller: the leader of the metadata quorum.
    pub fn controller_id(&self) -> BrokerId {
        self.metadata.leadership().leader.unwrap_or(BrokerId::NONE)
    }

    /// Whether the committed image contains this partition.
    pub fn exists(&self, topic: &str, partition: i32) -> bool {
        let committed = self.committed.borrow();
        let topic = committed.image.topic_named(topic);
        topic.is_some_and(|topic| topic.partitions.get(partition).is_some())
    }

    /// Whether a user at an address may perform an action.
    pub fn allows(&self, principal: &Principal, client: IpAddr, action: Action<'_>) -> bool {
        self.decide(principal, |acls, is_open| acls.allows(principal, client, action, is_open))
    }

    /// A decision about a user. If entries apply to it, `evaluate` gets the committed ones and the value of
    /// `allow.everyone.if.no.acl.found`. It must be short, because no new image is published meanwhile.
    pub fn decide(&self, user: &Principal, evaluate: impl FnOnce(&AclIndex, bool) -> bool) -> bool {
        let Some(authorizer) = &self.options.authorizer else { return true };
        authorizer.super_users.contains(user.as_str())
            || evaluate(self.committed.borrow().image.acls(), authorizer.allow_without_acl)
    }
}
