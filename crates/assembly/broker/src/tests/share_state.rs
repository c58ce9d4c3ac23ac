//! Tests of the share state with several brokers.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a failed expectation ends the test"
)]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::share_state::{
    InitialState, Operation, Outcome, Replace, SharePartitionKey, StateChange, StateRequest,
    StoredDelivery, StoredRange, Write, coordinator_epoch,
};
use chronik_coordinator_runtime::share_state::{leader_of, *};
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::FindCoordinatorRequest;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use chronik_types::{ErrorCode, Offset, TopicPartition};
use futures_util::future::join_all;

use crate::testing::{Cluster, append, eventually, replicated, send, wait_for};

/// Starts three brokers. Broker 3 coordinates the groups.
async fn start() -> Cluster {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    cluster.create_topic(CONSUMER_OFFSETS, 1, &[3]);
    let knows_all = |id| cluster.broker(id).controller.peers().addresses().len() == 2;
    eventually("brokers have addresses", || (1..=3).all(knows_all)).await;
    cluster
}

async fn initialize(cluster: &Cluster, tp: TopicPartition) -> SharePartitionKey {
    let key = SharePartitionKey { group: "g".into(), tp };
    let (_, coordinator_epoch) = coordinator_epoch(&cluster.controller.image(), "g").unwrap();
    let new = Some(InitialState { group_epoch: 2, start: Some(Offset::ZERO) });
    let initialization = Replace { coordinator_epoch, expected: None, new };
    replace(&cluster.broker(3).coordinators, key.clone(), initialization).await.unwrap();
    key
}

fn accepted(first: i64, last: i64) -> StateChange {
    let first = Offset(first);
    let last = Offset(last);
    let state = StoredDelivery::Acknowledged;
    StateChange {
        start: None,
        ranges: vec![StoredRange { first, last, state, delivery_count: 1, delay_end: None }],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_initializations_create_the_topic_and_reach_all_brokers() {
    let cluster = start().await;
    let topic_id = cluster.create_topic("jobs", 20, &[1]);
    let tp = |partition| TopicPartition { topic_id, partition };
    let unknown = SharePartitionKey { group: "g".into(), tp: tp(0) };
    assert_eq!(describe(&cluster.broker(1).coordinators, unknown).await, Ok(None));
    let keys = join_all((0..20).map(|partition| initialize(&cluster, tp(partition)))).await;
    let leaders: BTreeSet<_> =
        keys.iter().filter_map(|key| leader_of(&cluster.broker(1).coordinators, key)).collect();
    assert_eq!(leaders.len(), 3);
    let key = &keys[7];
    let id = leader_of(&cluster.broker(1).coordinators, key).unwrap().0;
    let texts =
        [format!("g:{topic_id}:{}", key.tp.partition), format!(":{topic_id}:0"), "g:t:0".into()];
    let coordinator_keys = texts.map(Into::into).into();
    let request = FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
    let frame = send(cluster.broker(2), 6, &request).await.unwrap();
    let (_, response) = decode_response::<FindCoordinatorRequest<'_>>(&frame, 6).unwrap();
    let found = response.coordinators.iter().map(|found| (found.node_id, found.error_code));
    let invalid = (-1, ErrorCode::InvalidRequest.code());
    assert_eq!(Vec::from_iter(found), [(id, 0), invalid, invalid]);
    cluster.delete_topic("jobs");
    let state = async || describe(&cluster.broker(1).coordinators, key.clone()).await;
    wait_for("the state is removed", state, |state| *state == Ok(None)).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_state_survives_pruning_and_the_loss_of_both_leaders() {
    let mut cluster = start().await;
    let state_topic = cluster.create_topic(SHARE_GROUP_STATE, 1, &[1, 3]);
    let tp = TopicPartition { topic_id: cluster.create_topic("jobs", 1, &[1, 2]), partition: 0 };
    let key = initialize(&cluster, tp).await;
    let first = Arc::clone(cluster.broker(1));
    let ends: Vec<_> = (0..3).map(|_| append(&first, tp, "job").unwrap()).collect();
    replicated(&first, tp, ends[2]).await;
    let partition = first.partitions.by_id(tp).unwrap();
    let epoch = open(&first.coordinators, &key.group, &partition).await.unwrap().epoch;
    // As if the offsets 3 and 4 had been consumed before an unclean election.
    write(&first.coordinators, &key.group, &partition, epoch, accepted(1, 4)).await.unwrap();
    first.coordinators.share_state.prune(&first.coordinators).await;
    let state_partition = TopicPartition { topic_id: state_topic, partition: 0 };
    let follower = cluster.broker(3).partitions.opened(state_partition).unwrap();
    eventually("the follower starts at the snapshot", || follower.log.start() == Offset(1)).await;
    cluster.power_cut(1).await;
    cluster.fence(1);
    let second = cluster.broker(2);
    eventually("a new leader", || second.partitions.by_id(tp).is_ok()).await;
    let state = open(&second.coordinators, &key.group, &second.partitions.by_id(tp).unwrap())
        .await
        .unwrap();
    assert_eq!((state.epoch, state.ranges), (epoch, accepted(1, 2).ranges));
    let late = write(&second.coordinators, &key.group, &partition, epoch, accepted(0, 0)).await;
    assert_eq!(late, Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(describe(&second.coordinators, key).await.unwrap().unwrap().completed, 2);
    cluster.stop().await;
}

#[tokio::test]
async fn a_shard_answers_a_check_only_while_its_replicas_confirm_it() {
    let cluster = start().await;
    cluster.create_topic(SHARE_GROUP_STATE, 1, &[1, 2]);
    let tp = TopicPartition { topic_id: cluster.create_topic("jobs", 1, &[1]), partition: 0 };
    let key = initialize(&cluster, tp).await;
    let coordinators = &cluster.broker(1).coordinators;
    let partition = cluster.broker(1).partitions.by_id(tp).unwrap();
    let epoch = open(coordinators, &key.group, &partition).await.unwrap().epoch;

    let leader_epoch = partition.leader_epoch();
    let check = Write { leader_epoch, epoch, change: StateChange::default() };
    let requests = [StateRequest { key, operation: Operation::Write(check) }];
    let execute = async || coordinators.share_state.execute(coordinators, &requests).await;
    wait_for("the check", &execute, |outcomes| *outcomes == [Ok(Outcome::Done)]).await;

    cluster.close_listener(2).await;
    assert_eq!(execute().await, [Err(ErrorCode::NotCoordinator)]);
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn no_configuration_removes_records_of_the_share_state() {
    let cluster = Cluster::start(1, Duration::from_secs(300)).await;
    let configs =
        [("cleanup.policy", "compact,delete"), ("retention.ms", "1"), ("retention.bytes", "1")];
    cluster.create_topic_with(SHARE_GROUP_STATE, 1, &[1], &configs);
    let settings = cluster.broker(1).partitions.by_name(SHARE_GROUP_STATE, 0).unwrap().settings();
    cluster.stop().await;
    let log = &settings.log;
    assert_eq!((log.cleanup_compact, log.retention_ms, log.retention_bytes), (false, -1, -1));
}
