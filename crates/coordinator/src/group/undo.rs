//! Undo log: reverts the last call if its records were not appended.
//!
//! A call applies its records immediately, and the driver appends them before the next call, so only the last
//! call can fail. A completed append is never reverted: if its records are lost, the partition has another
//! leader and the shard resigns.

use super::call::Call;
use super::classic_group::{Group, GroupState, Replaced};
use super::member::Member;
use super::rebalance_report::RebalanceCause;
use super::shard::Groups;
use super::{Effects, GroupId, MemberId, rebalance};
use crate::{AppendFailure, Release};

/// A change to revert.
#[derive(Debug)]
pub(super) enum Undo {
    /// A record was applied to the group.
    Record(GroupId, Replaced),
    /// The group was removed.
    GroupRemoved(Box<Group>),
    /// A static member got a new member ID.
    StaticMemberReplaced { group: GroupId, by: MemberId, before: Member },
    /// The group leader assigned partitions.
    Assigned(GroupId),
}

pub(super) fn append_failed(
    call: &mut Call<'_>,
    groups: &mut Groups,
    undo: Vec<Undo>,
    failed: Effects,
    failure: AppendFailure,
) {
    for change in undo.into_iter().rev() {
        revert(call, groups, change);
    }
    call.effects.responses.extend(failed.into_failed(failure).responses);
    call.effects.release = Release::WhenReplicated;
}

fn revert(call: &mut Call<'_>, groups: &mut Groups, change: Undo) {
    match change {
        Undo::GroupRemoved(group) => {
            call.schedule_expiry_check(&group);
            groups.insert(GroupId::clone(&group.id), *group);
        }
        Undo::Record(group, replaced) => {
            if let Some(group) = groups.get_mut(&group) {
                group.restore_replaced(replaced);
                call.schedule_expiry_check(group);
            }
        }
        Undo::StaticMemberReplaced { group, by, before } => {
            let Some(group) = groups.get_mut(&group) else { return };
            call.end_session(group, &by);
            let id = MemberId::clone(&before.id);
            group.restore_member(&by, before);
            group.update_subscriptions();
            call.renew_session(group, &id);
        }
        Undo::Assigned(group) => {
            let Some(group) = groups.get_mut(&group) else { return };
            if group.state() == GroupState::Stable {
                group.clear_assignments();
                rebalance::prepare(call, group, RebalanceCause::AssignmentNotStored);
            }
        }
    }
}
