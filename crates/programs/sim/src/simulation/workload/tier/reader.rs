//! Reads tiered partitions from all replicas, and checks that no offset has two contents.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::{ErrorCode, Offset, TopicPartition};

use super::Tier;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;
use crate::simulation::history::log::{Content, Log};
use crate::simulation::plan::tier::is_lossy;
use crate::simulation::trace;
use crate::simulation::workload::log_reader::fetch;
use crate::simulation::workload::settle::{LATEST_TIERED, list_offset, start_of};
use crate::simulation::workload::{pause, some_partition};

/// The timestamp with which ListOffsets returns the local start.
const EARLIEST_LOCAL: i64 = -4;
/// Time that a fetch waits for a download.
const WAIT_MS: i32 = 300;

impl Tier {
    /// Registers the entries below `end`, whose contents must never change.
    pub(super) fn observe(&self, who: &str, tp: TopicPartition, log: &Log, end: i64) {
        let history = self.history(tp);
        let mut known = self.known.borrow_mut();
        let known = known.entry(tp).or_default();
        for (offset, entry) in log.entries.range(..end) {
            match entry.content {
                Content::Record(token) => {
                    history.see(who, tp, Offset(*offset), token);
                    if !entry.is_aborted {
                        history.deliver(who, token);
                    }
                }
                Content::Marker(_) => history.see_marker(who, tp, Offset(*offset)),
            }
            let first = known.entry(*offset).or_insert(*entry);
            // Compaction changes batches.
            let is_same_batch = first.has_batch_of(entry) || history.is_compacted(tp);
            if (first.content, first.is_aborted) != (entry.content, entry.is_aborted)
                || !is_same_batch
            {
                trace::violation(format_args!(
                    "{who} has {entry:?} at {tp} {offset}, after {first:?}"
                ));
            }
        }
    }
}

/// Reads random offsets during the run.
pub async fn read_anywhere(tier: Rc<Tier>, rng: Rng) {
    let mut cluster = tier.client(&rng, "reader");
    while tier.usual.is_working() {
        pause(&rng, Duration::from_millis(30)).await;
        if read_once(&tier, &mut cluster).await.is_none() {
            cluster.refresh().await;
        }
    }
}

async fn read_once(tier: &Tier, cluster: &mut Cluster) -> Option<()> {
    let tp = some_partition(cluster, |_| true)?;
    let topic = cluster.topics[&tp.topic_id.0].clone();
    let rng = cluster.rng.clone();
    let leader = cluster.leader(tp)?;
    let replicas = &topic.replicas[tp.partition as usize];
    let tier_end = list_offset(cluster, tp, leader, LATEST_TIERED).await? + 1;
    let local_start = list_offset(cluster, tp, leader, EARLIEST_LOCAL).await?;
    // After an unclean election, only the uploaded records are final, and only the leader has compared its log with them.
    let (node, end) = match is_lossy(&topic.name) {
        true => (leader, tier_end),
        false => (replicas[rng.below(replicas.len() as u64) as usize], i64::MAX),
    };
    let offset = rng.below(u64::try_from(tier_end).ok().filter(|end| *end > 0)?) as i64;
    let mut log = Log { next: offset, ..Log::default() };
    let (code, _) = fetch(cluster, node, tp, &mut log, WAIT_MS).await?;
    tier.observe(&format!("node {node}"), tp, &log, end);
    if offset < local_start && log.next > offset {
        trace::count("remote_reads");
    }
    let deletable = tier.deletable(&topic.name);
    let is_reset = code == ErrorCode::OffsetOutOfRange.code() && offset >= deletable;
    let is_skipped = log.entries.keys().next().is_some_and(|first| *first > offset)
        && !tier.history(tp).is_compacted(tp);
    if is_reset || is_skipped || log.start > deletable {
        trace::violation(format_args!(
            "a fetch of {} {tp} {offset} at node {node} gets the code {code}, the start {} and first {:?}; only \
             records below {deletable} can be deleted",
            topic.name,
            log.start,
            log.entries.keys().next()
        ));
    }
    (code == ErrorCode::None.code()).then_some(())
}

/// Reads a partition up to its high watermark and at least to `least`: from a replica, or else from its leader.
pub async fn read_to_end(
    tier: &Tier,
    cluster: &mut Cluster,
    (tp, replica): (TopicPartition, Option<NodeId>),
    least: i64,
) -> Log {
    let mut log = Log::default();
    loop {
        let before = log.next;
        let leader = cluster.leader(tp);
        let mut result = None;
        if let Some(node) = replica.or(leader) {
            result = fetch(cluster, node, tp, &mut log, WAIT_MS).await;
        }
        match result {
            Some((0, end)) if end >= 0 && log.next >= end.max(least) => {
                log.entries = log.entries.split_off(&log.start);
                return log;
            }
            Some((code, _)) if code == ErrorCode::OffsetOutOfRange.code() => {
                if let Some(leader) = leader {
                    log.start = start_of(cluster, tp, leader).await.unwrap_or(log.start);
                    log.next = log.next.max(log.start);
                }
            }
            _ => {}
        }
        if log.next == before {
            tier.wait(format!("{tp} can only be read up to {before} at {replica:?}: {result:?}"))
                .await;
            cluster.refresh().await;
        }
    }
}
