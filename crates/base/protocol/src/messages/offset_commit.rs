//! OffsetCommit API (key 8): commits offsets of a group.
//!
//! The tag 10000 is not part of Kafka's protocol. With it, Chronik's tools mark a seek by an operator for the audit log.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api OffsetCommit: OffsetCommitRequest<'a> => OffsetCommitResponse<'r>;

    /// The offsets to commit.
    struct OffsetCommitRequest<'a> {
        group_id: Cow<'a, str>;
        generation_id_or_member_epoch: i32, default -1;
        member_id: Cow<'a, str>;
        group_instance_id: Option<Cow<'a, str>>, 7+;
        retention_time_ms: i64, 2-4 ignorable, default -1;
        topics: Vec<OffsetCommitRequestTopic<'a>>;
        is_seek: bool, 8+ ignorable, tag 10000;
    }

    struct OffsetCommitRequestTopic<'a> {
        name: Cow<'a, str>, 2-9 ignorable;
        topic_id: Uuid, 10+ ignorable;
        partitions: Vec<OffsetCommitRequestPartition<'a>>;
    }

    struct OffsetCommitRequestPartition<'a> {
        partition_index: i32;
        committed_offset: i64;
        committed_leader_epoch: i32, 6+ ignorable, default -1;
        committed_metadata: Option<Cow<'a, str>>, default Some("".into());
    }

    /// The error code of each partition.
    struct OffsetCommitResponse<'a> {
        throttle_time_ms: i32, 3+ ignorable;
        topics: Vec<OffsetCommitResponseTopic<'a>>;
    }

    struct OffsetCommitResponseTopic<'a> {
        name: Cow<'a, str>, 2-9 ignorable;
        topic_id: Uuid, 10+ ignorable;
        partitions: Vec<OffsetCommitResponsePartition>;
    }

    struct OffsetCommitResponsePartition {
        partition_index: i32;
        error_code: i16;
    }
}
