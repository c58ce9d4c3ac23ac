//! Changes of leaders, failed writes, and state that is reset or deleted.

use chronik_core::control::{self, kind};
use chronik_core::node::outdated_image::{self, NewerImage};
use chronik_peer::VERSIONS;
use chronik_types::{BrokerId, LeaderEpoch};

use super::*;

async fn cluster(brokers: i32) -> Cluster {
    Cluster::start(brokers, Duration::from_secs(300)).await
}

#[tokio::test]
async fn a_new_leader_delivers_what_was_not_accepted_and_the_old_one_names_it() {
    let queue = Queue::on(cluster(3).await, &[2, 3]).await;
    queue.produce("a", 6).await;
    let mut old = queue.member("first");
    assert_eq!(old.fetch(&[]).await, [(0, 5, 1)]);
    let acknowledged = [(0, 0, ACCEPT), (2, 3, ACCEPT), (5, 5, REJECT)];
    assert_eq!(old.acknowledge(&acknowledged).await, ErrorCode::None);
    assert_eq!(old.fetch(&[(4, 4, RELEASE)]).await, [(4, 4, 2)]);
    let (response, ()) =
        tokio::join!(old.fetch_within(&[], LONG_WAIT_MS), async { queue.cluster.fence(2) });
    assert_eq!(partition_error(&response), ErrorCode::NotLeaderOrFollower);
    assert_eq!(response.responses[0].partitions[0].current_leader.leader_id, 3);
    assert_eq!(response.node_endpoints[0].node_id, 3);
    let response = old.send_acknowledgements(&[(1, 1, ACCEPT)]).await;
    let partition = &response.responses[0].partitions[0];
    assert_eq!(
        (code(partition.error_code), partition.current_leader.leader_id),
        (ErrorCode::NotLeaderOrFollower, 3)
    );
    eventually("broker 3 leads", || queue.leader().partitions.by_id(queue.tp).is_ok()).await;
    assert_eq!(queue.member("first").fetch(&[]).await, [(1, 1, 1), (4, 4, 2)]);
    eventually("the old leader unloads", || old.broker.features.queues.drivers.read().is_empty())
        .await;
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_leader_neither_delivers_nor_renews_until_its_replica_answers() {
    // Broker 1 also has the state, so only broker 2 can tell it about a successor.
    let mut queue = Queue::on(cluster(2).await, &[1, 2]).await;
    queue.produce("a", 2).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 1, 1)]);
    queue.produce("b", 1).await;

    queue.cluster.close_listener(2).await;
    let response = member.fetch_within(&[], LONG_WAIT_MS).await;
    assert!(response.responses[0].partitions[0].acquired_records.is_empty());
    assert_eq!(partition_error(&response), ErrorCode::NotLeaderOrFollower);
    assert_eq!(member.acknowledge(&[(0, 0, RENEW)]).await, ErrorCode::NotLeaderOrFollower);

    queue.cluster.reopen_listener(2).await;
    assert_eq!(member.acknowledge(&[(0, 0, RENEW)]).await, ErrorCode::None);
    assert_eq!(member.fetch(&[]).await, [(2, 2, 1)]);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_replica_names_its_image_to_a_leader_of_an_earlier_epoch() {
    let queue = Queue::on(cluster(2).await, &[1, 2]).await;
    queue.cluster.fence(1);
    queue.cluster.unfence(1);

    // Broker 1 is active, as after a planned change of leaders.
    let is_replaced = |epoch: LeaderEpoch| {
        let led = vec![(queue.tp, epoch)];
        let request = control::encode(kind::DESCRIBE_FENCING, &led, VERSIONS.max);
        let reply = outdated_image::describe(queue.cluster.broker(2), BrokerId(1), &request);
        let newer: Option<NewerImage> =
            control::decode_response(kind::FENCING, &reply.unwrap()).unwrap();
        newer.is_some()
    };
    assert!(is_replaced(LeaderEpoch::ZERO));
    assert!(!is_replaced(queue.cluster.state(queue.tp).leader_epoch));
    queue.cluster.stop().await;
}

#[tokio::test]
async fn records_of_a_failed_write_stay_with_their_member() {
    let mut queue = Queue::on(cluster(2).await, &[2]).await;
    queue.produce("a", 2).await;
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    assert_eq!(first.fetch(&[]).await, [(0, 1, 1)]);
    queue.cluster.close_listener(1).await;
    assert_eq!(first.acknowledge(&[(0, 1, ACCEPT)]).await, ErrorCode::CoordinatorNotAvailable);
    let summary = queue.summary().unwrap();
    assert_eq!((summary.start, summary.in_flight), (Offset(0), 2));
    queue.produce("b", 1).await;
    assert_eq!(
        acquired(&second.fetch_within(&[], 50).await),
        [],
        "a new session waits, without an error"
    );
    queue.cluster.reopen_listener(1).await;
    assert_eq!(second.fetch(&[]).await, [(2, 2, 1)]);
    assert_eq!(first.acknowledge(&[(0, 1, ACCEPT)]).await, ErrorCode::None);
    assert_eq!(queue.summary().unwrap().start, Offset(2));
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_reset_applies_although_an_old_session_keeps_the_share_partition_loaded() {
    let queue = Queue::start().await;
    queue.produce("a", 4).await;
    let mut old = queue.member("old");
    assert_eq!(old.fetch(&[]).await, [(0, 3, 1)]);
    assert_eq!(old.acknowledge(&[(0, 3, ACCEPT)]).await, ErrorCode::None);
    queue.reset(Some(1)).await;
    let mut new = queue.member("new");
    assert_eq!(new.fetch(&[]).await, [(1, 3, 1)]);
    queue.reset(Some(2)).await;
    assert_eq!(new.acknowledge(&[(1, 3, ACCEPT)]).await, ErrorCode::NotLeaderOrFollower);
    assert_eq!(new.fetch(&[]).await, [(2, 3, 1)]);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn the_deletion_of_the_topic_ends_a_waiting_fetch() {
    let queue = Queue::start().await;
    let mut member = queue.member("first");
    let (response, ()) = tokio::join!(member.fetch_within(&[], LONG_WAIT_MS), async {
        queue.wait_for_start(0).await;
        queue.cluster.delete_topic(TOPIC);
    });
    assert_eq!(partition_error(&response), ErrorCode::UnknownTopicId);
    eventually("it is unloaded", || member.broker.features.queues.drivers.read().is_empty()).await;
    queue.cluster.stop().await;
}
