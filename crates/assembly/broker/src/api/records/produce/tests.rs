//! Tests of Produce requests.

use std::time::Duration;

use bytes::Bytes;
use chronik_journal::WriteClass;
use chronik_log::{LogRead, ReadLimit};
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use chronik_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Timestamp};
use futures_util::FutureExt;

use crate::testing::{Cluster, eventually, send, send_frame};

const VERSION: i16 = 12;

fn batch(producer: i64, transactional: bool) -> Bytes {
    let mut builder = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), 0);
    if transactional {
        builder = builder.transactional();
    }
    builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    builder.build().unwrap().freeze()
}

#[tokio::test]
pub(crate) async fn transactional_batch_without_transactional_id_does_not_affect_other_partitions()
{
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    cluster.create_topic("orders", 3, &[1]);
    let partition = |index, transactional| PartitionProduceData {
        index,
        records: Records::Chunks(vec![batch(7, transactional)]),
    };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 5_000,
        topic_data: vec![TopicProduceData {
            name: "orders".into(),
            partition_data: vec![partition(0, false), partition(1, true), partition(2, false)],
            ..Default::default()
        }],
    };
    let frame = send(cluster.broker(1), VERSION, &request).await.expect("a response");
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, VERSION).unwrap();
    let partitions = &response.responses[0].partition_responses;
    let results: Vec<_> =
        partitions.iter().map(|p| (p.index, p.error_code, p.base_offset)).collect();
    let rejected = ErrorCode::TransactionalIdAuthorizationFailed.code();
    assert_eq!(results, [(0, 0, 0), (1, rejected, -1), (2, 0, 0)]);
    cluster.stop().await;
}

#[tokio::test]
async fn a_request_that_waits_for_capacity_ends_with_the_leadership() {
    let cluster = Cluster::start(2, Duration::from_secs(30)).await;
    cluster.create_topic("orders", 1, &[1, 2]);
    let broker = cluster.broker(1);
    let mut permits = Vec::new();
    for bytes in [1 << 20, 1 << 10, 1] {
        permits.extend(std::iter::from_fn(|| {
            broker.storage.primary().try_admit(WriteClass::Client, bytes)
        }));
    }
    let records = Records::Chunks(vec![batch(7, false)]);
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![TopicProduceData {
            name: "orders".into(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..Default::default()
        }],
    };
    let mut pending = Box::pin(send(broker, VERSION, &request));
    assert!(pending.as_mut().now_or_never().is_none());
    cluster.fence(1);
    let frame = pending.await.expect("a response");
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, VERSION).unwrap();
    let code = response.responses[0].partition_responses[0].error_code;
    assert_eq!(code, ErrorCode::NotLeaderOrFollower.code());
    drop(permits);
    cluster.stop().await;
}

pub(crate) fn sequenced(producer: i64, sequence: i32) -> Bytes {
    let mut builder =
        BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), sequence);
    builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    builder.build().unwrap().freeze()
}

async fn produce(cluster: &Cluster, producer: i64, sequence: i32) -> ErrorCode {
    let records = Records::Chunks(vec![sequenced(producer, sequence)]);
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![TopicProduceData {
            name: "orders".into(),
            partition_data: vec![PartitionProduceData { index: 0, records }],
            ..Default::default()
        }],
    };
    let frame = send(cluster.broker(1), VERSION, &request).await.expect("a response");
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, VERSION).unwrap();
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code).unwrap()
}

#[tokio::test]
async fn a_batch_does_not_overtake_a_first_one_that_arrived_before_the_topic() {
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    let produce = |producer, sequence| produce(&cluster, producer, sequence);
    assert_eq!(produce(7, 0).await, ErrorCode::UnknownTopicOrPartition);
    assert_eq!(produce(8, 50).await, ErrorCode::UnknownTopicOrPartition);

    cluster.create_topic("orders", 1, &[1]);
    assert_eq!(produce(7, 1).await, ErrorCode::NotLeaderOrFollower);
    // This producer has written to an earlier topic of the same name.
    assert_eq!(produce(8, 50).await, ErrorCode::None);
    assert_eq!(produce(7, 0).await, ErrorCode::None);
    assert_eq!(produce(7, 1).await, ErrorCode::None);
    cluster.stop().await;
}

#[tokio::test]
async fn a_batch_does_not_overtake_a_first_one_that_lacked_replicas() {
    let cluster = Cluster::start(2, Duration::from_secs(30)).await;
    cluster.fence(2);
    cluster.create_topic_with("orders", 1, &[1, 2], &[("min.insync.replicas", "2")]);
    assert_eq!(produce(&cluster, 7, 0).await, ErrorCode::NotEnoughReplicas);

    cluster.unfence(2);
    let partition = cluster.broker(1).partitions.by_name("orders", 0).unwrap();
    eventually("broker 2 is in sync", || !partition.is_under_min_isr()).await;
    assert_eq!(produce(&cluster, 7, 1).await, ErrorCode::NotEnoughReplicas);
    assert_eq!(produce(&cluster, 7, 0).await, ErrorCode::None);
    assert_eq!(produce(&cluster, 7, 1).await, ErrorCode::None);
    cluster.stop().await;
}

/// Whether the log of each partition keeps the buffer of a request with values of these sizes.
async fn keeps_frame<const N: usize>(value_bytes: [usize; N]) -> [bool; N] {
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    cluster.create_topic("orders", N as i32, &[1]);
    let broker = cluster.broker(1);

    let partition_data = value_bytes.iter().zip(0..).map(|(bytes, index)| {
        let mut builder = BatchBuilder::new();
        builder.append(broker.env.clock.wall(), None, Some(&vec![7; *bytes]), &[]).unwrap();
        PartitionProduceData {
            index,
            records: Records::Chunks(vec![builder.build().unwrap().freeze()]),
        }
    });
    let topic = TopicProduceData {
        name: "orders".into(),
        partition_data: partition_data.collect(),
        ..Default::default()
    };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![topic],
    };
    let frame = encode_request(1, None, VERSION, &request).unwrap();
    let addresses = frame.as_ptr().addr()..frame.as_ptr().addr() + frame.len();
    send_frame(broker, frame).await.expect("a response");

    let kept = std::array::from_fn(|index| {
        let log = &broker.partitions.by_name("orders", index as i32).unwrap().log;
        let limit = ReadLimit { max_bytes: usize::MAX, end: Offset(1), at_least_one: true };
        let LogRead::Memory(fetched) = log.read(Offset::ZERO, limit).unwrap() else {
            panic!("the batch is in memory")
        };
        addresses.contains(&fetched.chunks[0].as_ptr().addr())
    });
    cluster.stop().await;
    kept
}

#[tokio::test]
async fn only_a_batch_that_fills_most_of_its_request_keeps_the_buffer() {
    assert_eq!(keeps_frame([16_000, 16_000, 50]).await, [false; 3]);
    assert_eq!(keeps_frame([16_000, 50]).await, [true, false]);
}
