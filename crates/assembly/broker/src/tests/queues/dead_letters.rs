//! Dead-letter queues.

use chronik_protocol::batch::{BatchBuilder, BatchHeader};
use chronik_types::{Timestamp, TopicId};

use super::*;
use crate::testing::content;

const DEAD: &str = "dlq.jobs";
const ENABLED: (&str, &str) = ("errors.deadletterqueue.group.enable", "true");
const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";
const COPY: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");

/// The value and the values of the headers of each letter.
fn letters(broker: &Broker, topic_id: TopicId) -> Vec<String> {
    let partition = broker.partitions.by_id(TopicPartition { topic_id, partition: 0 }).unwrap();
    let mut letters = Vec::new();
    for (_, batch) in batches(&content(&partition.log)).map(Result::unwrap) {
        for record in records(batch, 1 << 20).unwrap().iter().map(Result::unwrap) {
            let headers: Vec<_> =
                record.headers.map(|header| text(header.value.unwrap())).collect();
            letters.push(format!(
                "{}|{}",
                text(record.value.unwrap_or(b"null")),
                headers.join("|")
            ));
        }
    }
    letters
}

#[tokio::test]
async fn rejected_and_exhausted_records_get_letters_in_a_topic_that_is_created() {
    let settings = [("errors.deadletterqueue.auto.create.topics.enable", "true")];
    let queue = Queue::on(Cluster::with_group_settings(&settings).await, &[1]).await;
    queue.configure(&[(TOPIC_KEY, DEAD), ("share.delivery.count.limit", "2")]);
    queue.produce("a", 3).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 2, 1)]);
    assert_eq!(member.fetch(&[(0, 0, REJECT), (1, 1, ACCEPT), (2, 2, RELEASE)]).await, [(2, 2, 2)]);
    queue.wait_for_start(2).await;
    queue.configure(&[COPY]);
    assert_eq!(member.acknowledge(&[(2, 2, RELEASE)]).await, ErrorCode::None);
    queue.wait_for_start(3).await;
    let topic_id = queue.cluster.controller.image().topic_named(DEAD).unwrap().id;
    let expected = [
        "null|jobs|0|0|workers|1|Offset rejected by client.",
        "a-2|jobs|0|2|workers|2|Offset delivery count exceeded the threshold.",
    ];
    assert_eq!(letters(queue.leader(), topic_id), expected);
    let leader = &queue.leader().features.queues;
    assert_eq!((leader.totals().dead_letters_written, leader.reports(None)[0].dead), (2, 2));
    queue.cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_dead_letter_waits_for_its_topic_and_survives_a_restart() {
    let mut queue = Queue::on(Cluster::start(3, Duration::from_secs(300)).await, &[2]).await;
    let topic_id = queue.cluster.create_topic_with(DEAD, 1, &[3], &[ENABLED]);
    queue.configure(&[(TOPIC_KEY, DEAD), COPY]);
    queue.produce("a", 3).await;
    queue.cluster.close_listener(3).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 2, 1)]);
    assert_eq!(member.acknowledge(&[(0, 0, REJECT)]).await, ErrorCode::None);
    assert_eq!(member.acknowledge(&[(1, 1, ACCEPT)]).await, ErrorCode::None);
    drop(member);
    queue.cluster.power_cut(2).await;
    queue.cluster.reopen_listener(3).await;
    queue.cluster.start_node(2).await;
    eventually("broker 2 leads", || queue.cluster.broker(2).partitions.by_id(queue.tp).is_ok())
        .await;
    assert_eq!(queue.member("first").fetch(&[]).await, [(2, 2, 1)]);
    queue.wait_for_start(2).await;
    assert_eq!(
        letters(queue.cluster.broker(3), topic_id),
        ["a-0|jobs|0|0|workers|1|Offset rejected by client."]
    );
    queue.cluster.stop().await;
}

#[tokio::test]
async fn letters_for_an_unusable_topic_are_dropped_with_the_reason() {
    let queue = Queue::start().await;
    queue.cluster.create_topic("dlq.plain", 1, &[1]);
    queue.cluster.create_topic_with("payments", 1, &[1], &[ENABLED]);
    queue.cluster.create_topic_with(
        "dlq.compacted",
        1,
        &[1],
        &[ENABLED, ("cleanup.policy", "compact")],
    );
    queue.produce("a", 4).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 3, 1)]);
    let cases = [
        ("dlq.missing", "topic dlq.missing does not exist"),
        ("dlq.plain", "needs errors.deadletterqueue.group.enable=true"),
        ("payments", "must begin with dlq."),
        ("dlq.compacted", "only letters with a key"),
    ];
    for (offset, (topic, reason)) in (0..).zip(cases) {
        queue.configure(&[(TOPIC_KEY, topic)]);
        assert_eq!(member.acknowledge(&[(offset, offset, REJECT)]).await, ErrorCode::None);
        queue.wait_for_start(offset + 1).await;
        let error =
            queue.leader().features.queues.reports(None)[0].dead_letter_error.clone().unwrap();
        assert!(error.contains(reason), "{error}");
    }
    assert_eq!(queue.leader().features.queues.totals().dead_letters_dropped, 4);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn letters_are_split_by_the_size_limit_and_lose_a_value_that_exceeds_it() {
    let queue = Queue::start().await;
    let configs = [ENABLED, ("max.message.bytes", "1000"), ("compression.type", "lz4")];
    let topic_id = queue.cluster.create_topic_with(DEAD, 1, &[1], &configs);
    queue.configure(&[(TOPIC_KEY, DEAD), COPY]);
    queue.produce("a", 20).await;
    queue.produce(&"x".repeat(1_000), 1).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 20, 1)]);
    assert_eq!(member.acknowledge(&[(0, 20, REJECT)]).await, ErrorCode::None);
    queue.wait_for_start(21).await;
    let value = |at| if at < 20 { format!("a-{at}") } else { "null".into() };
    let letter = |at| format!("{}|jobs|0|{at}|workers|1|Offset rejected by client.", value(at));
    assert_eq!(letters(queue.leader(), topic_id), (0..=20).map(letter).collect::<Vec<_>>());
    queue.cluster.stop().await;
}

#[tokio::test]
async fn offsets_that_compaction_has_emptied_get_no_letters() {
    for (copies, verdict) in [("true", REJECT), ("false", REJECT), ("true", RELEASE)] {
        let queue = Queue::start().await;
        let topic_id = queue.cluster.create_topic_with(DEAD, 1, &[1], &[ENABLED]);
        queue.configure(&[
            (TOPIC_KEY, DEAD),
            (COPY.0, copies),
            ("share.delivery.count.limit", "2"),
        ]);
        let mut builder = BatchBuilder::new();
        for offset in [7, 150, 299] {
            builder.append_at(offset, Timestamp(1), Some(b"key"), Some(b"job"), &[]).unwrap();
        }
        let bytes = builder.build().unwrap();
        let header = BatchHeader::parse(&bytes).unwrap();
        queue.append(ValidBatch { batch: bytes, header, ..batch("a", 1) }).await;

        let mut member = queue.member("first");
        assert_eq!(member.fetch(&[]).await, [(0, 299, 1)]);
        if verdict == REJECT {
            member.acknowledge(&[(0, 299, REJECT)]).await;
        } else {
            assert_eq!(member.fetch(&[(0, 299, RELEASE)]).await, [(7, 7, 2)]);
            assert_eq!(member.fetch(&[(7, 7, RELEASE)]).await, [(150, 150, 2)]);
            assert_eq!(member.fetch(&[(150, 150, RELEASE)]).await, [(299, 299, 2)]);
            member.acknowledge(&[(299, 299, RELEASE)]).await;
        }
        queue.wait_for_start(300).await;

        let letters = letters(queue.leader(), topic_id);
        let offsets: Vec<_> = letters.iter().filter_map(|it| it.split('|').nth(3)).collect();
        assert_eq!(offsets, ["7", "150", "299"]);
        assert_eq!(queue.leader().features.queues.totals().dead_letters_written, 3);
        queue.cluster.stop().await;
    }
}
