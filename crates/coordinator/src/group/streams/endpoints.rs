//! Endpoints for interactive queries: each member learns which instance has the state of which partitions.

use std::collections::BTreeSet;

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{EndpointToPartitions, StreamsEndpoint, StreamsTopicPartition};

use super::layout::partition_count;
use super::tasks::{Role, partitions};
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

/// The members with an endpoint, each with the input partitions of its tasks.
pub(super) fn list(
    group: &StreamsGroup,
    topology: &Topology,
    image: &MetadataImage,
) -> Vec<EndpointToPartitions<'static>> {
    let entry = |member: &Member| {
        Some(EndpointToPartitions {
            user_endpoint: of(member)?.clone(),
            active_partitions: input_partitions(member, Role::Active, topology, image),
            standby_partitions: input_partitions(member, Role::Standby, topology, image),
        })
    };
    group.members().filter_map(|member| entry(member)).collect()
}

fn input_partitions(
    member: &Member,
    role: Role,
    topology: &Topology,
    image: &MetadataImage,
) -> Vec<StreamsTopicPartition<'static>> {
    let mut all = Vec::new();
    for (id, tasks) in member.current.assignment.assigned.by_subtopology(role) {
        let subtopology = topology.position(id).and_then(|at| topology.subtopologies().get(at));
        for topic in subtopology.into_iter().flat_map(inputs).collect::<BTreeSet<_>>() {
            // The inputs of a subtopology can differ in their partition counts.
            let count = partition_count(image, topic).unwrap_or_default();
            let (existing, _) =
                tasks.split_at(tasks.partition_point(|task| task.id.partition < count));
            if !existing.is_empty() {
                all.push(StreamsTopicPartition {
                    topic: owned(topic),
                    partitions: partitions(existing),
                });
            }
        }
    }
    all
}
