//! Group timers and their handlers.

use super::call::Call;
use super::state::Groups;
use super::{GroupId, MemberId, consumer, offset_expiry};

/// A timer of a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Timer {
    /// The session timeout of a member, or the time limit for the use of a pending member ID.
    Session(GroupId, MemberId),
    /// The end of the join phase of a classic group: the initial rebalance delay or the rebalance timeout.
    Join(GroupId),
    /// The time limit for SyncGroup from the members of a new generation.
    Sync(GroupId),
    /// The time limit for a member of a modern group to revoke partitions or, if it uses the classic protocol,
    /// to send its next JoinGroup or SyncGroup.
    Rebalance(GroupId, MemberId),
    /// The timer for [`Protocol::on_timer`](super::modern::Protocol::on_timer).
    Protocol(GroupId),
    /// The next check of the group for expired offsets.
    Expiry(GroupId),
}

pub(super) fn on_timer(call: &mut Call<'_>, groups: &mut Groups, timer: &Timer) {
    let id = match timer {
        Timer::Expiry(id) => return offset_expiry::on_timer(call, groups, id),
        Timer::Session(id, _) | Timer::Rebalance(id, _) => id,
        Timer::Join(id) | Timer::Sync(id) | Timer::Protocol(id) => id,
    };
    let Some(group) = groups.get_mut(id) else { return };
    // The removal of a member can change the type of a consumer group.
    match group.get::<consumer::ConsumerGroup>().and_then(|consumers| consumers.expired(timer)) {
        Some((member, cause)) => consumer::remove_members(call, group, &[member], cause),
        None => group.membership.on_timer(call, timer),
    }
}
