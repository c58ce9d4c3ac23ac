//! Tests of replication between brokers in one process.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test ends where something is not as expected"
)]

mod faults;
mod quotas;
mod store;

use std::time::Duration;

use chronik_controller::{AlterPartitionReassignments, ReassignPartition, Request};
use chronik_core::replication::leader::leader_partition::end_of_followers_epoch;
use chronik_log::{AppendOrigin, LogRead, ReadLimit};
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};

use crate::testing::{Cluster, append, append_to, batch, content, eventually, replicated};

/// Longer than any test: no replica leaves an in-sync set because it is slow.
const LONG_LAG: Duration = Duration::from_secs(300);
/// Lagging replicas leave the in-sync set soon.
const SHORT_LAG: Duration = Duration::from_millis(300);

fn first(topic_id: TopicId) -> TopicPartition {
    TopicPartition { topic_id, partition: 0 }
}

fn isr(cluster: &Cluster, tp: TopicPartition) -> Vec<i32> {
    let mut isr: Vec<_> = cluster.state(tp).isr.iter().map(|id| id.0).collect();
    isr.sort_unstable();
    isr
}

async fn isr_becomes(cluster: &Cluster, tp: TopicPartition, expected: &[i32]) {
    eventually(&format!("an in-sync set of {expected:?}"), || isr(cluster, tp) == expected).await;
}

/// Waits until all replicas end at `end`, and checks that their records are the same.
async fn logs_agree(cluster: &Cluster, tp: TopicPartition, replicas: &[i32], end: Offset) {
    let log = |id: i32| cluster.broker(id).storage.log(tp);
    for id in replicas {
        let reached = || log(*id).is_some_and(|l| l.end() == end && l.high_watermark() == end);
        eventually(&format!("broker {id} at {end}: {:?}", log(*id).map(|l| l.offsets())), reached)
            .await;
    }
    let contents: Vec<_> = replicas.iter().map(|id| content(&log(*id).unwrap())).collect();
    for (id, content) in replicas.iter().zip(&contents) {
        let first = contents.first().unwrap();
        let same = content == first;
        assert!(same, "{id} has {:#?}\nbut {:?} has {:#?}", lines(content), replicas, lines(first));
    }
}

/// One readable line per batch.
fn lines(content: &[u8]) -> Vec<String> {
    let line = |batch: Result<(chronik_protocol::batch::BatchHeader, &[u8]), _>| match batch {
        Ok((header, bytes)) => {
            let (base, epoch) = (header.base_offset, header.leader_epoch);
            let text = String::from_utf8_lossy(bytes.get(61..).unwrap_or_default()).into_owned();
            format!("{base} in {epoch}: {text:?}")
        }
        Err::<_, chronik_protocol::batch::BatchError>(error) => format!("{error}"),
    };
    chronik_protocol::batch::batches(content).map(line).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acks_all_waits_until_all_in_sync_replicas_are_durable() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let leader = cluster.broker(1);
    for n in 0..100 {
        let end = append(leader, tp, &format!("record {n}")).expect("appended");
        replicated(leader, tp, end).await;
        for follower in [2, 3] {
            let log = cluster.broker(follower).storage.log(tp).expect("log exists");
            assert!(log.durable_end() >= end, "broker {follower} has {end} on disk");
        }
    }
    logs_agree(&cluster, tp, &[1, 2, 3], Offset(100)).await;
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_follower_with_a_later_epoch_keeps_the_records_of_the_leader() {
    let cluster = Cluster::start(1, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1]));
    let end = append(cluster.broker(1), tp, "common").unwrap();
    let log = cluster.broker(1).storage.log(tp).unwrap();
    assert_eq!(end_of_followers_epoch(&log, LeaderEpoch(5)), (LeaderEpoch::ZERO, end));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_partitions_with_records_have_logs() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let topic_id = cluster.create_topic("idle", 2_000, &[1, 2, 3]);
    let tp = TopicPartition { topic_id, partition: 777 };
    let end = append(cluster.broker(1), tp, "first").expect("appended");
    replicated(cluster.broker(1), tp, end).await;
    for id in [1, 2, 3] {
        let stats = cluster.broker(id).storage.stats();
        // One of them is the metadata log.
        assert_eq!(stats.open_logs, 2, "on broker {id}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_replica_leaves_the_in_sync_set_and_rejoins_after_catch_up() {
    let mut cluster = Cluster::start(3, SHORT_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let end = append(cluster.broker(1), tp, "before").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.power_cut(3).await;
    for n in 0..20 {
        append(cluster.broker(1), tp, &format!("without 3: {n}")).unwrap();
    }
    replicated(cluster.broker(1), tp, Offset(21)).await;
    // On a busy machine, broker 2 may have lagged, too.
    assert!(!isr(&cluster, tp).contains(&3), "broker 3 left the in-sync set");
    cluster.start_node(3).await;
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    logs_agree(&cluster, tp, &[1, 2, 3], Offset(21)).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_that_registers_again_returns_to_the_in_sync_set() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let end = append(cluster.broker(1), tp, "before").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.register_again(3);
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn append_reported_after_its_sync_is_acknowledged() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let end = append(cluster.broker(1), tp, "one").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    let broker = cluster.broker(1);
    let partition = broker.partitions.by_id(tp).unwrap();
    // The appending thread is delayed between the log and the leader state.
    let unreported = batch("two", 1);
    let mut permit = broker
        .storage
        .primary()
        .try_admit(chronik_journal::WriteClass::Client, unreported.batch.len())
        .unwrap();
    let epoch = partition.leader_epoch();
    partition.log.append_as_leader(&mut permit, unreported, epoch, AppendOrigin::Client).unwrap();
    eventually("durable on the leader", || partition.log.durable_end() == Offset(2)).await;
    partition.update_leader(|leader| leader.on_append(Offset(2)));
    replicated(broker, tp, Offset(2)).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreplicated_records_are_truncated_after_a_leader_change() {
    let mut cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let end = append(cluster.broker(1), tp, "acknowledged").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.close_listener(1).await;
    let former = cluster.broker(1).partitions.by_id(tp).unwrap();
    for n in 0..5 {
        append_to(cluster.broker(1), &former, batch(&format!("never sent {n}"), 3)).unwrap();
    }
    cluster.fence(1);
    eventually("broker 2 leads", || cluster.broker(2).partitions.by_id(tp).is_ok()).await;
    let end = append(cluster.broker(2), tp, "by the new leader").unwrap();
    replicated(cluster.broker(2), tp, end).await;
    assert_eq!(end, Offset(2), "the new leader has no unreplicated records");
    cluster.reopen_listener(1).await;
    logs_agree(&cluster, tp, &[1, 2, 3], Offset(2)).await;
    let refused = append_to(cluster.broker(1), &former, batch("too late", 1));
    assert_eq!(refused, Err(ErrorCode::NotLeaderOrFollower));
    cluster.unfence(1);
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_records_survive_a_power_failure_of_the_leader() {
    let mut cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    for n in 0..50 {
        let end = append(cluster.broker(1), tp, &format!("acknowledged {n}")).unwrap();
        replicated(cluster.broker(1), tp, end).await;
    }
    cluster.power_cut(1).await;
    cluster.fence(1);
    eventually("broker 2 leads", || cluster.broker(2).partitions.by_id(tp).is_ok()).await;
    let end = append(cluster.broker(2), tp, "after").unwrap();
    assert_eq!(end, Offset(51));
    replicated(cluster.broker(2), tp, end).await;
    cluster.start_node(1).await;
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    logs_agree(&cluster, tp, &[1, 2, 3], Offset(51)).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_catches_up_from_segments() {
    let mut cluster = Cluster::with_cache(3, SHORT_LAG, 64 << 10).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    cluster.power_cut(3).await;
    let large = "x".repeat(4 << 10);
    let mut end = Offset::ZERO;
    for _ in 0..400 {
        end = append(cluster.broker(1), tp, &large).unwrap();
    }
    replicated(cluster.broker(1), tp, end).await;
    let storage = cluster.broker(1).storage.clone();
    chronik_env::blocking(move || storage.flush_all()).await.unwrap();
    let limit = ReadLimit { max_bytes: 1, end, at_least_one: true };
    let log = cluster.broker(1).storage.log(tp).unwrap();
    assert!(
        matches!(log.read(Offset::ZERO, limit), Ok(LogRead::Segment(_))),
        "first record is still in memory"
    );
    cluster.start_node(3).await;
    // Appends continue during catch-up.
    for n in 0..200 {
        end = append(cluster.broker(1), tp, &format!("meanwhile {n}")).unwrap();
        replicated(cluster.broker(1), tp, end).await;
    }
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    logs_agree(&cluster, tp, &[1, 2, 3], end).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn high_watermark_stops_below_min_insync_replicas() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let configs = [("min.insync.replicas", "2")];
    let tp = first(cluster.create_topic_with("t", 1, &[1, 2, 3], &configs));
    let end = append(cluster.broker(1), tp, "with three").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.fence(2);
    cluster.fence(3);
    let partition = cluster.broker(1).partitions.by_id(tp).unwrap();
    eventually("fewer than min.insync.replicas", || partition.is_under_min_isr()).await;
    append(cluster.broker(1), tp, "acks=1 only").unwrap();
    eventually("durable on the leader", || partition.log.durable_end() == Offset(2)).await;
    assert_eq!(partition.log.high_watermark(), Offset(1));
    cluster.unfence(3);
    replicated(cluster.broker(1), tp, Offset(2)).await;
    assert!(!partition.is_under_min_isr());
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_replica_rejoins_the_in_sync_sets_of_idle_partitions() {
    let mut cluster = Cluster::start(3, LONG_LAG).await;
    let topic_id = cluster.create_topic("idle", 300, &[1, 2, 3]);
    cluster.power_cut(2).await;
    cluster.fence(2);
    let full = |cluster: &Cluster| {
        (0..300).all(|partition| isr(cluster, TopicPartition { topic_id, partition }).len() == 3)
    };
    assert!(!full(&cluster));
    cluster.start_node(2).await;
    eventually("full in-sync sets", || full(&cluster)).await;
    for id in [1, 2, 3] {
        assert_eq!(cluster.broker(id).storage.stats().open_logs, 1, "only the metadata log");
    }
    let tp = TopicPartition { topic_id, partition: 7 };
    let end = append(cluster.broker(1), tp, "awake").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    logs_agree(&cluster, tp, &[1, 2, 3], end).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_replica_returns_if_its_leader_never_sees_it_fenced() {
    let cluster = Cluster::start(2, LONG_LAG).await;
    let [idle, written] =
        ["idle", "written"].map(|name| first(cluster.create_topic(name, 1, &[1, 2])));
    eventually("a leader", || cluster.broker(1).partitions.by_id(written).is_ok()).await;
    let end = append(cluster.broker(1), written, "record").unwrap();
    replicated(cluster.broker(1), written, end).await;
    let (runtime, epoch) =
        (&cluster.broker(1).replication.leader, cluster.state(idle).leader_epoch);
    eventually("the subscription", || {
        runtime.session(BrokerId(2)).is_some_and(|it| it.is_idle(idle, epoch))
    })
    .await;
    // On this thread, no task of the leader runs between the two.
    cluster.fence(2);
    cluster.unfence(2);
    for tp in [written, idle] {
        eventually(&format!("the in-sync set of {tp}"), || isr(&cluster, tp).len() == 2).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
pub(crate) async fn the_first_record_waits_for_a_replica_that_was_proposed_before_it() {
    let mut cluster = Cluster::start(2, LONG_LAG).await;
    let tp = first(cluster.create_topic("idle", 1, &[1, 2]));
    cluster.fence(2);
    cluster.controller.disconnect(1);
    cluster.unfence(2);
    let (leader, epoch) = (cluster.broker(1).clone(), cluster.state(tp).partition_epoch);
    let runtime = &leader.replication.leader;
    eventually("a proposal", || !runtime.idle_additions.proposed(tp, epoch).is_empty()).await;
    cluster.power_cut(2).await;
    eventually("no session", || runtime.session(BrokerId(2)).is_none()).await;
    let end = append(&leader, tp, "first").unwrap();
    let partition = leader.partitions.by_id(tp).unwrap();
    eventually("durable on the leader", || partition.log.durable_end() == end).await;
    partition.update_leader(|leader| leader.on_durable(end));
    assert_eq!(partition.log.high_watermark(), Offset::ZERO);
    cluster.start_node(2).await;
    replicated(&leader, tp, end).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replica_is_refilled_from_a_log_start_offset_inside_a_batch() {
    let mut cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    cluster.power_cut(2).await;
    cluster.fence(2);
    let leader = cluster.broker(1).partitions.by_id(tp).unwrap();
    append_to(cluster.broker(1), &leader, batch("deleted", 5)).unwrap();
    let end = append_to(cluster.broker(1), &leader, batch("partly deleted", 5)).unwrap();
    replicated(cluster.broker(1), tp, end).await;
    leader.log.set_start(Offset(7)).unwrap();
    leader.update_leader(|leader| leader.on_log_start_moved(Offset(7)));
    cluster.start_node(2).await;
    isr_becomes(&cluster, tp, &[1, 2, 3]).await;
    logs_agree(&cluster, tp, &[1, 2], end).await;
    assert_eq!(cluster.broker(2).storage.log(tp).unwrap().start(), Offset(7));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unfenced_replica_rejoins_the_in_sync_sets_of_idle_partitions() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let topic_id = cluster.create_topic("idle", 30, &[1, 2, 3]);
    let written = TopicPartition { topic_id, partition: 3 };
    let end = append(cluster.broker(1), written, "one").unwrap();
    replicated(cluster.broker(1), written, end).await;
    cluster.fence(2);
    eventually("broker 2 left the in-sync set", || isr(&cluster, written) == [1, 3]).await;
    cluster.unfence(2);
    for partition in 0..30 {
        isr_becomes(&cluster, TopicPartition { topic_id, partition }, &[1, 2, 3]).await;
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reassigned_replica_is_complete_and_the_old_one_is_deleted() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2]));
    for n in 0..20 {
        let end = append(cluster.broker(1), tp, &format!("record {n}")).unwrap();
        replicated(cluster.broker(1), tp, end).await;
    }
    let moved = ReassignPartition {
        topic: "t".to_owned(),
        partition: 0,
        replicas: Some(vec![BrokerId(3), BrokerId(2)]),
    };
    let request = AlterPartitionReassignments {
        partitions: vec![moved],
        allow_replication_factor_change: false,
    };
    let response = cluster.controller.handle(Request::AlterPartitionReassignments(request));
    assert!(format!("{response:?}").contains("result: Ok"), "{response:?}");
    eventually("reassignment completed", || {
        cluster.state(tp).replicas[..] == [BrokerId(3), BrokerId(2)]
    })
    .await;
    isr_becomes(&cluster, tp, &[2, 3]).await;
    eventually("old log is deleted", || cluster.broker(1).storage.log(tp).is_none()).await;
    let leader = cluster.state(tp).leader.0;
    eventually("new leader", || cluster.broker(leader).partitions.by_id(tp).is_ok()).await;
    let end = append(cluster.broker(leader), tp, "after").unwrap();
    assert_eq!(end, Offset(21));
    replicated(cluster.broker(leader), tp, end).await;
    logs_agree(&cluster, tp, &[2, 3], end).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_topic_has_no_logs() {
    let cluster = Cluster::start(3, LONG_LAG).await;
    let tp = first(cluster.create_topic("t", 1, &[1, 2, 3]));
    let end = append(cluster.broker(1), tp, "deleted soon").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.delete_topic("t");
    for id in [1, 2, 3] {
        let is_deleted = || cluster.broker(id).storage.log(tp).is_none();
        eventually("log is deleted", is_deleted).await;
    }
    assert_eq!(append(cluster.broker(1), tp, "x"), Err(ErrorCode::UnknownTopicId));
    assert!(cluster.controller.image().broker(BrokerId(1)).is_some());
    cluster.stop().await;
}
