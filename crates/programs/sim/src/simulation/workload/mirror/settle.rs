//! End of a run with a mirror: reads both clusters and compares them.

use std::collections::BTreeMap;

use chronik_env::Rng;
use chronik_types::TopicPartition;

use super::cutover::{Operator, Status};
use super::reader::read_to_end;
use super::{Mirror, groups};
use crate::checkers::Checked;
use crate::simulation::checks::mirror::CopiedPartition;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::log::Log;
use crate::simulation::plan::mirror::{COMPACTED, Cutover, EXPIRING, FIXED, RECREATED, TRIMMED};
use crate::simulation::trace;
use crate::simulation::workload::settle::{all_partitions, check_metadata, converge, end_of};
use crate::simulation::workload::{Phase, Stage};

/// The logs of a cluster, by topic name and partition index.
type Logs = BTreeMap<(String, i32), (TopicPartition, Log)>;

pub async fn run(mirror: &Mirror, operator: &mut Operator, rng: &Rng) {
    // A destroyed source returns, to show what it had.
    mirror.is_source_destroyed.set(false);
    let nodes = mirror.source.plan.node_ids().collect();
    mirror.usual.faults.borrow_mut().push(Fault::Start { nodes });
    mirror.usual.phase.set(Phase::Healing);
    let mut source = mirror.source.client(rng, "final source");
    let mut target = mirror.target.client(rng, "final target");
    let originals = read_all(mirror, &mirror.source, &mut source).await;

    let copies = read_all(mirror, &mirror.target, &mut target).await;
    mirror.register_topics(&target);
    let status = loop {
        match operator.describe().await.filter(Status::is_complete) {
            Some(status) => break status,
            None => mirror.wait("the mirror is not described as promoted").await,
        }
    };
    trace::check(compare(mirror, &status, &originals, &copies));
    trace::check(groups::check(mirror, (&mut source, &mut target), &status.topics[FIXED]).await);
    let ids = mirror.source.history.producer_ids();
    if let Some(id) = ids.intersection(&mirror.target.history.producer_ids()).next() {
        trace::violation(format_args!("both clusters have assigned the producer ID {id}"));
    }
    while let Err(reason) = converge(&mirror.target, &mut target).await {
        mirror.wait(reason).await;
    }
    select_replicas(mirror, &mut target, &status, &copies).await;
}

async fn read_all(mirror: &Mirror, stage: &Stage, cluster: &mut Cluster) -> Logs {
    while let Err(reason) = check_metadata(stage, cluster).await {
        mirror.wait(reason).await;
    }
    let name = |tp: TopicPartition| (cluster.topics[&tp.topic_id.0].name.clone(), tp);
    let partitions: Vec<_> = all_partitions(cluster).into_iter().map(name).collect();
    let mut logs = Logs::new();
    for (name, tp) in partitions {
        logs.insert((name, tp.partition), (tp, read_to_end(mirror, cluster, tp).await));
    }
    logs
}

fn compare(mirror: &Mirror, status: &Status, originals: &Logs, copies: &Logs) -> Checked {
    for (key, (_, log)) in originals.iter().filter(|_| mirror.plan.cutover == Cutover::Promotion) {
        let is_failover = status.topics.get(&key.0).is_some_and(|topic| topic.is_failover);
        // A creation without a response can take effect at any time, but no producer writes afterwards.
        let is_late = log.next == 0 && [RECREATED, TRIMMED].contains(&key.0.as_str());
        if !copies.contains_key(key) && !is_failover && !is_late {
            return Err(format!("the promotion has lost the partition {key:?}"));
        }
    }
    let seen = mirror.seen.borrow();
    let trimmed = mirror.trimmed.borrow();
    let empty = Log::default();
    for (key @ (topic, index), (tp, log)) in copies {
        let described = status.topics.get(topic).ok_or(format!("{topic} is not in the mirror"))?;
        let copy = CopiedPartition {
            topic,
            tp: *tp,
            log,
            seen: seen.get(tp).unwrap_or(&empty),
            original: originals.get(key).map(|(tp, log)| (*tp, log)),
            described: &described.partitions[*index as usize],
            is_failover: described.is_failover,
            deletable: mirror.deletable(topic, *index),
            deleted: trimmed.get(index).filter(|_| topic == TRIMMED).map_or(0, |it| it.acked),
            source: &mirror.source.history,
            target: &mirror.target.history,
        };
        copy.check().map_err(|what| format!("copy of {topic} {index} ({tp}): {what}"))?;
    }
    Ok(())
}

/// Registers the ranges in which the replicas of the target are compared.
///
/// Each replica applies retention by itself. Two leaders can have copied a compacted log in different states, so their
/// values are equal only without lag.
async fn select_replicas(mirror: &Mirror, cluster: &mut Cluster, status: &Status, copies: &Logs) {
    let history = &mirror.target.history;
    for ((topic, index), (tp, log)) in copies {
        if topic == EXPIRING || (topic == COMPACTED && status.topics[topic].is_failover) {
            continue;
        }
        history.final_names.borrow_mut().insert(tp.topic_id.0, topic.clone());
        // A former leader can have followed the log start of the source further than its successor.
        let copied = status.topics[topic].partitions[*index as usize].end;
        let deletable = mirror.deletable(topic, *index).min(copied);
        history.starts.borrow_mut().insert(*tp, log.start.max(deletable));
        loop {
            if let Some(leader) = cluster.leader(*tp)
                && let Some(end) = end_of(cluster, *tp, leader).await
            {
                break history.read_to_end(*tp, end);
            }
            mirror.wait(format!("{tp} has no end offset")).await;
            cluster.refresh().await;
        }
    }
}
