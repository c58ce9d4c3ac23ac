//! Offset expiry: removes expired offsets, and groups without members and offsets.
//!
//! As in Kafka, an offset expires at the time that its commit has set, if any. Otherwise its retention starts
//! - in an empty group: when the group became empty;
//! - in a group of consumers: at the commit, for topics without a subscription;
//! - in a group that never had members: at the commit.
//!
//! An offset does not expire during the rebalance of a classic group, or while an open transaction commits it. The offsets of
//! deleted topics expire at the next check.

use std::sync::Arc;
use std::time::Duration;

use chronik_types::{PartitionId, Timestamp};

use super::call::Call;
use super::deadline::Timer;
use super::offsets::CommittedOffset;
use super::state::{Group, Groups};
use super::{GroupId, record};

/// Maximum interval between two checks of a group. It is limited because the wall clock can jump and topics
/// can be deleted.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(3600);

/// Removes expired offsets, and the group if it has no members and offsets. Otherwise schedules the next
/// check.
pub(super) fn on_timer(call: &mut Call<'_>, groups: &mut Groups, id: &GroupId) {
    let Some(group) = groups.get_mut(id) else { return };
    group.remove_leftovers(call);
    let mut next = Timestamp(i64::MAX);
    let mut expired = Vec::new();
    for (topic, partition, offset) in group.offsets.iter() {
        match expiry_time(call, group, topic, partition, offset) {
            Some(at) if at <= call.now.cleanup => {
                if expired.len() == call.tombstones_max() {
                    next = call.now.cleanup;
                    break;
                }
                expired.push((Arc::clone(topic), partition));
            }
            Some(at) => next = next.min(at),
            None => {}
        }
    }
    remove_offsets(call, group, expired);
    if group.membership.can_expire() && group.offsets.is_empty() {
        remove_group(call, groups, id);
        return;
    }
    let is_incomplete = next <= call.now.cleanup;
    let wait = if is_incomplete { Duration::ZERO } else { call.expiry_check_delay(next) };
    call.timers.set(Timer::Expiry(GroupId::clone(id)), call.now.monotonic.after(wait));
}

impl Call<'_> {
    /// The limit of tombstones per call; at least 1, so that every removal completes.
    fn tombstones_max(&self) -> usize {
        self.config.tombstones_max.max(1)
    }

    /// The time until the expiry check for an offset that expires at `at`.
    pub(super) fn expiry_check_delay(&self, at: Timestamp) -> Duration {
        let wait_ms = u64::try_from(at.millis_since(self.now.cleanup)).unwrap_or(0);
        let min = self.config.offsets_retention_check_interval.min(CHECK_INTERVAL_MAX);
        Duration::from_millis(wait_ms).clamp(min, CHECK_INTERVAL_MAX)
    }
}

/// The expiry time of the offset in the current state of the group; `None` if it does not expire.
fn expiry_time(
    call: &Call<'_>,
    group: &Group,
    topic: &str,
    partition: PartitionId,
    offset: &CommittedOffset,
) -> Option<Timestamp> {
    if group.offsets.is_unstable(topic, partition) {
        return None;
    }
    if !offset.is_valid(call.image.topic_named(topic).map(|topic| topic.id)) {
        return Some(call.now.cleanup);
    }
    let retention_start = group.membership.retention_start(offset.committed_at)?;
    if group.membership.is_subscribed_to(topic) {
        return None;
    }
    Some(offset.expiry_time(retention_start, call.config.offsets_retention))
}

/// Appends tombstones for the offsets of these partitions.
pub(super) fn remove_offsets(
    call: &mut Call<'_>,
    group: &mut Group,
    partitions: impl IntoIterator<Item = (Arc<str>, PartitionId)>,
) {
    for (topic, partition) in partitions {
        let tombstone = record::encode_offset(&group.id, &topic, partition, None);
        call.append_offset(group, tombstone);
    }
}

/// Removes a group without members and offsets, and appends its tombstones.
pub(super) fn remove_group(call: &mut Call<'_>, groups: &mut Groups, id: &str) {
    let Some(group) = groups.get_mut(id) else { return };
    assert!(
        group.membership.is_empty() && group.offsets.is_empty(),
        "only an empty group is removed"
    );
    group.remove_leftovers(call);
    group.membership.delete(call);
    call.timers.cancel(Timer::Expiry(GroupId::clone(&group.id)));
    groups.remove(id);
}
