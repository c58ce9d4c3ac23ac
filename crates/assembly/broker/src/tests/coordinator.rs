//! Tests of transactions from the producer to the consumer. Broker 1 is the transaction coordinator; brokers 2 and
//! 3 each lead a topic of the transactions.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation ends the test"
)]

mod late_requests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::{Clock, RealClock};
use chronik_journal::WriteClass;
use chronik_net::Connection;
use chronik_protocol::batch::{BatchBuilder, batches, records};
use chronik_protocol::codec::{Records, Request};
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::*;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, TopicPartition, TransactionProtocol};

use crate::Broker;
use crate::testing::{Cluster, connection_of, eventually, send, send_frame_on, wait_for};

const ID: &str = "payments";
const GROUP: &str = "readers";
/// The topics, and the broker that leads each.
const TOPICS: [(&str, i32); 2] = [("orders", 2), ("invoices", 3)];

/// Starts brokers 1 to 3. Brokers 1 and 2 have replicas of `__transaction_state`.
async fn start() -> Cluster {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    cluster.coordinator.lock().answer = None;
    cluster.create_topic(TRANSACTION_STATE, 1, &[1, 2]);
    cluster.create_topic(CONSUMER_OFFSETS, 1, &[3]);
    for (topic, leader) in TOPICS {
        cluster.create_topic(topic, 1, &[leader]);
    }
    let knows_all = |id| cluster.broker(id).controller.peers().addresses().len() == 2;
    eventually("brokers have addresses", || (1..=3).all(knows_all)).await;
    cluster
}

async fn call<'a, R: Request<'a>>(broker: &Arc<Broker>, version: i16, request: &R) -> Bytes {
    send(broker, version, request).await.expect("a response")
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).expect("a known code")
}

/// A transactional producer.
#[derive(Clone)]
struct Producer {
    /// Its connection to each broker.
    connection: Arc<Connection>,
    protocol: TransactionProtocol,
    id: i64,
    epoch: i16,
    /// The next sequence number of each topic.
    sequences: [i32; 2],
}

impl Producer {
    async fn start(coordinator: &Arc<Broker>, protocol: TransactionProtocol) -> Self {
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let init = async || {
            let frame = call(coordinator, 5, &request).await;
            decode_response::<InitProducerIdRequest<'_>>(&frame, 5).unwrap().1
        };
        let loading = ErrorCode::CoordinatorLoadInProgress.code();
        let response =
            wait_for("the shard is loaded", init, |response| response.error_code != loading).await;
        assert_eq!(code(response.error_code), ErrorCode::None);
        let (id, epoch) = (response.producer_id, response.producer_epoch);
        Self { connection: connection_of(None), protocol, id, epoch, sequences: [0, 0] }
    }

    /// Never returns if the broker closes the connection.
    async fn call<'a, R: Request<'a>>(
        &self,
        broker: &Arc<Broker>,
        version: i16,
        request: &R,
    ) -> Bytes {
        let frame = encode_request(1, Some("test"), version, request).unwrap();
        let response = send_frame_on(broker, &self.connection, frame).await;
        if self.connection.is_closing() {
            std::future::pending::<()>().await;
        }
        response.expect("a response")
    }

    /// Produces a record to both topics.
    async fn produce(&mut self, cluster: &Cluster, value: &str) {
        if self.protocol == TransactionProtocol::V1 {
            self.add_partitions(cluster.broker(1)).await;
        }
        for (index, (topic, leader)) in TOPICS.into_iter().enumerate() {
            let produced = self.produce_to(cluster.broker(leader), topic, index, value).await;
            assert_eq!(produced, ErrorCode::None, "{topic}");
        }
    }

    async fn add_partitions(&self, coordinator: &Arc<Broker>) {
        let topic = |(name, _): &(&'static str, i32)| AddPartitionsToTxnTopic {
            name: (*name).into(),
            partitions: vec![0],
        };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: ID.into(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: TOPICS.iter().map(topic).collect(),
            ..Default::default()
        };
        let frame = self.call(coordinator, 3, &request).await;
        let (_, response) = decode_response::<AddPartitionsToTxnRequest<'_>>(&frame, 3).unwrap();
        let results = response.results_by_topic_v3_and_below;
        let codes = results.iter().map(|r| r.results_by_partition[0].partition_error_code);
        assert_eq!(codes.collect::<Vec<_>>(), [0, 0]);
    }

    async fn produce_to(
        &mut self,
        leader: &Arc<Broker>,
        topic: &'static str,
        index: usize,
        value: &str,
    ) -> ErrorCode {
        let epoch = ProducerEpoch(self.epoch);
        let sequence = self.sequences[index];
        self.sequences[index] += 1;
        let builder = BatchBuilder::new().producer(ProducerId(self.id), epoch, sequence);
        let mut builder = builder.transactional();
        builder.append(RealClock::new().wall(), None, Some(value.as_bytes()), &[]).unwrap();
        let batch = builder.build().unwrap().freeze();
        let records = Records::Chunks(vec![batch]);
        let request = ProduceRequest {
            transactional_id: Some(ID.into()),
            acks: -1,
            timeout_ms: 20_000,
            topic_data: vec![TopicProduceData {
                name: topic.into(),
                partition_data: vec![PartitionProduceData { index: 0, records }],
                ..Default::default()
            }],
        };
        let version = if self.protocol == TransactionProtocol::V1 { 11 } else { 12 };
        let frame = self.call(leader, version, &request).await;
        let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, version).unwrap();
        code(response.responses[0].partition_responses[0].error_code)
    }

    async fn end(&mut self, coordinator: &Arc<Broker>, committed: bool) -> ErrorCode {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        };
        let version = if self.protocol == TransactionProtocol::V1 { 4 } else { 5 };
        let frame = self.call(coordinator, version, &request).await;
        let (_, response) = decode_response::<EndTxnRequest<'_>>(&frame, version).unwrap();
        if response.error_code == 0 && self.protocol == TransactionProtocol::V2 {
            assert_eq!(response.producer_epoch, self.epoch + 1);
            self.epoch = response.producer_epoch;
            self.sequences = [0, 0];
        }
        code(response.error_code)
    }

    /// Commits an offset of the group.
    async fn commit_offset(&self, cluster: &Cluster, committed_offset: i64) {
        if self.protocol == TransactionProtocol::V1 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: ID.into(),
                producer_id: self.id,
                producer_epoch: self.epoch,
                group_id: GROUP.into(),
            };
            let frame = self.call(cluster.broker(1), 4, &request).await;
            let (_, response) = decode_response::<AddOffsetsToTxnRequest<'_>>(&frame, 4).unwrap();
            assert_eq!(code(response.error_code), ErrorCode::None);
        }
        self.send_offset(cluster, committed_offset).await;
    }

    async fn send_offset(&self, cluster: &Cluster, committed_offset: i64) {
        assert_eq!(self.send_offset_of(cluster, "orders", committed_offset).await, ErrorCode::None);
    }

    async fn send_offset_of(
        &self,
        cluster: &Cluster,
        topic: &str,
        committed_offset: i64,
    ) -> ErrorCode {
        let partition = TxnOffsetCommitRequestPartition { committed_offset, ..Default::default() };
        let request = TxnOffsetCommitRequest {
            transactional_id: ID.into(),
            group_id: GROUP.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: topic.into(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        let version = if self.protocol == TransactionProtocol::V1 { 4 } else { 5 };
        let frame = self.call(cluster.broker(3), version, &request).await;
        let (_, response) = decode_response::<TxnOffsetCommitRequest<'_>>(&frame, version).unwrap();
        code(response.topics[0].partitions[0].error_code)
    }
}

/// The committed offset of the group, and the error code.
async fn committed_offset(cluster: &Cluster) -> (i64, ErrorCode) {
    let topics = OffsetFetchRequestTopics {
        name: "orders".into(),
        partition_indexes: vec![0],
        ..Default::default()
    };
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: GROUP.into(),
            topics: Some(vec![topics]),
            ..Default::default()
        }],
        require_stable: true,
        ..Default::default()
    };
    let frame = call(cluster.broker(3), 9, &request).await;
    let (_, response) = decode_response::<OffsetFetchRequest<'_>>(&frame, 9).unwrap();
    let partition = &response.groups[0].topics[0].partitions[0];
    (partition.committed_offset, code(partition.error_code))
}

/// The values that a read_committed consumer gets from a topic, and whether it reaches the high watermark.
async fn consume(broker: &Arc<Broker>, topic: &'static str) -> (Vec<String>, bool) {
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topics =
        vec![FetchTopic { topic: topic.into(), partitions: vec![partition], ..Default::default() }];
    let request = FetchRequest { isolation_level: 1, topics, ..Default::default() };
    let frame = call(broker, 12, &request).await;
    let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 12).unwrap();
    let partition = &response.responses[0].partitions[0];
    assert_eq!(code(partition.error_code), ErrorCode::None);
    let Records::Borrowed(bytes) = partition.records else { panic!("{partition:?}") };
    let mut aborted = partition.aborted_transactions.clone().unwrap();
    let mut values = Vec::new();
    for batch in batches(bytes) {
        let (header, batch) = batch.unwrap();
        let is_of_producer = |aborted: &AbortedTransaction| {
            aborted.producer_id == header.producer_id.0
                && aborted.first_offset <= header.base_offset.0
        };
        if header.attributes.is_control() {
            if let Some(ended) = aborted.iter().position(is_of_producer) {
                aborted.remove(ended);
            }
        } else if !aborted.iter().any(is_of_producer) {
            let records = records(batch, 1 << 20).unwrap();
            let value = |record: &[u8]| String::from_utf8(record.to_vec()).unwrap();
            values.extend(records.iter().map(|record| value(record.unwrap().value.unwrap())));
        }
    }
    (values, partition.last_stable_offset == partition.high_watermark)
}

/// Waits until all markers are written. Then returns the values in both topics, which must be the same.
async fn consume_all(cluster: &Cluster) -> Vec<String> {
    let is_stable = |(topic, leader): (&str, i32)| {
        let topic_id = cluster.controller.image().topic_named(topic).unwrap().id;
        let tp = TopicPartition { topic_id, partition: 0 };
        let log = cluster.broker(leader).storage.log(tp).expect("the log is open");
        log.last_stable_offset().is_ok_and(|stable| stable == log.end())
    };
    eventually("all transactions have ended", || TOPICS.into_iter().all(is_stable)).await;
    let mut all = Vec::new();
    for (topic, leader) in TOPICS {
        let (values, is_stable) = consume(cluster.broker(leader), topic).await;
        assert!(is_stable);
        all.push(values);
    }
    assert_eq!(all[0], all[1], "a transaction is visible in both topics or in none");
    all.remove(0)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_are_visible_in_all_partitions_or_in_none() {
    for protocol in [TransactionProtocol::V1, TransactionProtocol::V2] {
        let cluster = start().await;
        let coordinator = cluster.broker(1);
        let mut producer = Producer::start(coordinator, protocol).await;
        for (value, committed) in [("one", true), ("two", false), ("three", true)] {
            producer.produce(&cluster, value).await;
            producer.produce(&cluster, value).await;
            assert_eq!(producer.end(coordinator, committed).await, ErrorCode::None);
        }
        assert_eq!(consume_all(&cluster).await, ["one", "one", "three", "three"], "{protocol:?}");
        producer.produce(&cluster, "four").await;
        assert_eq!(consume(cluster.broker(2), "orders").await.0.len(), 4, "four is not committed");
        // Another producer with the same ID aborts the transaction.
        let mut next = Producer::start(coordinator, protocol).await;
        assert_eq!(producer.end(coordinator, true).await, ErrorCode::ProducerFenced);
        next.produce(&cluster, "five").await;
        assert_eq!(next.end(coordinator, true).await, ErrorCode::None);
        let values = consume_all(&cluster).await;
        assert_eq!(values, ["one", "one", "three", "three", "five"], "{protocol:?}");
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_are_committed_with_their_transaction() {
    for protocol in [TransactionProtocol::V1, TransactionProtocol::V2] {
        let cluster = start().await;
        let coordinator = cluster.broker(1);
        let mut producer = Producer::start(coordinator, protocol).await;
        for (offset, committed, expected) in [(5, true, 5), (7, false, 5), (9, true, 9)] {
            producer.produce(&cluster, "value").await;
            producer.commit_offset(&cluster, offset).await;
            assert_eq!(committed_offset(&cluster).await, (-1, ErrorCode::UnstableOffsetCommit));
            assert_eq!(producer.end(coordinator, committed).await, ErrorCode::None);
            let fetch = async || committed_offset(&cluster).await;
            let unstable = ErrorCode::UnstableOffsetCommit;
            let fetched = wait_for("a stable offset", fetch, |(_, code)| *code != unstable).await;
            assert_eq!(fetched, (expected, ErrorCode::None), "{protocol:?}");
        }
        cluster.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_coordinator_completes_a_prepared_transaction() {
    let mut cluster = start().await;
    let mut producer = Producer::start(cluster.broker(1), TransactionProtocol::V2).await;
    producer.produce(&cluster, "value").await;
    // Broker 3 gets no markers.
    cluster.close_listener(3).await;
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    cluster.power_cut(1).await;
    cluster.fence(1);
    let topic_id = cluster.controller.image().topic_named(TRANSACTION_STATE).unwrap().id;
    let tp = TopicPartition { topic_id, partition: 0 };
    eventually("broker 2 leads", || cluster.broker(2).partitions.by_id(tp).is_ok()).await;
    assert!(!consume(cluster.broker(3), "invoices").await.1, "the transaction is open");
    cluster.reopen_listener(3).await;
    assert_eq!(consume_all(&cluster).await, ["value"]);
    producer.produce(&cluster, "next").await;
    assert_eq!(producer.end(cluster.broker(2), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["value", "next"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn coordinator_responds_although_a_follower_does_not_replicate() {
    let mut cluster = start().await;
    Producer::start(cluster.broker(1), TransactionProtocol::V2).await;
    // Broker 2 stays in the in-sync set.
    cluster.power_cut(2).await;
    let request = InitProducerIdRequest {
        transactional_id: Some(ID.into()),
        transaction_timeout_ms: 60_000,
        ..Default::default()
    };
    let frame = tokio::time::timeout(Duration::from_secs(60), call(cluster.broker(1), 5, &request));
    let frame = frame.await.expect("a response in time");
    let (_, response) = decode_response::<InitProducerIdRequest<'_>>(&frame, 5).unwrap();
    assert_eq!(code(response.error_code), ErrorCode::NotCoordinator);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_of_a_disconnected_client_is_completed() {
    let cluster = start().await;
    let coordinator = cluster.broker(1);
    let mut producer = Producer::start(coordinator, TransactionProtocol::V2).await;
    producer.produce(&cluster, "value").await;
    let mut permits = Vec::new();
    for bytes in [64 << 10, 1 << 10, 1] {
        while let Some(permit) =
            coordinator.storage.primary().try_admit(WriteClass::Internal, bytes)
        {
            permits.push(permit);
        }
    }
    let ended = tokio::time::timeout(Duration::from_millis(200), producer.end(coordinator, true));
    assert!(ended.await.is_err(), "the append waits for the journal");
    drop(permits);
    let end = async || producer.end(coordinator, true).await;
    wait_for("the transaction ends", end, |code| *code == ErrorCode::None).await;
    assert_eq!(consume_all(&cluster).await, ["value"]);
    cluster.stop().await;
}

/// Runs on one thread, because mutations are enabled per thread.
#[tokio::test]
pub(crate) async fn a_commit_has_no_effect_before_it_is_replicated() {
    let mut cluster = start().await;
    let mut producer = Producer::start(cluster.broker(1), TransactionProtocol::V2).await;
    producer.produce(&cluster, "value").await;
    // Broker 2 is not fenced and stays in the in-sync set.
    cluster.power_cut(2).await;
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::NotCoordinator);
    let (values, is_stable) = consume(cluster.broker(3), "invoices").await;
    assert!(values.is_empty() && !is_stable, "the transaction is open");
    cluster.stop().await;
}
