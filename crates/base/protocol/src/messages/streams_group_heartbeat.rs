//! StreamsGroupHeartbeat API (key 88): joins, stays in and leaves a streams group (KIP-1071).

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api StreamsGroupHeartbeat: StreamsGroupHeartbeatRequest<'a>
        => StreamsGroupHeartbeatResponse<'r>;

    /// The epoch of a member, and what has changed since its last heartbeat; null if unchanged.
    struct StreamsGroupHeartbeatRequest<'a> {
        group_id: Cow<'a, str>;
        member_id: Cow<'a, str>;
        member_epoch: i32;
        endpoint_information_epoch: i32;
        instance_id: Option<Cow<'a, str>>;
        rack_id: Option<Cow<'a, str>>;
        rebalance_timeout_ms: i32, default -1;
        topology: Option<StreamsGroupHeartbeatTopology<'a>>;
        active_tasks: Option<Vec<TaskIds<'a>>>;
        standby_tasks: Option<Vec<TaskIds<'a>>>;
        warmup_tasks: Option<Vec<TaskIds<'a>>>;
        process_id: Option<Cow<'a, str>>;
        user_endpoint: Option<StreamsEndpoint<'a>>;
        client_tags: Option<Vec<StreamsKeyValue<'a>>>;
        task_offsets: Option<Vec<TaskOffset<'a>>>;
        task_end_offsets: Option<Vec<TaskOffset<'a>>>;
        shutdown_application: bool;
    }

    struct StreamsGroupHeartbeatTopology<'a> {
        epoch: i32;
        subtopologies: Vec<StreamsGroupHeartbeatSubtopology<'a>>;
    }

    struct StreamsGroupHeartbeatSubtopology<'a> {
        subtopology_id: Cow<'a, str>;
        source_topics: Vec<Cow<'a, str>>;
        source_topic_regex: Vec<Cow<'a, str>>;
        state_changelog_topics: Vec<StreamsTopicInfo<'a>>;
        repartition_sink_topics: Vec<Cow<'a, str>>;
        repartition_source_topics: Vec<StreamsTopicInfo<'a>>;
        copartition_groups: Vec<CopartitionGroup>;
    }

    struct StreamsTopicInfo<'a> {
        name: Cow<'a, str>;
        partitions: i32;
        replication_factor: i16;
        topic_configs: Vec<StreamsKeyValue<'a>>;
    }

    struct StreamsKeyValue<'a> {
        key: Cow<'a, str>;
        value: Cow<'a, str>;
    }

    struct CopartitionGroup {
        source_topics: Vec<i16>;
        source_topic_regex: Vec<i16>;
        repartition_source_topics: Vec<i16>;
    }

    struct TaskIds<'a> {
        subtopology_id: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    struct StreamsEndpoint<'a> {
        host: Cow<'a, str>;
        port: u16;
    }

    struct TaskOffset<'a> {
        subtopology_id: Cow<'a, str>;
        partition: i32;
        offset: i64;
    }

    /// The new epoch of the member, the status of the group, and the tasks if they have changed.
    struct StreamsGroupHeartbeatResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        member_id: Cow<'a, str>;
        member_epoch: i32;
        heartbeat_interval_ms: i32;
        acceptable_recovery_lag_legacy: i32, 0-0;
        task_offset_interval_ms: i32;
        acceptable_recovery_lag: i64, 1+ ignorable, default -1;
        status: Option<Vec<StreamsStatus<'a>>>, default Some(Vec::new());
        active_tasks: Option<Vec<TaskIds<'a>>>;
        standby_tasks: Option<Vec<TaskIds<'a>>>;
        warmup_tasks: Option<Vec<TaskIds<'a>>>;
        topology_description_required: bool, 1+;
        endpoint_information_epoch: i32;
        partitions_by_user_endpoint: Option<Vec<EndpointToPartitions<'a>>>;
    }

    struct StreamsStatus<'a> {
        status_code: i8;
        status_detail: Cow<'a, str>;
    }

    struct EndpointToPartitions<'a> {
        user_endpoint: StreamsEndpoint<'a>;
        active_partitions: Vec<StreamsTopicPartition<'a>>;
        standby_partitions: Vec<StreamsTopicPartition<'a>>;
    }

    struct StreamsTopicPartition<'a> {
        topic: Cow<'a, str>;
        partitions: Vec<i32>;
    }
}
