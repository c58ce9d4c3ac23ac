//! DescribeRoles API (private): the roles of the cluster, and the groups and roles of the client.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeRoles: DescribeRolesRequest<'a> => DescribeRolesResponse<'r>;

    /// With `only_own`, the response has no `roles`, and no right is needed. Otherwise DESCRIBE on the cluster is.
    /// With `copied_by`, it has only the roles and members that the mirror of this name has copied.
    struct DescribeRolesRequest<'a> {
        only_own: bool;
        copied_by: Option<Cow<'a, str>>;
    }

    /// `is_enabled` says whether the cluster has the level of roles. `groups_claims` are the claims from which the
    /// listeners of this broker read groups. `principal`, `groups` and `own_roles` are those of the client.
    struct DescribeRolesResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        is_enabled: bool;
        groups_claims: Vec<Cow<'a, str>>;
        principal: Cow<'a, str>;
        groups: Vec<Cow<'a, str>>;
        own_roles: Vec<Cow<'a, str>>;
        roles: Vec<DescribedRole<'a>>;
    }

    /// A role with its members, each with its type.
    struct DescribedRole<'a> {
        name: Cow<'a, str>;
        members: Vec<Cow<'a, str>>;
    }
}
