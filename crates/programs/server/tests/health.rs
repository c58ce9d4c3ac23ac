//! The list of problems and the archive for bug reports, at real nodes. `tests/chaos/outages.py` has all outages.

use crate::program::{Cluster, Directory, Node};
use serde_json::Value;

use crate::wait::wait_for_text;

#[test]
fn a_cluster_without_a_quorum_is_not_healthy() {
    let mut cluster = Cluster::start("health", &[]);
    cluster.run("topic create orders -p 3 -r 3");
    cluster.run("cluster health --nodes 3");
    cluster.kill(2);
    cluster.kill(3);
    let first = cluster.command("cluster health -f json").output().unwrap();
    assert_eq!(first.status.code(), Some(10));
    let health: Value = serde_json::from_slice(&first.stdout).unwrap();
    assert_eq!(health["problems"][0], "Nodes 2 and 3 do not respond.");
    let status = cluster.retry_until("cluster status", 0, "no leader");
    assert_eq!(status.matches(" active ").count(), 1, "{status}");
    assert!(!status.contains(" 0 without a leader"), "{status}");
    cluster.wait_for_log(1, "Nodes 2 and 3 do not respond. Start the missing nodes.");

    let bundle = cluster.command("doctor --timeout 3s --bundle outage.tar.gz").output().unwrap();
    assert_eq!(bundle.status.code(), Some(10));
    assert!(cluster.directory.0.join("outage.tar.gz").exists());
}

#[test]
fn a_bundle_has_no_secrets_and_no_records() {
    let directory = Directory::new("bundle");
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0",
        "admin.listener=",
        "cluster.secret=hush-cluster-0123456789abcdef0123456789",
        "ssl.key.password=hush-key",
        "log.retention.hours=77",
    ];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let run = |command: &str, code| {
        let output = node.shell(command, &directory.0);
        assert_eq!(output.code, code, "{command}: {}", output.text);
        output.text
    };
    run("chronik topic create orders -c retention.ms=123456 --timeout 60s", 0);
    run("chronik produce orders hush-record", 0);
    run("chronik consume orders -g billing --from start -n 1", 0);
    run("echo hush-user > password; chronik user create ann --password-file password", 0);
    wait_for_text("the events", "group/billing", || {
        node.shell("chronik events", &directory.0).text
    });
    run(
        "chronik doctor --bundle report.tar.gz -X security.protocol=PLAINTEXT -X sasl.password=hush-client",
        0,
    );
    let names = run("tar -tzf report.tar.gz", 0);
    for name in
        ["bundle", "doctor", "events", "problems", "settings-1", "status", "topics", "versions"]
    {
        assert!(names.contains(&format!("chronik-bundle/{name}.json\n")), "{names}");
    }
    let content = run("tar -xzOf report.tar.gz", 0);
    let expected = [
        r#""log.retention.hours": "77""#,
        r#""retention.ms": "123456""#,
        r#""cluster.secret": "(hidden)""#,
        "group/billing",
    ];
    for text in expected {
        assert!(content.contains(text), "{text} is not in {content}");
    }
    assert!(!content.contains("hush"), "{content}");
    assert!(run("chronik doctor --bundle report.tar.gz", 2).contains("exists"));
    assert!(run("chronik doctor --bundle missing/report.tar.gz", 1).contains("cannot write"));
}
