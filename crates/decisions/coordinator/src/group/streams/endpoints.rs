//! Endpoints for interactive queries: each member learns which instance has the state of which partitions.

use std::collections::{BTreeMap, BTreeSet};

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{EndpointToPartitions, StreamsEndpoint, StreamsTopicPartition};

use super::layout::partition_count;
use super::tasks::Role;
use super::topology::{Topology, inputs};
use super::{Member, StreamsGroup};
use crate::group::owned;

pub(super) fn of(member: &Member) -> Option<&StreamsEndpoint<'static>> {
    member.metadata.subscription.endpoint.as_ref()
}

/// Whether the change of a member changes the list.
pub(super) fn differ(before: Option<&Member>, after: Option<&Member>) -> bool {
    let [before, after] = [before, after].map(|member| {
        member.and_then(|member| Some((of(member)?, &member.current.assignment.assigned)))
    });
    before != after
}

/// The endpoints, each with the input partitions of the tasks of its members. The threads of an instance are members with
/// the same endpoint, and clients keep only one entry for it.
pub(super) fn list(
    group: &StreamsGroup,
    topology: &Topology,
    image: &MetadataImage,
) -> Vec<EndpointToPartitions<'static>> {
    let mut instances: BTreeMap<_, Vec<&Member>> = BTreeMap::new();
    for member in group.members() {
        if let Some(endpoint) = of(member) {
            instances.entry((&*endpoint.host, endpoint.port)).or_default().push(member);
        }
    }

    let entry = |((host, port), members): ((&str, _), Vec<&Member>)| EndpointToPartitions {
        user_endpoint: StreamsEndpoint { host: owned(host), port },
        active_partitions: input_partitions(&members, Role::Active, topology, image),
        standby_partitions: input_partitions(&members, Role::Standby, topology, image),
    };
    instances.into_iter().map(entry).collect()
}

fn input_partitions(
    members: &[&Member],
    role: Role,
    topology: &Topology,
    image: &MetadataImage,
) -> Vec<StreamsTopicPartition<'static>> {
    let mut all: BTreeMap<&str, BTreeSet<_>> = BTreeMap::new();
    let assigned = members.iter().map(|member| &member.current.assignment.assigned);
    for (id, tasks) in assigned.flat_map(|assigned| assigned.by_subtopology(role)) {
        let subtopology = topology.position(id).and_then(|at| topology.subtopologies().get(at));
        for topic in subtopology.into_iter().flat_map(inputs) {
            // The inputs of a subtopology can differ in their partition counts.
            let count = partition_count(image, topic).unwrap_or_default();
            for task in tasks.iter().filter(|task| task.id.partition < count) {
                all.entry(topic).or_default().insert(task.id.partition);
            }
        }
    }

    let entry = |(topic, partitions): (&str, BTreeSet<_>)| StreamsTopicPartition {
        topic: owned(topic),
        partitions: partitions.into_iter().collect(),
    };
    all.into_iter().map(entry).collect()
}
