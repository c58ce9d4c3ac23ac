//! DeleteGroups API (key 42): deletes empty groups.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DeleteGroups: DeleteGroupsRequest<'a> => DeleteGroupsResponse<'r>;

    /// The groups to delete.
    struct DeleteGroupsRequest<'a> {
        groups_names: Vec<Cow<'a, str>>;
    }

    /// The error code of each group.
    struct DeleteGroupsResponse<'a> {
        throttle_time_ms: i32;
        results: Vec<DeletableGroupResult<'a>>;
    }

    struct DeletableGroupResult<'a> {
        group_id: Cow<'a, str>;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, 3+ ignorable;
    }
}
