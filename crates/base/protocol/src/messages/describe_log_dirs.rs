//! DescribeLogDirs API (key 35): describes the log directories of a broker.

use std::borrow::Cow;

use crate::codec::messages;

/// Values of `damage_action`, a tagged field that Kafka does not have. All but 0 request `checks`.
impl DescribeLogDirsRequest<'_> {
    /// Changes nothing.
    pub const REPORT: i8 = 1;
    /// Starts to check all segments, and to repair them.
    pub const VERIFY: i8 = 2;
    /// Gives up the records from `skip_from` to `skip_end` that no replica has.
    pub const SKIP: i8 = 3;
    /// Checks the segments with known damage again, and starts their repair.
    pub const REPAIR: i8 = 4;
}

messages! {
    api DescribeLogDirs: DescribeLogDirsRequest<'a> => DescribeLogDirsResponse<'r>;

    /// The partitions to describe; null for all.
    struct DescribeLogDirsRequest<'a> {
        topics: Option<Vec<DescribableLogDirTopic<'a>>>, default Some(Vec::new());
        damage_action: i8, 2+ ignorable, tag 10000;
        skip_from: i64, 2+ ignorable, tag 10001;
        skip_end: i64, 2+ ignorable, tag 10002;
    }

    struct DescribableLogDirTopic<'a> {
        topic: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    /// The log directories and the sizes of their partitions.
    struct DescribeLogDirsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16, 3+ ignorable;
        results: Vec<DescribeLogDirsResult<'a>>;
        has_checks: bool, 2+ ignorable, tag 10000;
        checks: Vec<DescribeLogDirsCheck<'a>>, 2+ ignorable, tag 10001;
    }

    /// The state of the check and the repair of a replica.
    struct DescribeLogDirsCheck<'a> {
        topic: Cow<'a, str>;
        partition_index: i32;
        is_running: bool;
        checked_bytes: i64;
        repaired_records: i64;
        skipped_records: i64;
        damage: Vec<DescribeLogDirsDamage<'a>>;
        unproven_transactions: Vec<DescribeLogDirsTransaction>, 2+ ignorable, tag 0;
        skip_error: Cow<'a, str>, 2+ ignorable, tag 1;
        repaired_journals: Cow<'a, str>, 2+ ignorable, tag 2;
        damaged_journals: Cow<'a, str>, 2+ ignorable, tag 3;
    }

    /// A transaction whose marker can be among the skipped offsets, which begin at `end_offset`.
    struct DescribeLogDirsTransaction {
        producer_id: i64;
        first_offset: i64;
        end_offset: i64;
    }

    /// Offsets that are not repaired; both are -1 if they are unknown.
    struct DescribeLogDirsDamage<'a> {
        file: Cow<'a, str>;
        first_offset: i64;
        end_offset: i64;
        is_lost: bool;
        reason: Cow<'a, str>;
    }

    struct DescribeLogDirsResult<'a> {
        error_code: i16;
        log_dir: Cow<'a, str>;
        topics: Vec<DescribeLogDirsTopic<'a>>;
        total_bytes: i64, 4+ ignorable, default -1;
        usable_bytes: i64, 4+ ignorable, default -1;
        is_cordoned: bool, 5+ ignorable;
    }

    struct DescribeLogDirsTopic<'a> {
        name: Cow<'a, str>;
        partitions: Vec<DescribeLogDirsPartition>;
    }

    struct DescribeLogDirsPartition {
        partition_index: i32;
        partition_size: i64;
        offset_lag: i64;
        is_future_key: bool;
    }
}
