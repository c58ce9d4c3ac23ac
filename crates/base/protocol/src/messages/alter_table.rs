//! AlterTable API (private): waits for a table, drops it, or checks and gives up its files.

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
        is_deep: bool;
        after: Cow<'a, str>;
        data_files: Vec<Cow<'a, str>>;
    }

    /// The result. A verification continues after the data file `last`, unless that is null.
    struct AlterTableResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        files: i64;
        bytes: i64;
        faults: Vec<TableFault<'a>>;
        last: Option<Cow<'a, str>>;
    }

    /// Rows that readers cannot get: those of a data file, or all if that is null, because the metadata is damaged.
    struct TableFault<'a> {
        data_file: Option<Cow<'a, str>>;
        rows: i64;
        text: Cow<'a, str>;
    }
}

impl AlterTableRequest<'_> {
    /// Waits until the table has all records below the present last stable offsets. Needs READ on the topic.
    pub const SYNC: i8 = 1;
    /// Removes a table that is paused or has no topic. Needs DELETE on the topic.
    pub const DROP: i8 = 2;
    /// Checks the metadata, and some data files with names `after` this one: their sizes, and with `is_deep` their bytes. Needs
    /// READ or DELETE on the topic.
    pub const VERIFY: i8 = 3;
    /// Removes those `data_files` that have a fault, and returns these faults. Needs DELETE on the topic.
    pub const GIVE_UP: i8 = 4;
    /// Removes a running table, so that a new one reads the topic from its start. Needs DELETE on the topic.
    pub const REBUILD: i8 = 5;
}
