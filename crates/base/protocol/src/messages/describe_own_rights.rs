//! DescribeOwnRights API (private): which of some actions the client may perform.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeOwnRights: DescribeOwnRightsRequest<'a> => DescribeOwnRightsResponse<'r>;

    /// No right is needed. The answer does not depend on whether a resource exists.
    struct DescribeOwnRightsRequest<'a> {
        actions: Vec<RequestedAction<'a>>;
    }

    /// An operation on one resource, with the numbers of DescribeAcls.
    struct RequestedAction<'a> {
        operation: i8;
        resource_type: i8;
        resource_name: Cow<'a, str>;
    }

    /// One result for each action, in their order.
    struct DescribeOwnRightsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        results: Vec<OwnRight>;
    }

    struct OwnRight {
        is_allowed: bool;
    }
}

impl DescribeOwnRightsRequest<'_> {
    /// Limit of the actions in one request.
    pub const ACTIONS_MAX: usize = 1_000;
}
