//! The classic group as a group type: its rules for offsets, its timers and its load.

use chronik_types::{ErrorCode, Timestamp};

use super::group::{ClassicGroup, GroupState};
use super::member::Member;
use super::{leave, rebalance, record};
use crate::AppendFailure;
use crate::ReplayError;
use crate::group::call::Call;
use crate::group::deadline::Timer;
use crate::group::group_type::{Commit, Membership};
use crate::group::load::StoredRecord;
use crate::group::rebalance_report::RebalanceCause;
use crate::group::{GroupId, GroupType, MemberId};
use crate::timers::Timers;

impl Membership for ClassicGroup {
    fn group_type(&self) -> GroupType {
        GroupType::Classic
    }

    fn protocol_type(&self) -> &str {
        self.protocol_type.as_deref().unwrap_or_default()
    }

    fn state_name(&self) -> &'static str {
        self.state().name()
    }

    fn epoch(&self) -> i32 {
        self.generation
    }

    fn is_empty(&self) -> bool {
        self.state() == GroupState::Empty
    }

    fn can_expire(&self) -> bool {
        self.is_empty() && self.pending_members.is_empty()
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.may_read(topic)
    }

    fn retention_start(&self, committed_at: Timestamp) -> Option<Timestamp> {
        match self.state() {
            _ if self.protocol_type.is_none() => Some(committed_at),
            GroupState::Empty => Some(self.state_since().unwrap_or(committed_at)),
            GroupState::Stable if self.has_known_subscriptions() => Some(committed_at),
            _ => None,
        }
    }

    fn validate_commit(&self, call: &mut Call<'_>, commit: Commit<'_>) -> Result<(), ErrorCode> {
        let Commit { request, is_transactional, .. } = commit;
        let generation = request.generation_id_or_member_epoch;
        if generation < 0 && self.is_empty() {
            return Ok(());
        }

        let instance = request.group_instance_id.as_deref();
        if generation < 0 && request.member_id.is_empty() && instance.is_none() {
            // In a group with members, only members can commit offsets. Old transactional producers do not send
            // their member ID; their offsets are protected by the producer epoch only.
            return if is_transactional { Ok(()) } else { Err(ErrorCode::UnknownMemberId) };
        }

        self.validate_member(&request.member_id, instance)?;
        if generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if !is_transactional && self.state() == GroupState::CompletingRebalance {
            // The partitions may already be assigned to another member.
            return Err(ErrorCode::RebalanceInProgress);
        }

        call.renew_session(self, &request.member_id);
        Ok(())
    }

    fn validate_fetch(&self, _: Option<&str>, _: i32) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn validate_offset_delete(&self) -> Result<(), ErrorCode> {
        let has_subscriptions = self.is_empty() || self.uses_consumer_protocol();
        if has_subscriptions { Ok(()) } else { Err(ErrorCode::NonEmptyGroup) }
    }

    fn validate_delete(&self) -> Result<(), ErrorCode> {
        if self.is_empty() { Ok(()) } else { Err(ErrorCode::NonEmptyGroup) }
    }

    fn activate(&mut self, call: &mut Call<'_>) {
        for member in self.members() {
            call.start_session(&self.id, &member.id, member.session_timeout);
        }

        // Only the record of a conversion that needs a rebalance has members but no leader.
        let is_converted = self.leader.is_none() && !self.is_empty();
        self.ensure_leader();
        if is_converted {
            rebalance::prepare(call, self, RebalanceCause::Converted);
        } else if self.member_count() > call.config.group_members_max {
            rebalance::prepare(call, self, RebalanceCause::TooManyMembers);
        }
    }

    fn on_timer(&mut self, call: &mut Call<'_>, timer: &Timer) {
        match timer {
            Timer::Session(_, member) => expire_member(call, self, member),
            Timer::Join(_) => rebalance::on_join_timer(call, self),
            Timer::Sync(_) => rebalance::on_sync_timer(call, self),
            Timer::Rebalance(..) | Timer::Protocol(_) | Timer::Expiry(_) => {}
        }
    }

    fn remove_all_members(&mut self, call: &mut Call<'_>, cause: RebalanceCause) {
        let members: Vec<_> = self.members().map(|member| member.id.clone()).collect();
        for member in members {
            call.remove_member(self, &member, ErrorCode::UnknownMemberId);
        }
        rebalance::prepare_or_complete(call, self, cause);
    }

    fn delete(&self, call: &mut Call<'_>) {
        for member in self.members() {
            call.reject_waiting(member, ErrorCode::RebalanceInProgress);
        }
        for timer in self.timers() {
            call.timers.cancel(timer);
        }
        if self.is_stored {
            call.append(record::encode_tombstone(&self.id));
        }
    }

    fn check(&self, timers: &Timers<Timer>) -> usize {
        self.check_members();
        let expected = self.timers();
        for timer in &expected {
            assert!(timers.get(timer).is_some(), "{timer:?} is not set");
        }
        expected.len()
    }

    fn clone_box(&self) -> Box<dyn Membership> {
        Box::new(self.clone())
    }
}

impl ClassicGroup {
    /// The timers of the group: the current phase of a rebalance, and the sessions of members and of pending
    /// member IDs.
    fn timers(&self) -> Vec<Timer> {
        let session = |member: &MemberId| Timer::Session(self.id.clone(), member.clone());
        let members = self.members().filter(|member| member.needs_session_timer());
        let mut timers: Vec<_> = members.map(|member| session(&member.id)).collect();
        timers.extend(self.pending_members.keys().map(session));

        if self.is_preparing() {
            timers.push(Timer::Join(self.id.clone()));
        }
        if !self.unsynced.is_empty() {
            timers.push(Timer::Sync(self.id.clone()));
        }
        timers
    }
}

fn expire_member(call: &mut Call<'_>, group: &mut ClassicGroup, member: &MemberId) {
    if group.pending_members.contains_key(member) {
        leave::remove_pending_member(call, group, member);
        rebalance::complete_if_all_joined(call, group);
    } else if let Some(member) = call.remove_member(group, member, ErrorCode::UnknownMemberId) {
        let cause = RebalanceCause::SessionExpired(member.name());
        rebalance::prepare_or_complete(call, group, cause);
    }
}

/// Builds a classic group from its record.
pub(in crate::group) fn load(
    id: &GroupId,
    records: &[StoredRecord],
) -> Result<Box<dyn Membership>, ReplayError> {
    let mut group = ClassicGroup::new(GroupId::clone(id), None);
    for stored in records {
        group.restore(record::decode(id, &stored.value)?);
        group.is_stored = true;
    }
    Ok(Box::new(group))
}

/// Adapts a restored group to what an undo cannot take back: its clients have got errors. `discarded` is the
/// state after the reverted call.
pub(in crate::group) fn after_undo(
    call: &mut Call<'_>,
    restored: Option<&mut ClassicGroup>,
    discarded: Option<&ClassicGroup>,
    failure: AppendFailure,
) {
    if let (Some(restored), Some(discarded)) = (restored.as_deref(), discarded)
        && restored.shares_members(discarded)
    {
        return;
    }

    // The restored group does not know the requests that the call has deferred, so it would never
    // answer them.
    for member in discarded.into_iter().flat_map(ClassicGroup::members) {
        if has_request_unknown_to(member, restored.as_deref()) {
            call.reject_waiting(member, failure.code());
        }
    }

    // The requests that the call has answered no longer wait.
    let Some(group) = restored else { return };
    let answered = group.members().filter(|member| has_request_unknown_to(member, discarded));
    for member in answered.map(|member| member.id.clone()).collect::<Vec<_>>() {
        call.end_waiting(group, &member);
    }

    // If the call has carried the assignment of the group leader, only a rebalance can replace it.
    let was_assigned = discarded.is_some_and(|discarded| discarded.state() == GroupState::Stable);
    if was_assigned && group.state() == GroupState::CompletingRebalance {
        group.rebalance = None;
        rebalance::prepare(call, group, RebalanceCause::AssignmentNotStored);
    }
}

/// Whether the member has a waiting request that it does not have in `group`, which is another
/// state of its group.
fn has_request_unknown_to(member: &Member, group: Option<&ClassicGroup>) -> bool {
    let counterpart = group.and_then(|group| group.member(&member.id));
    member.waiting.is_some() && counterpart.is_none_or(|other| other.waiting != member.waiting)
}
