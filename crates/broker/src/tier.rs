//! Tiered storage and backup: the tasks that copy records to the object store, read them and restore a cluster.
//!
//! | owner | task | module |
//! |---|---|---|
//! | each partition leader | uploads, retention; the load of a backup | `leader`, `upload`, `commits`; `load` |
//! | each replica | reads below its local start | `cache`, `lookup` |
//! | each broker | the check that this cluster owns its ID in the store | `catalogs` |
//! | the active broker with the lowest ID | catalogs, all deletions; the topics of a restore | `catalogs`, `collector`; `restore` |
//!
//! **Invariants**
//! - Startup, elections, produce requests and reads of local records never wait for the store.
//! - No error of the store deletes a record or resets a consumer.
//!
//! **Not here:** formats and decisions (`chronik-tier`), the fencing of pointers (`chronik-controller`).

pub(crate) mod cache;
pub(crate) mod catalogs;
mod collector;
mod commits;
mod leader;
mod load;
pub(crate) mod lookup;
mod objects;
pub(crate) mod report;
pub(crate) mod restore;
pub(crate) mod store;
#[cfg(test)]
pub(crate) mod tests;
mod upload;
pub(crate) mod verify;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterTier, ApiError, Request, Response, TierChange};
use chronik_env::Env;
use chronik_tier::{Cause, Sizes};
use chronik_types::{ErrorCode, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use self::cache::Cache;
use self::catalogs::Listing;
use self::commits::Commits;
use self::leader::LeaderTier;
use self::objects::RemoteObjects;
use self::store::Store;
use crate::Broker;
use crate::controller::code_of;
use crate::node::options::TierOptions;

/// Tests and simulations need many objects and lists.
const SIZES: Sizes = match cfg!(any(test, chronik_sim)) {
    true => Sizes { object_bytes: 4 << 10, block_bytes: 512, list_len: 3 },
    false => Sizes { object_bytes: 16 << 20, block_bytes: 1 << 20, list_len: 256 },
};
/// The memory for uploads, in objects.
const UPLOADS_MAX: usize = 4;
/// The time limit of a request to the controller.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);

/// The state of tiered storage on a broker.
pub(crate) struct Tier {
    pub store: Arc<Store>,
    objects: Arc<RemoteObjects>,
    pub cache: Arc<Cache>,
    pub commits: Commits,
    upload_memory: Arc<Semaphore>,
    /// The partitions with a tier or a backup that this broker leads, and that have a log.
    led: Mutex<BTreeMap<TopicPartition, Arc<LeaderTier>>>,
    listing: Mutex<Listing>,
    restore_failure: Mutex<Option<Cause>>,
}

impl Tier {
    pub fn new(env: &Env, options: &TierOptions) -> Self {
        let store = Arc::new(Store::new(options, Arc::clone(&env.clock)));
        let trailer_bytes = options.cache_bytes / 8;
        let objects = Arc::new(RemoteObjects::new(Arc::clone(&store), trailer_bytes));
        Self {
            cache: Arc::new(Cache::new(Arc::clone(&objects), options.cache_bytes - trailer_bytes)),
            store,
            objects,
            commits: Commits::default(),
            upload_memory: Arc::new(Semaphore::new(UPLOADS_MAX * SIZES.object_bytes)),
            led: Mutex::default(),
            listing: Mutex::default(),
            restore_failure: Mutex::default(),
        }
    }
}

/// Runs all tasks. A broker without a store has none until another one has used a store.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (mut committed, has_store) =
        (broker.committed.clone(), broker.options.tier.store.is_some());
    let is_needed = committed.wait_for(|now| {
        let is_used =
            now.image.catalogs().next().is_some() || now.image.running_restore().is_some();
        chronik_controller::check_tier_level(&now.image).is_ok() && (has_store || is_used)
    });
    if is_needed.await.is_ok() {
        let (leader, commits) = (leader::run(&broker), commits::run(&broker));
        futures_util::future::join5(
            leader,
            commits,
            catalogs::run(&broker),
            collector::run(&broker),
            restore::run(&broker),
        )
        .await;
    }
}

/// The interval at which the tasks look for work.
fn tick(broker: &Broker) -> Duration {
    let interval = broker.options.tier.upload_interval;
    if interval.is_zero() {
        Duration::from_secs(1)
    } else {
        interval.clamp(Duration::from_millis(10), Duration::from_secs(1))
    }
}

/// The request of this broker for a change.
pub(crate) fn request(broker: &Broker, change: TierChange) -> Request {
    let broker_epoch =
        broker.controller.broker_epoch().borrow().unwrap_or(chronik_types::BrokerEpoch(-1));
    Request::AlterTier(AlterTier { broker_id: broker.options.node_id, broker_epoch, change })
}

/// The result of such a request. After a success, the committed image of this broker shows its effect.
pub(crate) fn outcome(
    response: Result<Response, crate::controller::ControllerError>,
) -> Result<(), ApiError> {
    match response {
        Ok(Response::AlterTier(result)) => result,
        other => {
            Err(ApiError::new(code_of(&other), "The controller has not confirmed the change."))
        }
    }
}

async fn send(broker: &Broker, change: TierChange) -> Result<(), ApiError> {
    let deadline = broker.env.clock.monotonic().after(CONTROLLER_TIMEOUT);
    outcome(broker.controller.send(request(broker, change), deadline).await)
}

/// The error for a client whose request needs the store. Clients retry it.
pub(crate) fn error_code(_: Cause) -> ErrorCode {
    match crate::mutations::store_error_as_out_of_range() {
        true => ErrorCode::OffsetOutOfRange,
        false => ErrorCode::KafkaStorageError,
    }
}
