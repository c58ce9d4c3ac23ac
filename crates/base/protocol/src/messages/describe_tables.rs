//! DescribeTables API (private): the tables whose topics the client may describe.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeTables: DescribeTablesRequest<'a> => DescribeTablesResponse<'r>;

    /// One table with its columns, or all without them if the name is null. `first_rows` asks for that many rows
    /// of the one table, and needs the right to read its topic.
    struct DescribeTablesRequest<'a> {
        name: Option<Cow<'a, str>>;
        first_rows: i32, tag 0;
    }

    /// The catalog of this broker; its URL is empty without an admin listener.
    struct DescribeTablesResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        catalog_url: Cow<'a, str>;
        needs_login: bool;
        is_direct: bool;
        tables: Vec<DescribedTable<'a>>;
        first_rows: Vec<DescribedRow<'a>>, tag 0;
    }

    /// The cells of a row that are not null.
    struct DescribedRow<'a> {
        cells: Vec<DescribedCell<'a>>;
    }

    /// A value as text, which can be shortened.
    struct DescribedCell<'a> {
        column: Cow<'a, str>;
        text: Cow<'a, str>;
    }

    /// The state is `running`, `paused` or `no-topic`. Unknown numbers are -1. `lag` counts offsets, and `lost_offsets` those
    /// that were deleted before they were read. `cause` is the reason why the last round has failed. The columns are null
    /// unless the client may read the topic.
    struct DescribedTable<'a> {
        name: Cow<'a, str>;
        mode: Cow<'a, str>;
        state: Cow<'a, str>;
        writer: i32, default -1;
        lag: i64, default -1;
        rows: i64;
        error_rows: i64;
        lost_offsets: i64;
        divergences: i64;
        files: i64;
        bytes: i64;
        committed_ms: i64, default -1;
        cause: Option<Cow<'a, str>>;
        columns: Option<Vec<DescribedColumn<'a>>>;
    }

    /// A column of the top level, with its Iceberg type.
    struct DescribedColumn<'a> {
        name: Cow<'a, str>;
        column_type: Cow<'a, str>;
    }
}
