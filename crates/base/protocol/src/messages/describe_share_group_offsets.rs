//! DescribeShareGroupOffsets API (key 90): returns the start offsets and the lag of share groups.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api DescribeShareGroupOffsets: DescribeShareGroupOffsetsRequest<'a>
        => DescribeShareGroupOffsetsResponse<'r>;

    /// The groups and partitions; null for all partitions.
    struct DescribeShareGroupOffsetsRequest<'a> {
        groups: Vec<DescribeShareGroupOffsetsRequestGroup<'a>>;
    }

    struct DescribeShareGroupOffsetsRequestGroup<'a> {
        group_id: Cow<'a, str>;
        topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic<'a>>>, default Some(Vec::new());
    }

    struct DescribeShareGroupOffsetsRequestTopic<'a> {
        topic_name: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    /// The start offset and the lag of each partition; -1 if unknown.
    struct DescribeShareGroupOffsetsResponse<'a> {
        throttle_time_ms: i32;
        groups: Vec<DescribeShareGroupOffsetsResponseGroup<'a>>;
    }

    struct DescribeShareGroupOffsetsResponseGroup<'a> {
        group_id: Cow<'a, str>;
        topics: Vec<DescribeShareGroupOffsetsResponseTopic<'a>>;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }

    struct DescribeShareGroupOffsetsResponseTopic<'a> {
        topic_name: Cow<'a, str>;
        topic_id: Uuid;
        partitions: Vec<DescribeShareGroupOffsetsResponsePartition<'a>>;
    }

    struct DescribeShareGroupOffsetsResponsePartition<'a> {
        partition_index: i32;
        start_offset: i64;
        leader_epoch: i32;
        lag: i64, 1+ ignorable, default -1;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}
