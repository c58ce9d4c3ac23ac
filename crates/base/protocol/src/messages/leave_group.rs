//! LeaveGroup API (key 13): removes members from a classic group.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api LeaveGroup: LeaveGroupRequest<'a> => LeaveGroupResponse<'r>;

    /// The members to remove.
    struct LeaveGroupRequest<'a> {
        group_id: Cow<'a, str>;
        member_id: Cow<'a, str>, 0-2;
        members: Vec<MemberIdentity<'a>>, 3+;
    }

    struct MemberIdentity<'a> {
        member_id: Cow<'a, str>, 3+;
        group_instance_id: Option<Cow<'a, str>>, 3+;
        reason: Option<Cow<'a, str>>, 5+ ignorable;
    }

    /// The error code of each member.
    struct LeaveGroupResponse<'a> {
        throttle_time_ms: i32, 1+ ignorable;
        error_code: i16;
        members: Vec<MemberResponse<'a>>, 3+;
    }

    struct MemberResponse<'a> {
        member_id: Cow<'a, str>, 3+;
        group_instance_id: Option<Cow<'a, str>>, 3+, default Some("".into());
        error_code: i16, 3+;
    }
}
