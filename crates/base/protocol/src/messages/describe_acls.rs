//! DescribeAcls API (key 29): lists access control entries.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeAcls: DescribeAclsRequest<'a> => DescribeAclsResponse<'r>;

    /// The filter.
    struct DescribeAclsRequest<'a> {
        resource_type_filter: i8;
        resource_name_filter: Option<Cow<'a, str>>, default Some("".into());
        pattern_type_filter: i8, default 3;
        principal_filter: Option<Cow<'a, str>>, default Some("".into());
        host_filter: Option<Cow<'a, str>>, default Some("".into());
        operation: i8;
        permission_type: i8;
    }

    /// The matching entries, by resource.
    struct DescribeAclsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        resources: Vec<DescribeAclsResource<'a>>;
    }

    struct DescribeAclsResource<'a> {
        resource_type: i8;
        resource_name: Cow<'a, str>;
        pattern_type: i8, default 3;
        acls: Vec<AclDescription<'a>>;
    }

    struct AclDescription<'a> {
        principal: Cow<'a, str>;
        host: Cow<'a, str>;
        operation: i8;
        permission_type: i8;
    }
}
