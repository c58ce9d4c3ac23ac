//! State of one call on a group shard: its inputs, the timers and the effects.

use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{JoinGroupResponse, SyncGroupResponse};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Offset};

use super::classic_group::Group;
use super::deadline::Timer;
use super::member::{Member, WaitingRequest};
use super::rebalance_report::RebalanceCause;
use super::shard::Groups;
use super::undo::Undo;
use super::{Effects, GroupCoordinatorConfig, GroupId, MemberId, rebalance, record};
use crate::shard::share_of;
use crate::timers::Timers;
use crate::{Now, Record, Release, RequestId, Response};

/// The inputs and effects of a call, except the groups.
pub(super) struct Call<'s> {
    pub(super) now: Now,
    pub(super) image: &'s MetadataImage,
    pub(super) log_end: Offset,
    pub(super) config: &'s GroupCoordinatorConfig,
    pub(super) timers: &'s mut Timers<Timer>,
    pub(super) undo: &'s mut Vec<Undo>,
    pub(super) effects: Effects,
}

impl Call<'_> {
    /// Responds when all records so far are replicated.
    pub(super) fn respond<R: Response>(&mut self, id: RequestId<R>, response: R) {
        self.effects.respond(id, response);
        self.effects.release = Release::WhenReplicated;
    }

    /// Responds without waiting for replication. The response must contain no state that a failover could
    /// revert.
    pub(super) fn respond_immediately<R: Response>(&mut self, id: RequestId<R>, response: R) {
        self.effects.respond(id, response);
    }

    /// Appends a record and applies it to the group in the same way as a load.
    pub(super) fn append(&mut self, group: &mut Group, record: Record) {
        let producer = self.effects.transaction.map(|producer| producer.id);
        match record::decode(self.next_offset(), &record.key, record.value.as_ref()) {
            Ok(decoded) => {
                let replaced = group.replay(producer, decoded);
                self.undo.push(Undo::Record(GroupId::clone(&group.id), replaced));
            }
            Err(error) => assert_eq!(Some(error), None, "an encoded record can be decoded"),
        }
        self.effects.records.push(record);
        self.effects.release = Release::WhenReplicated;
    }

    /// The offset of the next record.
    pub(super) fn next_offset(&self) -> Offset {
        self.log_end.after_records(self.effects.records.len())
    }

    /// Appends the generation and the members of the group.
    pub(super) fn append_group(&mut self, group: &mut Group) {
        let record = record::encode_group(group);
        self.append(group, record);
    }

    /// Restores a group after a load. All sessions restart.
    pub(super) fn activate(&mut self, group: &mut Group) {
        group.restore();
        for member in group.members() {
            self.start_session(group, &member.id, member.session_timeout);
        }
        self.schedule_expiry_check(group);
        if group.members().len() > self.config.group_members_max {
            rebalance::prepare(self, group, RebalanceCause::TooManyMembers);
        }
    }

    /// A new empty group. The expiry timer removes it if no member joins.
    pub(super) fn new_group(&mut self, id: &str, groups: &Groups) -> Result<Group, ErrorCode> {
        if groups.len() >= share_of(self.config.groups_max, self.image, CONSUMER_OFFSETS) {
            self.effects.is_full = true;
            return Err(ErrorCode::PolicyViolation);
        }
        let group = Group::new(id.into(), Some(self.now.wall));
        self.schedule_expiry_check(&group);
        Ok(group)
    }

    /// Schedules a check for expired offsets within the check interval.
    pub(super) fn schedule_expiry_check(&mut self, group: &Group) {
        let at = self.now.monotonic.after(self.config.offsets_retention_check_interval);
        self.timers.set_earlier(Timer::Expiry(GroupId::clone(&group.id)), at);
    }

    /// Starts the session of a member or of a pending member ID.
    pub(super) fn start_session(&mut self, group: &Group, member: &MemberId, timeout: Duration) {
        let timer = Timer::Session(GroupId::clone(&group.id), MemberId::clone(member));
        self.timers.set(timer, self.now.monotonic.after(timeout));
    }

    /// Restarts the session of a member, unless a request of the member is waiting.
    pub(super) fn renew_session(&mut self, group: &Group, member: &str) {
        if let Some(member) = group.member(member)
            && member.waiting.is_none()
        {
            self.start_session(group, &member.id, member.session_timeout);
        }
    }

    pub(super) fn end_session(&mut self, group: &Group, member: &MemberId) {
        let timer = Timer::Session(GroupId::clone(&group.id), MemberId::clone(member));
        self.timers.cancel(timer);
    }

    /// Defers a request of the member. Rejects an earlier waiting request of the member, because its client
    /// has timed out or reconnected.
    pub(super) fn defer(&mut self, group: &mut Group, member: &MemberId, request: WaitingRequest) {
        let mut before = None;
        group.update(member, |member| {
            before = Some(member.clone());
            member.waiting = Some(request);
        });
        let Some(before) = before else { return };
        self.reject_waiting(&before, ErrorCode::RebalanceInProgress);
        if !before.is_new {
            self.end_session(group, member);
        }
    }

    /// Rejects the waiting request of the member, if any.
    pub(super) fn reject_waiting(&mut self, member: &Member, code: ErrorCode) {
        if member.waiting.is_some() {
            member.reject_waiting(&mut self.effects, code);
            self.effects.release = Release::WhenReplicated;
        }
    }

    /// Responds to the waiting JoinGroup of the member, if any, and starts its session.
    pub(super) fn complete_join(
        &mut self,
        group: &mut Group,
        member: &MemberId,
        response: impl FnOnce(&Group, &Member, i16) -> JoinGroupResponse<'static>,
    ) {
        let Some(before) = group.member(member) else { return };
        let Some(WaitingRequest::Join(id, version)) = before.waiting else { return };
        let response = response(group, before, version);
        self.end_waiting(group, member);
        self.respond(id, response);
    }

    /// Responds to the waiting SyncGroup of the member, if any, and starts its session.
    pub(super) fn complete_sync(
        &mut self,
        group: &mut Group,
        member: &MemberId,
        response: impl FnOnce(&Group, &Member) -> SyncGroupResponse<'static>,
    ) {
        let Some(before) = group.member(member) else { return };
        let Some(WaitingRequest::Sync(id)) = before.waiting else { return };
        let response = response(group, before);
        self.end_waiting(group, member);
        self.respond(id, response);
    }

    fn end_waiting(&mut self, group: &mut Group, member: &MemberId) {
        group.update(member, |member| {
            member.waiting = None;
            member.is_new = false;
        });
        self.renew_session(group, member);
    }

    /// Removes a member and its session, and rejects its waiting request with `code`. Returns the member.
    pub(super) fn remove_member(
        &mut self,
        group: &mut Group,
        member: &MemberId,
        code: ErrorCode,
    ) -> Option<Member> {
        self.end_session(group, member);
        let removed = group.remove(member);
        if let Some(before) = &removed {
            self.reject_waiting(before, code);
        }
        if group.unsynced.is_empty() {
            self.timers.cancel(Timer::Sync(GroupId::clone(&group.id)));
        }
        removed
    }
}
