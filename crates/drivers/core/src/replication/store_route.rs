//! The route of records through an object store, as the core knows it (`cross.rack.replication=store`).
//!
//! **Not here:** the store itself (`chronik-features`), the rounds of a leader (`leader::store_rounds`), the downloads of
//! a follower (`follower::downloads`).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use chronik_config_keys::{ConfigMap, CrossRackReplication, TopicConfig};
use chronik_controller::{is_internal, is_managed};
use chronik_metadata::MetadataImage;
use chronik_replication::store::{ObjectId, ObjectRange, SentBytes, TrafficLimits};
use chronik_types::{BrokerId, Monotonic};
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;

use crate::Core;
use crate::replication::leader::serve::WINDOW_MAX;

/// The smallest window of a store stream.
const WINDOW_MIN: u64 = 4 << 20;
/// The longest time that records need through a store that fails.
const CLOSING_TIMEOUT: Duration = Duration::from_secs(2);

/// Carries payloads from leaders to followers. Each request ends within about a second, and reports its own failure.
pub trait ReplicationObjects: Send + Sync {
    /// The traffic for which the requests pay.
    fn traffic_limits(&self) -> TrafficLimits;

    /// Whether requests are expected to succeed. It is false after a request has failed.
    fn is_usable(&self) -> bool;

    /// Stores the chunks as a new object of this node.
    fn upload(&self, chunks: Vec<Bytes>) -> BoxFuture<'_, Option<ObjectId>>;

    /// Reads a range of an object of `leader`, and verifies it.
    fn download(&self, leader: BrokerId, range: ObjectRange) -> BoxFuture<'_, Option<Bytes>>;
}

/// What the leader and the follower side of a broker know about the route through the store.
#[derive(Default)]
pub struct StoreRoute {
    objects: OnceLock<Arc<dyn ReplicationObjects>>,
    /// The bytes that the store could have carried since the last measurement, on whichever route they went.
    eligible_bytes: AtomicU64,
    has_enough_traffic: AtomicBool,
    /// Set when the broker begins to stop.
    is_closed: AtomicBool,
    last_upload: Mutex<Option<Monotonic>>,
    sent: Mutex<SentBytes>,
}

impl StoreRoute {
    /// Opens the route. Called before the broker replicates, if it has a store and a rack.
    pub fn open(&self, objects: Arc<dyn ReplicationObjects>) {
        self.objects.get_or_init(|| objects);
    }

    pub(crate) fn objects(&self) -> Option<&Arc<dyn ReplicationObjects>> {
        self.objects.get()
    }

    /// Whether this broker can upload and download now.
    pub(crate) fn is_usable(&self) -> bool {
        self.objects().is_some_and(|objects| objects.is_usable())
    }

    /// Whether this broker, as a leader, sends records through the store now.
    pub fn is_active(&self) -> bool {
        self.is_wanted() && self.is_usable()
    }

    /// Whether this broker, as a leader, would use a store that works.
    fn is_wanted(&self) -> bool {
        self.has_enough_traffic.load(Ordering::Relaxed) && !self.is_closed.load(Ordering::Relaxed)
    }

    /// The bytes since the start of this broker.
    pub fn sent_bytes(&self) -> SentBytes {
        *self.sent.lock()
    }

    pub(crate) fn count_sent_through_store(&self, bytes: u64) {
        self.sent.lock().store += bytes;
    }

    /// Counts bytes that the store could have carried. With little traffic they do not count, because they save money.
    pub(crate) fn count_sent_directly(&self, bytes: u64) {
        if self.is_wanted() {
            self.sent.lock().direct += bytes;
        }
    }

    /// The start of the latest upload of records.
    pub fn last_upload(&self) -> Option<Monotonic> {
        *self.last_upload.lock()
    }

    pub(crate) fn on_upload(&self, now: Monotonic) {
        *self.last_upload.lock() = Some(now);
    }

    pub(crate) fn count_eligible(&self, bytes: u64) {
        self.eligible_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Passes the bytes since the last call to `is_enough`, and keeps its result.
    pub(crate) fn measure_traffic(&self, is_enough: impl FnOnce(u64) -> bool) {
        let bytes = self.eligible_bytes.swap(0, Ordering::Relaxed);
        let is_enough = is_enough(bytes);
        if self.has_enough_traffic.swap(is_enough, Ordering::Relaxed) != is_enough {
            match is_enough {
                true => tracing::info!("enough traffic to replicate through the object store"),
                false => tracing::info!("too little traffic to replicate through the object store"),
            }
        }
    }
}

/// Sends all further records directly, and waits for those that are on their way through the store. A broker does this
/// before it hands over its partitions, because the next leader would lack these records, also those with `acks=1`.
pub async fn close_route(core: &Core) {
    let route = &core.replication.store;
    route.is_closed.store(true, Ordering::Relaxed);
    if route.last_upload().is_none() {
        return;
    }

    let mut partitions = core.partitions.all_open();
    partitions.retain(|partition| {
        partition.is_leader()
            && partition.settings().config.cross_rack_replication == CrossRackReplication::Store
    });
    let deadline = core.after(CLOSING_TIMEOUT);
    let replicated = partitions
        .iter()
        .map(|partition| core.until_replicated(partition, partition.log.end(), deadline));
    // A partition that is not replicated by then is handed over anyway, as any other.
    join_all(replicated).await;
}

/// The names of the topics that ask for the store, with the default of this node. It does not resolve the other settings
/// of each topic, so that it is fast enough for regular checks.
pub fn topics_for_store<'i>(
    core: &Core,
    image: &'i MetadataImage,
) -> impl Iterator<Item = &'i str> + use<'i> {
    let default = core.options.controller().with_layers(image, &ConfigMap::new(), |layers| {
        TopicConfig::resolve(&layers).cross_rack_replication
    });
    let asking = image.topics().filter(move |topic| {
        let value = CrossRackReplication::set_in(&topic.configs).unwrap_or(default);
        value == CrossRackReplication::Store && !is_internal(&topic.name) && !is_managed(topic)
    });
    asking.map(|topic| &*topic.name)
}

/// The bytes that may be in flight on one store stream. They wait for a round, an upload and a download, so the window of
/// the live stream would be too small. All streams of a broker together get half as much as the responses to consumers.
pub(crate) fn store_window(core: &Core) -> u64 {
    let others = core.committed.borrow().image.brokers().count().saturating_sub(1);
    let share = core.options.fetch_bytes_max / 2 / others.max(2);
    (share as u64).clamp(WINDOW_MIN, WINDOW_MAX)
}
