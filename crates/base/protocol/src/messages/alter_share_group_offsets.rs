//! AlterShareGroupOffsets API (key 91): sets the start offsets of an empty share group.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api AlterShareGroupOffsets: AlterShareGroupOffsetsRequest<'a>
        => AlterShareGroupOffsetsResponse<'r>;

    /// The new start offsets.
    struct AlterShareGroupOffsetsRequest<'a> {
        group_id: Cow<'a, str>;
        topics: Vec<AlterShareGroupOffsetsRequestTopic<'a>>;
    }

    struct AlterShareGroupOffsetsRequestTopic<'a> {
        topic_name: Cow<'a, str>;
        partitions: Vec<AlterShareGroupOffsetsRequestPartition>;
    }

    struct AlterShareGroupOffsetsRequestPartition {
        partition_index: i32;
        start_offset: i64;
    }

    /// The result for each partition.
    struct AlterShareGroupOffsetsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        responses: Vec<AlterShareGroupOffsetsResponseTopic<'a>>;
    }

    struct AlterShareGroupOffsetsResponseTopic<'a> {
        topic_name: Cow<'a, str>;
        topic_id: Uuid;
        partitions: Vec<AlterShareGroupOffsetsResponsePartition<'a>>;
    }

    struct AlterShareGroupOffsetsResponsePartition<'a> {
        partition_index: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}
