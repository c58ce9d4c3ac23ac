//! Tiered storage and backup: the tasks that copy records to the object store, read them and restore a cluster.
//!
//! | owner | task | module |
//! |---|---|---|
//! | each partition leader | uploads, retention; checks and repairs; the load of a backup | `leader`, `upload`, `commits`; `verify`, `repair`; `load` |
//! | each replica | reads below its local start | `cache`, `lookup` |
//! | each broker | the check that this cluster owns its ID in the store | `catalogs` |
//! | the active broker with the lowest ID | catalogs, all deletions; the topics of a restore | `catalogs`, `collector`, `abandoned`; `restore` |
//! | each leader and each coordinator | what the deletion of a topic saves; the groups of a restored topic | `closing`; `positions` |
//!
//! **Invariants**
//! - Startup, elections, produce requests and reads of local records never wait for the store.
//! - No error of the store deletes a record or resets a consumer.
//! - An upload counts, and a local record is deleted, only after its object was read from the store with the catalogs.
//!
//! **Not here:** requests (`store`), formats and decisions (`chronik-tier`), the fencing of pointers (`chronik-controller`).

mod abandoned;
pub mod api;
mod backup_check;
pub(crate) mod cache;
pub mod catalogs;
mod closing;
mod collector;
mod commits;
pub mod deleted_topics;
mod erasure;
pub mod error;
mod leader;
mod lifecycle;
mod load;
pub(crate) mod lookup;
mod markers;
mod metrics;
mod objects;
pub mod partition;
mod positions;
pub(crate) mod problems;
pub mod repair;
pub mod report;
pub(crate) mod restore;
mod restore_check;
mod restore_settings;
mod retention;
mod takeover;
mod topic_restore;
pub mod upload;
pub(crate) mod verify;
mod writer;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_controller::{AlterTier, ApiError, Request, Response, TierChange, is_internal};
use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::controller::code_of;
use chronik_core::event::{Event, Severity};
use chronik_core::feature::{Feature, Integrity};
use chronik_core::partition::Partition;
use chronik_core::partition::mode::{PartitionMode, TopicMode, WriteMode};
use chronik_core::problem::{Kind, Problem};
use chronik_core::tasks::led_partitions::{self, LedPartitions};
use chronik_metadata::record::TierKind;
use chronik_metadata::{MetadataDelta, MetadataImage, Topic};
use chronik_peer::Message;
use chronik_tier::{Cause, Sizes};
use chronik_types::{ErrorCode, Monotonic, Offset, TopicPartition};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::Semaphore;

use self::abandoned::AbandonedUploads;
use self::cache::Cache;
use self::commits::Commits;
use self::leader::LeaderTier;
use self::objects::RemoteObjects;
use self::restore_check::RestoreChecks;
use crate::registry::Registry;
use crate::store::Store;
use crate::tier::partition::StoredRecords;

/// The number of partitions whose objects are checked at the same time.
const CHECKS_MAX: usize = 8;
/// The time limit of a request to the controller.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);
/// The bounds of the interval at which the tasks look for work.
const TICK_MIN: Duration = Duration::from_millis(10);
const TICK_MAX: Duration = Duration::from_secs(1);

/// The reasons for which a write is refused.
const CLUSTER_RESTORE: &str = "The cluster is being restored.";
const TOPIC_RESTORE: &str = "The topic is being restored.";
const CLOSING: &str = "The topic is being saved for its deletion or its restore.";

/// Options of tiered storage and backup.
#[derive(Clone, Default)]
pub struct TierOptions {
    /// `remote.log.upload.interval.ms`.
    pub upload_interval: Duration,
    /// `remote.log.local.delete.delay.ms`.
    pub local_delete_delay: Duration,
    /// `remote.log.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `remote.log.catalog.interval.ms`.
    pub catalog_interval: Duration,
    /// `memory.remote.upload.bytes`.
    pub upload_bytes: usize,
    /// `memory.remote.bytes`.
    pub cache_bytes: usize,
}

/// The state of tiered storage on a broker.
pub struct Tier {
    core: Arc<Core>,
    coordinators: Arc<Coordinators>,
    registry: Arc<Registry>,
    options: TierOptions,
    sizes: Sizes,
    store: Arc<Store>,
    objects: Arc<RemoteObjects>,
    pub cache: Arc<Cache>,
    pub commits: Commits,
    upload_memory: Arc<Semaphore>,
    checks: Arc<Semaphore>,
    /// The partitions with a tier or a backup that this broker leads, and that have a log.
    led: LedPartitions<LeaderTier>,
    /// The last search for such partitions that are not open.
    scanned_at: Mutex<Option<Monotonic>>,
    /// The result of [`Store::is_owner`] in the last tick. It visits all catalogs, which is too
    /// much for each partition.
    was_owner: AtomicBool,
    abandoned: AbandonedUploads,
    restore_failure: Mutex<Option<Cause>>,
    restore_checks: RestoreChecks,
    /// The number of requests to upload without waiting for the interval.
    upload_requests: AtomicU64,
}

impl Tier {
    pub fn new(
        coordinators: &Arc<Coordinators>,
        store: &Arc<Store>,
        registry: &Arc<Registry>,
        options: TierOptions,
    ) -> Self {
        let core = Arc::clone(&coordinators.core);
        let sizes = store.limits.sizes;
        let trailer_bytes = options.cache_bytes / 8;
        let objects = Arc::new(RemoteObjects::new(Arc::clone(store), trailer_bytes));

        Self {
            cache: Arc::new(Cache::new(Arc::clone(&objects), options.cache_bytes - trailer_bytes)),
            store: Arc::clone(store),
            objects,
            commits: Commits::default(),
            upload_memory: Arc::new(Semaphore::new(
                options.upload_bytes.clamp(sizes.object_bytes, Semaphore::MAX_PERMITS),
            )),
            checks: Arc::new(Semaphore::new(CHECKS_MAX)),
            registry: Arc::clone(registry),
            led: LedPartitions::default(),
            scanned_at: Mutex::default(),
            was_owner: AtomicBool::default(),
            abandoned: AbandonedUploads::default(),
            restore_failure: Mutex::default(),
            restore_checks: RestoreChecks::default(),
            upload_requests: AtomicU64::new(0),
            coordinators: Arc::clone(coordinators),
            core,
            options,
            sizes,
        }
    }

    /// Whether the task of a led partition has begun.
    pub fn maintains(&self, tp: TopicPartition) -> bool {
        self.led.get(tp).is_some_and(|led| !led.partition.has_ended())
    }

    /// Lets a led partition upload its records below `end` without waiting for the interval. Its task can begin a tick
    /// later, so the caller repeats the call.
    fn await_upload(&self, tp: TopicPartition, end: Offset) {
        if let Some(led) = self.led.get(tp) {
            led.awaited_end.fetch_max(end.0, Ordering::Relaxed);
        }
    }
}

/// Runs all tasks. A broker without a store has none until another one has used a store.
async fn run(tier: Arc<Tier>) {
    let mut committed = tier.core.committed.clone();
    let is_needed = committed.wait_for(|now| {
        let is_used =
            now.image.catalogs().next().is_some() || now.image.running_restore().is_some();
        tier.store.exists_for(&now.image) || is_used
    });

    if tier.core.options.cluster.roles.broker && is_needed.await.is_ok() {
        let leader = led_partitions::run(&tier.core, Arc::clone(&tier), (tick(&tier), tick(&tier)));
        tokio::join!(
            leader,
            commits::run(&tier),
            catalogs::run(&tier),
            collector::run(&tier),
            restore::run(&tier),
            closing::run(&tier),
            positions::run(&tier),
        );
    }
}

/// The interval at which the tasks look for work.
fn tick(tier: &Tier) -> Duration {
    let interval = tier.options.upload_interval;
    if interval.is_zero() { TICK_MAX } else { interval.clamp(TICK_MIN, TICK_MAX) }
}

fn store_error(cause: Cause) -> ApiError {
    ApiError::new(ErrorCode::KafkaStorageError, cause.text)
}

/// Adds an event about lost records of a topic to the event log.
fn add_loss_event(tier: &Tier, topic: &str, text: String) {
    let about = vec![format!("topic/{topic}")];
    tier.core.add_event(Event { about, severity: Severity::Bad, text });
}

/// The request of this broker for a change.
pub(crate) fn request(tier: &Tier, change: TierChange) -> Request {
    let broker_epoch =
        tier.core.controller.broker_epoch().borrow().unwrap_or(chronik_types::BrokerEpoch(-1));
    Request::AlterTier(AlterTier { broker_id: tier.core.options.node_id, broker_epoch, change })
}

/// The result of such a request. After a success, the committed image of this broker shows its
/// effect.
pub(crate) fn outcome(
    response: Result<Response, chronik_core::controller::ControllerError>,
) -> Result<(), ApiError> {
    match response {
        Ok(Response::AlterTier(result)) => result,
        other => {
            Err(ApiError::new(code_of(&other), "The controller has not confirmed the change."))
        }
    }
}

pub async fn send(tier: &Tier, change: TierChange) -> Result<(), ApiError> {
    let deadline = tier.core.after(CONTROLLER_TIMEOUT);
    outcome(tier.core.controller.send(request(tier, change), deadline).await)
}

impl Feature for Tier {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(run(self))
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::ABANDONED_UPLOADS]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(async { abandoned::handle(self, message) })
    }

    fn set_topic_mode(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        config: &TopicConfig,
        mode: &mut TopicMode,
    ) {
        // A topic with a tier keeps it if the defaults change, because its records are not on disk.
        mode.has_older_records |= image.has_tier(topic.id)
            || partition::configured_kind(&topic.name, config) == TierKind::Tiered;
    }

    fn set_partition_mode(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        tp: TopicPartition,
        mode: &mut PartitionMode,
    ) {
        let pointer = image.pointer(tp);
        let is_loading = pointer.is_some_and(|pointer| pointer.is_restoring);
        if let Some(pointer) = pointer {
            mode.older = Some(Arc::new(StoredRecords::new(self, pointer)));
        }

        let (writes, refusal) = match image.running_restore() {
            // A backup is copied into its log, and no topic is writable before the groups have their offsets.
            Some(_) if is_loading => (WriteMode::Copy, CLUSTER_RESTORE),
            Some(_) if !is_internal(&topic.name) => (WriteMode::Frozen, CLUSTER_RESTORE),
            None if image.is_restoring(topic.id) && is_loading => (WriteMode::Copy, TOPIC_RESTORE),
            None if image.is_restoring(topic.id) => (WriteMode::Frozen, TOPIC_RESTORE),
            None if image.is_closing(topic.id) && mode.writes == WriteMode::Clients => {
                (WriteMode::Closed, CLOSING)
            }
            _ => return,
        };
        mode.writes = writes;
        mode.refusal = refusal.to_owned();
        mode.is_hidden = image.is_restoring(topic.id);
    }

    fn image_changed(&self, old: &MetadataImage, image: &MetadataImage, changes: &MetadataDelta) {
        let partitions = &self.core.partitions;
        for of_topic in changes.pointers.chunk_by(|a, b| a.topic_id == b.topic_id) {
            let Some(topic) = of_topic.first().and_then(|tp| image.topic(tp.topic_id)) else {
                continue;
            };
            if old.has_tier(topic.id) != image.has_tier(topic.id) {
                partitions.reconfigure(image, topic.id);
            }
            for &tp in of_topic {
                partitions.apply_image(tp);
                if old.pointer(tp).is_some_and(|pointer| pointer.is_restoring) {
                    self.coordinators.partition_changed(&topic.name, tp);
                }
            }
        }

        for topic in changes.suspended.iter().filter_map(|id| image.topic(*id)) {
            for (partition, _) in topic.partitions.iter() {
                partitions.apply_image(TopicPartition { topic_id: topic.id, partition });
            }
        }

        if old.running_restore().is_some() != image.running_restore().is_some() {
            for partition in partitions.all_open() {
                partitions.apply_image(partition.tp);
            }
        }
    }

    fn check_integrity(&self, partition: &Partition) -> Integrity {
        repair::check_integrity(self, partition)
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        problems::KINDS
    }

    fn measured_problems(&self) -> Vec<Problem> {
        problems::of(self)
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        metrics::encode(self, encoder)
    }
}
