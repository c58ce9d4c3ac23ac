//! Problems of partitions. A replica on a node that is down or fenced is missing, whatever the image says. Pure.

use std::collections::BTreeSet;

use chronik_core::problem::{Kind, Problem, by_count};
use chronik_metadata::{MetadataImage, min_isr};
use chronik_types::BrokerId;

use super::diagnosis::Evidence;
use super::kinds::{BELOW_MIN_ISR, PARTITIONS_OFFLINE, UNDER_REPLICATED};

/// Whether each partition has a leader and all its replicas in sync.
pub fn are_in_sync(image: &MetadataImage) -> bool {
    image.partitions().all(|(_, _, partition)| {
        partition.has_leader() && partition.isr.len() >= partition.replicas.len()
    })
}

/// The partitions with one kind of problem.
#[derive(Default)]
struct Affected<'e> {
    count: usize,
    topics: Vec<&'e str>,
    /// The nodes of the missing replicas.
    missing: BTreeSet<BrokerId>,
}

/// The problems, each with the nodes whose replicas are missing. A partition counts only for its worst problem.
pub(super) fn problems(
    evidence: &Evidence<'_>,
    down: &BTreeSet<BrokerId>,
    has_quorum: bool,
) -> Vec<(Problem, BTreeSet<BrokerId>)> {
    // A partition with one replica keeps its leader when that is fenced.
    let fenced = evidence.image.brokers().filter(|broker| broker.fenced).map(|broker| broker.id);
    let down: BTreeSet<_> = fenced.chain(down.iter().copied()).collect();
    if evidence.is_in_sync && down.is_empty() {
        return Vec::new();
    }

    let mut offline = Affected::default();
    let mut blocked = Affected::default();
    let mut lacking = Affected::default();
    for topic in evidence.image.topics() {
        let min_isr = evidence.min_isr.of(topic);
        for (_, partition) in topic.partitions.iter() {
            let in_sync = partition.isr.iter().filter(|node| !down.contains(node)).count();
            // Without a quorum, a leader cannot remove a replica from the in-sync replicas, and waits for it.
            let is_waiting = !has_quorum && in_sync < partition.isr.len();
            // Most partitions have all replicas in sync, and need no lookup of their brokers.
            let is_below_minimum = in_sync < partition.replicas.len()
                && in_sync < min_isr::required(min_isr, evidence.image, partition);
            let affected = if !partition.has_leader() || down.contains(&partition.leader) {
                &mut offline
            } else if is_waiting || is_below_minimum {
                &mut blocked
            } else if in_sync + partition.adding_replicas().len() < partition.replicas.len() {
                // The new replicas of a move are additional ones.
                &mut lacking
            } else {
                continue;
            };

            affected.count += 1;
            if affected.topics.last() != Some(&&*topic.name) {
                affected.topics.push(&topic.name);
            }
            let is_missing = |node: &&BrokerId| {
                !partition.has_leader() || down.contains(node) || !partition.isr.contains(node)
            };
            affected.missing.extend(partition.replicas.iter().filter(is_missing));
        }
    }

    let problems = [
        offline.problem(&PARTITIONS_OFFLINE, "no leader and cannot be read or written"),
        blocked.problem(&BELOW_MIN_ISR, "too few in-sync replicas for writes with acks=all"),
        lacking.problem(&UNDER_REPLICATED, "a replica that is not in sync"),
    ];
    problems.into_iter().flatten().collect()
}

impl Affected<'_> {
    fn problem(self, kind: &Kind, state: &str) -> Option<(Problem, BTreeSet<BrokerId>)> {
        let Self { count, topics, missing } = self;
        let text =
            format!("{count} {} {state}.", by_count(count, "partition has", "partitions have"));
        (count > 0).then(|| (Problem::new(kind, text).topics(topics), missing))
    }
}
