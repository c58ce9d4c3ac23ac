//! AlterRole API (private): creates or deletes a role, and changes its members.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AlterRole: AlterRoleRequest<'a> => AlterRoleResponse<'r>;

    /// One change, which succeeds or fails as a whole. Members have their type, and the name has none. Needs ALTER on
    /// the cluster.
    struct AlterRoleRequest<'a> {
        action: i8;
        name: Cow<'a, str>;
        add: Vec<Cow<'a, str>>;
        remove: Vec<Cow<'a, str>>;
    }

    /// The result.
    struct AlterRoleResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}

impl AlterRoleRequest<'_> {
    /// Creates the role unless it exists, and changes its members.
    pub const CREATE: i8 = 1;
    /// Changes the members of an existing role.
    pub const UPDATE: i8 = 2;
    /// Deletes the role with its members. The entries that name it stay.
    pub const DELETE: i8 = 3;
}
