//! End of a run: waits until all partitions are available, then reads all records and offsets.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use chronik_types::{Acks, ErrorCode, TopicId, TopicPartition};

use super::batch::{Attempt, Batch, BatchSize};
use super::consumer::{Isolation, Reader};

use super::{Phase, Stage, committer, groups, note};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{Outcome, Sent};
use crate::simulation::node::State;
use crate::simulation::trace;

/// Time limit for the recovery of the cluster after the last fault.
pub const RECOVERY_TIMEOUT_MS: u64 = 60_000;
/// The timestamp with which ListOffsets returns the last offset in the object store.
pub const LATEST_TIERED: i64 = -5;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

pub async fn run(stage: &Rc<Stage>, rng: &Rng) {
    stage.until(Phase::Healing).await;
    let begin = trace::now();
    let mut cluster = stage.client(rng, "settle");
    let mut reason = "nothing was checked".to_owned();
    while trace::now() < begin + RECOVERY_TIMEOUT_MS {
        match converge(stage, &mut cluster).await {
            Ok(()) => {
                note("settle", format_args!("recovered after {} ms", trace::now() - begin));
                stage.phase.set(Phase::Reading);
                // Requests that are in flight when the workload ends must complete.
                tokio::time::sleep(REQUEST_TIMEOUT * 2).await;
                groups::settle::run(stage, &mut cluster).await;
                while stage.plan.schemas.is_some()
                    && stage.history.schemas.borrow().content.is_none()
                {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
                read_everything(stage, rng).await;
                return;
            }
            Err(what) => reason = what,
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    trace::violation(format_args!("not recovered one minute after the last fault: {reason}"));
}

/// Whether every partition accepts records while all its replicas are in sync.
pub async fn converge(stage: &Stage, cluster: &mut Cluster) -> Result<(), String> {
    check_metadata(stage, cluster).await?;
    stage.unrepaired.borrow().clone().map_or(Ok(()), Err)?;
    if stage.is_reassigning.get() {
        return Err("the reassignments do not end".to_owned());
    }
    for tp in all_partitions(cluster) {
        probe(stage, cluster, tp).await?;
    }
    // A stalled replica leaves the in-sync set only after it has missed new records.
    check_metadata(stage, cluster).await
}

/// Whether all brokers have the same topics and all replicas are in sync.
pub async fn check_metadata(stage: &Stage, cluster: &mut Cluster) -> Result<(), String> {
    if stage.machines.iter().any(|machine| machine.state.get() != State::Up) {
        return Err("not all nodes are up".to_owned());
    }
    let mut known: Option<BTreeSet<_>> = None;
    for node in stage.plan.node_ids() {
        if !cluster.refresh_from(node).await {
            return Err(format!("node {node} does not respond"));
        }
        let topics: BTreeSet<_> = cluster.topics.keys().copied().collect();
        if known.as_ref().is_some_and(|known| *known != topics) {
            return Err(format!("node {node} has different topics"));
        }
        known = Some(topics);
    }
    if let Some((_, topic)) = cluster.topics.iter().find(|(_, topic)| !topic.in_sync) {
        return Err(format!("not all replicas of {} are in sync", topic.name));
    }
    Ok(())
}

pub fn all_partitions(cluster: &Cluster) -> Vec<TopicPartition> {
    let of = |(id, count): (TopicId, usize)| {
        (0..count).map(move |at| TopicPartition { topic_id: id, partition: at as i32 })
    };
    let topics = cluster.topics.iter().map(|(id, view)| (TopicId(*id), view.leaders.len()));
    topics.flat_map(of).collect()
}

/// Produces one record with `acks=all`.
async fn probe(stage: &Stage, cluster: &mut Cluster, tp: TopicPartition) -> Result<(), String> {
    let rng = cluster.rng.clone();
    let size = BatchSize { records: 1, value_bytes_max: 0 };
    let batch = Batch::new(stage, &rng, Sent::new(tp, Acks::All), None, size);
    match batch.attempt(cluster, "settle", None).await {
        Attempt::Acked(offset) => {
            stage.history.settle(batch.tokens[0], Outcome::Acked(offset));
            Ok(())
        }
        other => Err(format!("{tp} at {:?}: {other:?}", cluster.leader(tp))),
    }
}

/// The high watermark of a partition.
pub async fn end_of(cluster: &mut Cluster, tp: TopicPartition, leader: u64) -> Option<i64> {
    list_offset(cluster, tp, leader, -1).await
}

/// The log start offset of a partition.
pub async fn start_of(cluster: &mut Cluster, tp: TopicPartition, leader: u64) -> Option<i64> {
    list_offset(cluster, tp, leader, -2).await
}

/// The offset for a timestamp, which can be a special one.
pub async fn list_offset(
    cluster: &mut Cluster,
    tp: TopicPartition,
    leader: u64,
    timestamp: i64,
) -> Option<i64> {
    const VERSION: i16 = 10;
    let name = cluster.topics.get(&tp.topic_id.0)?.name.clone();
    // A tier end is valid only for the log of one leader epoch.
    let current_leader_epoch = if timestamp == LATEST_TIERED { cluster.epoch(tp) } else { -1 };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: name.into(),
            partitions: vec![ListOffsetsPartition {
                partition_index: tp.partition,
                current_leader_epoch,
                timestamp,
            }],
        }],
        ..ListOffsetsRequest::default()
    };
    let frame = cluster.call(leader, VERSION, &request, REQUEST_TIMEOUT).await.ok()?;
    let (_, response) = decode_response::<ListOffsetsRequest<'_>>(&frame, VERSION)
        .expect("the response to ListOffsets is valid");
    let partition = &response.topics[0].partitions[0];
    (partition.error_code == ErrorCode::None.code()).then_some(partition.offset)
}

async fn read_everything(stage: &Rc<Stage>, rng: &Rng) {
    let begin = trace::now();
    let mut reader = Reader::new(
        stage.client(rng, "final reader"),
        Rc::clone(&stage.history),
        "final".to_owned(),
        Isolation::ReadCommitted,
    );
    while !reader.cluster.refresh().await {}
    for tp in all_partitions(&reader.cluster) {
        loop {
            let next = reader.positions.entry(tp).or_default().next;
            if trace::now() > begin + RECOVERY_TIMEOUT_MS {
                trace::violation(format_args!("{tp} can only be read up to {next}"));
                return;
            }
            let Some(leader) = reader.cluster.leader(tp) else {
                reader.cluster.refresh().await;
                continue;
            };
            let Some(end) = end_of(&mut reader.cluster, tp, leader).await else {
                reader.cluster.refresh().await;
                continue;
            };
            if next >= end {
                stage.history.read_to_end(tp, end);
                break;
            }
            // Reads up to the last stable offset, which reaches the high watermark when all transactions have ended.
            reader.read(leader, &[tp], 200).await;
        }
    }
    stage.history.committed.replace(reader.committed);
    let mut cluster = reader.cluster;
    let groups: Vec<_> = stage.history.groups.borrow().keys().cloned().collect();
    for (group, tp) in groups {
        loop {
            if trace::now() > begin + RECOVERY_TIMEOUT_MS {
                trace::violation(format_args!("the offsets of {group} cannot be read"));
                return;
            }
            let Some(node) = cluster.coordinator(&group).await else {
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            };
            if committer::fetch(stage, &mut cluster, &group, tp, node).await.is_some() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    let names = cluster.topics.iter().map(|(id, view)| (*id, view.name.clone()));
    stage.history.final_names.borrow_mut().extend(names);
    stage.history.final_topics.replace(Some(cluster.topics.keys().copied().collect()));
    stage.phase.set(Phase::Done);
}
