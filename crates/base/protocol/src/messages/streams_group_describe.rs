//! StreamsGroupDescribe API (key 89): describes streams groups.

use std::borrow::Cow;

use super::{StreamsEndpoint, StreamsKeyValue, StreamsTopicInfo, TaskIds, TaskOffset};
use crate::codec::messages;

messages! {
    api StreamsGroupDescribe: StreamsGroupDescribeRequest<'a> => StreamsGroupDescribeResponse<'r>;

    /// The groups to describe.
    struct StreamsGroupDescribeRequest<'a> {
        group_ids: Vec<Cow<'a, str>>;
        include_authorized_operations: bool;
        include_topology_description: bool, 1+;
    }

    /// The topology and the members of each group.
    struct StreamsGroupDescribeResponse<'a> {
        throttle_time_ms: i32;
        groups: Vec<StreamsGroupDescribedGroup<'a>>;
    }

    struct StreamsGroupDescribedGroup<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        group_id: Cow<'a, str>;
        group_state: Cow<'a, str>;
        group_epoch: i32;
        assignment_epoch: i32;
        topology: Option<StreamsGroupDescribeTopology<'a>>;
        members: Vec<StreamsGroupDescribeMember<'a>>;
        authorized_operations: i32, default -2147483648;
        topology_description: Option<TopologyDescription<'a>>, 1+;
        topology_description_status: i8, 1+;
        assignor_name: Option<Cow<'a, str>>, 1+ ignorable;
    }

    struct StreamsGroupDescribeTopology<'a> {
        epoch: i32;
        subtopologies: Option<Vec<StreamsGroupDescribeSubtopology<'a>>>;
    }

    struct StreamsGroupDescribeSubtopology<'a> {
        subtopology_id: Cow<'a, str>;
        source_topics: Vec<Cow<'a, str>>;
        repartition_sink_topics: Vec<Cow<'a, str>>;
        state_changelog_topics: Vec<StreamsTopicInfo<'a>>;
        repartition_source_topics: Vec<StreamsTopicInfo<'a>>;
    }

    struct StreamsGroupDescribeMember<'a> {
        member_id: Cow<'a, str>;
        member_epoch: i32;
        instance_id: Option<Cow<'a, str>>;
        rack_id: Option<Cow<'a, str>>;
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        topology_epoch: i32;
        process_id: Cow<'a, str>;
        user_endpoint: Option<StreamsEndpoint<'a>>;
        client_tags: Vec<StreamsKeyValue<'a>>;
        task_offsets: Vec<TaskOffset<'a>>;
        task_end_offsets: Vec<TaskOffset<'a>>;
        assignment: StreamsGroupDescribeAssignment<'a>;
        target_assignment: StreamsGroupDescribeAssignment<'a>;
        is_classic: bool;
    }

    struct StreamsGroupDescribeAssignment<'a> {
        active_tasks: Vec<TaskIds<'a>>;
        standby_tasks: Vec<TaskIds<'a>>;
        warmup_tasks: Vec<TaskIds<'a>>;
    }

    struct TopologyDescription<'a> {
        subtopologies: Vec<TopologyDescriptionSubtopology<'a>>;
        global_stores: Vec<TopologyDescriptionGlobalStore<'a>>;
    }

    struct TopologyDescriptionSubtopology<'a> {
        subtopology_id: Cow<'a, str>;
        nodes: Vec<TopologyDescriptionNode<'a>>;
    }

    struct TopologyDescriptionNode<'a> {
        name: Cow<'a, str>;
        node_type: i8;
        source_topics: Vec<Cow<'a, str>>;
        sink_topic: Option<Cow<'a, str>>;
        stores: Vec<Cow<'a, str>>;
        successors: Vec<Cow<'a, str>>;
    }

    struct TopologyDescriptionGlobalStore<'a> {
        source: TopologyDescriptionNode<'a>;
        processor: TopologyDescriptionNode<'a>;
    }
}
