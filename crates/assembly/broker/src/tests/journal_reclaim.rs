#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test ends where something is not as expected"
)]

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterPartitionReassignments, ReassignPartition, Request};
use chronik_core::feature::Feature;
use chronik_core::problem::Problem;
use chronik_env::Disk as _;
use chronik_log::{AdmitError, AppendOrigin};
use chronik_monitoring::metrics::register_collectors;
use chronik_monitoring::problems::blocked_journal;
use chronik_monitoring::problems::kinds::{DISK_STALLED, JOURNAL_BLOCKED};
use chronik_types::{BrokerId, Offset, TopicId, TopicPartition};
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;

use crate::testing::{Cluster, append, batch, content, eventually, replicated};

/// Longer than any test, so that no replica leaves the in-sync set.
const REPLICA_LAG_TIME_MAX: Duration = Duration::from_secs(300);
const JOURNAL_BYTES: u64 = 4 << 20;

/// Writes `times` the size of the journal, unless an append waits longer than `timeout` for capacity.
async fn write(
    cluster: &Cluster,
    tp: TopicPartition,
    times: u64,
    timeout: Duration,
) -> Result<(), AdmitError> {
    let broker = cluster.broker(1);
    let partition = broker.partitions.by_id(tp).expect("broker 1 leads");
    let before = broker.storage.stats().journal.bytes;
    while broker.storage.stats().journal.bytes < before + times * JOURNAL_BYTES {
        let batch = batch(&"x".repeat(1 << 10), 32);
        let deadline = broker.after(timeout);
        let mut permit = broker.admit_client(&partition, batch.batch.len(), deadline).await?;
        let appended =
            partition.append(&mut permit, batch, AppendOrigin::Client).expect("appended");
        replicated(broker, tp, appended.last_offset.next()).await;
    }
    Ok(())
}

/// Creates the topics "idle" and "busy" and restarts broker 1. The log of "idle" has one record in a
/// segment and one in the journal there, and stays unopened.
async fn with_idle_topic(
    cluster: &mut Cluster,
    replicas: &[i32],
    while_down: impl FnOnce(&Cluster),
) -> [TopicPartition; 2] {
    let idle = first(cluster.create_topic("idle", 1, replicas));
    let busy = first(cluster.create_topic("busy", 1, &[1]));
    let leader = Arc::clone(cluster.broker(*replicas.first().unwrap()));
    append(&leader, idle, "in a segment").unwrap();
    replicated(&leader, idle, Offset(1)).await;
    cluster.broker(1).storage.flush_all().unwrap();
    append(&leader, idle, "in the journal").unwrap();
    replicated(&leader, idle, Offset(2)).await;
    drop(leader);
    cluster.power_cut(1).await;
    while_down(cluster);
    cluster.start_node(1).await;
    [idle, busy]
}

fn remove_directory(cluster: &Cluster) {
    cluster.disk(1).remove_dir_all(Path::new("/data/idle-0")).unwrap();
}

/// No repair makes this log openable.
fn make_unreadable(cluster: &Cluster) {
    let path = Path::new("/data/idle-0/partition.metadata");
    cluster.disk(1).write_atomically(path, b"version: 9\n").unwrap();
}

fn reassign(cluster: &Cluster, replicas: &[i32]) {
    let moved = ReassignPartition {
        topic: "idle".to_owned(),
        partition: 0,
        replicas: Some(replicas.iter().copied().map(BrokerId).collect()),
    };
    let request = AlterPartitionReassignments {
        partitions: vec![moved],
        allow_replication_factor_change: false,
    };
    let response = cluster.controller.handle(Request::AlterPartitionReassignments(request));
    assert!(format!("{response:?}").contains("result: Ok"), "{response:?}");
}

/// The metric that counts unopened logs that block the journal.
fn blocking_logs(cluster: &Cluster) -> String {
    let mut registry = Registry::default();
    register_collectors(&mut registry, &cluster.broker(1).monitoring);
    let mut text = String::new();
    encode(&mut text, &registry).unwrap();
    let name = "chronik_journal_held_by_unopened_logs ";
    assert!(text.lines().any(|line| line == "chronik_journal_direct_io 1"), "{text}");
    text.lines().find_map(|line| line.strip_prefix(name)).expect("metric is exported").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unopened_log_is_opened_before_it_fills_the_journal() {
    let mut cluster = Cluster::with_journal(1, REPLICA_LAG_TIME_MAX, JOURNAL_BYTES).await;
    let [idle, busy] = with_idle_topic(&mut cluster, &[1], |_| {}).await;
    assert!(cluster.broker(1).partitions.opened(idle).is_none(), "not used since the restart");
    write(&cluster, busy, 3, Duration::from_secs(20)).await.expect("append capacity");
    assert_eq!(cluster.broker(1).storage.log(idle).unwrap().end(), Offset(2));
    assert_eq!(blocking_logs(&cluster), "0");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_whose_files_are_lost_does_not_fill_the_journal() {
    let mut cluster = Cluster::with_journal(1, REPLICA_LAG_TIME_MAX, JOURNAL_BYTES).await;
    let [idle, busy] = with_idle_topic(&mut cluster, &[1], remove_directory).await;
    write(&cluster, busy, 3, Duration::from_secs(20)).await.expect("append capacity");
    eventually("the damage", || cluster.broker(1).features.repairs.has_lost(idle, Offset(0))).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_the_topic_of_a_damaged_log_frees_the_journal() {
    let mut cluster = Cluster::with_journal(1, REPLICA_LAG_TIME_MAX, JOURNAL_BYTES).await;
    let [idle, busy] = with_idle_topic(&mut cluster, &[1], make_unreadable).await;
    assert_eq!(blocking_logs(&cluster), "0", "the journal is almost empty");
    let full = write(&cluster, busy, 3, Duration::from_secs(1)).await;
    assert_eq!(full, Err(AdmitError::TimedOut));
    assert_eq!(blocking_logs(&cluster), "1");
    assert_eq!(cluster.broker(1).storage.logs_blocking_journal(), [idle]);
    cluster.delete_topic("idle");
    eventually("no log blocks the journal", || blocking_logs(&cluster) == "0").await;
    write(&cluster, busy, 3, Duration::from_secs(20)).await.expect("append capacity");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reassigning_a_damaged_replica_frees_the_journal_and_restores_the_replica() {
    let mut cluster = Cluster::with_journal(3, REPLICA_LAG_TIME_MAX, JOURNAL_BYTES).await;
    let [idle, busy] = with_idle_topic(&mut cluster, &[2, 1], make_unreadable).await;
    let full = write(&cluster, busy, 3, Duration::from_secs(1)).await;
    assert_eq!(full, Err(AdmitError::TimedOut));
    assert_eq!(blocking_logs(&cluster), "1");
    reassign(&cluster, &[2, 3]);
    eventually("no log blocks the journal", || blocking_logs(&cluster) == "0").await;
    write(&cluster, busy, 3, Duration::from_secs(20)).await.expect("append capacity");
    reassign(&cluster, &[2, 1]);
    let is_in_sync = || {
        let state = cluster.state(idle);
        state.replicas.len() == 2 && state.isr.contains(&BrokerId(1))
    };
    eventually("replica is in sync again", is_in_sync).await;
    let log = |id| cluster.broker(id).storage.log(idle).expect("log exists");
    assert_eq!(log(1).end(), Offset(2));
    assert!(content(&log(1)) == content(&log(2)), "replicas have the same records");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_segment_that_blocks_the_journal_is_named_instead_of_the_disk() {
    let mut cluster = Cluster::with_journal(1, REPLICA_LAG_TIME_MAX, JOURNAL_BYTES).await;
    let [idle, busy] = with_idle_topic(&mut cluster, &[1], |_| {}).await;
    // These records are too many for a copy within the journal.
    for end in 3..=50 {
        append(cluster.broker(1), idle, &"x".repeat(2_000)).unwrap();
        replicated(cluster.broker(1), idle, Offset(end)).await;
    }
    cluster.power_cut(1).await;
    let segment = Path::new("/data/idle-0/00000000000000000000.log");
    let bytes = cluster.disk(1).read(segment, 1 << 20).unwrap().len();
    cluster.disk(1).write_atomically(segment, &vec![0; bytes]).unwrap();
    cluster.start_node(1).await;

    let broker = Arc::clone(cluster.broker(1));
    let stall = Problem::of_node(&DISK_STALLED, BrokerId(1), "The disk is stalled.".to_owned());
    let explain =
        || blocked_journal::explain_stall(&broker, broker.storage.primary(), stall.clone());
    assert_eq!((blocked_journal::problem(&broker), explain()), (None, stall.clone()));

    let full = write(&cluster, busy, 3, Duration::from_secs(1)).await;
    assert_eq!(full, Err(AdmitError::TimedOut));
    eventually("the problem", || blocked_journal::problem(&broker).is_some()).await;
    let problem = blocked_journal::problem(&broker).unwrap();
    assert!(problem.is(&JOURNAL_BLOCKED) && problem.text.contains("idle-0"), "{problem:?}");
    assert_eq!(explain().text, "Node 1 cannot flush its damaged replica of idle-0.");
    assert_eq!(explain().command.as_deref(), Some("chronik partition repair idle:0"));

    broker.features.repairs.skip(idle, Offset(0)..Offset(1));
    write(&cluster, busy, 3, Duration::from_secs(20)).await.expect("append capacity");
    assert_eq!(blocked_journal::problem(&broker), None);
    assert_eq!(broker.storage.log(idle).unwrap().end(), Offset(50));
    drop(broker);
    cluster.stop().await;
}

fn first(topic_id: TopicId) -> TopicPartition {
    TopicPartition { topic_id, partition: 0 }
}
