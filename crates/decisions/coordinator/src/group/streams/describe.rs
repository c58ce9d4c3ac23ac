//! StreamsGroupDescribe: the epochs, the topology, the members and the tasks of a group.

use std::borrow::Cow;

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    StreamsGroupDescribeAssignment, StreamsGroupDescribeMember, StreamsGroupDescribeSubtopology,
    StreamsGroupDescribeTopology, StreamsGroupDescribedGroup, StreamsKeyValue, TaskOffset,
};

use super::layout::{partition_count, topic_info};
use super::tasks::{Role, TaskOffsets, Tasks};
use super::topology::{InternalTopic, Topology};
use super::{Member, Streams, sticky};
use crate::group::modern::describe::describe_request;
use crate::group::owned;

describe_request! {
    /// One group of a StreamsGroupDescribe request.
    DescribeStreamsGroup, Streams, StreamsGroupDescribedGroup,
    |group, call, _| {
        let own = &group.own;
        let image = group.own.validated_epoch.map(|_| call.image);
        StreamsGroupDescribedGroup {
            topology: own.topology.as_deref().map(|topology| describe_topology(topology, image)),
            members: group.members().map(|member| describe_member(own, member)).collect(),
            assignor_name: Some(sticky::NAME.into()),
            ..Default::default()
        }
    }
}

/// With an `image`, internal topics have their real partition counts; otherwise those of the application.
fn describe_topology(
    topology: &Topology,
    image: Option<&MetadataImage>,
) -> StreamsGroupDescribeTopology<'static> {
    let names = |names: &[Cow<'static, str>]| {
        let mut names = names.to_vec();
        names.sort_unstable();
        names
    };
    let internal = |topics: &[InternalTopic]| {
        let count = |topic: &InternalTopic| partition_count(image?, &topic.name);
        let described = |topic| topic_info(topic, count(topic).unwrap_or(topic.partitions));
        let mut topics: Vec<_> = topics.iter().map(described).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        topics
    };

    let mut subtopologies: Vec<_> = (topology.subtopologies().iter())
        .map(|subtopology| StreamsGroupDescribeSubtopology {
            subtopology_id: subtopology.subtopology_id.clone(),
            source_topics: names(&subtopology.source_topics),
            repartition_sink_topics: names(&subtopology.repartition_sink_topics),
            state_changelog_topics: internal(&subtopology.state_changelog_topics),
            repartition_source_topics: internal(&subtopology.repartition_source_topics),
        })
        .collect();
    subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
    StreamsGroupDescribeTopology { epoch: topology.epoch(), subtopologies: Some(subtopologies) }
}

fn describe_member(group: &Streams, member: &Member) -> StreamsGroupDescribeMember<'static> {
    let metadata = &member.metadata;
    let instance = &member.metadata.subscription;
    let tags = instance.tags.iter();
    let offsets = group.offsets.get(&member.id).cloned().unwrap_or_default();
    StreamsGroupDescribeMember {
        member_id: owned(&member.id),
        member_epoch: member.current.epoch,
        instance_id: metadata.instance.as_deref().map(owned),
        rack_id: metadata.rack.as_deref().map(owned),
        client_id: owned(&metadata.client_id),
        client_host: owned(&metadata.client_host),
        topology_epoch: instance.topology_epoch,
        process_id: owned(&instance.process_id),
        user_endpoint: instance.endpoint.clone(),
        client_tags: tags
            .map(|(key, value)| StreamsKeyValue { key: owned(key), value: owned(value) })
            .collect(),
        task_offsets: describe_offsets(&offsets.current),
        task_end_offsets: describe_offsets(&offsets.end),
        assignment: describe_tasks(&member.current.assignment.assigned),
        target_assignment: describe_tasks(&member.target),
        is_classic: false,
    }
}

fn describe_offsets(offsets: &TaskOffsets) -> Vec<TaskOffset<'static>> {
    let offsets = offsets.iter().map(|(id, &offset)| TaskOffset {
        subtopology_id: owned(&id.subtopology),
        partition: id.partition,
        offset,
    });
    offsets.collect()
}

fn describe_tasks(tasks: &Tasks) -> StreamsGroupDescribeAssignment<'static> {
    StreamsGroupDescribeAssignment {
        active_tasks: tasks.to_wire(Role::Active),
        standby_tasks: tasks.to_wire(Role::Standby),
        warmup_tasks: Vec::new(),
    }
}
