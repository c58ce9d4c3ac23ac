//! A second `chronik apply` of a file judges the result of the first, and not only the differences that are left.

use std::{fs, process::Command};

use serde_json::json;

use crate::{
    apply::expect,
    connect_worker::{Sink, Worker},
    process::SpawnGuarded as _,
    program::{Cluster, Directory, Node, SETTINGS, free_port},
};

#[test]
fn a_refused_change_of_each_kind_fails_again_and_deletes_nothing() {
    let directory = Directory::new("apply-twice");
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        SETTINGS[0],
        "allow.everyone.if.no.acl.found=true",
        &registry,
    ];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let run = |command: &str, code, text: &str| expect(&node, &directory, command, code, text);

    // The user can then delete topics, and only read the users, roles, rights and quotas.
    fs::write(directory.0.join("a.avsc"), "\"int\"").unwrap();
    fs::write(directory.0.join("password"), "secret").unwrap();
    run("chronik topic create old && chronik schema mode frozen --set READONLY --yes", 0, "");
    run("chronik acl grant ANONYMOUS describe,describe-configs cluster --yes", 0, "");

    // A dry run does not fail for a missing right, because pipelines run it with a user who may only read.
    for (sections, line, code_of_dry_run) in [
        ("topics: [{name: new, replicas: 3}]", "+ new", 1),
        ("schemas: [{subject: frozen, file: a.avsc}]", "+ schema frozen", 1),
        ("groups: [{name: g, config: {unknown.key: 1}}]", "~ group g", 1),
        ("quotas: [{entity: user/ann, limits: {producer_byte_rate: 1}}]", "~ quota user/ann", 0),
        ("users: [{name: ann, password_file: password}]", "+ user ann", 0),
        ("roles: [{name: shop, members: [ann]}]", "+ role shop", 0),
        ("acls: [{user: ann, operations: [read], resource: 'topic:t'}]", "+ acl allow", 0),
    ] {
        let without_topics = if sections.starts_with("topics") { "" } else { "topics: []" };
        fs::write(directory.0.join("f.yaml"), format!("{sections}\n{without_topics}")).unwrap();

        for _ in 0..2 {
            let output = run("chronik apply f.yaml --prune --yes", 1, "- old: skipped");
            assert!(output.contains(line), "{output}");
            run("chronik apply f.yaml --prune --dry-run", code_of_dry_run, line);
        }
    }
    run("chronik topic list", 0, "old");
}

#[test]
fn a_connector_that_has_failed_since_an_earlier_run_replaces_no_other() {
    let directory = Directory::new("apply-twice-connector");
    let node = Node::start(&directory.0.join("data"));
    let sink = |name: &str, trace: Option<&str>| Sink {
        name: name.to_owned(),
        config: json!({"name": name, "connector.class": "Sink"}),
        trace: trace.map(str::to_owned),
    };
    let worker = Worker::with_sinks(vec![sink("working", None), sink("successor", Some("Error"))]);
    let apply = |name: &str, flags: &str, code, text: &str| {
        let file = format!("connectors: [{{name: {name}, config: {{connector.class: Sink}}}}]");
        fs::write(directory.0.join("f.yaml"), file).unwrap();
        let command = format!("chronik apply f.yaml {flags} --connect {}", worker.url);
        expect(&node, &directory, &command, code, text)
    };

    let failed = "connector successor is stored, but FAILED";
    assert!(apply("successor", "--prune --yes", 1, failed).contains("working: skipped"));
    assert!(apply("successor", "--prune --dry-run", 10, failed).contains("would skip"));
    apply("successor", "", 10, failed);
    assert_eq!(worker.changes.try_recv().ok(), None);

    // A failed connector that the file does not name is no obstacle.
    apply("working", "", 0, "No differences.");
    apply("working", "--prune --yes", 0, "Applied.");
    assert!(worker.changes.try_recv().unwrap().starts_with("DELETE /connectors/successor "));
}

#[test]
fn a_deletion_beside_a_stopped_connector_gets_a_warning() {
    let directory = Directory::new("apply-twice-stopped");
    let node = Node::start(&directory.0.join("data"));
    let sink = |name: &str| Sink {
        name: name.to_owned(),
        config: json!({"name": name, "connector.class": "Sink"}),
        trace: None,
    };
    let worker = Worker::with_sinks(vec![sink("working"), sink("stopped")]);
    let file = "connectors: [{name: stopped, config: {connector.class: Sink}}]";
    fs::write(directory.0.join("f.yaml"), file).unwrap();

    let command = format!("chronik apply f.yaml --prune --yes --connect {}", worker.url);
    expect(&node, &directory, &command, 0, "connector stopped is paused or stopped");
}

#[test]
fn a_run_waits_for_the_replicas_that_an_earlier_one_has_added() {
    let cluster = Cluster::start("apply-twice-moves", &[]);
    cluster.run("topic create old moving -p 1 -r 1");
    fs::write(cluster.directory.0.join("f.yaml"), "topics: [{name: moving, replicas: 2}]").unwrap();

    // The first megabyte passes any throttle, and a busy machine can write less than that in a second.
    let write = "bench produce moving --size 100000 --rate 50 --for 1s --warm-up 0s --yes -f json";
    let mut records = 0;
    while records < 50 {
        let result: serde_json::Value = serde_json::from_str(&cluster.run(write)).unwrap();
        records += result["records"].as_u64().unwrap();
    }
    let set_rate = |rate: u64| {
        for id in 1..=3 {
            cluster.run(&format!(
                "config set broker/{id} leader.replication.throttled.rate={rate} --yes"
            ));
        }
    };
    set_rate(1000);
    cluster.run("topic alter moving -c leader.replication.throttled.replicas=* --yes");

    let first = cluster.command("apply f.yaml --prune --yes").spawn_guarded();
    let dry_run = "apply f.yaml --prune --dry-run";
    cluster.retry_until(dry_run, 0, "topic moving is still changing to 2 replicas");
    drop(first);

    // `timeout` interrupts the command as Ctrl-C does.
    let second = cluster.command("apply f.yaml --prune --yes");
    let interrupted = Command::new("timeout")
        .args(["--preserve-status", "--foreground", "--signal", "INT", "5"])
        .arg(second.get_program())
        .args(second.get_args())
        .envs(second.get_envs().filter_map(|(name, value)| Some((name, value?))))
        .current_dir(&cluster.directory.0)
        .output()
        .unwrap();
    assert!(!interrupted.status.success(), "{interrupted:?}");
    cluster.expect("topic list", 0, "old");

    set_rate(1 << 30);
    cluster.expect("apply f.yaml --prune --yes", 0, "Applied.");
    assert!(!cluster.run("topic list").contains("old"));
    assert!(!cluster.expect(dry_run, 0, "No differences.").contains("still changing"));
}
