//! The registry with failed nodes, networks and disks.

use std::path::PathBuf;

use chronik_controller::{ElectLeaders, ElectionType};
use chronik_types::{BrokerId, Offset};

use super::validation::{VALUES, framed, values};
use super::*;

#[tokio::test]
pub(crate) async fn a_node_that_lags_reports_nothing_as_missing() {
    let mut cluster = start(2).await;
    create_schemas(&cluster, &[1], &[MANAGED, COMPACT]);
    cluster.create_topic_with("t", 1, &[2], &[VALUES]);
    register(cluster.broker(2), "t-value", 1).await;
    cluster.close_listener(1).await;
    assert_eq!(register(cluster.broker(1), "t-value", 2).await["id"], 2);
    let lagging = cluster.broker(2);
    let batch = || values(BatchBuilder::new(), &[&framed(2, &[0])]);
    let (by_id, by_version, existing, produced) = tokio::join!(
        call(lagging, "GET /schemas/ids/2"),
        call(lagging, "GET /subjects/t-value/versions/2"),
        call(lagging, "GET /subjects/t-value/versions/1"),
        produce(lagging, "t", batch()),
    );
    assert_eq!([&by_id["error_code"], &by_version["error_code"]], [50004; 2]);
    assert_eq!(existing["id"], 1);
    assert_eq!((produced.0, produced.2), (ErrorCode::NotEnoughReplicas, vec![]));

    cluster.reopen_listener(1).await;
    assert_eq!(get(cluster.broker(2), "/schemas/ids/2").await["schema"], schema(2));
    assert_eq!(produce(cluster.broker(2), "t", batch()).await.0, ErrorCode::None);
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_leader_that_may_have_a_successor_reports_nothing_as_missing() {
    let cluster = start(1).await;
    let broker = cluster.broker(1);
    register(broker, "s", 1).await;
    assert_eq!(call(broker, "GET /schemas/ids/2").await["error_code"], 40403);
    cluster.controller.disconnect(1);
    assert_eq!(call(broker, "GET /schemas/ids/2").await["error_code"], 50004);
    // The append shows that it still leads.
    assert_eq!(register_as(broker, "admin", "s", 2).await["id"], 2);
    cluster.stop().await;
}

#[tokio::test]
async fn a_write_whose_leader_fails_takes_effect_once() {
    let mut cluster = start(4).await;
    let tp = create_schemas(&cluster, &[1, 2, 3], &[MANAGED, COMPACT]);
    for number in 1..=3 {
        register(cluster.broker(4), "s", number).await;
    }
    // The batch reaches the next leader, but is not committed.
    cluster.power_cut(3).await;
    let log = cluster.broker(2).storage.log(tp).unwrap();
    let node = Arc::clone(cluster.broker(4));
    let end = log.end();
    let deleted =
        tokio::spawn(async move { call(&node, "DELETE /subjects/s/versions/latest").await });
    eventually("the batch on the follower", || log.durable_end() > end).await;
    cluster.power_cut(1).await;
    cluster.fence(1);
    cluster.fence(3);
    assert_eq!(cluster.state(tp).leader, BrokerId(2));
    assert_eq!(deleted.await.unwrap(), 3);
    assert_eq!(get(cluster.broker(2), "/subjects/s/versions").await, json!([1, 2]));
    assert_eq!(register(cluster.broker(4), "s", 4).await["id"], 4);
    cluster.stop().await;
}

#[tokio::test]
async fn after_an_unclean_election_all_nodes_have_the_log_of_the_new_leader() {
    let mut cluster = start(3).await;
    let unclean = ("unclean.leader.election.enable", "true");
    create_schemas(&cluster, &[1, 2], &[MANAGED, COMPACT, unclean]);
    register(cluster.broker(3), "kept", 1).await;
    cluster.power_cut(2).await;
    cluster.fence(2);
    register(cluster.broker(3), "lost", 2).await;
    cluster.power_cut(1).await;
    cluster.fence(1);
    cluster.start_node(2).await;
    let election =
        ElectLeaders { election: ElectionType::Unclean, partitions: None, best: Vec::new() };
    cluster.controller.handle(Change::ElectLeaders(election));
    register(cluster.broker(2), "new", 3).await;
    let node = cluster.broker(3);
    assert_eq!(get(node, "/subjects/new/versions").await, json!([1]));
    assert_eq!(get(node, "/subjects").await, json!(["kept", "new"]));
    cluster.stop().await;
}

#[tokio::test]
async fn writes_fail_with_their_reason_and_reads_continue() {
    let mut cluster = start(2).await;
    create_schemas(&cluster, &[1, 2], &[MANAGED, COMPACT, ("min.insync.replicas", "2")]);
    register(cluster.broker(1), "s", 0).await;
    cluster.disk(1).set_capacity(128 << 20);
    // The free space is read at intervals.
    let mut number = 0;
    let refused = loop {
        number += 1;
        let response = register_as(cluster.broker(2), "admin", "s", number).await;
        if response["id"].is_null() {
            break response;
        }
        assert!(number < 300, "the disk does not become full");
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    assert_error(&refused, 50001, "disk");
    assert_eq!(get(cluster.broker(2), "/subjects/s/versions/1").await["id"], 1);
    cluster.disk(1).set_capacity(1 << 40);
    assert_eq!(register(cluster.broker(2), "s", number).await["id"], number + 1);

    cluster.power_cut(2).await;
    cluster.fence(2);
    let leader = cluster.broker(1);
    let is_under_min_isr = || leader.partitions.by_name(SCHEMAS, 0).unwrap().is_under_min_isr();
    eventually("the smaller ISR", is_under_min_isr).await;
    assert_error(&register_as(leader, "admin", "other", 0).await, 50001, "min.insync.replicas");
    assert_eq!(register(leader, "s", 0).await["id"], 1);
    cluster.stop().await;
}

#[tokio::test]
async fn a_damaged_record_is_not_skipped_but_read_after_its_repair() {
    let mut cluster = start(3).await;
    let tp = create_schemas(&cluster, &[1, 2], &[MANAGED, COMPACT]);
    for number in 1..=3 {
        register(cluster.broker(1), "s", number).await;
    }
    cluster.power_cut(3).await;
    for storage in [1, 2].map(|id| &cluster.broker(id).storage) {
        let log = storage.log(tp).unwrap();
        eventually("the high watermark", || log.high_watermark() >= Offset(3)).await;
        storage.flush_all().unwrap();
        eventually("the first election", || storage.primary().vote().is_some()).await;
        // The journal then knows the segment.
        storage.primary().save_vote(storage.primary().vote().unwrap()).await.unwrap();
    }
    let segment = PathBuf::from(format!("/data/{SCHEMAS}-0/{:020}.log", 0));
    cluster.disk(1).flip_bits(&segment, 200, 1).unwrap();
    cluster.start_node(3).await;
    assert_eq!(get(cluster.broker(3), "/subjects/s/versions").await, json!([1, 2, 3]));
    assert_eq!(get(cluster.broker(3), "/schemas/ids/1").await["schema"], schema(1));
    assert!(cluster.broker(1).features.repairs.metrics.damages.get() > 0);
    cluster.stop().await;
}
