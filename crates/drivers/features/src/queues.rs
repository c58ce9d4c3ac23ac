//! Share groups at the leader of a partition: the sessions of members, and a driver for each share partition in use.
//!
//! ```text
//! ReceiveJobs, SettleJobs ─► jobs ─┐
//!                                  ▼
//! ShareFetch ───────► session ─► driver ─► acquire ─► log reader
//! ShareAcknowledge ─► session ─► driver ─► task ─┬─► state store (one write in flight)
//!                                                ├─► timer of locks and delays
//!                                                └─► dead-letter topic
//! ```
//!
//! **Invariants**
//! - A driver belongs to one role term of its partition and to one initialization of its stored state. It ends with
//!   either, and the next fetch loads a new one.
//! - An acquisition, a renewal and a count write nothing, so a former leader would not notice its successor. Each first needs
//!   [`Core::confirm_leaderships`].
//! - Produce requests do no work for share groups: waiting share fetches are ordinary waiters for an offset.
//! - `sessions`, `drivers` and the state of a driver are never locked together.
//!
//! **Not here:** decisions (`chronik-share`), the stored state (`share_state`), requests and responses (`api`).

pub mod acquire;
pub mod dead_letters;
pub mod driver;
pub mod jobs;
mod metrics;
pub(crate) mod problems;
pub mod report;
pub mod states;
mod task;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{GroupConfig, OffsetReset};
use chronik_coordinator::share_state::SharePartitionKey;
use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::feature::Feature;
use chronik_core::problem::{Kind, Problem};
use chronik_core::reader::isolation::IsolationLevel;
use chronik_metadata::GroupFeature;
use chronik_peer::Message;
use chronik_share::{ClosedSession, Counts, SessionHandle, ShareConfig, ShareSessions};
use chronik_types::{ErrorCode, Monotonic, TopicPartition};
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, RwLock};
use prometheus_client::encoding::DescriptorEncoder;

use crate::queues::driver::ShareDriver;

/// The time in which the replicas must confirm a leader before it acquires records or counts them. Clients repeat these requests.
pub const READ_CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for a renewal, after whose failure a worker can give up its job. It outlasts the fencing of a silent follower.
pub const RENEWAL_CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The share sessions and the loaded share partitions of this broker.
pub struct Queues {
    core: Arc<Core>,
    coordinators: Arc<Coordinators>,
    pub sessions: Mutex<ShareSessions>,
    pub drivers: RwLock<BTreeMap<SharePartitionKey, Arc<ShareDriver>>>,
    totals: Mutex<Counts>,
    refusals: Mutex<Refusals>,
}

/// The sessions that were refused because of a limit.
#[derive(Clone, Copy, Default)]
struct Refusals {
    count: u64,
    last_at: Option<Monotonic>,
}

/// The settings with which a group reads its partitions.
#[derive(Clone, Copy, Debug)]
pub struct ShareSettings {
    pub config: ShareConfig,
    pub isolation: IsolationLevel,
}

impl ShareSettings {
    /// The current settings of a group.
    pub fn of(queues: &Queues, group: &str) -> Self {
        let group = group_config(queues, group);
        let queue = group.queue();
        let config = ShareConfig {
            lock_duration: queue.lock_duration,
            delivery_limit: queue.delivery_count_limit,
            record_locks_max: i64::try_from(queue.record_locks_max).unwrap_or(i64::MAX),
            allows_renewal: queue.can_renew,
            retry_delay: queue.retry_delay,
            retry_delay_max: queue.retry_delay_max,
            has_dead_letters: group.dead_letters().is_some()
                && GroupFeature::DeadLetters.is_finalized(&queues.core.committed.borrow().image),
        };
        let isolation = match queue.is_read_committed {
            true => IsolationLevel::ReadCommitted,
            false => IsolationLevel::ReadUncommitted,
        };
        Self { config, isolation }
    }
}

fn group_config(queues: &Queues, group: &str) -> GroupConfig {
    queues.core.options.groups.settings.of(&queues.core.committed.borrow().image, group)
}

impl Queues {
    pub fn new(coordinators: &Arc<Coordinators>) -> Self {
        let core = Arc::clone(&coordinators.core);
        let sessions =
            ShareSessions::new(core.options.groups.settings.of_node().share_sessions_max());
        Self {
            core,
            coordinators: Arc::clone(coordinators),
            sessions: Mutex::new(sessions),
            drivers: RwLock::default(),
            totals: Mutex::default(),
            refusals: Mutex::default(),
        }
    }

    /// The driver of a share partition, if it is loaded or being loaded.
    pub fn loaded(&self, group: &Arc<str>, tp: TopicPartition) -> Option<Arc<ShareDriver>> {
        let key = SharePartitionKey { group: Arc::clone(group), tp };
        self.drivers.read().get(&key).filter(|driver| !driver.partition.has_ended()).cloned()
    }

    /// The driver of a share partition, which is started if necessary. `is_new_reader` is set if a session has not read
    /// the share partition before. `default_reset` applies if the group has neither a start offset nor a setting for it.
    ///
    /// # Errors
    /// If this broker does not lead the partition.
    pub fn driver(
        self: &Arc<Self>,
        (group, tp): (&Arc<str>, TopicPartition),
        is_new_reader: bool,
        default_reset: OffsetReset,
    ) -> Result<Arc<ShareDriver>, ErrorCode> {
        if let Some(driver) = self.loaded(group, tp) {
            if is_new_reader {
                // The state can be reset while the group has no members.
                driver.request_check();
            }
            return Ok(driver);
        }

        let partition = self.core.partitions.by_id(tp).map_err(|error| error.code)?;
        if partition.has_ended() || partition.check_readable().is_err() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }

        // Another request can have started a driver since the lookup above.
        let key = SharePartitionKey { group: Arc::clone(group), tp };
        let mut drivers = self.drivers.write();
        if let Some(other) = drivers.get(&key).filter(|other| !other.partition.has_ended()) {
            return Ok(Arc::clone(other));
        }

        let now = self.coordinators.clock.now();
        let driver = Arc::new(ShareDriver::new(key.clone(), partition, default_reset, now));
        drivers.insert(key, Arc::clone(&driver));
        tokio::spawn(task::run(Arc::clone(self), Arc::clone(&driver)));
        Ok(driver)
    }

    /// Removes a driver that ends, unless the driver of a later role term has replaced it.
    fn remove(&self, driver: &Arc<ShareDriver>) {
        let mut drivers = self.drivers.write();
        if drivers.get(&driver.key).is_some_and(|current| Arc::ptr_eq(current, driver)) {
            drivers.remove(&driver.key);
        }
    }

    /// Ends a session and releases the records of its member.
    pub fn close_session(&self, session: &SessionHandle) {
        let closed = self.sessions.lock().close(session);
        closed.iter().for_each(|closed| self.release(closed));
    }

    /// The same for the sessions of a connection that has ended.
    pub fn close_connection(&self, connection: u64) {
        let closed = self.sessions.lock().close_connection(connection);
        closed.iter().for_each(|closed| self.release(closed));
    }

    fn release(&self, ClosedSession { handle, partitions }: &ClosedSession) {
        let config = ShareSettings::of(self, &handle.group).config;
        for driver in partitions.iter().filter_map(|tp| self.loaded(&handle.group, *tp)) {
            driver.update(self, &config, |share, now| {
                share.release_member(&handle.member, now, &config);
            });
        }
    }
}

impl Feature for Queues {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }

    fn has_workers<'a>(&'a self, group: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async {
            !jobs::workers::in_cluster(self, vec![group.to_owned()]).await.is_empty()
        })
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::DESCRIBE_QUEUES, kind::FIND_WORKERS, kind::APPEND_DEAD_LETTERS]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(async {
            match message.kind {
                kind::DESCRIBE_QUEUES => states::handle(self, message),
                kind::FIND_WORKERS => jobs::workers::handle(self, message),
                _ => dead_letters::APPEND.handle(&self.core, message).await,
            }
        })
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
