//! Heartbeat messages of consumer, share and streams groups.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, TopicId, TopicPartition, Uuid};

use super::member::{Member, Reply};
use super::{REQUEST_TIMEOUT, error};
use crate::simulation::history::{Protocol, Resource, Subscription, Task};

const VERSION: i16 = 1;

/// The fields that the responses of all three protocols have.
pub struct Response {
    pub code: ErrorCode,
    pub epoch: i32,
    pub assignment: Option<BTreeSet<Resource>>,
}

/// Sends a heartbeat. A full one has the subscription and the owned resources.
pub async fn heartbeat(
    member: &mut Member,
    epoch: i32,
    is_full: bool,
) -> Option<(Reply, Response)> {
    match member.identity.protocol {
        Protocol::Consumer => consumer(member, epoch, is_full).await,
        Protocol::Share => share(member, epoch, is_full).await,
        Protocol::Streams => streams(member, epoch, is_full).await,
        Protocol::Classic => panic!("classic members have other requests"),
    }
}

fn topic_names(member: &Member) -> Vec<Cow<'static, str>> {
    member.subscription.names().iter().map(|name| name.clone().into()).collect()
}

fn rebalance_timeout(member: &Member, is_full: bool) -> i32 {
    if is_full { member.stage.plan.groups.rebalance_timeout as i32 } else { -1 }
}

fn resources(
    assignment: &HeartbeatAssignment,
    resource: impl Fn(TopicPartition) -> Resource,
) -> BTreeSet<Resource> {
    let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
        let topic_id = TopicId(topic.topic_id);
        topic.partitions.iter().map(move |at| TopicPartition { topic_id, partition: *at })
    });
    partitions.map(resource).collect()
}

async fn consumer(member: &mut Member, epoch: i32, is_full: bool) -> Option<(Reply, Response)> {
    let mut owned: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
    for resource in member.owned() {
        if let Resource::Partition(tp) = resource {
            owned.entry(tp.topic_id.0).or_default().push(tp.partition);
        }
    }
    let topic = |(topic_id, partitions)| HeartbeatTopicPartitions { topic_id, partitions };
    let pattern = match member.subscription {
        Subscription::Pattern => Subscription::PATTERN,
        Subscription::Names(_) => "",
    };
    let assignor = [None, Some("range"), Some("uniform")][member.identity.number as usize % 3];
    let request = ConsumerGroupHeartbeatRequest {
        group_id: member.identity.kind.name().into(),
        member_id: member.identity.id.clone().into(),
        member_epoch: epoch,
        instance_id: member.identity.instance.clone().map(Cow::from),
        rebalance_timeout_ms: rebalance_timeout(member, is_full),
        subscribed_topic_names: is_full.then(|| topic_names(member)),
        subscribed_topic_regex: is_full.then(|| pattern.into()),
        server_assignor: assignor.filter(|_| is_full).map(Cow::from),
        topic_partitions: is_full.then(|| owned.into_iter().map(topic).collect()),
        ..Default::default()
    };
    let reply = member.call(VERSION, &request, REQUEST_TIMEOUT).await?;
    let frame = reply.frame.clone();
    let (_, response) = decode_response::<ConsumerGroupHeartbeatRequest<'_>>(&frame, VERSION)
        .expect("the response to ConsumerGroupHeartbeat is valid");
    let assignment = response.assignment.map(|it| resources(&it, Resource::Partition));
    let code = error(response.error_code);
    let epoch = response.member_epoch;
    Some((reply, Response { code, epoch, assignment }))
}

async fn share(member: &mut Member, epoch: i32, is_full: bool) -> Option<(Reply, Response)> {
    let request = ShareGroupHeartbeatRequest {
        group_id: member.identity.kind.name().into(),
        member_id: member.identity.id.clone().into(),
        member_epoch: epoch,
        subscribed_topic_names: is_full.then(|| topic_names(member)),
        ..Default::default()
    };
    let reply = member.call(VERSION, &request, REQUEST_TIMEOUT).await?;
    let frame = reply.frame.clone();
    let (_, response) = decode_response::<ShareGroupHeartbeatRequest<'_>>(&frame, VERSION)
        .expect("the response to ShareGroupHeartbeat is valid");
    let shared = |tp| Resource::Shared(member.identity.number, tp);
    let assignment = response.assignment.map(|it| resources(&it, shared));
    let code = error(response.error_code);
    let epoch = response.member_epoch;
    Some((reply, Response { code, epoch, assignment }))
}

async fn streams(member: &mut Member, epoch: i32, is_full: bool) -> Option<(Reply, Response)> {
    // Two members share a process.
    let process = member.identity.number / 2;
    let owned = member.owned();
    let mut active = Vec::new();
    let mut standby = Vec::new();
    for resource in &owned {
        if let Resource::StateDirectory(_, task) = *resource {
            let is_active = owned.contains(&Resource::ActiveTask(task));
            if is_active { &mut active } else { &mut standby }.push(task);
        }
    }
    let request = StreamsGroupHeartbeatRequest {
        group_id: member.identity.kind.name().into(),
        member_id: member.identity.id.clone().into(),
        member_epoch: epoch,
        instance_id: member.identity.instance.clone().map(Cow::from),
        rebalance_timeout_ms: rebalance_timeout(member, is_full),
        topology: (epoch == 0).then(|| topology(member)),
        active_tasks: is_full.then(|| task_ids(&active)),
        standby_tasks: is_full.then(|| task_ids(&standby)),
        warmup_tasks: is_full.then(Vec::new),
        process_id: is_full.then(|| format!("process-{process}").into()),
        ..Default::default()
    };
    let reply = member.call(VERSION, &request, REQUEST_TIMEOUT).await?;
    let frame = reply.frame.clone();
    let (_, response) = decode_response::<StreamsGroupHeartbeatRequest<'_>>(&frame, VERSION)
        .expect("the response to StreamsGroupHeartbeat is valid");
    let assignment = response.active_tasks.as_deref().map(|active| {
        let all = tasks(active).chain(tasks(response.standby_tasks.as_deref().unwrap_or_default()));
        let directories = all.map(|task| Resource::StateDirectory(process, task));
        directories.chain(tasks(active).map(Resource::ActiveTask)).collect()
    });
    let code = error(response.error_code);
    let epoch = response.member_epoch;
    Some((reply, Response { code, epoch, assignment }))
}

/// Subtopology 0 reads the subscribed topic and writes a repartition topic, which subtopology 1
/// reads. Both have state.
fn topology(member: &Member) -> StreamsGroupHeartbeatTopology<'static> {
    let internal = |name: &'static str| StreamsTopicInfo {
        name: name.into(),
        replication_factor: member.stage.plan.replication() as i16,
        ..Default::default()
    };
    let first = StreamsGroupHeartbeatSubtopology {
        subtopology_id: "0".into(),
        source_topics: topic_names(member),
        repartition_sink_topics: vec!["streams-repartition".into()],
        state_changelog_topics: vec![internal("streams-0-changelog")],
        ..Default::default()
    };
    let second = StreamsGroupHeartbeatSubtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![internal("streams-repartition")],
        state_changelog_topics: vec![internal("streams-1-changelog")],
        ..Default::default()
    };
    StreamsGroupHeartbeatTopology { epoch: 0, subtopologies: vec![first, second] }
}

fn task_ids(tasks: &[Task]) -> Vec<TaskIds<'static>> {
    let ids = |tasks: &[Task]| TaskIds {
        subtopology_id: tasks[0].0.to_string().into(),
        partitions: tasks.iter().map(|(_, partition)| *partition).collect(),
    };
    tasks.chunk_by(|a, b| a.0 == b.0).map(ids).collect()
}

fn tasks<'a>(ids: &'a [TaskIds<'a>]) -> impl Iterator<Item = Task> + 'a {
    ids.iter().flat_map(|ids| {
        let subtopology = ids.subtopology_id.parse().expect("the subtopology exists");
        ids.partitions.iter().map(move |partition| (subtopology, *partition))
    })
}
