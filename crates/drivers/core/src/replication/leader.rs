//! Leader side of replication: the state that all partitions led by this broker share.

pub(crate) mod alter_partition;
pub(crate) mod follower_session;
pub(crate) mod idle_additions;
pub(crate) mod idle_partitions;
pub(crate) mod isr_changes;
pub(crate) mod lag_timers;
pub mod leader_partition;
pub(crate) mod push;
mod route;
pub mod serve;
mod store_reads;
pub(crate) mod store_rounds;
pub(crate) mod subscribe;
mod throttles;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_replication::{LogPosition, PartitionSubscribe};
use chronik_types::{BrokerId, LeaderEpoch, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::idle_additions::IdleAdditions;
use crate::replication::leader::isr_changes::IsrChanges;
use crate::replication::leader::lag_timers::LagTimers;

/// Replication state that all partitions led by this broker share.
pub struct LeaderRuntime {
    /// This broker.
    pub me: BrokerId,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max: Duration,
    pub clock: Arc<dyn Clock>,
    pub timers: LagTimers,
    pub isr_changes: IsrChanges,
    pub idle_additions: IdleAdditions,
    /// Notified when the log start offset of a follower has advanced.
    pub follower_starts: Notify,
    /// Notified when the store stream of any session may have records to send.
    store_records: Arc<Notify>,
    /// One session per follower.
    sessions: Mutex<BTreeMap<BrokerId, Arc<FollowerSession>>>,
}

impl LeaderRuntime {
    pub fn new(me: BrokerId, replica_lag_time_max: Duration, clock: Arc<dyn Clock>) -> Self {
        Self {
            me,
            replica_lag_time_max,
            clock,
            timers: LagTimers::default(),
            isr_changes: IsrChanges::default(),
            idle_additions: IdleAdditions::default(),
            follower_starts: Notify::new(),
            store_records: Arc::default(),
            sessions: Mutex::default(),
        }
    }

    pub fn sessions(&self) -> Vec<Arc<FollowerSession>> {
        self.sessions.lock().values().cloned().collect()
    }

    pub fn session(&self, follower: BrokerId) -> Option<Arc<FollowerSession>> {
        self.sessions.lock().get(&follower).cloned()
    }

    /// Adds a session. Returns the previous session of the same follower, which the caller must close.
    fn add_session(&self, session: &Arc<FollowerSession>) -> Option<Arc<FollowerSession>> {
        self.sessions.lock().insert(session.follower, Arc::clone(session))
    }

    /// Removes a session, unless a newer session of the follower replaced it.
    fn remove_session(&self, session: &Arc<FollowerSession>) {
        let mut sessions = self.sessions.lock();
        if sessions.get(&session.follower).is_some_and(|present| Arc::ptr_eq(present, session)) {
            sessions.remove(&session.follower);
        }
    }

    /// Removes and returns the idle subscriptions to `tp`, because its log is open now.
    pub fn take_idle(
        &self,
        tp: TopicPartition,
        leader_epoch: LeaderEpoch,
    ) -> Vec<(Arc<FollowerSession>, PartitionSubscribe)> {
        let take = |session: Arc<FollowerSession>| {
            let subscription = session.take_idle(tp, leader_epoch)?;
            let log = LogPosition::EMPTY;
            Some((
                session,
                PartitionSubscribe {
                    tp,
                    leader_epoch,
                    subscription,
                    log,
                    high_watermark: log.start,
                },
            ))
        };
        self.sessions().into_iter().filter_map(take).collect()
    }
}
