//! `chronik dev`: a cluster that survives the loss of a node, and removes its data. Its nodes export the metrics that
//! the dashboard and the alert rules use.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use regex::Regex;
use serde_json::Value;

use crate::process::{Process, SpawnGuarded as _};
use crate::program::Directory;
use crate::wait::{Wait, wait_for};

fn chronik(arguments: &[&str], folder: &Path) -> Command {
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
    for file in ["grafana/chronik.json", "prometheus/alerts.yml", "../docs/jmx-metrics.md"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../packaging").join(file);
        let text = std::fs::read_to_string(path).unwrap();
        let used: BTreeSet<&str> = name.find_iter(&text).map(|found| found.as_str()).collect();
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
    let mut cluster = cluster.spawn_guarded();
    let mut stdout = BufReader::new(cluster.stdout.take().unwrap());
    let mut listed = String::new();
    while !listed.ends_with("]\n") {
        assert!(stdout.read_line(&mut listed).unwrap() > 0, "{listed}");
    }
    let nodes: Value = serde_json::from_str(&listed).unwrap();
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
    let mut wait_for_message = |text: &str| {
        let found = messages.any(|line| line.unwrap().contains(text));
        assert!(found, "{text}");
    };
    assert_eq!(health(&["--wait", "30s"]).0, Some(0));
    check_metrics(nodes[0]["admin"].as_str().unwrap());
    writeln!(stdin, "kill 1").unwrap();
    wait_for_message("Other nodes lead its");
    // The node that responds may apply the change later than the one that the message is from.
    let (code, text) = wait_for("a problem", || health(&[]), |(code, _)| *code != Some(0));
    assert_eq!(code, Some(10), "{text}");
    assert!(text.contains("Node 1 does not respond."), "{text}");
    writeln!(stdin, "start 1").unwrap();
    wait_for_message("Node 1 is running.");
    assert_eq!(health(&["--wait", "30s"]).0, Some(0));
    writeln!(stdin, "quit").unwrap();
    assert_eq!(cluster.wait().unwrap().code(), Some(0));
    stdout.read_to_string(&mut listed).unwrap();
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0);
    std::fs::remove_dir_all(&folder).unwrap();
}

/// `chronik dev` on free ports, after it has printed its nodes.
struct Dev {
    process: Process,
    nodes: Value,
}

impl Dev {
    fn start(command: &mut Command) -> Self {
        command.args(["--port", "0", "--until-eof", "-f", "json"]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn_guarded();
        let output = serde_json::Deserializer::from_reader(process.stdout.as_mut().unwrap());
        match output.into_iter().next() {
            Some(nodes) => Self { nodes: nodes.unwrap(), process },
            None => panic!("{:?}", process.wait_with_output()),
        }
    }

    fn address(&self, node: usize) -> &str {
        self.nodes[node]["address"].as_str().unwrap()
    }

    /// The output of a successful command for the last node.
    fn run(&self, words: &str) -> String {
        let address = self.address(self.nodes.as_array().unwrap().len() - 1);
        let words: Vec<&str> = words.split(' ').chain(["-b", address]).collect();
        let output = chronik(&words, Path::new("/nonexistent")).output().unwrap();
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Closes standard input. Returns standard error.
    fn end(self) -> String {
        let output = self.process.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }
}

fn is_empty(folder: &Directory) -> bool {
    std::fs::read_dir(&folder.0).unwrap().count() == 0
}

#[test]
fn topics_and_overrides_are_in_force_when_the_addresses_appear() {
    let folder = Directory::new("dev-topics");
    let words = "dev --nodes 2 --topic a --topic b:2:cleanup.policy=compact,delete \
                 --override num.partitions=4 --override offsets.topic.compression.codec=1";
    let mut command = chronik(&words.split(' ').collect::<Vec<_>>(), &folder.0);
    let dev = Dev::start(command.env("KAFKA_ADVERTISED_LISTENERS", "OTHER://127.0.0.1:1"));
    assert_eq!(dev.run("topic list -f %{topic}=%{partitions};"), "a=4;b=2;");
    assert!(dev.run("topic describe b").contains("compact,delete"));
    let log = std::fs::read_to_string(dev.nodes[1]["log"].as_str().unwrap()).unwrap();
    let console = format!("web console at {}/", dev.nodes[1]["admin"].as_str().unwrap());
    assert!(log.contains(&console), "{log}");
    let registry = format!("schema registry at {}\n", dev.nodes[1]["registry"].as_str().unwrap());
    assert!(log.contains(&registry), "{log}");
    assert_eq!(log.contains("this build is not optimized"), cfg!(debug_assertions), "{log}");
    let messages = dev.end();
    assert_eq!(messages.matches("offsets.topic.compression.codec").count(), 1, "{messages}");
    assert!(is_empty(&folder));
}

#[test]
fn nothing_remains_after_kill_9() {
    let folder = Directory::new("dev-killed");
    let mut dev = Dev::start(&mut chronik(&["dev", "--nodes", "3"], &folder.0));
    dev.process.kill().unwrap();
    dev.process.wait().unwrap();
    // Without a pause, a node that outlives its data is still found below.
    let wait = Wait::new("the data is removed").pause(Duration::ZERO);
    wait.until(|| std::fs::read_dir(&folder.0).unwrap().count(), |entries| *entries == 0);
    for process in std::fs::read_dir("/proc").unwrap().flatten() {
        let arguments = std::fs::read_to_string(process.path().join("cmdline")).unwrap_or_default();
        assert!(!arguments.contains(folder.0.to_str().unwrap()), "{arguments}");
    }
}

#[test]
fn a_kept_cluster_starts_again_with_the_fallbacks_for_macos() {
    let folder = Directory::new("dev-portable");
    let start = || {
        let mut command = chronik(&["dev", "--nodes", "3", "--topic", "t", "--keep"], &folder.0);
        Dev::start(command.arg(&folder.0).env("CHRONIK_PORTABLE", "1"))
    };
    let dev = start();
    dev.run("produce t hello");
    let settings = dev.run("config show broker/1");
    let line = settings.lines().find(|line| line.starts_with("cluster.secret "));
    assert!(line.is_some_and(|line| line.ends_with("server.properties")), "{line:?}");
    dev.end();
    let secret = || std::fs::read(folder.0.join("cluster-secret")).unwrap();
    let first_secret = secret();

    let dev = start();
    assert_eq!(secret(), first_secret);
    assert_eq!(dev.run("consume t --all -f %s"), "hello");
    let log = std::fs::read_to_string(dev.nodes[0]["log"].as_str().unwrap()).unwrap();
    assert!(log.contains("direct I/O is used only on Linux"), "{log}");
    dev.end();
    let fewer =
        chronik(&["dev", "--until-eof", "--keep"], &folder.0).arg(&folder.0).output().unwrap();
    assert!(String::from_utf8_lossy(&fewer.stderr).contains("Use `--nodes 3`"), "{fewer:?}");
}

#[test]
fn wrong_arguments_are_explained_and_leave_nothing() {
    let folder = Directory::new("dev-wrong");
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = format!("--port {}", taken.local_addr().unwrap().port());
    for (words, code, text) in [
        ("--port 0 --override num.partition=3", 3, "num.partitions"),
        ("--port 0 --override num.partitions", 2, "KEY=VALUE"),
        ("--port 0 --override listeners=PLAINTEXT://:1", 2, "use --port"),
        ("--port 0 --override log.dirs=x", 2, "use --keep"),
        ("--port 0 --topic a/b", 1, "topic a/b"),
        ("--port 0 --topic a:1:retention=1", 1, "retention"),
        ("--port 0 --topic a --topic a:2", 2, "twice"),
        (&taken, 1, "--port 0"),
    ] {
        let words: Vec<&str> = ["dev", "--until-eof"].into_iter().chain(words.split(' ')).collect();
        let output = chronik(&words, &folder.0).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{words:?}: {error}");
        assert!(error.contains(text) && output.stdout.is_empty(), "{words:?}: {error}");
        assert!(is_empty(&folder), "{words:?}");
    }
}

#[test]
fn traffic_fills_a_group_a_schema_a_queue_and_a_table() {
    let folder = Directory::new("dev-traffic");
    let dev = Dev::start(&mut chronik(&["dev", "--traffic"], &folder.0));
    let registry = dev.nodes[0]["registry"].as_str().unwrap();
    let expectations = [
        ("group list", r"billing +Stable.*classic"),
        ("group list", r"demo-packers +Stable.*share"),
        (&format!("schema list --registry {registry}"), "demo-shipments-value"),
        // Without the schema, the column would be a `double`.
        ("table status demo-shipments", r"grams +long"),
        ("table status -f %{rows}/%{error_rows}", r"^[1-9]\d*/0$"),
    ];
    for (command, pattern) in expectations {
        let pattern = Regex::new(pattern).unwrap();
        let what = format!("{pattern} from {command}");
        wait_for(&what, || dev.run(command), |output| pattern.is_match(output));
    }
    dev.end();
}
