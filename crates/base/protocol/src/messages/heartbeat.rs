//! Heartbeat API (key 12): keeps the session of a classic group member alive.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api Heartbeat: HeartbeatRequest<'a> => HeartbeatResponse;

    /// The member and its generation.
    struct HeartbeatRequest<'a> {
        group_id: Cow<'a, str>;
        generation_id: i32;
        member_id: Cow<'a, str>;
        group_instance_id: Option<Cow<'a, str>>, 3+;
    }

    /// An error code if the member must rejoin.
    struct HeartbeatResponse {
        throttle_time_ms: i32, 1+ ignorable;
        error_code: i16;
    }
}
