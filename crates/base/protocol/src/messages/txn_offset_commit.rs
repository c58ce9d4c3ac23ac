//! TxnOffsetCommit API (key 28): commits offsets of a group in a transaction.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api TxnOffsetCommit: TxnOffsetCommitRequest<'a> => TxnOffsetCommitResponse<'r>;

    /// The transaction, the member and its offsets.
    struct TxnOffsetCommitRequest<'a> {
        transactional_id: Cow<'a, str>;
        group_id: Cow<'a, str>;
        producer_id: i64;
        producer_epoch: i16;
        generation_id: i32, 3+, default -1;
        member_id: Cow<'a, str>, 3+;
        group_instance_id: Option<Cow<'a, str>>, 3+;
        topics: Vec<TxnOffsetCommitRequestTopic<'a>>;
    }

    struct TxnOffsetCommitRequestTopic<'a> {
        name: Cow<'a, str>, 0-5 ignorable;
        topic_id: Uuid, 6+ ignorable;
        partitions: Vec<TxnOffsetCommitRequestPartition<'a>>;
    }

    struct TxnOffsetCommitRequestPartition<'a> {
        partition_index: i32;
        committed_offset: i64;
        committed_leader_epoch: i32, 2+ ignorable, default -1;
        committed_metadata: Option<Cow<'a, str>>, default Some("".into());
    }

    /// The error code of each partition.
    struct TxnOffsetCommitResponse<'a> {
        throttle_time_ms: i32;
        topics: Vec<TxnOffsetCommitResponseTopic<'a>>;
    }

    struct TxnOffsetCommitResponseTopic<'a> {
        name: Cow<'a, str>, 0-5 ignorable;
        topic_id: Uuid, 6+ ignorable;
        partitions: Vec<TxnOffsetCommitResponsePartition>;
    }

    struct TxnOffsetCommitResponsePartition {
        partition_index: i32;
        error_code: i16;
    }
}
