//! Member of a classic group.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::messages::{JoinGroupResponse, SyncGroupResponse};
use chronik_types::ErrorCode;

use super::{join, sync};
use crate::RequestId;
use crate::group::{Effects, InstanceId, MemberId, member_name};

/// A member of a classic group.
///
/// **Invariant:** a member has a session timer unless it is waiting and not new. A waiting member is assumed
/// to be alive. A new member needs the timer, because a client that retries its first JoinGroup creates
/// another member.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::group) struct Member {
    pub(in crate::group) id: MemberId,
    pub(in crate::group) instance: Option<InstanceId>,
    pub(in crate::group) client_id: Arc<str>,
    pub(in crate::group) client_host: Arc<str>,
    pub(in crate::group) rebalance_timeout: Duration,
    pub(in crate::group) session_timeout: Duration,
    /// Protocol names and the member's metadata for each, in order of preference.
    pub(in crate::group) protocols: Vec<(Arc<str>, Bytes)>,
    /// The assignment by the group leader in this generation; empty before it.
    pub(in crate::group) assignment: Bytes,
    /// The waiting request of the member.
    pub(in crate::group) waiting: Option<WaitingRequest>,
    /// Whether the member has not received its first response.
    pub(in crate::group) is_new: bool,
}

/// A request that waits for other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::group) enum WaitingRequest {
    /// Waits for the end of the join phase.
    Join(RequestId<JoinGroupResponse<'static>>, /* API version */ i16),
    /// Waits for the assignment by the group leader.
    Sync(RequestId<SyncGroupResponse<'static>>),
}

impl Member {
    /// The client ID and host, for people.
    pub(in crate::group) fn name(&self) -> String {
        member_name(&self.client_id, &self.client_host)
    }

    /// Whether the member waits for the end of the join phase.
    pub(in crate::group) fn is_joining(&self) -> bool {
        matches!(self.waiting, Some(WaitingRequest::Join(..)))
    }

    /// See the invariant of [`Member`].
    pub(in crate::group) fn needs_session_timer(&self) -> bool {
        self.waiting.is_none() || self.is_new
    }

    /// The member's metadata for the protocol, if it supports the protocol.
    pub(in crate::group) fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols.iter().find(|(name, _)| &**name == protocol).map(|(_, metadata)| metadata)
    }

    /// The member's vote: its preferred protocol among the candidates.
    pub(in crate::group) fn vote(&self, is_candidate: impl Fn(&str) -> bool) -> Option<&Arc<str>> {
        self.protocols.iter().map(|(name, _)| name).find(|name| is_candidate(name))
    }

    /// Adds an error response to the waiting request, if any.
    pub(in crate::group) fn reject_waiting(&self, effects: &mut Effects, code: ErrorCode) {
        match self.waiting {
            Some(WaitingRequest::Join(id, _)) => {
                effects.respond(id, join::error_response(code, &self.id));
            }
            Some(WaitingRequest::Sync(id)) => effects.respond(id, sync::error_response(code)),
            None => {}
        }
    }
}

/// The member's part of a JoinGroup request.
#[derive(Clone, Debug)]
pub(in crate::group) struct JoinParameters {
    pub(in crate::group) protocol_type: Arc<str>,
    pub(in crate::group) protocols: Vec<(Arc<str>, Bytes)>,
    pub(in crate::group) rebalance_timeout: Duration,
    pub(in crate::group) session_timeout: Duration,
}
