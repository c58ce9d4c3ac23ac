//! EraseRows API (private): rewrites the files of a table without some rows. Needs READ and DELETE on the topic.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api EraseRows: EraseRowsRequest<'a> => EraseRowsResponse<'r>;

    /// Erases the rows that meet all `conditions`, in some of the data files that follow the one named `after`.
    struct EraseRowsRequest<'a> {
        name: Cow<'a, str>;
        conditions: Vec<RowCondition<'a>>;
        validate_only: bool;
        after: Cow<'a, str>;
    }

    /// The value of a column, or that of the key if `column` is null.
    struct RowCondition<'a> {
        column: Option<Cow<'a, str>>;
        value: Cow<'a, str>;
    }

    /// The result for these files. The erasure continues after the data file `last`, unless that is null.
    /// `possible_rows` do not match, but have the values in columns of unparsed text. The snapshots with the erased rows
    /// end within `history_ms`.
    struct EraseRowsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        searched_files: i64;
        matching_files: i64;
        rows: i64;
        possible_rows: i64;
        last_offsets: Vec<ErasedOffset>;
        history_ms: i64;
        last: Option<Cow<'a, str>>;
    }

    /// The highest offset of the matching rows of one partition.
    struct ErasedOffset {
        partition: i32;
        offset: i64;
    }
}

impl EraseRowsRequest<'_> {
    /// The limit of `conditions`.
    pub const CONDITIONS_MAX: usize = 16;
}
