//! AlterTable API (private): waits for a table, or drops it.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AlterTable: AlterTableRequest<'a> => AlterTableResponse<'r>;

    /// One action on the table of a topic.
    struct AlterTableRequest<'a> {
        action: i8;
        name: Cow<'a, str>;
        timeout_ms: i32;
        validate_only: bool;
    }

    /// The result.
    struct AlterTableResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}

impl AlterTableRequest<'_> {
    /// Waits until the table has all records below the present last stable offsets. Needs READ on the topic.
    pub const SYNC: i8 = 1;
    /// Removes a table that is paused or has no topic. Needs DELETE on the topic.
    pub const DROP: i8 = 2;
}
