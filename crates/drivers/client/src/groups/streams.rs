//! Description of streams groups: the topology, and the tasks of the members.

use std::fmt;

use chronik_protocol::messages::StreamsGroupDescribeRequest;

use super::{
    GroupType,
    description::{Group, GroupMember, names, sorted},
};
use crate::{
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    routing::Results,
};

/// The topics of an application of Kafka Streams.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The version, which the application defines.
    pub epoch: i32,
    /// Ordered by ID. Kafka can omit them while topics are missing.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology, with one task for each partition of its sources.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// The ID.
    pub id: String,
    /// The topics of users that it reads.
    pub source_topics: Vec<String>,
    /// The internal topics that it reads.
    pub repartition_source_topics: Vec<String>,
    /// The internal topics that it writes for other subtopologies.
    pub repartition_sink_topics: Vec<String>,
    /// The internal topics with the contents of its stores.
    pub changelog_topics: Vec<String>,
}

/// The part of a member that only streams groups have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsMember {
    /// The instance of the application.
    pub process_id: String,
    /// The version of its topology.
    pub topology_epoch: i32,
    /// The assigned tasks, without those that it must revoke.
    pub current: Tasks,
    /// The tasks after the rebalance.
    pub target: Tasks,
}

/// The tasks of a member, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tasks {
    /// They process records.
    pub active: Vec<Task>,
    /// They keep a copy of the stores.
    pub standby: Vec<Task>,
    /// They restore the stores before they become active.
    pub warmup: Vec<Task>,
}

/// The work on one partition of the sources of a subtopology. Its text is that of Kafka Streams, such as `0_3`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    /// The ID of the subtopology.
    pub subtopology: String,
    /// The partition index.
    pub partition: i32,
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.subtopology, self.partition)
    }
}

impl Topology {
    /// The partitions that these tasks read. A source topic can have fewer partitions than the others.
    fn partitions(&self, tasks: &[Task]) -> Vec<PartitionName> {
        names(tasks.iter().flat_map(|task| {
            let subtopology = self.subtopology(&task.subtopology);
            let topics = subtopology
                .into_iter()
                .flat_map(|part| part.source_topics.iter().chain(&part.repartition_source_topics));
            topics.map(|topic| (topic.as_str(), std::slice::from_ref(&task.partition)))
        }))
    }

    fn subtopology(&self, id: &str) -> Option<&Subtopology> {
        let index = self.subtopologies.binary_search_by(|part| part.id.as_str().cmp(id)).ok()?;
        self.subtopologies.get(index)
    }
}

pub(super) async fn describe(
    coordinator: &Connection,
    groups: &[String],
) -> Result<Results<String, Group>, Error> {
    let group_ids = groups.iter().map(Into::into).collect();
    let request = StreamsGroupDescribeRequest { group_ids, ..Default::default() };
    let reply = coordinator.call(&request).await?;

    let results = reply.decode()?.groups.into_iter().map(|group| {
        let topology = group.topology.as_ref().map(|topology| {
            let parts = topology.subtopologies.iter().flatten().map(|part| Subtopology {
                id: part.subtopology_id.to_string(),
                source_topics: sorted(&part.source_topics),
                repartition_source_topics: sorted(
                    part.repartition_source_topics.iter().map(|topic| &topic.name),
                ),
                repartition_sink_topics: sorted(&part.repartition_sink_topics),
                changelog_topics: sorted(
                    part.state_changelog_topics.iter().map(|topic| &topic.name),
                ),
            });
            let mut subtopologies: Vec<_> = parts.collect();
            subtopologies.sort_by(|a, b| a.id.cmp(&b.id));
            Topology { epoch: topology.epoch, subtopologies }
        });

        let partitions = |tasks: &Tasks| {
            topology.as_ref().map(|known| known.partitions(&tasks.active)).unwrap_or_default()
        };
        let members = group.members.iter().map(|member| {
            let assignments = [&member.assignment, &member.target_assignment];
            let [current, target] = assignments.map(|assignment| {
                let roles =
                    [&assignment.active_tasks, &assignment.standby_tasks, &assignment.warmup_tasks];
                let [active, standby, warmup] = roles.map(|role| {
                    tasks(role.iter().map(|ids| (&*ids.subtopology_id, &*ids.partitions)))
                });
                Tasks { active, standby, warmup }
            });
            GroupMember {
                instance_id: member.instance_id.as_deref().map(str::to_owned),
                epoch: Some(member.member_epoch),
                is_classic: member.is_classic,
                partitions: partitions(&current),
                target: Some(partitions(&target)),
                streams: Some(StreamsMember {
                    process_id: member.process_id.to_string(),
                    topology_epoch: member.topology_epoch,
                    current,
                    target,
                }),
                ..GroupMember::new(&member.member_id, &member.client_id, &member.client_host)
            }
        });
        let members = members.collect();

        let described = Group {
            kind: GroupType::Streams,
            state: group.group_state.to_string(),
            assignor: group.assignor_name.as_deref().unwrap_or_default().to_owned(),
            epoch: Some(group.group_epoch),
            target_epoch: Some(group.assignment_epoch),
            members,
            topology,
        };
        let check = Rejection::check(group.error_code, group.error_message.as_deref());
        (group.group_id.to_string(), check.map(|()| described))
    });
    Ok(results.collect())
}

fn tasks<'a>(subtopologies: impl Iterator<Item = (&'a str, &'a [i32])>) -> Vec<Task> {
    let task = |name: PartitionName| Task {
        subtopology: name.topic.to_string(),
        partition: name.partition,
    };
    names(subtopologies).into_iter().map(task).collect()
}
