//! Tests of transactions from the produce request to the consumer. Broker 2 is the transaction coordinator.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test ends where something is not as expected"
)]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_coordinator_runtime::transaction::markers;
use chronik_coordinator_runtime::transaction::messages::{AddPartitions, TransactionMarker};
use chronik_env::{Clock, RealClock};
use chronik_journal::WriteClass;
use chronik_log::{AbortedTransaction, LogRead, ReadLimit, Visibility};
use chronik_monitoring::metrics::transactions::late_transactions;
use chronik_protocol::batch::{BatchBuilder, batches};
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    FetchPartition, FetchRequest, FetchTopic, ListOffsetsPartition, ListOffsetsRequest,
    ListOffsetsTopic, PartitionProduceData, ProduceRequest, TopicProduceData, WritableTxnMarker,
    WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{
    BrokerId, ErrorCode, LeaderEpoch, Monotonic, Offset, ProducerEpoch, ProducerId, TopicId,
    TopicPartition, TransactionProtocol,
};

use crate::Broker;
use crate::testing::{Cluster, append, eventually, replicated, send};

const TOPIC: &str = "orders";
const PRODUCER: ProducerId = ProducerId(7);

/// Starts brokers 1 to 3 and creates a topic with two partitions on `replicas`.
async fn start(replicas: &[i32]) -> (Cluster, TopicId) {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    cluster.create_topic(TRANSACTION_STATE, 1, &[2]);
    let topic_id = cluster.create_topic(TOPIC, 2, replicas);
    let knows_all = |id| cluster.broker(id).controller.peers().addresses().len() == 2;
    eventually("brokers have addresses", || (1..=3).all(knows_all)).await;
    (cluster, topic_id)
}

fn record(epoch: i16, sequence: i32) -> Bytes {
    let mut builder =
        BatchBuilder::new().producer(PRODUCER, ProducerEpoch(epoch), sequence).transactional();
    builder.append(RealClock::new().wall(), None, Some(b"value"), &[]).unwrap();
    builder.build().unwrap().freeze()
}

/// Produces one transactional record per partition, and returns the error codes.
async fn produce(
    broker: &Arc<Broker>,
    version: i16,
    partitions: &[i32],
    position: (i16, i32),
) -> Vec<ErrorCode> {
    produce_within(20_000, broker, version, partitions, position).await
}

/// As [`produce`], with a timeout for the replication.
async fn produce_within(
    timeout_ms: i32,
    broker: &Arc<Broker>,
    version: i16,
    partitions: &[i32],
    (epoch, sequence): (i16, i32),
) -> Vec<ErrorCode> {
    let data = |index: &i32| PartitionProduceData {
        index: *index,
        records: Records::Chunks(vec![record(epoch, sequence)]),
    };
    let request = ProduceRequest {
        transactional_id: Some("payments".into()),
        acks: 1,
        timeout_ms,
        topic_data: vec![TopicProduceData {
            name: TOPIC.into(),
            partition_data: partitions.iter().map(data).collect(),
            ..Default::default()
        }],
    };
    let frame = send(broker, version, &request).await.expect("a response");
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, version).unwrap();
    let partitions = &response.responses[0].partition_responses;
    partitions.iter().map(|p| ErrorCode::from_code(p.error_code).unwrap()).collect()
}

fn marker(topic_id: TopicId, prepare_offset: i64, is_commit: bool) -> TransactionMarker {
    TransactionMarker {
        topic_id,
        partition: 0,
        leader_epoch: LeaderEpoch::NONE,
        producer_id: PRODUCER,
        producer_epoch: 0,
        is_commit,
        protocol: TransactionProtocol::V1,
        coordinator_epoch: 1,
        prepare_offset: Some(Offset(prepare_offset)),
    }
}

fn deadline(broker: &Broker) -> Monotonic {
    broker.after(Duration::from_secs(20))
}

/// The read_committed view of partition 0: records without control records, aborted transactions, high
/// watermark and last stable offset.
async fn fetch(broker: &Arc<Broker>, max_wait_ms: i32) -> (usize, Vec<i64>, i64, i64) {
    let partition =
        FetchPartition { partition: 0, partition_max_bytes: 1 << 20, ..Default::default() };
    let request = FetchRequest {
        max_wait_ms,
        min_bytes: 1,
        isolation_level: 1,
        topics: vec![FetchTopic {
            topic: TOPIC.into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let frame = send(broker, 12, &request).await.expect("a response");
    let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 12).unwrap();
    let partition = &response.responses[0].partitions[0];
    assert_eq!(partition.error_code, 0);
    let Records::Borrowed(records) = partition.records else { panic!("{partition:?}") };
    let data = batches(records).filter(|batch| !batch.as_ref().unwrap().0.attributes.is_control());
    let aborted = partition.aborted_transactions.as_ref().unwrap();
    let aborted = aborted.iter().map(|aborted| aborted.first_offset).collect();
    (data.count(), aborted, partition.high_watermark, partition.last_stable_offset)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_visible_to_read_committed_consumers_after_the_marker() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    assert_eq!(produce(leader, 11, &[0, 1], (0, 0)).await, [ErrorCode::None; 2]);
    assert_eq!(produce(leader, 11, &[0, 1], (0, 1)).await, [ErrorCode::None; 2]);
    let question = AddPartitions {
        transactional_id: "payments".to_owned(),
        producer_id: PRODUCER,
        producer_epoch: 0,
        protocol: TransactionProtocol::V1,
        partitions: vec![(topic_id, 0), (topic_id, 1)],
    };
    assert_eq!(cluster.coordinator.lock().questions, [question]);
    assert_eq!(fetch(leader, 0).await, (0, vec![], 2, 0));
    // The fetch waits for the last stable offset, not for the high watermark.
    let waiting = tokio::spawn({
        let leader = Arc::clone(leader);
        async move { fetch(&leader, 20_000).await }
    });
    let tp = TopicPartition { topic_id, partition: 0 };
    let end = append(leader, tp, "not transactional").unwrap();
    replicated(leader, tp, end).await;
    let markers = vec![marker(topic_id, 1, false)];
    // Another broker sends the marker.
    let sent =
        markers::send(&cluster.broker(2).coordinators, BrokerId(1), markers, deadline(leader))
            .await;
    assert_eq!(sent.unwrap(), [Ok(())]);
    assert_eq!(waiting.await.unwrap(), (3, vec![0], 4, 4));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_are_not_appended_without_a_confirmation() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    let cases = [
        (10, ErrorCode::TransactionAbortable, ErrorCode::InvalidTxnState),
        (11, ErrorCode::TransactionAbortable, ErrorCode::TransactionAbortable),
        (11, ErrorCode::ConcurrentTransactions, ErrorCode::NotEnoughReplicas),
        (12, ErrorCode::ConcurrentTransactions, ErrorCode::ConcurrentTransactions),
    ];
    for (version, answer, expected) in cases {
        cluster.coordinator.lock().answer = Some(Err(answer));
        assert_eq!(produce(leader, version, &[0], (0, 0)).await, [expected], "version {version}");
    }
    cluster.close_listener(2).await;
    assert_eq!(produce(leader, 12, &[0], (0, 0)).await, [ErrorCode::NotEnoughReplicas]);
    let partition = leader.partitions.by_id(TopicPartition { topic_id, partition: 0 }).unwrap();
    assert_eq!(partition.log.end(), Offset::ZERO);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactional_batches_are_acknowledged_at_the_high_watermark() {
    let (mut cluster, topic_id) = start(&[1, 3]).await;
    let tp = TopicPartition { topic_id, partition: 0 };
    let end = append(cluster.broker(1), tp, "first").unwrap();
    replicated(cluster.broker(1), tp, end).await;
    cluster.power_cut(3).await;
    assert_eq!(
        produce_within(100, cluster.broker(1), 11, &[0], (0, 0)).await,
        [ErrorCode::RequestTimedOut],
        "the follower does not have the record, although acks is 1"
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn markers_of_other_leader_epochs_are_rejected() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    let tp = TopicPartition { topic_id, partition: 0 };
    let epoch = cluster.state(tp).leader_epoch;
    let in_epoch = |leader_epoch| TransactionMarker { leader_epoch, ..marker(topic_id, 1, true) };
    let next = LeaderEpoch(epoch.0 + 1);
    let unknown = TopicId(chronik_types::Uuid([9; 16]));
    let markers = vec![in_epoch(next), in_epoch(epoch), in_epoch(epoch), marker(unknown, 1, true)];
    let written = markers::write(&leader.coordinators, markers, deadline(leader)).await;
    let rejected = |code| Err::<(), _>(code);
    assert_eq!(written[..3], [rejected(ErrorCode::UnknownLeaderEpoch), Ok(()), Ok(())]);
    assert_eq!(written[3], rejected(ErrorCode::UnknownTopicId));
    // The repeated marker was not appended.
    assert_eq!(leader.partitions.by_id(tp).unwrap().log.end(), Offset(1));
    let elsewhere =
        markers::write(&cluster.broker(3).coordinators, vec![in_epoch(epoch)], deadline(leader))
            .await;
    assert_eq!(elsewhere, [rejected(ErrorCode::NotLeaderOrFollower)]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn markers_do_not_wait_for_append_capacity_of_clients() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    assert_eq!(produce(leader, 11, &[0], (0, 0)).await, [ErrorCode::None]);
    let admit = || leader.storage.primary().try_admit(WriteClass::Client, 1 << 20);
    let permits: Vec<_> = std::iter::from_fn(admit).collect();
    assert!(!permits.is_empty());
    let markers = vec![marker(topic_id, 1, true)];
    assert_eq!(markers::write(&leader.coordinators, markers, deadline(leader)).await, [Ok(())]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operator_aborts_a_transaction() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    assert_eq!(produce(leader, 11, &[0], (0, 0)).await, [ErrorCode::None]);
    let tp = TopicPartition { topic_id, partition: 0 };
    let end = append(leader, tp, "blocked").unwrap();
    replicated(leader, tp, end).await;
    let latest = |isolation_level| ListOffsetsRequest {
        isolation_level,
        topics: vec![ListOffsetsTopic {
            name: TOPIC.into(),
            partitions: vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }],
        }],
        ..Default::default()
    };
    let end_offset = async |isolation_level| {
        let frame = send(leader, 5, &latest(isolation_level)).await.expect("a response");
        let (_, response) = decode_response::<ListOffsetsRequest<'_>>(&frame, 5).unwrap();
        response.topics[0].partitions[0].offset
    };
    assert_eq!((end_offset(0).await, end_offset(1).await), (2, 0));
    assert_eq!(late_transactions(leader, Duration::from_secs(60)), 0);
    eventually("the transaction is late", || late_transactions(leader, Duration::ZERO) == 1).await;
    let abort = WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: PRODUCER.0,
            topics: vec![
                WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![0] },
                WritableTxnMarkerTopic { name: "unknown".into(), partition_indexes: vec![0] },
            ],
            ..Default::default()
        }],
    };
    let frame = send(leader, 1, &abort).await.expect("a response");
    let (_, response) = decode_response::<WriteTxnMarkersRequest<'_>>(&frame, 1).unwrap();
    let topics = response.markers[0].topics.iter();
    let codes: Vec<_> = topics.map(|topic| topic.partitions[0].error_code).collect();
    assert_eq!(codes, [0, ErrorCode::UnknownTopicOrPartition.code()]);
    assert_eq!((end_offset(0).await, end_offset(1).await), (3, 3));
    assert_eq!(late_transactions(leader, Duration::ZERO), 0);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_partitions_get_one_marker() {
    let (cluster, topic_id) = start(&[1]).await;
    let leader = cluster.broker(1);
    assert_eq!(produce(leader, 11, &[0], (0, 0)).await, [ErrorCode::None]);
    let topic =
        WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: [0, 2].repeat(100) };
    let topics = vec![topic; 2];
    let abort = WritableTxnMarker { producer_id: PRODUCER.0, topics, ..Default::default() };
    let request = WriteTxnMarkersRequest { markers: vec![abort] };
    let frame = send(leader, 1, &request).await.expect("a response");
    let (_, response) = decode_response::<WriteTxnMarkersRequest<'_>>(&frame, 1).unwrap();
    let results = response.markers[0].topics.iter().flat_map(|topic| &topic.partitions);
    let codes: Vec<_> = results.map(|p| (p.partition_index, p.error_code)).collect();
    assert_eq!(codes, [(0, 0), (2, ErrorCode::UnknownTopicOrPartition.code())]);
    let tp = TopicPartition { topic_id, partition: 0 };
    assert_eq!(leader.partitions.by_id(tp).unwrap().log.end(), Offset(2));
    cluster.stop().await;
}

/// The last stable offset and the aborted transactions of a replica.
fn transactions(cluster: &Cluster, id: i32, tp: TopicPartition) -> (Offset, Vec<Offset>) {
    let log = cluster.broker(id).storage.log(tp).expect("the log is open");
    let first = |transaction: &AbortedTransaction| transaction.first_offset;
    let limit = ReadLimit { max_bytes: usize::MAX, end: log.end(), at_least_one: true };
    let aborted = match log.read_visible(Visibility::Stable, Offset::ZERO, limit).unwrap() {
        LogRead::Memory(fetched) => fetched.aborted,
        LogRead::Segment(read) => read.run().unwrap().aborted,
    };
    (log.last_stable_offset().unwrap(), aborted.iter().map(first).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_agree_on_transactions_after_a_power_failure_and_a_leader_change() {
    let (mut cluster, topic_id) = start(&[1, 3]).await;
    let tp = TopicPartition { topic_id, partition: 0 };
    for transaction in 0..3 {
        let leader = cluster.broker(1);
        assert_eq!(produce(leader, 11, &[0], (0, transaction)).await, [ErrorCode::None]);
        let markers = vec![marker(topic_id, i64::from(transaction), transaction == 1)];
        assert_eq!(markers::write(&leader.coordinators, markers, deadline(leader)).await, [Ok(())]);
    }
    assert_eq!(produce(cluster.broker(1), 11, &[0], (0, 3)).await, [ErrorCode::None]);
    let expected = (Offset(6), vec![Offset(0), Offset(4)]);
    let agree = |cluster: &Cluster| [1, 3].map(|id| transactions(cluster, id, tp) == expected);
    eventually("replicas agree", || agree(&cluster) == [true, true]).await;
    let (records, aborted, _, last_stable) = fetch(cluster.broker(3), 0).await;
    assert_eq!((records, aborted, last_stable), (3, vec![0, 4], 6), "from the follower");
    let storage = cluster.broker(1).storage.clone();
    chronik_env::blocking(move || storage.flush_all()).await.unwrap();
    cluster.power_cut(1).await;
    cluster.fence(1);
    cluster.start_node(1).await;
    eventually("broker 3 leads", || cluster.broker(3).partitions.by_id(tp).is_ok()).await;
    // The transaction continues on the new leader, without another question.
    let questions = cluster.coordinator.lock().questions.len();
    assert_eq!(produce(cluster.broker(3), 11, &[0], (0, 4)).await, [ErrorCode::None]);
    assert_eq!(cluster.coordinator.lock().questions.len(), questions);
    eventually("replicas agree again", || {
        let log = cluster.broker(1).storage.log(tp);
        log.is_some_and(|log| log.high_watermark() == Offset(8)) && agree(&cluster) == [true, true]
    })
    .await;
    cluster.stop().await;
}

/// Runs on one thread, because mutations are enabled per thread.
#[tokio::test]
pub(crate) async fn a_marker_is_not_reported_before_it_is_replicated() {
    let (mut cluster, topic_id) = start(&[1, 3]).await;
    assert_eq!(produce(cluster.broker(1), 11, &[0], (0, 0)).await, [ErrorCode::None]);
    // Broker 3 is not fenced and stays in the in-sync set.
    cluster.power_cut(3).await;
    let leader = cluster.broker(1);
    for attempt in ["first", "repeated"] {
        let soon = leader.env.clock.monotonic().after(Duration::from_millis(100));
        let written =
            markers::write(&leader.coordinators, vec![marker(topic_id, 1, true)], soon).await;
        assert_eq!(written, [Err(ErrorCode::RequestTimedOut)], "{attempt}");
    }
    let tp = TopicPartition { topic_id, partition: 0 };
    assert_eq!(leader.partitions.by_id(tp).unwrap().log.end(), Offset(2));
    cluster.stop().await;
}
