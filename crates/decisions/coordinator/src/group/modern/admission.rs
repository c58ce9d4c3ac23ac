//! Admission to a modern group: finds the group and the member of a request, and checks its epoch.

use std::sync::Arc;

use chronik_types::ErrorCode;

use super::{Current, Member, MemberState, ModernGroup, Protocol};
use crate::group::call::Call;
use crate::group::rebalance_report::RebalanceCause;
use crate::group::state::Groups;
use crate::group::{GroupError, GroupType, MemberId};
use crate::mutations;

/// The epoch with which a member joins, or rejoins without partitions.
pub(in crate::group) const JOIN_EPOCH: i32 = 0;
/// The epoch with which a member leaves for good.
pub(in crate::group) const LEAVE_EPOCH: i32 = -1;
/// The epoch with which a static member leaves temporarily.
pub(in crate::group) const STATIC_LEAVE_EPOCH: i32 = -2;

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub(in crate::group) struct Identity<'r> {
    pub member_id: &'r str,
    pub instance: Option<&'r str>,
}

/// The group, if it exists and has this type.
pub(in crate::group) fn find<'g, P: Protocol>(
    groups: &'g Groups,
    id: &str,
) -> Result<&'g ModernGroup<P>, GroupError> {
    let group = groups.get(id).ok_or_else(|| GroupError::not_found(id))?;
    group.get().ok_or_else(|| P::TYPE.mismatch(id))
}

/// The group for a change, if it exists and has this type.
pub(in crate::group) fn find_mut<'g, P: Protocol>(
    groups: &'g mut Groups,
    id: &str,
) -> Result<&'g mut ModernGroup<P>, GroupError> {
    let group = groups.get_mut(id).ok_or_else(|| GroupError::not_found(id))?;
    group.get_mut().ok_or_else(|| P::TYPE.mismatch(id))
}

/// The group of a heartbeat with this epoch. A joining member creates it. It also takes over an empty classic
/// group with its offsets, except for a share group, which has none.
pub(in crate::group) fn open<'g, P: Protocol>(
    call: &mut Call<'_>,
    groups: &'g mut Groups,
    id: &str,
    epoch: i32,
) -> Result<&'g mut ModernGroup<P>, GroupError> {
    if epoch == JOIN_EPOCH {
        let is_new = !groups.contains_key(id);
        if is_new {
            let message =
                "The broker has too many groups; delete some, or increase group.max.count.";
            call.create_group(groups, id).map_err(|code| GroupError::new(code, message))?;
        }

        if let Some(group) = groups.get_mut(id)
            && group.membership.group_type() == GroupType::Classic
            && group.membership.is_empty()
            && (is_new || P::TYPE != GroupType::Share)
        {
            let modern = ModernGroup::<P>::new(group.id.clone(), group.membership.epoch());
            group.change_type(call, modern);
        }
    } else if call.image.mirrors().next().is_some()
        && groups.get(id).is_none_or(|group| group.membership.is_empty())
    {
        // A member that has moved here joins again after this error. GROUP_ID_NOT_FOUND would end it.
        let message = format!("The group {id} has no members in this cluster.");
        return Err(GroupError::new(ErrorCode::UnknownMemberId, message));
    }

    find_mut(groups, id)
}

impl<P: Protocol> ModernGroup<P> {
    /// The member with this ID, and with this instance ID if the request has one.
    pub fn validate_member(&self, sender: Identity<'_>) -> Result<&Arc<Member<P>>, GroupError> {
        let Identity { member_id, instance } = sender;
        let unknown = |message| GroupError::new(ErrorCode::UnknownMemberId, message);
        let Some(instance) = instance else {
            let message = || format!("Member {member_id} is not a member of group {}.", self.id);
            return self.member(member_id).ok_or_else(|| unknown(message()));
        };

        let member = self.static_member(instance);
        let member =
            member.ok_or_else(|| unknown(format!("Instance ID {instance} is unknown.")))?;
        if *member.id != *member_id {
            let message =
                format!("Member {} has taken over the instance ID {instance}.", member.id);
            return Err(GroupError::new(ErrorCode::FencedInstanceId, message));
        }
        Ok(member)
    }

    /// Whether the size limit admits the sender. Known members and instance IDs stay after it was lowered.
    pub fn validate_size(&self, sender: Identity<'_>, max: usize) -> Result<(), GroupError> {
        if self.member_count() < max
            || self.member(sender.member_id).is_some()
            || sender.instance.is_some_and(|instance| self.static_member(instance).is_some())
        {
            return Ok(());
        }

        let name = P::TYPE.name();
        let message =
            format!("The {name} group has the {max} members that group.{name}.max.size permits.");
        Err(GroupError::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// The member of a heartbeat whose epoch is not negative. A new member is added only by
    /// [`Self::set_metadata`]. `owns_only_assigned` is whether the request lists what the member owns, and all of
    /// it is assigned to the member.
    pub fn admit(
        &mut self,
        call: &mut Call<'_>,
        sender: Identity<'_>,
        epoch: i32,
        members_max: usize,
        owns_only_assigned: impl FnOnce(&Member<P>) -> bool,
    ) -> Result<Arc<Member<P>>, GroupError> {
        self.validate_size(sender, members_max)?;

        let is_rejected = mutations::reject_epoch_zero() && self.member(sender.member_id).is_some();
        if epoch == JOIN_EPOCH && !is_rejected {
            return self.admit_joining(call, sender);
        }

        let member = self.validate_member(sender)?;
        let Current { epoch: known, previous_epoch, .. } = member.current;
        if epoch == known {
            return Ok(Arc::clone(member));
        }

        // A member that has missed its last response still has the previous epoch. That is harmless
        // if it owns nothing that can have gone to another member.
        let has_lost_response = epoch < known && epoch == previous_epoch;
        let is_unchecked = mutations::accept_previous_epoch_without_partitions();
        if has_lost_response && (is_unchecked || owns_only_assigned(member)) {
            return Ok(Arc::clone(member));
        }

        let message = format!(
            "The member has sent epoch {epoch}, but its epoch is {known}. It must give up its \
             partitions and rejoin."
        );
        Err(GroupError::new(ErrorCode::FencedMemberEpoch, message))
    }

    fn admit_joining(
        &mut self,
        call: &mut Call<'_>,
        sender: Identity<'_>,
    ) -> Result<Arc<Member<P>>, GroupError> {
        let holder = sender.instance.and_then(|instance| self.static_member(instance));
        let (Some(instance), Some(holder)) = (sender.instance, holder) else {
            return Ok(self.member_or_new(sender.member_id));
        };

        let holder = Arc::clone(holder);
        if holder.current.epoch == STATIC_LEAVE_EPOCH || holder.uses_classic_protocol() {
            return Ok(self.replace_static_member(call, &holder, sender.member_id));
        }
        // The holder itself joins again: it was fenced, or has not received its first response.
        if *holder.id == *sender.member_id {
            return Ok(holder);
        }

        let message = format!("The instance ID {instance} is in use by member {}.", holder.id);
        Err(GroupError::new(ErrorCode::UnreleasedInstanceId, message))
    }

    /// The member with this ID, or a new one that is not in the group yet.
    pub fn member_or_new(&self, id: &str) -> Arc<Member<P>> {
        self.member(id).cloned().unwrap_or_else(|| Arc::new(Member::new(id.into())))
    }

    /// Gives the assignment of a static member to its successor, without a new group epoch.
    pub fn replace_static_member(
        &mut self,
        call: &mut Call<'_>,
        old: &Member<P>,
        id: &str,
    ) -> Arc<Member<P>> {
        let id = MemberId::from(id);
        self.remove_member(call, &old.id);
        if let Some(other) = self.member(&id) {
            // The successor was a member already, and its target needs another owner.
            let cause = RebalanceCause::Restarted(other.name());
            self.remove_member(call, &id);
            self.insert(Member { id: id.clone(), ..old.clone() });
            self.advance_epoch(call, Some(cause));
        }

        let current = Current { epoch: 0, previous_epoch: 0, ..old.current.clone() };
        let member = Member { id, current, ..old.clone() };
        self.store_metadata(call, &member);
        self.store_target(call, &member);
        self.store_current(call, &member);
        self.update_rebalance_timer(call, &member);
        self.insert(member)
    }

    /// Keeps the assignment of a static member for its successor, until its session expires.
    pub fn leave_temporarily(&mut self, call: &mut Call<'_>, member: &Member<P>) {
        let current = Current {
            epoch: STATIC_LEAVE_EPOCH,
            previous_epoch: member.current.previous_epoch,
            state: MemberState::Stable,
            assignment: P::kept_while_away(&member.current.assignment),
        };
        self.set_current(call, &member.id, current);
    }
}
