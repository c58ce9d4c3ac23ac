//! Validation of produced records.

use chronik_protocol::batch::Header;
use chronik_protocol::compression::CompressionType;
use chronik_schema::framing::Guid;

use super::*;

pub(super) const VALUES: (&str, &str) = ("confluent.value.schema.validation", "true");
const PAYLOAD: (&str, &str) = ("schema.validation.payload", "true");
const STRATEGY: &str = "confluent.value.subject.name.strategy";

pub(super) fn framed(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], payload].concat()
}

pub(super) fn values(builder: BatchBuilder, values: &[&[u8]]) -> Bytes {
    let records: Vec<_> = values.iter().map(|value| (&b"key"[..], Some(*value))).collect();
    batch_of(builder, &records)
}

#[tokio::test]
async fn each_record_needs_an_id_of_its_subject_with_every_compression() {
    let cluster = start(2).await;
    let broker = cluster.broker(1);
    cluster.create_topic_with("ids", 1, &[1], &[VALUES]);
    cluster.create_topic_with("payloads", 1, &[1], &[VALUES, PAYLOAD, ("compression.type", "lz4")]);
    let valid = framed(1, &[84]);
    let truncated = framed(1, &[0x80]);
    let (error, message, _) = produce(broker, "ids", values(BatchBuilder::new(), &[&valid])).await;
    assert_eq!(error, ErrorCode::InvalidRecord);
    assert_eq!(message, "record 0 of the batch: invalid value: the registry has no schema 1");
    for (subject, number) in [("ids-value", 1), ("payloads-value", 1), ("ids-key", 2)] {
        register(cluster.broker(2), subject, number).await;
    }
    for codec in CompressionType::ALL {
        let builder = || BatchBuilder::new().compression(codec, None);
        let mixed = [&valid[..], b"text", &framed(2, &[84]), &truncated, &framed(9, &[]), b""];
        for (topic, rejected) in [("ids", vec![1, 2, 4, 5]), ("payloads", vec![1, 2, 3, 4, 5])] {
            let (error, _, found) = produce(broker, topic, values(builder(), &mixed)).await;
            assert_eq!((error, found), (ErrorCode::InvalidRecord, rejected), "{codec}");
            let with_null = batch_of(builder(), &[(b"a", Some(&valid)), (b"b", None)]);
            assert_eq!(produce(broker, topic, with_null).await.0, ErrorCode::None, "{codec}");
        }
    }
    let stored = broker.partitions.by_name("payloads", 0).unwrap().log.end();
    assert_eq!(stored.0, 2 * CompressionType::ALL.len() as i64);
    let (_, message, _) =
        produce(broker, "payloads", values(BatchBuilder::new(), &[&truncated])).await;
    assert!(message.contains("does not match schema 1: f1"), "{message}");
    assert_eq!(broker.features.registry.metrics.rejected_batches.get(), 12);
    cluster.stop().await;
}

#[tokio::test]
async fn the_last_header_has_precedence_and_keys_have_their_own_subject() {
    let cluster = start(1).await;
    let broker = cluster.broker(1);
    let keys = ("confluent.key.schema.validation", "true");
    cluster.create_topic_with("t", 1, &[1], &[keys, VALUES, PAYLOAD]);
    let guid = register(broker, "t-value", 1).await["guid"].as_str().and_then(Guid::parse).unwrap();
    register(broker, "t-key", 2).await;
    let guid = [&[1], &guid.0[..]].concat();
    let other = framed(2, &[]);
    let send = async |key: Option<&[u8]>, ids: &[&[u8]]| {
        let headers = ids.iter().map(|id| Header { key: b"__value_schema_id", value: Some(id) });
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp(1), key, Some(&[84]), &headers.collect::<Vec<_>>()).unwrap();
        produce(broker, "t", builder.build().unwrap().freeze()).await.1
    };
    assert_eq!(send(None, &[&other, &guid]).await, "");
    assert_eq!(send(Some(&framed(2, &[0])), &[&guid]).await, "");
    assert!(
        send(None, &[&guid, &other]).await.contains("not registered under the subject t-value")
    );
    let wrong_key = send(Some(&framed(1, &[0])), &[&guid]).await;
    assert!(wrong_key.contains("invalid key: schema 1 is not registered under the subject t-key"));
    cluster.stop().await;
}

#[tokio::test]
async fn the_strategies_use_the_name_of_the_record_or_message() {
    let cluster = start(1).await;
    let broker = cluster.broker(1);
    let by_record = (STRATEGY, "io.confluent.kafka.serializers.subject.RecordNameStrategy");
    cluster.create_topic_with("any", 1, &[1], &[VALUES, by_record]);
    cluster.create_topic_with("own", 1, &[1], &[VALUES, (STRATEGY, "TopicRecordNameStrategy")]);
    register(broker, "shop.Order", 1).await;
    register(broker, "own-shop.Order", 2).await;
    let text = "syntax = \"proto3\"; package p; message First {} message Second {}";
    let body = json!({ "schemaType": "PROTOBUF", "schema": text });
    assert_eq!(call_as(broker, "admin", "POST /subjects/p.Second/versions", &body).await["id"], 3);
    let first = framed(3, &[0]);
    let second = framed(3, &[2, 2]);
    let records = [&framed(1, &[0])[..], &framed(2, &[0]), &second, &first, &second];
    for (topic, rejected) in [("any", vec![1, 3]), ("own", vec![0, 2, 3, 4])] {
        assert_eq!(produce(broker, topic, values(BatchBuilder::new(), &records)).await.2, rejected);
    }
    cluster.stop().await;
}
