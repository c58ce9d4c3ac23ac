//! Rebalance of a classic group: the join phase and the sync phase.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use chronik_protocol::messages::{JoinGroupResponse, JoinGroupResponseMember};
use chronik_types::ErrorCode;

use super::group::{ClassicGroup, GroupState, JoinPhase};
use super::member::Member;
use super::sync;
use crate::group::call::Call;
use crate::group::deadline::Timer;
use crate::group::group_type::Membership as _;
use crate::group::rebalance_report::{RebalanceCause, StartedRebalance};
use crate::group::{GroupAction, GroupId, GroupType, MemberId, owned};
use crate::persistent_map::PersistentMap;

/// Starts a join phase, or completes the current one if all members have joined.
pub(super) fn prepare_or_complete(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    cause: RebalanceCause,
) {
    if group.is_preparing() {
        complete_if_all_joined(call, group);
    } else {
        prepare(call, group, cause);
    }
}

/// Starts a join phase and rejects waiting SyncGroup requests.
pub(in crate::group) fn prepare(
    call: &mut Call<'_>,
    group: &mut ClassicGroup,
    cause: RebalanceCause,
) {
    assert!(!group.is_preparing(), "only one join phase at a time");
    let started = || Arc::new(StartedRebalance::new(call.now.monotonic, cause));
    group.rebalance.get_or_insert_with(started);
    if group.state() == GroupState::CompletingRebalance {
        group.clear_assignments();
        reject_syncs(call, group, ErrorCode::RebalanceInProgress);
    }
    group.unsynced = PersistentMap::default();
    call.timers.cancel(Timer::Sync(GroupId::clone(&group.id)));
    let (phase, wait) = if group.is_empty() {
        let delay = call.config.initial_rebalance_delay;
        let remaining = group.rebalance_timeout().saturating_sub(delay);
        (JoinPhase::InitialDelay { delay, remaining, has_new_members: false }, delay)
    } else {
        (JoinPhase::AllMembers, group.rebalance_timeout())
    };
    group.transition_to(GroupState::PreparingRebalance(phase), call.now.wall);
    set_join_timer(call, group, wait);
    complete_if_all_joined(call, group);
}

/// Completes the join phase if all members have joined, but never before the initial delay has passed.
pub(super) fn complete_if_all_joined(call: &mut Call<'_>, group: &mut ClassicGroup) {
    let waits_for_members = group.state() == GroupState::PreparingRebalance(JoinPhase::AllMembers);
    if waits_for_members && group.has_all_joined() {
        complete(call, group);
    }
}

/// Extends the initial delay for a new member, if the delay is running.
pub(super) fn extend_initial_delay(group: &mut ClassicGroup) {
    if let GroupState::PreparingRebalance(JoinPhase::InitialDelay { delay, remaining, .. }) =
        group.state()
    {
        group.set_join_phase(JoinPhase::InitialDelay { delay, remaining, has_new_members: true });
    }
}

/// Starts the next part of the initial delay if members have joined during the last one. Otherwise
/// completes the join phase without the missing members.
pub(super) fn on_join_timer(call: &mut Call<'_>, group: &mut ClassicGroup) {
    match group.state() {
        GroupState::PreparingRebalance(JoinPhase::InitialDelay {
            delay,
            remaining,
            has_new_members: true,
        }) if !remaining.is_zero() => {
            let next = call.config.initial_rebalance_delay.min(remaining);
            let remaining = remaining.saturating_sub(delay);
            let phase = JoinPhase::InitialDelay { delay: next, remaining, has_new_members: false };
            group.set_join_phase(phase);
            set_join_timer(call, group, next);
        }
        _ => complete(call, group),
    }
}

/// Completes the join phase and starts a new generation. Dynamic members that have not joined are
/// removed; static members stay until their session expires.
fn complete(call: &mut Call<'_>, group: &mut ClassicGroup) {
    let missing = group.members().filter(|member| !member.is_joining());
    let removed: Vec<_> =
        missing.filter(|member| member.instance.is_none()).map(|m| m.id.clone()).collect();
    for member in &removed {
        let removed = call.remove_member(group, member, ErrorCode::UnknownMemberId);
        if let Some(rebalance) = &mut group.rebalance
            && rebalance.missing.is_none()
        {
            Arc::make_mut(rebalance).missing = removed.map(|member| member.name());
        }
    }
    if !group.elect_joined_leader() && group.member_count() > 0 {
        // The remaining members are static and none has joined: wait until their sessions expire.
        group.set_join_phase(JoinPhase::AllMembers);
        set_join_timer(call, group, group.rebalance_timeout());
        return;
    }
    call.timers.cancel(Timer::Join(GroupId::clone(&group.id)));
    group.start_generation(call.now.wall);
    if group.is_empty() {
        report(call, group);
        call.append_group(group);
        call.schedule_expiry_check(&group.id);
        return;
    }
    let sync_deadline = call.now.monotonic.after(group.rebalance_timeout());
    call.timers.set(Timer::Sync(GroupId::clone(&group.id)), sync_deadline);
    let members: Vec<_> = group.members().map(|member| MemberId::clone(&member.id)).collect();
    for member in &members {
        call.complete_join(group, member, |group, member, _| {
            generation_response(group, member, group.is_leader(&member.id))
        });
    }
}

/// Removes the members that have not sent SyncGroup in time, and starts another rebalance.
pub(super) fn on_sync_timer(call: &mut Call<'_>, group: &mut ClassicGroup) {
    let mut missing = String::new();
    for member in std::mem::take(&mut group.unsynced).keys() {
        if let Some(member) = call.remove_member(group, member, ErrorCode::UnknownMemberId) {
            missing = member.name();
        }
    }
    prepare(call, group, RebalanceCause::SyncMissing(missing));
}

/// Reports the rebalance, which is complete.
pub(super) fn report(call: &mut Call<'_>, group: &mut ClassicGroup) {
    if let Some(started) = group.rebalance.take() {
        let rebalance = started.complete(
            &group.id,
            GroupType::Classic,
            group.member_count(),
            call.now.monotonic,
        );
        call.effects.act(GroupAction::Report(rebalance));
    }
}

fn reject_syncs(call: &mut Call<'_>, group: &mut ClassicGroup, code: ErrorCode) {
    let members: Vec<_> = group.members().map(|member| MemberId::clone(&member.id)).collect();
    for member in &members {
        call.complete_sync(group, member, |_, _| sync::error_response(code));
    }
}

/// The JoinGroup response of the current generation. Only the group leader gets the members.
pub(super) fn generation_response(
    group: &ClassicGroup,
    member: &Member,
    with_members: bool,
) -> JoinGroupResponse<'static> {
    let metadata = |member: &Member| {
        let protocol = group.protocol.as_deref().unwrap_or_default();
        member.metadata(protocol).map(|metadata| metadata.to_vec()).unwrap_or_default()
    };
    let members = with_members.then(|| {
        group.members().map(|member| JoinGroupResponseMember {
            member_id: owned(&member.id),
            group_instance_id: member.instance.as_deref().map(owned),
            metadata: Cow::Owned(metadata(member)),
        })
    });
    JoinGroupResponse {
        generation_id: group.generation,
        protocol_type: group.protocol_type.as_deref().map(owned),
        protocol_name: Some(owned(group.protocol.as_deref().unwrap_or_default())),
        leader: owned(group.leader.as_deref().unwrap_or_default()),
        member_id: owned(&member.id),
        members: members.into_iter().flatten().collect(),
        ..JoinGroupResponse::default()
    }
}

fn set_join_timer(call: &mut Call<'_>, group: &ClassicGroup, wait: Duration) {
    let timer = Timer::Join(GroupId::clone(&group.id));
    call.timers.set(timer, call.now.monotonic.after(wait));
}
