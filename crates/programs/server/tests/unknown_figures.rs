//! With a partition that has no leader, no figure passes for complete.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use serde_json::{Value, json};

use crate::{
    process::SpawnGuarded as _,
    program::{Cluster, free_port},
    wait::wait_for,
};

/// Partition 0 of `orders` has 2 records, of which `billing` has read one. Partition 1 has 3, and its node is down.
fn half_offline(name: &str, settings: &[&str]) -> Cluster {
    let mut cluster = Cluster::start_each(name, [settings, &[], &[]]);
    cluster.run("topic create orders -p 2 -r 1");
    for (partition, node, records) in [(0, 1, "a b"), (1, 3, "c d e")] {
        cluster.run(&format!("partition move orders:{partition} --to {node} --yes"));
        cluster.expect(
            "partition list orders -f %{partition}:%{replicas}",
            0,
            &format!("{partition}:[{node}]"),
        );
        for record in records.split(' ') {
            cluster.run(&format!("produce orders -p {partition} {record}"));
        }
    }
    cluster.run("group seek billing --topic orders --to 1 --yes");
    cluster.run("group seek audit --topic orders --to end --yes");
    cluster.kill(3);
    cluster.retry_until("topic describe orders", 9, "1 partition did not respond");
    cluster
}

/// The output of a command that must report an incomplete result.
#[track_caller]
fn incomplete(cluster: &Cluster, command: &str) -> String {
    let run = || cluster.command(command).output().unwrap();
    let output = wait_for(command, run, |output| {
        assert!(!output.status.success(), "{command}: {output:?}");
        String::from_utf8_lossy(&output.stderr).contains("because 1 partition did not respond")
            && output.status.code() == Some(9)
    });
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn commands_show_lower_bounds_and_fail() {
    let mut cluster = half_offline("unknown-commands", &[]);
    for (command, expected) in [
        ("topic describe orders", "2 records in the partitions that respond"),
        ("topic describe orders -f %{records},%{unknown_partitions}", "2,1"),
        ("topic list -f wide", " 1+"),
        ("group list", " 1+ "),
        ("group list --lag-over 100 -f %{group},", "billing,audit,"),
        ("group describe billing", "at least 1 record behind"),
        ("group describe audit", "unknown lag"),
        ("consume orders --all", "a\nb\n"),
        ("consume orders -n 9", "a\nb\n"),
    ] {
        let text = incomplete(&cluster, command);
        assert!(text.contains(expected), "{command}: {text}");
    }
    assert!(cluster.run("topic delete orders --dry-run").contains("an unknown number of records"));

    let mut consume = cluster.command("consume orders --from start -n 5");
    let mut consume = consume.stdout(Stdio::piped()).stderr(Stdio::null()).spawn_guarded();
    let mut lines = BufReader::new(consume.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.by_ref().take(2).collect::<String>(), "ab");
    cluster.start_node(3, &[]);
    assert_eq!(lines.collect::<String>(), "cde");
    assert!(consume.wait().unwrap().success());
}

#[test]
fn groups_without_a_coordinator_make_a_list_incomplete() {
    let mut cluster = Cluster::start(
        "unknown-groups",
        &["offsets.topic.replication.factor=1", "min.insync.replicas=1"],
    );
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("group seek billing --topic orders --to start --yes");
    cluster.kill(3);
    for command in ["group list", "topic describe orders", "topic list -f wide"] {
        cluster.retry_until(command, 9, "a coordinator of groups did not respond");
    }
    assert!(cluster.run("topic delete orders --dry-run").contains("It is unknown which groups"));
}

#[test]
fn the_console_shows_lower_bounds() {
    let address = format!("127.0.0.1:{}", free_port());
    let _cluster = half_offline("unknown-console", &[&format!("admin.listener={address}")]);
    let get = |path: &str| -> Value {
        let response = chronik_env::http::get(&format!("http://{address}/api/v1{path}"));
        response.map_or(Value::Null, |bytes| serde_json::from_slice(&bytes).unwrap())
    };
    let lags = |rows: &Value| -> Value {
        let rows = rows.as_array().into_iter().flatten();
        rows.map(|row| json!([row["group"], row["lag"], row["unknown_partitions"]])).collect()
    };
    let expected = json!([["audit", null, 1], ["billing", 1, 1]]);
    wait_for("the lags", || lags(&get("/groups")["rows"]), |lags| *lags == expected);
    let topic = || get("/topics/orders");
    wait_for("the topic", topic, |topic| {
        topic["offline"] == 1 && topic["records"].is_null() && topic["size_bytes"].is_null()
    });
    let found = get("/topics/orders/records");
    assert_eq!((&found["total"], &found["unknown_partitions"]), (&json!(2), &json!(1)));
}
