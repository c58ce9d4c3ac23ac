//! `chronik dev`: a cluster that survives the loss of a node, and removes its data. Its nodes export the metrics that
//! the dashboard and the alert rules use.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use regex::Regex;

fn chronik(arguments: &[&str], folder: &PathBuf) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_chronik"));
    command.env_clear().env("TMPDIR", folder).env("HOME", folder).args(arguments);
    command
}

/// Compares the metrics of a node with those in the dashboard, the alert rules and the map of JMX metrics.
fn check_metrics(admin: &str) {
    let mut connection = TcpStream::connect(admin.strip_prefix("http://").unwrap()).unwrap();
    connection.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut metrics = String::new();
    connection.read_to_string(&mut metrics).unwrap();
    let exported: BTreeSet<&str> =
        metrics.lines().filter_map(|line| line.split(['{', ' ']).next()).collect();
    let name = Regex::new(r"\b(chronik|process)_\w+").unwrap();
    for file in ["grafana/chronik.json", "prometheus/alerts.yml", "../docs/operations.md"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../packaging").join(file);
        let text = std::fs::read_to_string(path).unwrap();
        let text = text.rsplit("## Kafka's JMX metrics").next().unwrap();
        let used: BTreeSet<&str> = name.find_iter(text).map(|found| found.as_str()).collect();
        let unknown: Vec<_> = used.difference(&exported).collect();
        assert!(!used.is_empty() && unknown.is_empty(), "{file} uses {unknown:?}\n{metrics}");
    }
}

#[test]
fn a_cluster_survives_the_loss_of_a_node() {
    let folder = std::env::temp_dir().join(format!("chronik-dev-test-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let mut cluster = chronik(&["dev", "--nodes", "3", "-f", "json"], &folder);
    let cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut cluster = cluster.spawn().unwrap();
    let mut stdout = BufReader::new(cluster.stdout.take().unwrap());
    let mut listed = String::new();
    while !listed.ends_with("]\n") {
        assert!(stdout.read_line(&mut listed).unwrap() > 0, "{listed}");
    }
    let nodes: serde_json::Value = serde_json::from_str(&listed).unwrap();
    // The first node is killed, so that the command must find another one.
    let bootstrap: Vec<&str> =
        (0..3).map(|node| nodes[node]["address"].as_str().unwrap()).collect();
    let bootstrap = bootstrap.join(",");
    let health = |arguments: &[&str]| {
        let arguments = [&["cluster", "health", "-b", &bootstrap], arguments].concat();
        let output = chronik(&arguments, &folder).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let mut stdin = cluster.stdin.take().unwrap();
    let mut messages = BufReader::new(cluster.stderr.take().unwrap()).lines();
    let mut wait_for = |text: &str| {
        let found = messages.any(|line| line.unwrap().contains(text));
        assert!(found, "{text}");
    };
    assert_eq!(health(&["--wait", "30s"]).0, Some(0));
    check_metrics(nodes[0]["admin"].as_str().unwrap());
    writeln!(stdin, "kill 1").unwrap();
    wait_for("Other nodes lead its");
    // The node that responds may apply the change later than the one that the message is from.
    let deadline = Instant::now() + Duration::from_secs(30);
    let (mut code, mut text) = health(&[]);
    while code == Some(0) && Instant::now() < deadline {
        (code, text) = health(&[]);
    }
    assert_eq!(code, Some(10), "{text}");
    assert!(text.contains("Node 1 does not respond."), "{text}");
    writeln!(stdin, "start 1").unwrap();
    wait_for("Node 1 is running.");
    assert_eq!(health(&["--wait", "30s"]).0, Some(0));
    writeln!(stdin, "quit").unwrap();
    assert_eq!(cluster.wait().unwrap().code(), Some(0));
    stdout.read_to_string(&mut listed).unwrap();
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0);
    std::fs::remove_dir_all(&folder).unwrap();
}
