//! Description of a group: its lag by topic, member and partition, and the assignments of its members.

use std::collections::{BTreeMap, HashMap};

use chronik_client::{Group, GroupMember, GroupType, PartitionName, StreamsMember, Task};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    lag::{PartitionLag, Total},
    lookup::Unchecked,
};

/// A group with its lag and members.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = GroupDescription)]
pub struct Description {
    /// The group ID.
    pub group: String,
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: &'static str,
    /// The state, such as `Stable`.
    pub state: String,
    /// The name of the assignment strategy.
    pub assignor: String,
    /// Increases with each change of members, subscriptions or topics; `None` for classic groups.
    pub epoch: Option<i32>,
    /// The epoch for which the target assignment was computed.
    pub target_epoch: Option<i32>,
    /// The number of unread records; `None` without committed offsets.
    pub lag: Option<i64>,
    /// The partitions whose lag is unknown. If there are any, `lag` is a lower bound, or `None` instead of 0.
    pub unknown_partitions: usize,
    /// The age of the oldest unread record.
    pub behind_ms: Option<i64>,
    /// The topics with committed offsets.
    pub topics: Vec<TopicLag>,
    /// The members.
    pub members: Vec<MemberLag>,
    /// The partitions with committed offsets.
    pub partitions: Vec<AssignedLag>,
    /// The topology of a streams group.
    pub topology: Option<Topology>,
    /// What is missing.
    pub unchecked: Unchecked,
}

/// The lag of a group in one topic.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = GroupTopic)]
pub struct TopicLag {
    /// The topic.
    pub topic: String,
    /// The number of partitions with committed offsets.
    pub partitions: usize,
    /// The number of unread records.
    pub lag: Option<i64>,
    /// The partitions that `lag` does not include.
    pub unknown_partitions: usize,
    /// The age of the oldest unread record.
    pub behind_ms: Option<i64>,
}

/// A member, with the lag in its partitions.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = GroupMember)]
pub struct MemberLag {
    /// The member ID.
    pub member: String,
    /// The client ID.
    pub client_id: String,
    /// The address of the client.
    pub host: String,
    /// The number of assigned partitions.
    pub partitions: usize,
    /// The number of unread records.
    pub lag: Option<i64>,
    /// The partitions that `lag` does not include.
    pub unknown_partitions: usize,
    /// The configured ID of a static member.
    pub instance_id: Option<String>,
    /// The epoch of its assignment; `None` in classic groups, and -2 while a static member is away.
    pub epoch: Option<i32>,
    /// Whether it uses the classic protocol.
    pub is_classic: bool,
    /// The subscribed topics, in consumer and share groups.
    pub topics: Vec<String>,
    /// The regular expression of further subscribed topics.
    pub pattern: Option<String>,
    /// The assigned partitions, without those that it must revoke.
    pub assignment: Vec<TopicPartitions>,
    /// The partitions after the rebalance, in consumer and streams groups.
    pub target: Option<Vec<TopicPartitions>>,
    /// The tasks, in a streams group.
    pub tasks: Option<MemberTasks>,
}

/// The lag in one partition, with its reader.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = GroupPartition)]
pub struct AssignedLag {
    /// The lag.
    #[serde(flatten)]
    pub lag: PartitionLag,
    /// The client ID of the member that reads the partition, if there is exactly one.
    pub member: Option<String>,
    /// The number of members that read the partition. Only in a share group it can exceed 1.
    pub members: usize,
}

/// Partitions of one topic.
#[derive(Debug, Serialize, ToSchema)]
pub struct TopicPartitions {
    /// The topic.
    pub topic: String,
    /// The partition indexes, in order.
    pub partitions: Vec<i32>,
}

/// The tasks of a member of a streams group.
#[derive(Debug, Serialize, ToSchema)]
pub struct MemberTasks {
    /// The instance of the application.
    pub process_id: String,
    /// The version of its topology.
    pub topology_epoch: i32,
    /// The assigned tasks, without those that it must revoke.
    pub current: Tasks,
    /// The tasks after the rebalance.
    pub target: Tasks,
}

/// Tasks with names such as `0_3`: subtopology and partition.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct Tasks {
    /// They process records.
    pub active: Vec<String>,
    /// They keep a copy of the stores.
    pub standby: Vec<String>,
    /// They restore the stores before they become active.
    pub warmup: Vec<String>,
}

/// The topics of a streams group.
#[derive(Debug, Serialize, ToSchema)]
pub struct Topology {
    /// The version, which the application defines.
    pub epoch: i32,
    /// The parts.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology, with one task for each partition of its sources.
#[derive(Debug, Serialize, ToSchema)]
pub struct Subtopology {
    /// The ID.
    pub subtopology: String,
    /// The topics of users that it reads.
    pub source_topics: Vec<String>,
    /// The internal topics that it reads.
    pub repartition_source_topics: Vec<String>,
    /// The internal topics that it writes for other subtopologies.
    pub repartition_sink_topics: Vec<String>,
    /// The internal topics with the contents of its stores.
    pub changelog_topics: Vec<String>,
}

impl Description {
    /// Summarizes the lag by topic and member.
    #[must_use]
    pub fn new(id: &str, group: Group, lags: Vec<PartitionLag>) -> Self {
        let total = Total::of(&lags);
        let mut topics: BTreeMap<&str, Vec<&PartitionLag>> = BTreeMap::new();
        for lag in &lags {
            topics.entry(&lag.topic).or_default().push(lag);
        }
        let topics = topics.into_iter().map(|(topic, lags)| {
            let partitions = lags.len();
            let Total { lag, unknown_partitions, behind_ms } = Total::of(lags);
            TopicLag { topic: topic.to_owned(), partitions, lag, unknown_partitions, behind_ms }
        });
        let topics = topics.collect();

        let by_name: HashMap<_, _> = lags.iter().map(|lag| (lag.name(), lag)).collect();
        let mut readers: HashMap<&PartitionName, Vec<&str>> = HashMap::new();
        let mut members = Vec::with_capacity(group.members.len());
        for member in &group.members {
            for name in &member.partitions {
                readers.entry(name).or_default().push(&member.client_id);
            }
            let own = member.partitions.iter().filter_map(|name| by_name.get(name).copied());
            members.push(MemberLag::new(member, Total::of(own)));
        }
        members.sort_by(|a, b| (&a.client_id, &a.member).cmp(&(&b.client_id, &b.member)));

        let partitions = lags.into_iter().map(|lag| {
            let readers = readers.get(&lag.name()).map(Vec::as_slice).unwrap_or_default();
            let member = if let [only] = readers { Some((*only).to_owned()) } else { None };
            AssignedLag { lag, member, members: readers.len() }
        });

        Self {
            group: id.to_owned(),
            kind: group.kind.name(),
            state: group.state,
            assignor: group.assignor,
            epoch: group.epoch,
            target_epoch: group.target_epoch,
            lag: total.lag,
            unknown_partitions: total.unknown_partitions,
            behind_ms: total.behind_ms,
            topics,
            members,
            partitions: partitions.collect(),
            topology: group.topology.map(Topology::new),
            unchecked: Unchecked::default(),
        }
    }

    /// The type.
    #[must_use]
    pub fn group_type(&self) -> GroupType {
        GroupType::from_name(self.kind).unwrap_or_default()
    }

    /// Whether the group has members that the user may not see, because they read other topics.
    #[must_use]
    pub fn hides_members(&self) -> bool {
        hides_members(self.group_type(), self.epoch, &self.state)
    }
}

/// Only the list of groups describes a group without its epoch.
pub(super) fn hides_members(kind: GroupType, epoch: Option<i32>, state: &str) -> bool {
    kind != GroupType::Classic && epoch.is_none() && state != "Empty"
}

impl MemberLag {
    fn new(member: &GroupMember, total: Total) -> Self {
        let tasks = |member: &StreamsMember| MemberTasks {
            process_id: member.process_id.clone(),
            topology_epoch: member.topology_epoch,
            current: Tasks::new(&member.current),
            target: Tasks::new(&member.target),
        };
        Self {
            member: member.id.clone(),
            client_id: member.client_id.clone(),
            host: member.host.clone(),
            partitions: member.partitions.len(),
            lag: total.lag,
            unknown_partitions: total.unknown_partitions,
            instance_id: member.instance_id.clone(),
            epoch: member.epoch,
            is_classic: member.is_classic,
            topics: member.topics.clone(),
            pattern: member.pattern.clone(),
            assignment: by_topic(&member.partitions),
            target: member.target.as_deref().map(by_topic),
            tasks: member.streams.as_ref().map(tasks),
        }
    }
}

fn by_topic(partitions: &[PartitionName]) -> Vec<TopicPartitions> {
    let topics = partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
        let partitions = names.iter().map(|name| name.partition).collect();
        Some(TopicPartitions { topic: names.first()?.topic.to_string(), partitions })
    });
    topics.collect()
}

impl Tasks {
    fn new(tasks: &chronik_client::Tasks) -> Self {
        let [active, standby, warmup] = [&tasks.active, &tasks.standby, &tasks.warmup]
            .map(|tasks| tasks.iter().map(Task::to_string).collect());
        Self { active, standby, warmup }
    }
}

impl Topology {
    fn new(topology: chronik_client::Topology) -> Self {
        let parts = topology.subtopologies.into_iter().map(|part| Subtopology {
            subtopology: part.id,
            source_topics: part.source_topics,
            repartition_source_topics: part.repartition_source_topics,
            repartition_sink_topics: part.repartition_sink_topics,
            changelog_topics: part.changelog_topics,
        });
        Self { epoch: topology.epoch, subtopologies: parts.collect() }
    }
}
