//! Tests of repairs between brokers in one process.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a failed expectation ends the test")]

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{Request, Response, TransferLeadership};
use chronik_env::{Disk as _, DiskCallKind, DiskFault, OpenMode};
use chronik_features::repair::Obstacle;
use chronik_features::repair::progress_file::Pass;
use chronik_log::VolumeHealth;
use chronik_protocol::batch::batches;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic};
use chronik_types::{BrokerId, ErrorCode, Offset, TopicPartition};
use tokio::time::Instant;

use crate::Broker;
use crate::testing::{Cluster, append, content, eventually, replicated, send};

const RECORDS: i64 = 20;
const EIO: i32 = 5;
const ENOSPC: i32 = 28;
/// The last bytes of fields in the header of a batch.
const BASE_OFFSET_AT: u64 = 7;
const LAST_OFFSET_DELTA_AT: u64 = 26;

/// A partition whose records are only in segments.
struct Test {
    cluster: Cluster,
    tp: TopicPartition,
    content: Vec<u8>,
}

fn segment() -> PathBuf {
    format!("/data/t-0/{:020}.log", 0).into()
}

impl Test {
    async fn start(replicas: &[i32]) -> Self {
        let nodes = i32::try_from(replicas.len()).unwrap();
        let cluster = Cluster::with_cache(nodes, Duration::from_secs(300), 0).await;
        let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, replicas), partition: 0 };
        for _ in 0..RECORDS {
            append(cluster.broker(1), tp, "record").unwrap();
        }
        replicated(cluster.broker(1), tp, Offset(RECORDS)).await;
        let content = content(&cluster.broker(1).storage.log(tp).unwrap());
        for storage in replicas.iter().map(|id| &cluster.broker(*id).storage) {
            let log = storage.log(tp).unwrap();
            eventually("the high watermark", || log.high_watermark() == Offset(RECORDS)).await;
            storage.flush_all().unwrap();
            eventually("the first election", || storage.primary().vote().is_some()).await;
            // The journal then knows the segment.
            storage.primary().save_vote(storage.primary().vote().unwrap()).await.unwrap();
        }
        Self { cluster, tp, content }
    }

    /// Changes a bit of the record at `offset`.
    fn damage(&self, node: i32, offset: u64) {
        let batch_bytes = self.content.len() as u64 / RECORDS as u64;
        self.cluster.disk(node).flip_bits(&segment(), (offset + 1) * batch_bytes - 2, 1).unwrap();
    }

    /// Node 1 leads but is cut off, and its segment has a record that node 2 lacks.
    async fn with_diverged_leader() -> Self {
        let test = Self::start(&[1, 2]).await;
        let former = test.cluster.broker(1);
        test.cluster.close_listener(1).await;
        let end = append(former, test.tp, "record").unwrap();
        let log = former.storage.log(test.tp).unwrap();
        eventually("a durable record", || log.durable_end() == end).await;
        former.storage.flush_all().unwrap();
        test
    }

    /// Lets another node lead, and then connects the former leader again.
    async fn depose(&mut self, node: i32) {
        self.cluster.fence(node);
        let is_follower = || self.cluster.broker(node).partitions.by_id(self.tp).is_err();
        eventually("the end of the leadership", is_follower).await;
        self.cluster.unfence(node);
        self.cluster.reopen_listener(node).await;
    }

    /// Changes a bit in the header of the batch at `offset`.
    fn damage_header(&self, node: i32, offset: u64, field_at: u64) {
        let batch_bytes = self.content.len() as u64 / RECORDS as u64;
        self.cluster.disk(node).flip_bits(&segment(), offset * batch_bytes + field_at, 8).unwrap();
    }

    /// Waits until `node` is in sync with a further record, and has no damage.
    async fn follows(&self, node: i32) {
        let leader = self.cluster.broker(self.cluster.state(self.tp).leader.0);
        eventually("the new leader", || leader.partitions.by_id(self.tp).is_ok()).await;
        let end = append(leader, self.tp, "later").unwrap();

        let storage = &self.cluster.broker(node).storage;
        let has_record = || storage.log(self.tp).is_some_and(|log| log.high_watermark() == end);
        let is_in_sync = || self.cluster.state(self.tp).isr.contains(&BrokerId(node));
        eventually("the return", || has_record() && is_in_sync()).await;
        eventually("a flush", || storage.flush_all().is_ok()).await;
        eventually("no damage", || self.damage_on(node).is_empty()).await;

        let [own, leaders] = [storage, &leader.storage].map(|one| one.log(self.tp).unwrap());
        assert!(content(&own) == content(&leaders));
    }

    async fn fetch(&self, broker: &Arc<Broker>, fetch_offset: i64) -> Result<Vec<u8>, ErrorCode> {
        let partition_max_bytes = 1 << 20;
        let partitions =
            vec![FetchPartition { fetch_offset, partition_max_bytes, ..Default::default() }];
        let topic = FetchTopic { topic_id: self.tp.topic_id.0, partitions, ..Default::default() };
        let request =
            FetchRequest { topics: vec![topic], max_bytes: 1 << 20, ..Default::default() };
        let frame = send(broker, 13, &request).await.unwrap();
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
        let part = &response.responses[0].partitions[0];
        match (ErrorCode::from_code(part.error_code).unwrap(), &part.records) {
            (ErrorCode::None, Records::Borrowed(records)) => Ok(records.to_vec()),
            (code, _) => Err(code),
        }
    }

    /// Reads from the leader as a consumer does. Fails with an error that it would not retry.
    async fn consume(&self) -> Result<Vec<u8>, (i64, ErrorCode)> {
        let started = Instant::now();
        let mut all = Vec::new();
        let mut at = 0;
        while at < RECORDS {
            assert!(started.elapsed() < Duration::from_secs(30), "no progress at offset {at}");
            match self.fetch(self.cluster.broker(self.cluster.state(self.tp).leader.0), at).await {
                Ok(records) => {
                    at =
                        batches(&records).last().map_or(at, |last| last.unwrap().0.next_offset().0);
                    all.extend(records);
                }
                Err(ErrorCode::KafkaStorageError | ErrorCode::NotLeaderOrFollower) => {}
                Err(code) => return Err((at, code)),
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(all)
    }

    async fn becomes_intact(&self, node: i32) {
        let disk = self.cluster.disk(node);
        let repairs = &self.cluster.broker(node).features.repairs;
        let is_equal = || disk.read(&segment(), 1 << 20).is_ok_and(|bytes| bytes == self.content);
        eventually("an intact segment", || is_equal() && repairs.damaged().is_empty()).await;
    }

    fn damage_on(&self, node: i32) -> Vec<(i64, i64, Option<Obstacle>)> {
        let damaged = self.cluster.broker(node).features.repairs.damaged().into_iter();
        let range = |offsets: std::ops::Range<Offset>, why| (offsets.start.0, offsets.end.0, why);
        // A log stays in the list for a moment after its deletion or truncation has removed the damage.
        let none = || Offset(0)..Offset(0);
        damaged
            .map(|log| range(log.damage.map_or_else(none, |d| d.offsets), log.obstacle))
            .collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_reads_all_records_although_each_replica_is_damaged() {
    let test = Test::start(&[1, 2, 3]).await;
    for (node, offset) in [(1, 5), (1, 6), (2, 5), (2, 9), (3, 6), (3, 9)] {
        test.damage(node, offset);
    }
    assert!(test.consume().await.unwrap() == test.content);
    for node in 1..=3 {
        test.cluster.broker(node).features.repairs.verify(&[test.tp]);
        test.becomes_intact(node).await;
    }
    assert_eq!(test.cluster.state(test.tp).isr.len(), 3);
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_repair_hands_the_partition_to_an_intact_replica() {
    let test = Test::start(&[1, 2, 3]).await;
    test.damage(1, 5);
    test.cluster.disk(1).set_hook(|call| match call.path.extension() {
        Some(extension) if extension == "cleaned" => DiskFault::Fail(ENOSPC),
        _ => DiskFault::None,
    });
    assert!(test.consume().await.unwrap() == test.content);
    let state = test.cluster.state(test.tp);
    assert!(state.leader != BrokerId(1) && state.isr.len() == 3, "{state:?}");
    test.cluster.disk(1).clear_faults();
    test.cluster.broker(1).features.repairs.retry(test.tp);
    test.becomes_intact(1).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_that_cannot_be_opened_is_repaired() {
    let mut test = Test::start(&[1, 2, 3]).await;
    for node in [2, 3] {
        test.cluster.power_cut(node).await;
    }
    test.cluster.disk(2).open(&segment(), OpenMode::READ_WRITE).unwrap().set_len(100).unwrap();
    test.cluster.disk(3).remove_dir_all("/data/t-0".as_ref()).unwrap();
    for node in [2, 3] {
        test.cluster.start_node(node).await;
        test.becomes_intact(node).await;
    }
    let end = append(test.cluster.broker(1), test.tp, "later").unwrap();
    replicated(test.cluster.broker(1), test.tp, end).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_skipped_only_on_request_and_if_all_replicas_lack_them() {
    let mut test = Test::start(&[1, 2]).await;
    test.damage(1, 5);
    test.damage(2, 5);
    test.cluster.close_listener(2).await;
    let leader = Arc::clone(test.cluster.broker(1));
    let tp = test.tp;
    assert_eq!(test.fetch(&leader, 5).await, Err(ErrorCode::KafkaStorageError));
    let unavailable = [(5, 6, Some(Obstacle::Unavailable(BrokerId(2))))];
    eventually("the wait for node 2", || test.damage_on(1) == unavailable).await;
    leader.features.repairs.skip(tp, Offset(5)..Offset(6));
    eventually("the end of the request", || !leader.features.repairs.report(tp).0).await;
    assert_eq!(test.damage_on(1), unavailable);

    test.cluster.reopen_listener(2).await;
    assert_eq!(test.consume().await, Err((5, ErrorCode::CorruptMessage)));
    assert_eq!(test.damage_on(1), [(5, 6, Some(Obstacle::NoCopy))]);
    leader.features.repairs.skip(tp, Offset(5)..Offset(6));
    eventually("a placeholder", || test.damage_on(1).is_empty()).await;
    let consumed = test.consume().await.unwrap();
    let offsets = batches(&consumed).flatten().map(|(header, _)| header.base_offset.0);
    assert!(offsets.eq((0..RECORDS).filter(|offset| *offset != 5)));
    test.content = content(&leader.storage.log(tp).unwrap());
    let empty = batches(&test.content).flatten().filter(|(header, _)| header.record_count == 0);
    assert_eq!(empty.map(|(header, _)| header.base_offset).collect::<Vec<_>>(), [Offset(5)]);
    test.becomes_intact(2).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_not_skipped_while_a_replica_is_on_a_disk_that_is_away() {
    let test = Test::start(&[1, 2]).await;
    test.damage(1, 5);
    test.cluster.disk(2).set_hook(|call| match call.kind {
        DiskCallKind::Read => DiskFault::Fail(EIO),
        _ => DiskFault::None,
    });
    _ = test.cluster.broker(2).storage.primary().set_health(VolumeHealth::Stalled);
    let leader = Arc::clone(test.cluster.broker(1));
    let tp = test.tp;
    assert_eq!(test.fetch(&leader, 5).await, Err(ErrorCode::KafkaStorageError));
    let unavailable = [(5, 6, Some(Obstacle::Unavailable(BrokerId(2))))];
    eventually("the wait for node 2", || test.damage_on(1) == unavailable).await;
    leader.features.repairs.skip(tp, Offset(5)..Offset(6));
    eventually("the end of the request", || !leader.features.repairs.report(tp).0).await;
    assert_eq!(test.damage_on(1), unavailable);

    test.cluster.disk(2).clear_faults();
    _ = test.cluster.broker(2).storage.primary().set_health(VolumeHealth::Working);
    test.becomes_intact(1).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_catches_up_after_its_read_has_caused_a_repair() {
    let mut test = Test::start(&[1, 2, 3]).await;
    test.cluster.power_cut(3).await;
    test.cluster.fence(3);
    let leader = Arc::clone(test.cluster.broker(1));
    let tp = test.tp;
    let end = append(&leader, tp, "record").unwrap();
    replicated(&leader, tp, end).await;
    leader.storage.flush_all().unwrap();
    test.damage(1, RECORDS as u64);
    test.cluster.start_node(3).await;
    let log = || test.cluster.broker(3).storage.log(tp);
    eventually("the catch-up", || log().is_some_and(|log| log.end() == end)).await;
    assert_eq!(leader.features.repairs.metrics.damages.get(), 1);
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_ends_with_its_topic() {
    let test = Test::start(&[1]).await;
    test.damage(1, 5);
    assert_eq!(test.consume().await, Err((5, ErrorCode::CorruptMessage)));
    test.cluster.delete_topic("t");
    test.cluster.broker(1).features.repairs.retry(test.tp);
    eventually("no damage", || test.damage_on(1).is_empty()).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_record_that_only_the_leader_has_is_truncated() {
    let mut test = Test::with_diverged_leader().await;
    let tp = test.tp;
    let log = test.cluster.broker(1).storage.log(tp).unwrap();
    test.damage(1, RECORDS as u64);
    test.cluster.reopen_listener(1).await;
    eventually("the truncation", || log.end() == Offset(RECORDS)).await;
    assert_eq!(test.cluster.state(tp).leader, BrokerId(2));
    eventually("no damage", || test.damage_on(1).is_empty()).await;
    assert!(content(&log) == test.content);
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_returns_after_a_truncation_a_damaged_header_and_a_crash() {
    let mut test = Test::with_diverged_leader().await;
    let log = test.cluster.broker(1).storage.log(test.tp).unwrap();
    test.depose(1).await;
    eventually("the truncation", || log.end() == Offset(RECORDS)).await;
    let volume = test.cluster.broker(1).storage.primary();
    volume.save_vote(volume.vote().unwrap()).await.unwrap();

    test.cluster.power_cut(1).await;
    test.damage_header(1, RECORDS as u64 - 1, LAST_OFFSET_DELTA_AT);
    test.cluster.start_node(1).await;
    test.follows(1).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_returns_although_its_leader_has_deleted_the_damaged_records() {
    let mut test = Test::with_diverged_leader().await;
    test.damage_header(1, 5, BASE_OFFSET_AT);
    test.cluster.broker(2).storage.log(test.tp).unwrap().set_start(Offset(10)).unwrap();

    test.depose(1).await;
    test.follows(1).await;
    test.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_current_leader_transfers_and_only_to_an_in_sync_replica() {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1, 2, 3]), partition: 0 };
    cluster.fence(3);
    let leader_epoch = cluster.state(tp).leader_epoch;
    let transfer = |from, to| {
        let broker_id = BrokerId(from);
        let to = BrokerId(to);
        let broker_epoch = cluster.controller.image().broker(broker_id).unwrap().epoch;
        let TopicPartition { topic_id, partition } = tp;
        let request =
            TransferLeadership { broker_id, broker_epoch, topic_id, partition, leader_epoch, to };
        match cluster.controller.handle(Request::TransferLeadership(request)) {
            Response::TransferLeadership(result) => result.map_err(|error| error.code),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(transfer(1, 3), Err(ErrorCode::IneligibleReplica));
    assert_eq!(transfer(2, 2), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(transfer(1, 2), Ok(()));
    assert_eq!(transfer(1, 2), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(cluster.state(tp).leader, BrokerId(2));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scrubber_continues_its_pass_after_a_restart() {
    let mut test = Test::start(&[1, 2]).await;
    let broker = Arc::clone(test.cluster.broker(2));
    let started = Some(broker.env.clock.wall());
    *broker.features.repairs.progress.pass.lock() =
        Pass { started, next: Some((test.tp, Offset::ZERO)) };
    broker.features.repairs.progress.save(&broker.features.repairs).await.unwrap();
    test.damage(2, 5);
    test.cluster.power_cut(2).await;
    test.cluster.start_node(2).await;
    test.becomes_intact(2).await;
    let pass = &test.cluster.broker(2).features.repairs.progress.pass;
    eventually("the end of the pass", || *pass.lock() == Pass { started, next: None }).await;
    test.cluster.stop().await;
}
