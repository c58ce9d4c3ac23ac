//! Steps of a call on a classic group: its record, the sessions of members and their waiting requests.

use std::sync::Arc;

use chronik_protocol::messages::{JoinGroupResponse, SyncGroupResponse};
use chronik_types::ErrorCode;

use super::group::ClassicGroup;
use super::member::{Member, WaitingRequest};
use super::record;
use crate::Release;
use crate::group::call::Call;
use crate::group::deadline::Timer;
use crate::group::{GroupId, MemberId};

impl Call<'_> {
    /// Appends the generation and the members of the group.
    pub(in crate::group) fn append_group(&mut self, group: &mut ClassicGroup) {
        self.append(record::encode(group));
        group.is_stored = true;
    }

    /// Restarts the session of a member, unless a request of the member is waiting.
    pub(super) fn renew_session(&mut self, group: &ClassicGroup, member: &str) {
        if let Some(member) = group.member(member)
            && member.waiting.is_none()
        {
            self.start_session(&group.id, &member.id, member.session_timeout);
        }
    }

    /// Defers a request of the member. Rejects an earlier waiting request of the member, because its client
    /// has timed out or reconnected.
    pub(super) fn defer(
        &mut self,
        group: &mut ClassicGroup,
        member: &MemberId,
        request: WaitingRequest,
    ) {
        let mut before = None;
        group.update(member, |member| {
            before = Some(member.clone());
            member.waiting = Some(request);
        });
        let Some(before) = before else { return };

        self.reject_waiting(&before, ErrorCode::RebalanceInProgress);
        if !before.is_new {
            self.end_session(&group.id, member);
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
        group: &mut ClassicGroup,
        member: &MemberId,
        response: impl FnOnce(&ClassicGroup, &Member, i16) -> JoinGroupResponse<'static>,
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
        group: &mut ClassicGroup,
        member: &MemberId,
        response: impl FnOnce(&ClassicGroup, &Member) -> SyncGroupResponse<'static>,
    ) {
        let Some(before) = group.member(member) else { return };
        let Some(WaitingRequest::Sync(id)) = before.waiting else { return };
        let response = response(group, before);
        self.end_waiting(group, member);
        self.respond(id, response);
    }

    /// Starts the session of a member whose request has got its response.
    pub(super) fn end_waiting(&mut self, group: &mut ClassicGroup, member: &MemberId) {
        group.update(member, |member| {
            member.waiting = None;
            member.is_new = false;
        });
        self.renew_session(group, member);
    }

    /// Removes a member and its session, and rejects its waiting request with `code`. Returns the member.
    pub(super) fn remove_member(
        &mut self,
        group: &mut ClassicGroup,
        member: &MemberId,
        code: ErrorCode,
    ) -> Option<Arc<Member>> {
        self.end_session(&group.id, member);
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
