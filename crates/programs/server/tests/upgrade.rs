//! Upgrades within one version: feature levels, and data of a newer version. `tests/upgrade` runs the earlier releases.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, HostPort};
use serde_json::{Value, json};

use crate::program::{Cluster, Directory, Node};
use crate::support;
use crate::wait::wait_for_async;

const FEATURE: &str = "chronik.metadata.version";
const PREVIOUS_LEVEL: i16 = 13;

fn versions(cluster: &Cluster) -> Value {
    serde_json::from_str(&cluster.run("cluster versions --format json")).unwrap()
}

/// Gives the cluster the level that it has after an upgrade from the previous release.
pub(crate) async fn lower_the_level(cluster: &Cluster) {
    assert_eq!(request_level(cluster, PREVIOUS_LEVEL).await, 0);
}

/// Returns the error code.
async fn request_level(cluster: &Cluster, level: i16) -> i16 {
    let bootstrap = vec![HostPort::parse(&format!("127.0.0.1:{}", cluster.ports[0].0)).unwrap()];
    let connection = ConnectionOptions::new("upgrade-test", std::time::Duration::from_secs(30));
    let client = Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap();
    let update = FeatureUpdateKey {
        feature: FEATURE.into(),
        max_version_level: level,
        upgrade_type: 2,
        ..Default::default()
    };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    client.call(&request).await.unwrap().decode().unwrap().error_code
}

#[tokio::test]
async fn the_commands_show_and_finish_an_upgrade() {
    let mut cluster = Cluster::start("upgrade", &[]);
    for level in [0, PREVIOUS_LEVEL - 1] {
        assert_eq!(request_level(&cluster, level).await, ErrorCode::InvalidUpdateVersion.code());
    }
    assert_eq!(versions(&cluster)["finished"], true);
    lower_the_level(&cluster).await;
    cluster.expect("doctor", 0, "the upgrade is not finished");

    cluster.kill(3);
    let shown = versions(&cluster);
    let nodes = shown["nodes"].as_array().unwrap();
    let running: Vec<_> = nodes.iter().map(|node| node["version"].as_str()).collect();
    assert_eq!(running, [Some(env!("CARGO_PKG_VERSION")), Some(env!("CARGO_PKG_VERSION")), None]);
    assert_eq!(shown["features"][0], json!({ "name": FEATURE, "level": 13, "supported": 14 }));

    assert!(cluster.run("cluster finish-upgrade --dry-run").starts_with("Would raise"));
    assert!(cluster.try_run("cluster finish-upgrade").is_err(), "it needs a confirmation");
    assert_eq!(versions(&cluster)["finished"], false);
    // The registration of the stopped node shows that it supports the level.
    cluster.run("cluster finish-upgrade --yes");
    cluster.expect("cluster versions", 0, "All features have their highest level.");
}

/// Sets the features of consumer, share and streams groups, and waits until the node has them.
async fn set_group_features(node: &support::Node, level: i16) {
    const NAMES: [&str; 3] = ["group.version", "share.version", "streams.version"];
    let update = |name: &'static str| FeatureUpdateKey {
        feature: name.into(),
        max_version_level: level,
        upgrade_type: if level == 0 { 2 } else { 1 },
        ..Default::default()
    };
    let feature_updates = NAMES.map(update).into();
    let request = UpdateFeaturesRequest { feature_updates, ..Default::default() };
    assert_eq!(node.call(2, &request).await.error_code, 0);
    let ask = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    let finalized = async || {
        let features = node.call(4, &ask).await.finalized_features;
        let found = features.iter().find(|feature| feature.name == NAMES[0]);
        found.map_or(0, |feature| feature.max_version_level)
    };
    wait_for_async("the new level", finalized, |finalized| *finalized == level).await;
}

/// The error code of each API of these groups. The heartbeats are those of member `m` of a group with the name of its type.
async fn group_errors(node: &support::Node, member_epoch: i32) -> Vec<i16> {
    let joins = member_epoch == 0;
    let topics = joins.then(|| vec!["missing".into()]);
    let consumer = ConsumerGroupHeartbeatRequest {
        group_id: "consumer".into(),
        member_id: "m".into(),
        member_epoch,
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: topics.clone(),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let share = ShareGroupHeartbeatRequest {
        group_id: "share".into(),
        member_id: "m".into(),
        member_epoch,
        subscribed_topic_names: topics,
        ..Default::default()
    };
    let streams = StreamsGroupHeartbeatRequest {
        group_id: "streams".into(),
        member_id: "m".into(),
        member_epoch,
        rebalance_timeout_ms: 60_000,
        topology: joins.then(Default::default),
        process_id: Some("p".into()),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    let group_ids = |name: &'static str| vec![name.into()];
    let consumers =
        ConsumerGroupDescribeRequest { group_ids: group_ids("consumer"), ..Default::default() };
    let shares = ShareGroupDescribeRequest { group_ids: group_ids("share"), ..Default::default() };
    let tasks =
        StreamsGroupDescribeRequest { group_ids: group_ids("streams"), ..Default::default() };
    let group = DescribeShareGroupOffsetsRequestGroup { group_id: "share".into(), topics: None };
    let group_id = Some("share".into());
    let member_id = Some("m".into());
    let fetch = ShareFetchRequest { group_id, member_id, max_records: 1, ..Default::default() };
    let group_id = fetch.group_id.clone();
    let member_id = fetch.member_id.clone();
    let acknowledge = ShareAcknowledgeRequest { group_id, member_id, ..Default::default() };
    let alter = AlterShareGroupOffsetsRequest { group_id: "share".into(), topics: Vec::new() };
    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: "missing".into() }];
    let delete = DeleteShareGroupOffsetsRequest { group_id: "share".into(), topics };
    vec![
        node.call(1, &consumer).await.error_code,
        node.call(1, &share).await.error_code,
        node.call(1, &streams).await.error_code,
        node.call(1, &consumers).await.groups[0].error_code,
        node.call(1, &shares).await.groups[0].error_code,
        node.call(1, &tasks).await.groups[0].error_code,
        node.call(1, &DescribeShareGroupOffsetsRequest { groups: vec![group] }).await.groups[0]
            .error_code,
        node.call(2, &fetch).await.error_code,
        node.call(2, &acknowledge).await.error_code,
        node.call(0, &alter).await.error_code,
        node.call(0, &delete).await.error_code,
    ]
}

/// Waits until the coordinator is loaded, and checks that the heartbeats and descriptions succeed.
async fn assert_groups_are_served(node: &support::Node, member_epoch: i32) {
    let find =
        FindCoordinatorRequest { coordinator_keys: vec!["any".into()], ..Default::default() };
    let is_loading =
        |code: &i16| ErrorCode::from_code(*code).unwrap().name().contains("COORDINATOR");
    let observe = async || {
        node.call(4, &find).await;
        group_errors(node, member_epoch).await
    };
    let errors =
        wait_for_async("the coordinator", observe, |errors| !errors.iter().any(is_loading)).await;
    assert_eq!(errors[..8], [0; 8]);
    assert!(!errors.contains(&ErrorCode::UnsupportedVersion.code()), "{errors:?}");
}

#[test]
fn group_types_need_their_features_and_outlast_a_downgrade() {
    support::multi_threaded(async {
        let settings =
            ["offsets.topic.num.partitions=1", "group.streams.initial.rebalance.delay.ms=0"];
        let mut cluster = support::Cluster::start(1, &settings).await;
        let unsupported = [ErrorCode::UnsupportedVersion.code(); 11];
        set_group_features(cluster.node(1), 0).await;
        assert_eq!(group_errors(cluster.node(1), 0).await, unsupported);
        set_group_features(cluster.node(1), 1).await;
        assert_groups_are_served(cluster.node(1), 0).await;

        set_group_features(cluster.node(1), 0).await;
        cluster.stop_node(1).await;
        cluster.start_node(1).await;
        assert_eq!(group_errors(cluster.node(1), 2).await, unsupported);
        set_group_features(cluster.node(1), 1).await;
        // The members continue with the epoch of their join.
        assert_groups_are_served(cluster.node(1), 2).await;
        cluster.stop().await;
    });
}

/// The content of all files below `dir`.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let contents = paths.flat_map(|path| match path.is_dir() {
        true => files(&path),
        false => BTreeMap::from([(path.clone(), fs::read(path).unwrap())]),
    });
    contents.collect()
}

#[test]
fn data_of_a_newer_version_is_refused_by_name_and_not_changed() {
    let data = Directory::new("newer");
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener="];
    drop(Node::start_with(&data.0, &settings));
    let newer_level = format!("version=1\n{FEATURE}=99\n");
    for (file, newer) in [
        ("features", newer_level.as_str()),
        ("incarnations", "version=2\n"),
        ("meta.properties", "version=2\n"),
    ] {
        let path = data.0.join(file);
        let original = fs::read(&path).unwrap_or_default();
        fs::write(&path, newer).unwrap();
        let before = files(&data.0);
        let output = Command::new("timeout")
            .args(["40", env!("CARGO_BIN_EXE_chronik"), "start", "--data-dir"])
            .arg(&data.0)
            .args(settings.iter().flat_map(|setting| ["--override", setting]))
            .output()
            .unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{log}");
        assert!(log.contains(file) && log.contains("written by a newer version"), "{log}");
        assert!(files(&data.0) == before, "{file}: the start has changed a file");
        fs::write(&path, original).unwrap();
    }
}
