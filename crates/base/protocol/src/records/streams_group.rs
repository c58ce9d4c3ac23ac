//! Values of the records of streams groups (KIP-1071).

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    record StreamsGroupMetadataValue<'a>, 0-0, Some(0);

    /// The group epoch, and the hash of the subscribed topics.
    struct StreamsGroupMetadataValue<'a> {
        epoch: i32;
        metadata_hash: i64;
        validated_topology_epoch: i32, tag 0, default -1;
        last_assignment_configs: Option<Vec<RecordKeyValue<'a>>>, tag 1, default Some(Vec::new());
        stored_description_topology_epoch: i32, tag 2, default -1;
        failed_description_topology_epoch: i32, tag 3, default -1;
    }

    struct RecordKeyValue<'a> {
        key: Cow<'a, str>;
        value: Cow<'a, str>;
    }
}

messages! {
    record StreamsGroupMemberMetadataValue<'a>, 0-0, Some(0);

    /// What a member has reported in its heartbeats.
    struct StreamsGroupMemberMetadataValue<'a> {
        instance_id: Option<Cow<'a, str>>, default Some("".into());
        rack_id: Option<Cow<'a, str>>, default Some("".into());
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        rebalance_timeout_ms: i32, default -1;
        topology_epoch: i32;
        process_id: Cow<'a, str>;
        user_endpoint: Option<MemberEndpoint<'a>>;
        client_tags: Vec<RecordKeyValue<'a>>;
    }

    struct MemberEndpoint<'a> {
        host: Cow<'a, str>;
        port: u16;
    }
}

messages! {
    record StreamsGroupTargetAssignmentMetadataValue, 0-0, Some(0);

    /// The epoch and the time of the target assignment.
    struct StreamsGroupTargetAssignmentMetadataValue {
        assignment_epoch: i32;
        assignment_timestamp: i64, tag 0;
    }
}

messages! {
    record StreamsGroupTargetAssignmentMemberValue<'a>, 0-0, Some(0);

    /// The tasks that a member is to get.
    struct StreamsGroupTargetAssignmentMemberValue<'a> {
        active_tasks: Vec<TargetTaskIds<'a>>;
        standby_tasks: Vec<TargetTaskIds<'a>>;
        warmup_tasks: Vec<TargetTaskIds<'a>>;
    }

    struct TargetTaskIds<'a> {
        subtopology_id: Cow<'a, str>;
        partitions: Vec<i32>;
    }
}

messages! {
    record StreamsGroupCurrentMemberAssignmentValue<'a>, 0-0, Some(0);

    /// The epoch of a member, and the tasks that it owns.
    struct StreamsGroupCurrentMemberAssignmentValue<'a> {
        member_epoch: i32;
        previous_member_epoch: i32;
        state: i8;
        active_tasks: Vec<AssignedTaskIds<'a>>;
        standby_tasks: Vec<AssignedTaskIds<'a>>;
        warmup_tasks: Vec<AssignedTaskIds<'a>>;
        active_tasks_pending_revocation: Vec<AssignedTaskIds<'a>>;
        standby_tasks_pending_revocation: Vec<AssignedTaskIds<'a>>;
        warmup_tasks_pending_revocation: Vec<AssignedTaskIds<'a>>;
    }

    struct AssignedTaskIds<'a> {
        subtopology_id: Cow<'a, str>;
        partitions: Vec<i32>;
        assignment_epochs: Option<Vec<i32>>, tag 0, default Some(Vec::new());
    }
}

messages! {
    record StreamsGroupTopologyValue<'a>, 0-0, Some(0);

    /// The topology of the application.
    struct StreamsGroupTopologyValue<'a> {
        epoch: i32;
        subtopologies: Vec<TopologySubtopology<'a>>;
    }

    struct TopologySubtopology<'a> {
        subtopology_id: Cow<'a, str>;
        source_topics: Vec<Cow<'a, str>>;
        source_topic_regex: Vec<Cow<'a, str>>;
        state_changelog_topics: Vec<TopologyTopicInfo<'a>>;
        repartition_sink_topics: Vec<Cow<'a, str>>;
        repartition_source_topics: Vec<TopologyTopicInfo<'a>>;
        copartition_groups: Vec<TopologyCopartitionGroup>;
    }

    struct TopologyTopicInfo<'a> {
        name: Cow<'a, str>;
        partitions: i32;
        replication_factor: i16;
        topic_configs: Vec<RecordKeyValue<'a>>;
    }

    struct TopologyCopartitionGroup {
        source_topics: Vec<i16>;
        source_topic_regex: Vec<i16>;
        repartition_source_topics: Vec<i16>;
    }
}
