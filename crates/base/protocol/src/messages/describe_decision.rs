//! DescribeDecision API (private): how the authorizer decides about an action of any user, and why.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeDecision: DescribeDecisionRequest<'a> => DescribeDecisionResponse<'r>;

    /// DESCRIBE on the cluster is needed. Names have no type. `user` is null for a client without a login, and counts
    /// as a member of `role`. Without a `host`, entries for certain addresses do not apply.
    struct DescribeDecisionRequest<'a> {
        user: Option<Cow<'a, str>>;
        groups: Vec<Cow<'a, str>>;
        role: Option<Cow<'a, str>>;
        host: Option<Cow<'a, str>>;
        operation: i8;
        resource_type: i8;
        resource_name: Cow<'a, str>;
    }

    /// `is_open` is `allow.everyone.if.no.acl.found`. `entries` are those of all principals that cover the resource.
    /// `path` has the memberships that lead from the user to the entry that decides.
    struct DescribeDecisionResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        is_allowed: bool;
        is_super_user: bool;
        is_open: bool;
        entries: Vec<CoveringEntry<'a>>;
        path: Vec<Cow<'a, str>>;
    }

    /// An entry for the type of the resource, with the numbers of DescribeAcls. At most one `decides`.
    struct CoveringEntry<'a> {
        pattern_type: i8;
        resource_name: Cow<'a, str>;
        principal: Cow<'a, str>;
        host: Cow<'a, str>;
        operation: i8;
        permission_type: i8;
        decides: bool;
    }
}
