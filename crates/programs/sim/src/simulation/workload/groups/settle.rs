//! End of the groups: waits until each is stable and the queue is empty, then reads the offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, TopicId, TopicPartition};

use super::{REQUEST_TIMEOUT, error};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{NodeId, Protocol, Resource};
use crate::simulation::plan::GroupKind;
use crate::simulation::trace;
use crate::simulation::workload::settle::{RECOVERY_TIMEOUT_MS, all_partitions, end_of};
use crate::simulation::workload::{Stage, committer, note};

pub async fn run(stage: &Stage, cluster: &mut Cluster) {
    for kind in stage.plan.groups.kinds.iter().copied() {
        let mut since = trace::now();
        let mut start_offsets = BTreeMap::new();
        while let Err(reason) = check(stage, cluster, kind).await {
            // A long queue needs more time, as long as it advances.
            if stage.history.group(kind).start_offsets != start_offsets {
                start_offsets.clone_from(&stage.history.group(kind).start_offsets);
                since = trace::now();
            }
            if trace::now() > since + RECOVERY_TIMEOUT_MS {
                return trace::violation(format_args!("group {kind} does not settle: {reason}"));
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        note("settle", format_args!("group {kind} is stable"));
    }
}

async fn check(stage: &Stage, cluster: &mut Cluster, kind: GroupKind) -> Result<(), String> {
    let node = cluster.coordinator(kind.name()).await.ok_or("it has no coordinator")?;
    if !cluster.refresh_from(node).await {
        return Err("the coordinator does not respond".to_owned());
    }
    let subscribed = subscribed_partitions(stage, cluster, kind);
    check_assignment(stage, kind, &subscribed)?;
    check_state(stage, cluster, kind, node).await?;
    if kind == GroupKind::Share {
        return check_queue(stage, cluster, &subscribed, node).await;
    }
    let partitions = stage.history.group(kind).commits.partitions();
    for tp in partitions {
        let since = trace::now();
        let offset = committer::send_fetch(stage, cluster, kind.name(), tp, node).await;
        let offset = offset.ok_or("its offsets cannot be read")?;
        trace::check(stage.history.group(kind).commits.check_fetched(tp, offset, since));
    }
    Ok(())
}

fn subscribed_partitions(stage: &Stage, cluster: &Cluster, kind: GroupKind) -> Vec<TopicPartition> {
    let group = stage.history.group(kind);
    let is_subscribed = |tp: &TopicPartition| {
        let name = &cluster.topics[&tp.topic_id.0].name;
        group.members.values().any(|(_, subscription)| subscription.contains(name))
    };
    all_partitions(cluster).into_iter().filter(is_subscribed).collect()
}

/// Whether the members own all partitions or tasks, and no others.
fn check_assignment(
    stage: &Stage,
    kind: GroupKind,
    subscribed: &[TopicPartition],
) -> Result<(), String> {
    let count = stage.plan.groups.members as usize;
    let owned = stage.history.group(kind).owners.stable_assignment(count)?;
    let work = |resource| match resource {
        Resource::Shared(_, tp) => Some(Resource::Partition(tp)),
        Resource::StateDirectory(..) => None,
        other => Some(other),
    };
    let owned: BTreeSet<_> = owned.into_iter().filter_map(work).collect();
    let tasks = |tp: &TopicPartition| [0, 1].map(|at| Resource::ActiveTask((at, tp.partition)));
    let expected: BTreeSet<_> = match kind {
        GroupKind::Streams => subscribed.iter().flat_map(tasks).collect(),
        _ => subscribed.iter().copied().map(Resource::Partition).collect(),
    };
    match owned.symmetric_difference(&expected).next() {
        Some(resource) if owned.contains(resource) => Err(format!("{resource:?} is still owned")),
        Some(resource) => Err(format!("{resource:?} has no owner")),
        None => Ok(()),
    }
}

/// Whether the coordinator lists the group as stable, with the type that follows from its members.
async fn check_state(
    stage: &Stage,
    cluster: &mut Cluster,
    kind: GroupKind,
    node: NodeId,
) -> Result<(), String> {
    const VERSION: i16 = 5;
    let frame = cluster.call(node, VERSION, &ListGroupsRequest::default(), REQUEST_TIMEOUT).await;
    let frame = frame.map_err(|_| "ListGroups has no response")?;
    let (_, response) = decode_response::<ListGroupsRequest<'_>>(&frame, VERSION)
        .expect("the response to ListGroups is valid");
    let listed = response.groups.iter().find(|group| group.group_id == kind.name());
    let listed = listed.ok_or("it is not listed")?;
    let protocol = stage.history.group(kind).members.values().map(|(protocol, _)| *protocol).max();
    let protocol = format!("{:?}", protocol.unwrap_or(Protocol::Classic));
    if listed.group_state != "Stable" || !listed.group_type.eq_ignore_ascii_case(&protocol) {
        return Err(format!("it is a {} group in state {}", listed.group_type, listed.group_state));
    }
    Ok(())
}

/// Whether the start offset of each share partition has reached the end of its log.
async fn check_queue(
    stage: &Stage,
    cluster: &mut Cluster,
    partitions: &[TopicPartition],
    node: NodeId,
) -> Result<(), String> {
    const VERSION: i16 = 1;
    let mut ends = BTreeMap::new();
    for tp in partitions {
        let leader = cluster.leader(*tp).ok_or("a partition has no leader")?;
        ends.insert(*tp, end_of(cluster, *tp, leader).await.ok_or("an end offset is unknown")?);
    }
    let group_id = GroupKind::Share.name().into();
    let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id, topics: None }];
    let request = DescribeShareGroupOffsetsRequest { groups };
    let frame = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await;
    let frame = frame.map_err(|_| "DescribeShareGroupOffsets has no response")?;
    let (_, response) = decode_response::<DescribeShareGroupOffsetsRequest<'_>>(&frame, VERSION)
        .expect("the response to DescribeShareGroupOffsets is valid");
    let mut group = stage.history.group(GroupKind::Share);
    let mut found = BTreeMap::new();
    for topic in &response.groups[0].topics {
        for partition in
            topic.partitions.iter().filter(|it| error(it.error_code) == ErrorCode::None)
        {
            let topic_id = TopicId(topic.topic_id);
            let tp = TopicPartition { topic_id, partition: partition.partition_index };
            group.start_offsets.insert(tp, partition.start_offset);
            found.insert(tp, (partition.start_offset, partition.lag));
        }
    }
    for (tp, end) in ends {
        let (start, lag) = found.get(&tp).copied().unwrap_or((-1, -1));
        if start < end || lag != 0 {
            return Err(format!(
                "{tp} ends at {end}, and has the start offset {start} and lag {lag}"
            ));
        }
    }
    Ok(())
}
