//! ShareGroupHeartbeat API (key 76): joins, stays in and leaves a share group (KIP-932).

use std::borrow::Cow;

use super::HeartbeatAssignment;
use crate::codec::messages;

messages! {
    api ShareGroupHeartbeat: ShareGroupHeartbeatRequest<'a> => ShareGroupHeartbeatResponse<'r>;

    /// The epoch of a member, and what has changed since its last heartbeat; null if unchanged.
    struct ShareGroupHeartbeatRequest<'a> {
        group_id: Cow<'a, str>;
        member_id: Cow<'a, str>;
        member_epoch: i32;
        rack_id: Option<Cow<'a, str>>;
        subscribed_topic_names: Option<Vec<Cow<'a, str>>>;
    }

    /// The new epoch of the member, and its assignment if that has changed.
    struct ShareGroupHeartbeatResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        member_id: Option<Cow<'a, str>>;
        member_epoch: i32;
        heartbeat_interval_ms: i32;
        assignment: Option<HeartbeatAssignment>;
    }
}
