//! CreateAcls API (key 30): creates access control entries.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api CreateAcls: CreateAclsRequest<'a> => CreateAclsResponse<'r>;

    /// The entries.
    struct CreateAclsRequest<'a> {
        creations: Vec<AclCreation<'a>>;
    }

    struct AclCreation<'a> {
        resource_type: i8;
        resource_name: Cow<'a, str>;
        resource_pattern_type: i8, default 3;
        principal: Cow<'a, str>;
        host: Cow<'a, str>;
        operation: i8;
        permission_type: i8;
    }

    /// The result for each entry, in order.
    struct CreateAclsResponse<'a> {
        throttle_time_ms: i32;
        results: Vec<AclCreationResult<'a>>;
    }

    struct AclCreationResult<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
