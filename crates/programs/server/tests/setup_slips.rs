//! Setup files as people and templates write them, on a cluster that is in use.

use std::{fs, time::Duration};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::messages::{MetadataRequest, MetadataRequestTopic};
use chronik_types::HostPort;

use crate::{
    apply::expect,
    process::SpawnGuarded as _,
    program::{Cluster, Directory, Node, SETTINGS},
    support::multi_threaded,
    wait::wait_for_text,
};

#[test]
fn each_spelling_is_applied_once() {
    let directory = Directory::new("setup-spellings");
    let node = Node::start(&directory.0.join("data"));
    let run = |command: &str, text: &str| expect(&node, &directory, command, 0, text);

    let mut file = "
x-shared: &shared {cleanup.policy: 'compact, delete', min.cleanable.dirty.ratio: 1}
acls: [{user: ann, operations: [DescribeConfigs], resource: 'topic:*'}]
topics:
- name: empty
  partitions: '3'
  config:
- {name: defaults, partitions: -1, replicas: -1, config: {retention.bytes: 9.223372036854776e+18}}
- {name: existing, config: {retention.ms: 6.048e+08, segment.ms: '6.048e+08'}}
"
    .to_owned();
    file.extend((0..120).map(|number| format!("- {{name: t{number}, config: *shared}}\n")));
    fs::write(directory.0.join("setup.yaml"), file + "---\n").unwrap();

    run("chronik topic create existing -c cleanup.policy=compact", "");
    assert!(!run("chronik config set cluster log.retention.ms=7d", "").contains("Warning"));
    run("chronik apply setup.yaml", "~ existing retention.ms default -> 604800000");
    run("chronik config set cluster log.retention.ms=1000", "older than 1 s");
    run("chronik topic create app-sums-changelog app-by-key-repartition connect-offsets", "");
    run("chronik apply setup.yaml --prune", "No differences.");
}

#[test]
fn a_dry_run_names_slips_and_what_the_run_would_refuse() {
    let directory = Directory::new("setup-refusals");
    let registry = format!("schema.registry.listener=127.0.0.1:{}", crate::program::free_port());
    let own = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        "allow.everyone.if.no.acl.found=true",
        &registry,
    ];
    let node = Node::start_with(&directory.0.join("data"), &[&SETTINGS[..], &own].concat());
    let prepare =
        "chronik topic create t && chronik produce t x && chronik acl grant ann read topic:t";
    expect(&node, &directory, prepare, 0, "first entry for topic:t");
    fs::write(directory.0.join("a.avsc"), "\"int\"").unwrap();
    fs::write(directory.0.join("b.avsc"), "\"string\"").unwrap();

    let denial = |user: &str, resource: &str| {
        format!(
            "acls: [{{user: '{user}', operations: [read], resource: '{resource}', deny: true}}]"
        )
    };
    let two_versions = "schemas: [{subject: s, file: a.avsc}, {subject: s, file: b.avsc}]";
    for (file, code, text) in [
        ("topics: [{name: t, replicas: 3}]", 10, "3 replicas need as many brokers"),
        (two_versions, 10, "b.avsc cannot be a new version"),
        ("topics: [{name: a.b}, {name: a_b}]", 3, "collide"),
        ("topics: [{name: a, partitions: many}]", 3, "expected a count"),
        ("topic: []", 3, "unknown field `topic`"),
        ("topics: []\n---\nacls: []", 3, "several YAML documents"),
        ("topics: []", 0, "Topic t contains 1 record"),
        ("topics: [{name: t, config: {retention.ms: 1h}}]", 0, "topic t can lose the records"),
        ("quotas: [{entity: user/*, limits: {producer_byte_rate: 1}}]", 0, "the exact name `*`"),
        ("acls: []", 0, "removes the last entry for topic:t"),
        (&denial("bob", "topic: hr.pay"), 0, "cannot match"),
        (&denial("user:bob", "topic:t"), 0, "write `bob`"),
        (&denial("ANONYMOUS", "topic:t"), 0, "super.users"),
    ] {
        fs::write(directory.0.join("setup.yaml"), file).unwrap();
        expect(&node, &directory, "chronik apply setup.yaml --dry-run --prune", code, text);
    }
}

#[test]
fn a_start_stores_what_only_protects_and_a_failed_setup_is_a_problem_until_its_remedy() {
    let directory = Directory::new("setup-failed");
    let data = directory.0.join("data");
    expect(&Node::start(&data), &directory, "chronik topic create old", 0, "");

    let path = directory.0.join("setup.yaml");
    let file = "topics: [{name: old, config: {retention.ms: 9d, retention.bytes: -1}},
                {name: new, replicas: 3}]";
    fs::write(&path, file).unwrap();
    let setting = format!("setup.file={}", path.display());
    let node = Node::start_with_short_timers(
        &data,
        10,
        &["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", &setting],
    );
    let run = |command: &str, text: &str| expect(&node, &directory, command, 0, text);

    let health = || node.shell("chronik cluster health", &directory.0).text;
    assert!(wait_for_text("cluster health", "setup.file", health).contains("run `chronik apply`"));

    fs::write(&path, file.replace("replicas: 3", "replicas: 1")).unwrap();
    assert!(!run("chronik apply setup.yaml", "+ new").contains("retention"));
    run("chronik cluster health --wait 60s", "Healthy");
}

/// Sends the request with which a producer has topics created.
fn request_topics(port: u16, names: &[&'static str]) {
    multi_threaded(async {
        let connection = ConnectionOptions::new("test", Duration::from_secs(60));
        let bootstrap = vec![HostPort { host: "127.0.0.1".to_owned(), port }];
        let client =
            Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap();
        let topic = |name: &&'static str| MetadataRequestTopic {
            name: Some((*name).into()),
            ..Default::default()
        };
        let topics = Some(names.iter().map(topic).collect());
        let request =
            MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        client.call(&request).await.unwrap();
    });
}

#[test]
fn automatic_creation_waits_for_the_setup_and_a_move_is_no_difference() {
    let mut cluster = Cluster::start("setup-in-use", &[]);
    cluster.run("topic create moving -r 1");
    let path = cluster.directory.0.join("setup.yaml");
    let file = "topics:
- {name: prices, replicas: 4, config: {cleanup.policy: compact}}
- {name: moving, replicas: 1, config: {retention.ms: 1d}}";
    fs::write(&path, file).unwrap();

    // The setup cannot end before a fourth broker has joined.
    cluster.kill(1);
    cluster.start_node(1, &[&format!("setup.file={}", path.display())]);
    cluster.wait_for_log(1, "retrying");
    request_topics(cluster.ports[0].0, &["prices", "other"]);
    assert!(!cluster.wait_for_output("topic list", "other").contains("prices"));

    cluster.add_broker();
    cluster.wait_for_log(
        1,
        "a difference remains until you run `chronik apply`: ~ moving retention.ms",
    );
    cluster.expect("topic describe prices", 0, "compact");

    cluster.run("topic delete other --yes");
    cluster.run(&format!("apply {}", path.display()));

    // The first megabyte passes any throttle, and a busy machine can write less than that in a second.
    let write = "bench produce moving --size 100000 --rate 50 --for 1s --warm-up 0s --yes -f json";
    let mut records = 0;
    while records < 50 {
        let result: serde_json::Value = serde_json::from_str(&cluster.run(write)).unwrap();
        records += result["records"].as_u64().unwrap();
    }

    let mover =
        cluster.command("partition move moving:0 --to 4 --throttle 1kB --yes").spawn_guarded();
    cluster.wait_for_output("partition list moving", "4,");
    let differences =
        cluster.try_run(&format!("apply {} --prune --dry-run -f json", path.display()));
    drop(mover);
    assert!(differences.as_ref().is_ok_and(|text| text.contains("[]")), "{differences:?}");
}
