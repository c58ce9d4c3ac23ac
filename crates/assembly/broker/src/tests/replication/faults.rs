//! Random fault test: power failures, disconnected brokers and leader changes during appends.
//! Acknowledged records are never lost, and all replicas agree at the end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_env::Rng;
use chronik_types::{Offset, TopicPartition};
use parking_lot::Mutex;

use crate::testing::{Cluster, append_to, batch, content, eventually, wait_for};
use crate::tests::replication::{isr, logs_agree};

/// The text of each acknowledged record, by partition.
type Acknowledged = Arc<Mutex<BTreeMap<i32, Vec<String>>>>;

/// Spawns a task that adds the record to `acknowledged` when it is replicated.
fn add_when_replicated(
    acknowledged: &Acknowledged,
    partition: Arc<Partition>,
    end: Offset,
    text: String,
) {
    let acknowledged = Arc::clone(acknowledged);
    tokio::spawn(async move {
        let latch = Arc::new(Latch::new(1));
        let when = AckCondition::Replicated(end);
        if !partition.notify(when, &latch) {
            return;
        }
        let waited = tokio::time::timeout(Duration::from_secs(5), latch.opened()).await;
        if waited.is_ok() && partition.is_released(when) {
            acknowledged.lock().entry(partition.tp.partition).or_default().push(text);
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_records_survive_random_faults() {
    let seed = chronik_env::env_var("CHRONIK_SEED").and_then(|seed| seed.parse().ok());
    let seed = seed.unwrap_or_else(|| Rng::from_os().u64());
    println!("CHRONIK_SEED={seed}");
    let rng = Rng::from_seed(seed);
    let mut cluster = Cluster::start(3, Duration::from_millis(200)).await;
    let partitions = 4;
    let configs = [("min.insync.replicas", "2")];
    let topic_id = cluster.create_topic_with("t", partitions, &[1, 2, 3], &configs);
    let acknowledged = Acknowledged::default();
    let mut written = 0;
    for step in 0..400 {
        let partition = i32::try_from(rng.below(partitions as u64)).unwrap();
        let tp = TopicPartition { topic_id, partition };
        match rng.below(40) {
            0 => inject_fault(&mut cluster, &rng).await,
            1..10 => tokio::time::sleep(Duration::from_millis(rng.below(8))).await,
            _ => {
                let leader = cluster.state(tp).leader.0;
                if !cluster.nodes().contains(&(leader, true)) {
                    continue;
                }
                let broker = cluster.broker(leader);
                let Ok(found) = broker.partitions.by_id(tp) else { continue };
                let text =
                    format!("{step}-{}", "y".repeat(usize::try_from(rng.below(300)).unwrap()));
                if let Ok(end) = append_to(broker, &found, batch(&text, 1)) {
                    written += 1;
                    add_when_replicated(&acknowledged, found, end, text);
                }
            }
        }
    }
    for (id, runs) in cluster.nodes() {
        if !runs {
            cluster.start_node(id).await;
        }
        cluster.close_listener(id).await;
        cluster.reopen_listener(id).await;
        cluster.unfence(id);
    }
    for partition in 0..partitions {
        let tp = TopicPartition { topic_id, partition };
        let observe = async || (isr(&cluster, tp), describe(&cluster, tp));
        wait_for(&format!("full in-sync sets of {tp}"), observe, |(isr, _)| *isr == [1, 2, 3])
            .await;
        let leader = cluster.state(tp).leader.0;
        let find_leader = || cluster.broker(leader).partitions.by_id(tp);
        eventually("leader is available", || find_leader().is_ok()).await;
        let log = Arc::clone(&find_leader().unwrap().log);
        if log.end() == Offset::ZERO {
            continue;
        }
        logs_agree(&cluster, tp, &[1, 2, 3], log.end()).await;
        let all = content(&log);
        let texts = acknowledged.lock().get(&partition).cloned().unwrap_or_default();
        for text in &texts {
            let expected = format!("{text}-0");
            let found = all.windows(expected.len()).any(|window| window == expected.as_bytes());
            assert!(found, "{text} was acknowledged and lost");
        }
        println!("partition {partition}: {} acknowledged, log end {}", texts.len(), log.end());
    }
    assert!(written > 100, "only {written} records were written");
    cluster.stop().await;
}

/// The state of a partition on every broker.
fn describe(cluster: &Cluster, tp: TopicPartition) -> String {
    let of = |(id, _): (i32, bool)| {
        let partition = cluster.broker(id).partitions.opened(tp);
        let partition = partition
            .map(|p| (p.role(), p.log.offsets(), p.read_leader(|leader| format!("{leader:?}"))));
        format!("{id}: {partition:?}\n")
    };
    let nodes: String = cluster.nodes().into_iter().map(of).collect();
    format!("{:?}\n{nodes}", cluster.state(tp))
}

/// Injects one fault, or repairs an earlier one.
async fn inject_fault(cluster: &mut Cluster, rng: &Rng) {
    let id = 1 + i32::try_from(rng.below(3)).unwrap();
    let down = cluster.nodes().into_iter().find(|(_, runs)| !runs).map(|(id, _)| id);
    match (rng.below(4), down) {
        (0 | 1, Some(down)) => cluster.start_node(down).await,
        (0, None) => {
            cluster.power_cut(id).await;
            cluster.fence(id);
        }
        (1, None) => {
            cluster.close_listener(id).await;
            tokio::time::sleep(Duration::from_millis(rng.below(300))).await;
            cluster.reopen_listener(id).await;
        }
        (_, Some(down)) if down == id => {}
        (_, _) => {
            cluster.fence(id);
            tokio::time::sleep(Duration::from_millis(rng.below(30))).await;
            cluster.unfence(id);
        }
    }
}
