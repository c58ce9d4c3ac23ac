//! Tests of requests that the network has held back, until their producer is in its next transaction.

use chronik_net::ClientSoftware;
use chronik_types::{BrokerId, Monotonic};

use super::*;

/// A connection of Java that is newer than those with a lower `id`.
fn connection(id: u64, open_since: Monotonic) -> Arc<Connection> {
    connection_of_client(Some("apache-kafka-java"), id, open_since)
}

fn connection_of_client(name: Option<&str>, id: u64, open_since: Monotonic) -> Arc<Connection> {
    let mut connection = connection_of(None);
    if let Some(name) = name {
        connection.set_software(ClientSoftware { name: name.into(), version: "1".into() });
    }

    let fields = Arc::get_mut(&mut connection).unwrap();
    fields.id = id;
    fields.open_since = Some(open_since);
    connection
}

/// A producer of the first protocol, whose connection is as old as the brokers.
async fn start_producer(cluster: &Cluster) -> Producer {
    let producer = Producer::start(cluster.broker(1), TransactionProtocol::V1).await;
    Producer { connection: connection(1, Monotonic::default()), ..producer }
}

/// Whether the broker closes the connection instead of responding to `request`.
async fn is_discarded<T>(connection: &Connection, request: impl Future<Output = T>) -> bool {
    tokio::select! {
        _ = request => false,
        () = eventually("the connection is closed", || connection.is_closing()) => true,
    }
}

/// Moves the transaction coordinator between the brokers 1 and 2, and waits until it is loaded.
async fn move_coordinator(cluster: &Cluster, from: i32, to: i32) {
    let topic_id = cluster.controller.image().topic_named(TRANSACTION_STATE).unwrap().id;
    let tp = TopicPartition { topic_id, partition: 0 };
    eventually("both are in sync", || cluster.state(tp).isr.len() == 2).await;
    cluster.fence(from);
    eventually("the other leads", || cluster.state(tp).leader == BrokerId(to)).await;
    cluster.unfence(from);

    let request = DescribeTransactionsRequest { transactional_ids: vec![ID.into()] };
    let describe = async || {
        let frame = call(cluster.broker(to), 0, &request).await;
        let (_, response) = decode_response::<DescribeTransactionsRequest<'_>>(&frame, 0).unwrap();
        code(response.transaction_states[0].error_code)
    };
    wait_for("the shard is loaded", describe, |code| *code == ErrorCode::None).await;

    for (topic, leader) in TOPICS {
        let leads = || cluster.broker(leader).partitions.by_name(topic, 0).is_ok();
        eventually("the topic has its leader", leads).await;
    }
    let knows_leader = |id| {
        let leader = cluster.broker(id).image().partition(tp).map(|state| state.leader);
        leader == Some(BrokerId(to))
    };
    eventually("all know the coordinator", || (1..=3).all(knows_leader)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_requests_are_discarded_after_the_coordinator_has_moved_back() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    producer.produce(&cluster, "one").await;

    // The first term of broker 2 accepts a connection from before the move.
    move_coordinator(&cluster, 1, 2).await;
    let healthy = Arc::clone(&producer.connection);
    assert!(!is_discarded(&healthy, producer.end(cluster.broker(2), true)).await);
    assert_eq!(consume_all(&cluster).await, ["one"]);
    producer.add_partitions(cluster.broker(2)).await;
    assert_eq!(producer.produce_to(cluster.broker(2), "orders", 0, "two").await, ErrorCode::None);

    move_coordinator(&cluster, 2, 1).await;
    let old = || connection(1, Monotonic::default());
    let mut late = Producer { connection: old(), ..producer.clone() };
    assert!(is_discarded(&Arc::clone(&late.connection), late.end(cluster.broker(1), true)).await);
    late.connection = old();
    assert!(is_discarded(&late.connection, late.add_partitions(cluster.broker(1))).await);
    late.connection = old();
    assert!(is_discarded(&late.connection, late.commit_offset(&cluster, 5)).await);

    producer.connection = connection(2, cluster.broker(1).now());
    assert_eq!(producer.produce_to(cluster.broker(3), "invoices", 1, "two").await, ErrorCode::None);
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["one", "two"]);

    // A new producer has no earlier requests, however old its connection is.
    let mut next = start_producer(&cluster).await;
    assert!(!is_discarded(&next.connection, next.add_partitions(cluster.broker(1))).await);
    assert_eq!(next.end(cluster.broker(1), false).await, ErrorCode::None);
    cluster.stop().await;
}

/// kafkajs does not name itself, and fails when its connection ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_may_not_repeat_requests_keeps_its_connection() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    producer.connection = connection_of_client(None, 1, Monotonic::default());
    producer.produce(&cluster, "one").await;
    producer.commit_offset(&cluster, 4).await;
    move_coordinator(&cluster, 1, 2).await;
    move_coordinator(&cluster, 2, 1).await;

    let healthy = Arc::clone(&producer.connection);
    assert!(!is_discarded(&healthy, producer.commit_offset(&cluster, 5)).await);
    assert!(!is_discarded(&healthy, producer.end(cluster.broker(1), true)).await);
    assert_eq!(consume_all(&cluster).await, ["one"]);
    cluster.stop().await;
}

/// After a restart, the next term of a broker is the first one of its process.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_request_of_librdkafka_is_discarded_in_the_first_term() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    producer.produce(&cluster, "one").await;
    move_coordinator(&cluster, 1, 2).await;

    producer.connection = connection_of_client(Some("librdkafka"), 1, Monotonic::default());
    let old = Arc::clone(&producer.connection);
    assert!(is_discarded(&old, producer.end(cluster.broker(2), false)).await);

    producer.connection = connection_of_client(Some("librdkafka"), 2, cluster.broker(2).now());
    assert_eq!(producer.end(cluster.broker(2), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["one"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_offsets_do_not_replace_those_of_the_next_transaction() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    let late = producer.clone();
    producer.connection = connection(2, Monotonic::default());
    producer.commit_offset(&cluster, 5).await;
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    producer.commit_offset(&cluster, 9).await;

    assert!(is_discarded(&late.connection, late.send_offset(&cluster, 5)).await);

    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    let fetch = async || committed_offset(&cluster).await;
    let fetched = wait_for("a stable offset", fetch, |(_, code)| *code == ErrorCode::None).await;
    assert_eq!(fetched.0, 9);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_batch_does_not_displace_the_first_one_of_the_next_transaction() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    let mut late = producer.clone();
    producer.produce(&cluster, "one").await;
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["one"]);
    producer.add_partitions(cluster.broker(1)).await;

    let refused = late.produce_to(cluster.broker(2), "orders", 0, "one").await;
    assert_eq!(refused, ErrorCode::UnknownProducerId);

    producer.produce(&cluster, "two").await;
    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["one", "two"]);
    cluster.stop().await;
}

/// librdkafka aborts with two unanswered batches, and uses their sequence numbers again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_batch_does_not_continue_the_next_transaction() {
    let cluster = start().await;
    let mut producer = start_producer(&cluster).await;
    producer.add_partitions(cluster.broker(1)).await;
    let mut late = Producer { sequences: [1, 0], ..producer.clone() };
    assert_eq!(producer.end(cluster.broker(1), false).await, ErrorCode::None);
    producer.connection = connection(2, Monotonic::default());
    producer.produce(&cluster, "one").await;

    let old = Arc::clone(&late.connection);
    assert!(is_discarded(&old, late.produce_to(cluster.broker(2), "orders", 0, "aborted")).await);

    assert_eq!(producer.end(cluster.broker(1), true).await, ErrorCode::None);
    assert_eq!(consume_all(&cluster).await, ["one"]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_client_that_abandons_offsets_fails_after_an_abort_and_a_new_connection() {
    let cluster = start().await;
    let clients = [
        (Some("librdkafka"), ErrorCode::IllegalGeneration),
        (Some("apache-kafka-java"), ErrorCode::None),
        (None, ErrorCode::None),
    ];
    for (name, expected) in clients {
        let mut producer = start_producer(&cluster).await;
        producer.connection = connection_of_client(name, 1, cluster.broker(1).now());
        producer.commit_offset(&cluster, 4).await;
        assert_eq!(producer.end(cluster.broker(1), false).await, ErrorCode::None);
        producer.commit_offset(&cluster, 5).await;

        producer.connection = connection_of_client(name, 2, cluster.broker(1).now());
        assert_eq!(producer.send_offset_of(&cluster, "invoices", 7).await, expected, "{name:?}");
        assert_eq!(producer.end(cluster.broker(1), false).await, ErrorCode::None);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_librdkafka_fails_if_it_repeats_the_first_of_two_batches_after_an_abort() {
    let cluster = start().await;
    let clients =
        [("librdkafka", ErrorCode::UnknownProducerId), ("apache-kafka-java", ErrorCode::None)];
    for (name, expected) in clients {
        let mut producer = start_producer(&cluster).await;
        producer.connection = connection_of_client(Some(name), 1, cluster.broker(1).now());
        producer.add_partitions(cluster.broker(1)).await;
        assert_eq!(producer.end(cluster.broker(1), false).await, ErrorCode::None);
        producer.add_partitions(cluster.broker(1)).await;

        let mut repeating = producer.clone();
        let leader = cluster.broker(2);
        assert_eq!(producer.produce_to(leader, "orders", 0, "one").await, ErrorCode::None);
        assert_eq!(producer.produce_to(leader, "orders", 0, "two").await, ErrorCode::None);
        assert_eq!(repeating.produce_to(leader, "orders", 0, "one").await, expected, "{name}");
        assert_eq!(producer.end(cluster.broker(1), false).await, ErrorCode::None);
    }
    cluster.stop().await;
}
