//! Upgrades within one version: feature levels, and data of a newer version. `tests/upgrade` runs the earlier releases.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::messages::{FeatureUpdateKey, UpdateFeaturesRequest};
use chronik_types::HostPort;
use serde_json::{Value, json};

use crate::program::{Cluster, Directory, Node};

const FEATURE: &str = "chronik.metadata.version";

fn versions(cluster: &Cluster) -> Value {
    serde_json::from_str(&cluster.run("cluster versions --format json")).unwrap()
}

/// Gives the cluster the level that it has after an upgrade from the previous release.
async fn lower_the_level(cluster: &Cluster) {
    let bootstrap = vec![HostPort::parse(&format!("127.0.0.1:{}", cluster.ports[0].0)).unwrap()];
    let connection = ConnectionOptions::new("upgrade-test", std::time::Duration::from_secs(30));
    let client = Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap();
    let update = FeatureUpdateKey {
        feature: FEATURE.into(),
        max_version_level: 1,
        upgrade_type: 2,
        ..Default::default()
    };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    assert_eq!(client.call(&request).await.unwrap().decode().unwrap().error_code, 0);
}

#[tokio::test]
async fn the_commands_show_and_finish_an_upgrade() {
    let mut cluster = Cluster::start("upgrade", &[]);
    cluster.run("cluster health --nodes 3 --wait 40s");
    assert_eq!(versions(&cluster)["finished"], true);
    lower_the_level(&cluster).await;
    cluster.wait_for_output("doctor", "the upgrade is not finished");

    cluster.kill(3);
    let shown = versions(&cluster);
    let nodes = shown["nodes"].as_array().unwrap();
    let running: Vec<_> = nodes.iter().map(|node| node["version"].as_str()).collect();
    assert_eq!(running, [Some(env!("CARGO_PKG_VERSION")), Some(env!("CARGO_PKG_VERSION")), None]);
    assert_eq!(shown["features"][0], json!({ "name": FEATURE, "level": 1, "supported": 4 }));

    assert!(cluster.run("cluster finish-upgrade --dry-run").starts_with("Would raise"));
    assert!(cluster.try_run("cluster finish-upgrade").is_err(), "it needs a confirmation");
    assert_eq!(versions(&cluster)["finished"], false);
    // The registration of the stopped node shows that it supports the level.
    cluster.run("cluster finish-upgrade --yes");
    cluster.wait_for_output("cluster versions", "All features have their highest level.");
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
