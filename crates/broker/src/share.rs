//! Share groups at the leader of a partition: the sessions of members, and a driver for each share partition in use.
//!
//! ```text
//! ShareFetch ───────► session ─► driver ─► acquire ─► log reader
//! ShareAcknowledge ─► session ─► driver ─► task ─┬─► state store (one write in flight)
//!                                                ├─► timer of locks and delays
//!                                                └─► dead-letter topic
//! ```
//!
//! **Invariants**
//! - A driver belongs to one role term of its partition and to one initialization of its stored state. It ends with
//!   either, and the next fetch loads a new one.
//! - Produce requests do no work for share groups: waiting share fetches are ordinary waiters for an offset.
//! - `sessions`, `drivers` and the state of a driver are never locked together.
//!
//! **Not here:** decisions (`chronik-share`), the stored state (`share_state`), requests and responses (`api`).

pub(crate) mod acquire;
pub(crate) mod dead_letters;
pub(crate) mod driver;
pub(crate) mod report;
mod task;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_config_keys::GroupConfig;
use chronik_coordinator::share_state::SharePartitionKey;
use chronik_metadata::GroupFeature;
use chronik_share::{ClosedSession, Counts, SessionHandle, ShareConfig, ShareSessions};
use chronik_types::{ErrorCode, Monotonic, TopicPartition};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use crate::Broker;
use crate::coordinator::RunningClock;
use crate::node::options::Options;
use crate::reader::isolation::IsolationLevel;
use crate::share::driver::ShareDriver;

/// See the module.
pub(crate) struct ShareLeader {
    /// The clock of locks and delays.
    clock: Arc<RunningClock>,
    stopped: watch::Receiver<bool>,
    pub sessions: Mutex<ShareSessions>,
    drivers: RwLock<BTreeMap<SharePartitionKey, Arc<ShareDriver>>>,
    totals: Mutex<Counts>,
    /// The number of sessions that were refused because of a limit, and the time of the last one.
    refusals: Mutex<(u64, Option<Monotonic>)>,
}

/// The settings with which a group reads its partitions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShareSettings {
    pub config: ShareConfig,
    pub isolation: IsolationLevel,
}

impl ShareSettings {
    /// The current settings of a group.
    pub fn of(broker: &Broker, group: &str) -> Self {
        let group = group_config(broker, group);
        let queue = group.queue();
        let config = ShareConfig {
            lock_duration: queue.lock_duration,
            delivery_limit: queue.delivery_count_limit,
            record_locks_max: i64::try_from(queue.record_locks_max).unwrap_or(i64::MAX),
            allows_renewal: queue.can_renew,
            retry_delay: queue.retry_delay,
            retry_delay_max: queue.retry_delay_max,
            has_dead_letters: group.dead_letters().is_some()
                && GroupFeature::DeadLetters.is_finalized(&broker.committed.borrow().image),
        };
        let isolation = match queue.is_read_committed {
            true => IsolationLevel::ReadCommitted,
            false => IsolationLevel::ReadUncommitted,
        };
        Self { config, isolation }
    }
}

fn group_config(broker: &Broker, group: &str) -> GroupConfig {
    broker.options.groups.settings.of(&broker.committed.borrow().image, group)
}

impl ShareLeader {
    pub fn new(
        options: &Options,
        clock: Arc<RunningClock>,
        stopped: watch::Receiver<bool>,
    ) -> Self {
        let sessions = ShareSessions::new(options.groups.settings.of_node().share_sessions_max());
        Self {
            clock,
            stopped,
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
    /// the share partition before.
    ///
    /// # Errors
    /// If this broker does not lead the partition.
    pub fn driver(
        &self,
        broker: &Arc<Broker>,
        (group, tp): (&Arc<str>, TopicPartition),
        is_new_reader: bool,
    ) -> Result<Arc<ShareDriver>, ErrorCode> {
        if let Some(driver) = self.loaded(group, tp) {
            if is_new_reader {
                // The state can be reset while the group has no members.
                driver.request_check();
            }
            return Ok(driver);
        }
        let partition = broker.partitions.by_id(tp).map_err(|error| error.code)?;
        if partition.has_ended() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let key = SharePartitionKey { group: Arc::clone(group), tp };
        let mut drivers = self.drivers.write();
        if let Some(other) = drivers.get(&key).filter(|other| !other.partition.has_ended()) {
            return Ok(Arc::clone(other));
        }
        let driver = Arc::new(ShareDriver::new(key.clone(), partition, self.clock.now()));
        drivers.insert(key, Arc::clone(&driver));
        tokio::spawn(task::run(Arc::clone(broker), Arc::clone(&driver)));
        Ok(driver)
    }

    fn remove(&self, driver: &Arc<ShareDriver>) {
        let mut drivers = self.drivers.write();
        if drivers.get(&driver.key).is_some_and(|current| Arc::ptr_eq(current, driver)) {
            drivers.remove(&driver.key);
        }
    }

    /// Ends a session and releases the records of its member.
    pub fn close_session(&self, broker: &Broker, session: &SessionHandle) {
        let closed = self.sessions.lock().close(session);
        closed.iter().for_each(|closed| self.release(broker, closed));
    }

    /// The same for the sessions of a connection that has ended.
    pub fn close_connection(&self, broker: &Broker, connection: u64) {
        let closed = self.sessions.lock().close_connection(connection);
        closed.iter().for_each(|closed| self.release(broker, closed));
    }

    fn release(&self, broker: &Broker, ClosedSession { handle, partitions }: &ClosedSession) {
        let config = ShareSettings::of(broker, &handle.group).config;
        for driver in partitions.iter().filter_map(|tp| self.loaded(&handle.group, *tp)) {
            driver.update(broker, &config, |share, now| {
                share.release_member(&handle.member, now, &config);
            });
        }
    }
}
