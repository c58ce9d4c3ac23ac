//! ShareGroupDescribe API (key 77): describes share groups.

use std::borrow::Cow;

use super::DescribedAssignment;
use crate::codec::messages;

messages! {
    api ShareGroupDescribe: ShareGroupDescribeRequest<'a> => ShareGroupDescribeResponse<'r>;

    /// The groups to describe.
    struct ShareGroupDescribeRequest<'a> {
        group_ids: Vec<Cow<'a, str>>;
        include_authorized_operations: bool;
    }

    /// The epochs and the members of each group.
    struct ShareGroupDescribeResponse<'a> {
        throttle_time_ms: i32;
        groups: Vec<ShareGroupDescribedGroup<'a>>;
    }

    struct ShareGroupDescribedGroup<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        group_id: Cow<'a, str>;
        group_state: Cow<'a, str>;
        group_epoch: i32;
        assignment_epoch: i32;
        assignor_name: Cow<'a, str>;
        members: Vec<ShareGroupDescribeMember<'a>>;
        authorized_operations: i32, default -2147483648;
    }

    struct ShareGroupDescribeMember<'a> {
        member_id: Cow<'a, str>;
        rack_id: Option<Cow<'a, str>>;
        member_epoch: i32;
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        subscribed_topic_names: Vec<Cow<'a, str>>;
        assignment: DescribedAssignment<'a>;
    }
}
