//! ConsumerGroupHeartbeat API (key 68): joins, stays in and leaves a consumer group (KIP-848).

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api ConsumerGroupHeartbeat: ConsumerGroupHeartbeatRequest<'a>
        => ConsumerGroupHeartbeatResponse<'r>;

    /// The epoch of a member, and what has changed since its last heartbeat; null if unchanged.
    struct ConsumerGroupHeartbeatRequest<'a> {
        group_id: Cow<'a, str>;
        member_id: Cow<'a, str>;
        member_epoch: i32;
        instance_id: Option<Cow<'a, str>>;
        rack_id: Option<Cow<'a, str>>;
        rebalance_timeout_ms: i32, default -1;
        subscribed_topic_names: Option<Vec<Cow<'a, str>>>;
        subscribed_topic_regex: Option<Cow<'a, str>>, 1+;
        server_assignor: Option<Cow<'a, str>>;
        topic_partitions: Option<Vec<HeartbeatTopicPartitions>>;
    }

    struct HeartbeatTopicPartitions {
        topic_id: Uuid;
        partitions: Vec<i32>;
    }

    /// The new epoch of the member, and its assignment if that has changed.
    struct ConsumerGroupHeartbeatResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        member_id: Option<Cow<'a, str>>;
        member_epoch: i32;
        heartbeat_interval_ms: i32;
        assignment: Option<HeartbeatAssignment>;
    }

    struct HeartbeatAssignment {
        topic_partitions: Vec<HeartbeatTopicPartitions>;
    }
}
