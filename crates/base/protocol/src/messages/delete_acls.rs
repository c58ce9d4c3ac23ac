//! DeleteAcls API (key 31): deletes access control entries.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DeleteAcls: DeleteAclsRequest<'a> => DeleteAclsResponse<'r>;

    /// The filters.
    struct DeleteAclsRequest<'a> {
        filters: Vec<DeleteAclsFilter<'a>>;
    }

    struct DeleteAclsFilter<'a> {
        resource_type_filter: i8;
        resource_name_filter: Option<Cow<'a, str>>, default Some("".into());
        pattern_type_filter: i8, default 3;
        principal_filter: Option<Cow<'a, str>>, default Some("".into());
        host_filter: Option<Cow<'a, str>>, default Some("".into());
        operation: i8;
        permission_type: i8;
    }

    /// The deleted entries of each filter, in order.
    struct DeleteAclsResponse<'a> {
        throttle_time_ms: i32;
        filter_results: Vec<DeleteAclsFilterResult<'a>>;
    }

    struct DeleteAclsFilterResult<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        matching_acls: Vec<DeleteAclsMatchingAcl<'a>>;
    }

    struct DeleteAclsMatchingAcl<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        resource_type: i8;
        resource_name: Cow<'a, str>;
        pattern_type: i8, default 3;
        principal: Cow<'a, str>;
        host: Cow<'a, str>;
        operation: i8;
        permission_type: i8;
    }
}
