//! Groups whose committed offsets the mirror copies.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::TopicPartition;

use super::Mirror;
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::mirror::MirroredTopic;
use crate::simulation::plan::mirror::FIXED;
use crate::simulation::trace;
use crate::simulation::workload::settle::end_of;
use crate::simulation::workload::{Stage, committer, pause, some_partition};

/// A group that commits in both clusters.
const MOVED: &str = "moved";
/// The groups, with the distance of their offsets from the high watermark. Some are always ahead of the copy, in
/// different shards.
const GROUPS: [(&str, i64); 5] =
    [("reader", 0), (MOVED, 2), ("ahead-0", 9_999), ("ahead-1", 9_999), ("ahead-2", 9_999)];

/// Commits offsets in the source that follow the end of the log.
pub async fn commit_positions(stage: Rc<Stage>, rng: Rng) {
    let mut cluster = stage.client(&rng, "positions");
    for (group, distance) in GROUPS.into_iter().cycle() {
        pause(&rng, Duration::from_millis(100)).await;
        if let Some(tp) = some_partition(&cluster, |id| cluster.topics[id].name == FIXED)
            && let Some(leader) = cluster.leader(tp)
            && let Some(end) = end_of(&mut cluster, tp, leader).await
            && let Some(node) = cluster.coordinator(group).await
        {
            committer::commit(&stage, &mut cluster, group, tp, end + distance, node).await;
        } else {
            cluster.refresh().await;
        }
    }
}

/// Commits the offset 1 in the target, once.
pub async fn move_early(mirror: Rc<Mirror>, rng: Rng) {
    let mut cluster = mirror.target.client(&rng, MOVED);
    loop {
        pause(&rng, Duration::from_secs(1)).await;
        cluster.refresh().await;
        mirror.register_topics(&cluster);
        if let Some(tp) = cluster.partition_of(FIXED)
            && let Some(node) = cluster.coordinator(MOVED).await
            && committer::commit(&mirror.target, &mut cluster, MOVED, tp, 1, node).await
        {
            return;
        }
    }
}

/// Checks the offsets of all groups in the target. `topic` is [`FIXED`].
pub async fn check(
    mirror: &Mirror,
    (source, target): (&mut Cluster, &mut Cluster),
    topic: &MirroredTopic,
) -> Checked {
    let first = target.partition_of(FIXED).ok_or("the target has lost a topic")?;
    let copied = mirror.source.history.groups.borrow().clone();
    let mut local = mirror.target.history.groups.borrow().clone();
    for ((group, original), committed) in copied {
        let tp = TopicPartition { partition: original.partition, ..first };
        let final_offset = topic.partitions[tp.partition as usize].final_offset;
        let offset = fetch(mirror, &mirror.target, target, &group, tp).await;
        // A commit without a response can have set the group back.
        let last =
            fetch(mirror, &mirror.source, source, &group, original).await.min(committed.acked);
        let least = if topic.is_failover { 0 } else { last.min(final_offset) };
        let is_copy = (least..=committed.sent.min(final_offset)).contains(&offset);
        let is_moved = (final_offset.min(1)..=1).contains(&offset);
        let own = local.remove(&(group.clone(), tp));
        if !own.map_or(is_copy, |own| is_moved || (own.acked == 0 && is_copy)) {
            return Err(format!(
                "{group} has the offset {offset} in {tp}, whose final offset is {final_offset}, after \
                 {committed:?} in the source and {own:?} in the target"
            ));
        }
        if offset > 0 {
            trace::count("offsets_copied");
        }
    }
    for ((group, tp), committed) in local.into_iter().filter(|((group, _), _)| group != MOVED) {
        let offset = fetch(mirror, &mirror.target, target, &group, tp).await;
        if !(committed.acked..=committed.sent).contains(&offset) {
            return Err(format!("{group} has the offset {offset} in {tp} after {committed:?}"));
        }
    }
    Ok(())
}

async fn fetch(
    mirror: &Mirror,
    stage: &Stage,
    cluster: &mut Cluster,
    group: &str,
    tp: TopicPartition,
) -> i64 {
    loop {
        if let Some(node) = cluster.coordinator(group).await
            && let Some(offset) = committer::send_fetch(stage, cluster, group, tp, node).await
        {
            return offset;
        }
        mirror.wait(format!("the offsets of {group} cannot be read")).await;
    }
}
