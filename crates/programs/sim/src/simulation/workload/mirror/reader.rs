//! A `read_committed` consumer for both clusters, which accepts that records are removed.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::{ErrorCode, TopicPartition};

use super::Mirror;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::log::Log;
use crate::simulation::trace;
use crate::simulation::workload::log_reader::fetch;
use crate::simulation::workload::settle::start_of;
use crate::simulation::workload::{pause, some_partition};

/// Reads the target during the run.
pub async fn follow(mirror: Rc<Mirror>, rng: Rng) {
    let mut cluster = mirror.target.client(&rng, "consumer");
    loop {
        pause(&rng, Duration::from_millis(60)).await;
        let Some(tp) = some_partition(&cluster, |_| true).filter(|_| rng.chance(0.9)) else {
            cluster.refresh().await;
            mirror.register_topics(&cluster);
            continue;
        };
        let name = cluster.topics[&tp.topic_id.0].name.clone();
        let next = mirror.seen.borrow().get(&tp).map_or(0, |log| log.next);
        let mut part = Log { next, ..Log::default() };
        read(&mut cluster, tp, &mut part).await;
        if !mirror.has_cutover_begun.get() && part.start > mirror.deletable(&name, tp.partition) {
            trace::violation(format_args!(
                "the copy of {name} {} starts at {}, above the source",
                tp.partition, part.start
            ));
        }
        let mut seen = mirror.seen.borrow_mut();
        let log = seen.entry(tp).or_default();
        log.next = part.next;
        log.entries.append(&mut part.entries);
    }
}

/// Reads a partition up to its high watermark, so it waits for the end of all transactions.
pub async fn read_to_end(mirror: &Mirror, cluster: &mut Cluster, tp: TopicPartition) -> Log {
    let mut log = Log::default();
    loop {
        let before = log.next;
        let end = read(cluster, tp, &mut log).await;
        if end.is_some_and(|end| (0..=log.next).contains(&end)) {
            log.entries = log.entries.split_off(&log.start);
            return log;
        }
        if log.next == before {
            mirror.wait(format!("{tp} can only be read up to {before} of {end:?}")).await;
            cluster.refresh().await;
        }
    }
}

/// Sends one fetch request. Returns the high watermark.
async fn read(cluster: &mut Cluster, tp: TopicPartition, log: &mut Log) -> Option<i64> {
    let leader = cluster.leader(tp)?;
    let (code, high_watermark) = fetch(cluster, leader, tp, log, 0).await?;
    if code == ErrorCode::OffsetOutOfRange.code() {
        log.start = start_of(cluster, tp, leader).await?;
        log.next = log.next.max(log.start);
    }
    (code == ErrorCode::None.code()).then_some(high_watermark)
}
