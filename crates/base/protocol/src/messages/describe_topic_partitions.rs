//! DescribeTopicPartitions API (key 75): describes topics and their partitions, with pagination.
//!
//! The tagged fields from 10,000 on are extensions of Chronik. Kafka ignores them.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api DescribeTopicPartitions: DescribeTopicPartitionsRequest<'a>
        => DescribeTopicPartitionsResponse<'r>;

    /// The topics, and the cursor of the first partition to return.
    struct DescribeTopicPartitionsRequest<'a> {
        topics: Vec<DescribeTopicPartitionsTopicRequest<'a>>;
        response_partition_limit: i32, default 2000;
        cursor: Option<Cursor<'a>>;
        include_required_in_sync: bool, 0+ ignorable, tag 10000;
    }

    struct DescribeTopicPartitionsTopicRequest<'a> {
        name: Cow<'a, str>;
    }

    struct Cursor<'a> {
        topic_name: Cow<'a, str>;
        partition_index: i32;
    }

    /// The partitions of one page, and the cursor of the next page.
    struct DescribeTopicPartitionsResponse<'a> {
        throttle_time_ms: i32;
        topics: Vec<DescribeTopicPartitionsResponseTopic<'a>>;
        next_cursor: Option<Cursor<'a>>;
    }

    struct DescribeTopicPartitionsResponseTopic<'a> {
        error_code: i16;
        name: Option<Cow<'a, str>>, default Some("".into());
        topic_id: Uuid;
        is_internal: bool;
        partitions: Vec<DescribeTopicPartitionsResponsePartition>;
        topic_authorized_operations: i32, default -2147483648;
    }

    /// `required_in_sync` is the number of in-sync replicas that `acks=all` needs now; 0 unless it was requested.
    struct DescribeTopicPartitionsResponsePartition {
        error_code: i16;
        partition_index: i32;
        leader_id: i32;
        leader_epoch: i32, default -1;
        replica_nodes: Vec<i32>;
        isr_nodes: Vec<i32>;
        eligible_leader_replicas: Option<Vec<i32>>;
        last_known_elr: Option<Vec<i32>>;
        offline_replicas: Vec<i32>;
        required_in_sync: i32, 0+ ignorable, tag 10000;
    }
}
