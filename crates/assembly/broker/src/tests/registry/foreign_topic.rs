//! A topic `_schemas` that clients write, and its adoption.

use chronik_coordinator_runtime::transaction::markers;
use chronik_coordinator_runtime::transaction::messages::TransactionMarker;
use chronik_protocol::compression::CompressionType;
use chronik_types::internal_topics::TRANSACTION_STATE;
use chronik_types::{
    BrokerId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, TransactionProtocol,
};

use super::*;

fn key(subject: &str) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":1,"magic":1}}"#)
}

/// Writes version 1 of a subject as another registry does; a tombstone without an ID.
async fn write(
    cluster: &Cluster,
    builder: BatchBuilder,
    subject: &str,
    id: Option<usize>,
) -> Produced {
    let value = |id| json!({ "subject": subject, "version": 1, "id": id, "schema": schema(id) });
    let value = id.map(|id| value(id).to_string());
    let batch =
        batch_of(builder, &[(key(subject).as_bytes(), value.as_deref().map(str::as_bytes))]);
    produce(cluster.broker(1), SCHEMAS, batch).await
}

async fn write_in_transaction(cluster: &Cluster, producer: i64, subject: &str, id: usize) {
    let builder = BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), 0);
    let builder = builder.transactional().compression(CompressionType::Zstd, None);
    assert_eq!(write(cluster, builder, subject, Some(id)).await.0, ErrorCode::None);
}

async fn end_transaction(cluster: &Cluster, tp: TopicPartition, producer: i64, is_commit: bool) {
    let marker = TransactionMarker {
        topic_id: tp.topic_id,
        partition: 0,
        leader_epoch: LeaderEpoch::NONE,
        producer_id: ProducerId(producer),
        producer_epoch: 0,
        is_commit,
        protocol: TransactionProtocol::V1,
        coordinator_epoch: 1,
        prepare_offset: Some(Offset(producer)),
    };
    let sender = cluster.broker(2);
    let sent =
        markers::send(&sender.coordinators, BrokerId(1), vec![marker], sender.deadline(20_000))
            .await;
    assert_eq!(sent.unwrap(), [Ok(())]);
}

#[tokio::test]
pub(crate) async fn only_committed_transactions_count() {
    let cluster = start(2).await;
    cluster.create_topic(TRANSACTION_STATE, 1, &[2]);
    let tp = create_schemas(&cluster, &[1], &[COMPACT]);
    let node = cluster.broker(2);
    write_in_transaction(&cluster, 7, "aborted", 1).await;
    write_in_transaction(&cluster, 8, "committed", 2).await;
    end_transaction(&cluster, tp, 8, true).await;
    assert_eq!(get(node, "/subjects").await, json!([]));
    assert_error(&call(node, "POST /v1/adopt").await, 42205, "open transaction");
    end_transaction(&cluster, tp, 7, false).await;
    assert_eq!(get(node, "/subjects").await, json!(["committed"]));
    // The log ends with a marker.
    assert_eq!(call(node, "POST /v1/adopt").await["managed"], true);
    assert_eq!(register(node, "s", 3).await["id"], 3);
    cluster.stop().await;
}

#[tokio::test]
async fn the_topic_has_one_writer_before_and_after_its_adoption() {
    let cluster = start(2).await;
    let node = cluster.broker(2);
    assert_error(&call(node, "POST /v1/adopt").await, 42205, "There is no topic");
    create_schemas(&cluster, &[1], &[("write.caching", "true"), ("retention.ms", "9000000000000")]);
    write(&cluster, BatchBuilder::new(), "old", Some(41)).await;
    assert_eq!(get(node, "/schemas/ids/41").await["schema"], schema(41));
    assert_eq!(problem_kinds(node), ["schemas_expiring"]);
    assert_error(&register(node, "new", 1).await, 42205, "chronik schema adopt");
    assert_eq!(register(node, "old", 41).await["id"], 41, "serializers register what exists");
    assert!(set_config(node, SCHEMAS, MANAGED).await.contains("chronik schema adopt"));

    let adoption =
        |managed| json!({ "managed": managed, "subjects": 1, "versions": 1, "warnings": [] });
    assert_eq!(call(node, "POST /v1/adopt?dryRun=true").await, adoption(false));
    assert_eq!(register(node, "new", 1).await["error_code"], 42205);
    for _ in 0..2 {
        assert_eq!(call(node, "POST /v1/adopt").await, adoption(true));
    }
    assert_eq!(register(node, "new", 1).await["id"], 42);
    assert_eq!(problem_kinds(node), [""; 0]);
    let (error, message, _) = write(&cluster, BatchBuilder::new(), "late", Some(42)).await;
    assert_eq!(error, ErrorCode::InvalidTopicException);
    assert!(message.contains("schema.registry.managed=false"), "{message}");
    assert_eq!(set_config(node, SCHEMAS, MANAGED).await, "", "tools repeat values");

    assert_eq!(set_config(node, SCHEMAS, (MANAGED.0, "false")).await, "");
    assert_eq!(register(node, "new", 2).await["error_code"], 42205);
    cluster.delete_topic(SCHEMAS);
    assert_eq!(get(node, "/subjects").await, json!([]));
    assert_eq!(register(node, "fresh", 5).await["id"], 1);
    assert_eq!(get(cluster.broker(1), "/subjects").await, json!(["fresh"]));
    cluster.stop().await;
}

#[tokio::test]
async fn a_topic_with_malformed_records_is_served_and_reported() {
    let cluster = start(1).await;
    let node = cluster.broker(1);
    cluster.create_topic_with(SCHEMAS, 2, &[1], &[COMPACT]);
    produce(node, SCHEMAS, batch_of(BatchBuilder::new(), &[(b"\xff{", Some(b"?"))])).await;
    write(&cluster, BatchBuilder::new(), "s", Some(1)).await;
    assert_eq!(get(node, "/subjects").await, json!(["s"]));
    assert_eq!(problem_kinds(node), ["schemas_skipped"]);
    assert_error(&call(node, "POST /v1/adopt").await, 42205, "2 partitions");
    cluster.stop().await;
}

#[tokio::test]
async fn a_reader_that_has_missed_a_tombstone_starts_again() {
    let mut cluster = start(2).await;
    // Each flush closes a segment, which is compacted immediately.
    let eager =
        [("min.cleanable.dirty.ratio", "0"), ("delete.retention.ms", "0"), ("segment.ms", "1")];
    let now = ("message.timestamp.type", "LogAppendTime");
    let tp = create_schemas(&cluster, &[1], &[&[COMPACT, now], &eager[..]].concat());
    write(&cluster, BatchBuilder::new(), "deleted", Some(1)).await;
    assert_eq!(get(cluster.broker(2), "/subjects").await, json!(["deleted"]));
    cluster.close_listener(1).await;
    write(&cluster, BatchBuilder::new(), "deleted", None).await;
    let storage = cluster.broker(1).storage.clone();
    let write_and_read = async || {
        write(&cluster, BatchBuilder::new(), "kept", Some(2)).await;
        storage.flush_all().unwrap();
        String::from_utf8_lossy(&content(&storage.log(tp).unwrap())).into_owned()
    };
    wait_for("the tombstone is removed", write_and_read, |log| !log.contains(&key("deleted")))
        .await;
    cluster.reopen_listener(1).await;
    assert_eq!(get(cluster.broker(2), "/subjects/kept/versions").await, json!([1]));
    assert_eq!(get(cluster.broker(2), "/subjects").await, json!(["kept"]));
    cluster.stop().await;
}
