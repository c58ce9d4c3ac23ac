//! Member of a classic group.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_protocol::messages::{JoinGroupResponse, SyncGroupResponse};
use chronik_types::ErrorCode;

use super::{Effects, InstanceId, MemberId, join, sync};
use crate::RequestId;

/// A member of a classic group.
///
/// **Invariant:** a member has a session timer unless it is waiting and not new. A waiting member is assumed
/// to be alive. A new member needs the timer, because a client that retries its first JoinGroup creates
/// another member.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Member {
    pub(super) id: MemberId,
    pub(super) instance: Option<InstanceId>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    pub(super) rebalance_timeout: Duration,
    pub(super) session_timeout: Duration,
    /// Protocol names and the member's metadata for each, in order of preference.
    pub(super) protocols: Vec<(Arc<str>, Bytes)>,
    /// The assignment by the group leader in this generation; empty before it.
    pub(super) assignment: Bytes,
    /// The waiting request of the member.
    pub(super) waiting: Option<WaitingRequest>,
    /// Whether the member has not received its first response.
    pub(super) is_new: bool,
}

/// A request that waits for other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitingRequest {
    /// Waits for the end of the join phase.
    Join(RequestId<JoinGroupResponse<'static>>, /* API version */ i16),
    /// Waits for the assignment by the group leader.
    Sync(RequestId<SyncGroupResponse<'static>>),
}

impl Member {
    /// The client ID and host, for people.
    pub(super) fn name(&self) -> String {
        format!("{} ({})", self.client_id, self.client_host.trim_start_matches('/'))
    }

    /// Whether the member waits for the end of the join phase.
    pub(super) fn is_joining(&self) -> bool {
        matches!(self.waiting, Some(WaitingRequest::Join(..)))
    }

    /// See the invariant of [`Member`].
    pub(super) fn needs_session_timer(&self) -> bool {
        self.waiting.is_none() || self.is_new
    }

    /// The member's metadata for the protocol, if it supports the protocol.
    pub(super) fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols.iter().find(|(name, _)| &**name == protocol).map(|(_, metadata)| metadata)
    }

    /// The member's vote: its preferred protocol among the candidates.
    pub(super) fn vote(&self, is_candidate: impl Fn(&str) -> bool) -> Option<&Arc<str>> {
        self.protocols.iter().map(|(name, _)| name).find(|name| is_candidate(name))
    }

    /// Adds an error response to the waiting request, if any.
    pub(super) fn reject_waiting(&self, effects: &mut Effects, code: ErrorCode) {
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
pub(super) struct JoinParameters {
    pub(super) protocol_type: Arc<str>,
    pub(super) protocols: Vec<(Arc<str>, Bytes)>,
    pub(super) rebalance_timeout: Duration,
    pub(super) session_timeout: Duration,
}
