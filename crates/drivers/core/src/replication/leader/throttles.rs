//! The throttles of the records for a follower: the quota of this broker, and the credit from that of the follower.

use std::sync::Arc;
use std::time::Duration;

use chronik_replication::{FollowerThrottle, PendingSend};

use crate::Core;
use crate::partition::Partition;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::quota::follower_throttle;

/// The interval of checks whether records still have to wait. Their replica can join the in-sync set, and the throttle
/// can change.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The permission to send the next records of a subscription.
pub(super) struct Allowance {
    /// Their size limit. The first batch can be larger.
    pub max_bytes: u64,
    /// Whether they count for the quota of this broker.
    has_leader_quota: bool,
    /// Whether they have waited for their throttles, because the follower is not in sync.
    has_waited: bool,
    /// The credit from which they are paid.
    credit: Option<FollowerThrottle>,
}

impl Allowance {
    /// `None` if the records have to wait. The session then queues the subscription again.
    pub fn of(
        core: &Core,
        session: &Arc<FollowerSession>,
        pending: &PendingSend,
        partition: &Partition,
    ) -> Option<Self> {
        let quota = &core.replication_quotas.leader;
        let has_leader_quota = quota.is_limited()
            && partition
                .settings()
                .throttled
                .has_leader(pending.tp.partition, core.options.node_id);
        let credit = follower_throttle(core, partition, session.follower);

        let is_in_sync = || partition.read_leader(|leader| leader.is_in_sync(session.follower));
        let is_throttled = has_leader_quota || credit.is_some();
        if !is_throttled || is_in_sync() == Some(true) {
            let max_bytes = u64::MAX;
            return Some(Self { max_bytes, has_leader_quota, has_waited: false, credit: None });
        }

        let now = core.now();
        let mut max_bytes = u64::MAX;
        if has_leader_quota {
            let wait = quota.excess(now).min(CHECK_INTERVAL);
            if !wait.is_zero() {
                core.metrics.throttled(quota.key);
                session.pause(&core.env.clock, pending.tp, pending.subscription, now.after(wait));
                return None;
            }
            max_bytes = quota.step_bytes();
        }
        if let Some(throttle) = credit {
            max_bytes = max_bytes.min(session.throttle_credit(throttle, pending, now)?);
        }
        Some(Self { max_bytes, has_leader_quota, has_waited: true, credit })
    }

    /// Counts the records that are sent.
    pub fn spend(&self, core: &Core, session: &FollowerSession, bytes: u64) {
        let quota = &core.replication_quotas.leader;
        match (self.has_leader_quota, self.has_waited) {
            (true, true) => quota.record(bytes, core.now()),
            (true, false) => quota.record_undelayed(bytes, core.now()),
            (false, _) => {}
        }
        if let Some(throttle) = self.credit {
            session.spend_throttle_credit(throttle, bytes, core.now());
        }
    }
}
