//! Command-line contract of the real binary: output and exit codes.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    path::PathBuf,
    process::{ChildStdout, Command, Output, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};

use crate::process::{Process, SpawnGuarded as _};
use crate::program::free_port;

fn binary() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_chronik-server"));
    command.env_clear();
    command
}

fn run(arguments: &[&str]) -> Output {
    binary().args(arguments).output().unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// A directory that is removed after the test.
struct Directory(PathBuf);

impl Directory {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("chronik-{name}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        Self(path)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// A node with its own ports.
struct Node {
    child: Process,
    stdout: BufReader<ChildStdout>,
    address: SocketAddr,
    admin: SocketAddr,
}

impl Node {
    fn start(directory: &Directory) -> Self {
        Self::start_with(directory, &[])
    }

    fn start_with(directory: &Directory, arguments: &[&str]) -> Self {
        let admin = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let mut child = binary()
            .args(["start", "--override", "listeners=PLAINTEXT://127.0.0.1:0"])
            .args(arguments)
            .args(["--override", &format!("admin.listener={admin}"), "--data-dir"])
            .arg(&directory.0)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn_guarded();
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let mut line = String::new();
        stdout.read_line(&mut line).unwrap();
        let address = line
            .trim_end()
            .strip_prefix("chronik ready: node 1 listening on PLAINTEXT://")
            .unwrap_or_else(|| panic!("not the ready line: {line:?}"))
            .parse()
            .unwrap();
        Self { child, stdout, address, admin }
    }

    /// One HTTP exchange with the admin listener: the status line and the body.
    fn admin(&self, method: &str, path: &str, body: &str) -> (String, String) {
        http(self.admin, method, path, body)
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Waits for the process to exit. Returns the exit code and the rest of standard output.
    fn wait(&mut self) -> (Option<i32>, String) {
        let code = self.child.wait().unwrap().code();
        let mut rest = String::new();
        self.stdout.read_to_string(&mut rest).unwrap();
        (code, rest)
    }
}

/// One HTTP exchange: the status line and the body.
fn http(address: SocketAddr, method: &str, path: &str, body: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    let length = body.len();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\
         content-length: {length}\r\n\r\n{body}"
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.lines().next().unwrap().to_owned(), body.to_owned())
}

#[test]
fn a_node_prints_one_ready_line_and_stops_on_signals() {
    let directory = Directory::new("ready");
    for signal in [Signal::TERM, Signal::INT] {
        let mut node = Node::start(&directory);
        TcpStream::connect(node.address).unwrap();
        node.signal(signal);
        assert_eq!(node.wait(), (Some(0), String::new()));
    }
}

#[test]
fn the_admin_listener_serves_health_metrics_and_log_level() {
    let directory = Directory::new("admin");
    let mut node = Node::start(&directory);
    assert_eq!(node.admin("GET", "/livez", "").0, "HTTP/1.1 200 OK");
    assert_eq!(node.admin("GET", "/readyz", "").0, "HTTP/1.1 200 OK");
    assert_eq!(node.admin("POST", "/flush", "").0, "HTTP/1.1 200 OK");
    let (status, metrics) = node.admin("GET", "/metrics", "");
    assert_eq!(status, "HTTP/1.1 200 OK");
    assert!(metrics.contains("chronik_connections_open"), "{metrics}");
    assert!(metrics.trim_end().ends_with("# EOF"), "{metrics}");
    assert!(node.admin("GET", "/loglevel", "").1.contains("info"));
    assert_eq!(node.admin("PUT", "/loglevel", "warn,chronik_net=debug").0, "HTTP/1.1 200 OK");
    assert!(node.admin("GET", "/loglevel", "").1.contains("chronik_net=debug"));
    assert_eq!(node.admin("PUT", "/loglevel", "loud=very").0, "HTTP/1.1 400 Bad Request");
    node.signal(Signal::TERM);
    assert_eq!(node.wait().0, Some(0));
}

#[test]
fn metrics_can_be_disabled_alone() {
    let directory = Directory::new("no-metrics");
    let node = Node::start_with(&directory, &["--override", "admin.metrics.enable=false"]);
    assert_eq!(node.admin("GET", "/metrics", "").0, "HTTP/1.1 404 Not Found");
    for path in ["/livez", "/readyz", "/loglevel"] {
        assert_eq!(node.admin("GET", path, "").0, "HTTP/1.1 200 OK", "{path}");
    }
}

#[test]
fn the_port_of_kafka_clients_shows_browsers_the_address_of_the_console() {
    let directory = Directory::new("browser");
    let node = Node::start(&directory);
    let (status, page) = http(node.address, "GET", "/", "");
    assert_eq!(status, "HTTP/1.1 400 Bad Request");
    assert!(page.contains(&format!("http://{}/", node.admin)), "{page}");
}

#[test]
fn a_second_node_with_the_same_directory_does_not_start() {
    let directory = Directory::new("second");
    let mut first = Node::start(&directory);
    let mut second = binary()
        .args(["--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "admin.listener="])
        .arg("--data-dir")
        .arg(&directory.0)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn_guarded();
    let mut line = String::new();
    BufReader::new(second.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert!(line.is_empty(), "the second node has started: {line}");
    let second = second.wait_with_output().unwrap();
    assert_eq!(second.status.code(), Some(1));
    assert!(stderr(&second).contains("Stop the other broker"), "{}", stderr(&second));
    first.signal(Signal::TERM);
    assert_eq!(first.wait().0, Some(0));
}

#[test]
fn a_port_conflict_is_reported_with_its_address() {
    let directory = Directory::new("port");
    let holder = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = holder.local_addr().unwrap().port();
    for key in [
        "listeners=PLAINTEXT://127.0.0.1:",
        "admin.listener=127.0.0.1:",
        "schema.registry.listener=127.0.0.1:",
    ] {
        let output = binary()
            .args(["start", "--override", "listeners=PLAINTEXT://127.0.0.1:0"])
            .args(["--override", "admin.listener=", "--override", &format!("{key}{port}")])
            .arg("--data-dir")
            .arg(&directory.0)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(stderr(&output).contains(&format!("127.0.0.1:{port}")), "{}", stderr(&output));
    }
}

#[test]
fn a_running_node_at_the_same_address_is_recognized() {
    let directory = Directory::new("running");
    let other = Directory::new("running-other");
    let node = Node::start(&directory);
    let output = binary()
        .args(["--override", &format!("listeners=PLAINTEXT://{}", node.address)])
        .args(["--override", "admin.listener=", "--data-dir"])
        .arg(&other.0)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let expected = format!("a node already runs at {}", node.address);
    assert!(stderr(&output).contains(&expected), "{}", stderr(&output));
}

#[test]
fn an_invalid_configuration_is_rejected_with_all_errors() {
    let output = run(&["--override", "num.partition=1", "--override", "listeners=SSL://x:1"]);
    assert_eq!(output.status.code(), Some(3));
    assert!(output.stdout.is_empty());
    let errors = stderr(&output);
    assert!(errors.contains("did you mean `num.partitions`?"), "{errors}");
    assert!(errors.contains("set ssl.keystore.location"), "{errors}");

    let output = run(&["config", "--config", "/no/such/file"]);
    assert_eq!(output.status.code(), Some(3));
    assert!(stderr(&output).contains("cannot read /no/such/file"), "{}", stderr(&output));

    let output = run(&["start", "--override", "log.level=loud=very"]);
    assert_eq!(output.status.code(), Some(3));
}

#[test]
fn an_invalid_command_line_has_its_own_exit_code() {
    assert_eq!(run(&["begin"]).status.code(), Some(2));
}

#[test]
fn config_prints_every_key_with_its_source() {
    let output = binary().arg("config").env("KAFKA_NUM_PARTITIONS", "7").output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    let table = String::from_utf8(output.stdout).unwrap();
    let line = table.lines().find(|line| line.starts_with("num.partitions ")).unwrap();
    let cells: Vec<_> = line.split_whitespace().collect();
    assert_eq!(
        cells,
        ["num.partitions", "INT", "1", "7", "environment", "KAFKA_NUM_PARTITIONS", "used"]
    );

    let json = run(&["config", "--format", "json"]).stdout;
    let rows: serde_json::Value = serde_json::from_slice(&json).unwrap();
    assert_eq!(rows.as_array().unwrap().len(), table.lines().count() - 1);
}

#[test]
fn journal_commands_do_not_change_the_journal_of_a_running_node() {
    let directory = Directory::new("journal");
    let journal = |verb| {
        let mut command = binary();
        command.args(["journal", verb, "--data-dir"]).arg(&directory.0).output().unwrap()
    };
    assert_eq!(journal("inspect").status.code(), Some(1));

    let mut node = Node::start(&directory);
    let rejected = journal("skip");
    assert_eq!(rejected.status.code(), Some(1));
    assert!(stderr(&rejected).contains("the node is running"), "{}", stderr(&rejected));
    node.signal(Signal::TERM);
    assert_eq!(node.wait().0, Some(0));

    let seen = String::from_utf8(journal("inspect").stdout).unwrap();
    assert!(seen.contains("group 1"), "{seen}");
    let skipped = journal("skip");
    assert_eq!(skipped.status.code(), Some(0), "{}", stderr(&skipped));
    assert_eq!(skipped.stdout, b"no damage found\n");
}

#[test]
fn cluster_status_prints_a_table_or_json() {
    let directory = Directory::new("cluster");
    let mut node = Node::start(&directory);
    let unused_port = free_port();
    let bootstrap = format!("127.0.0.1:{unused_port},{}", node.address);
    let table = run(&["cluster", "status", "--bootstrap", &bootstrap]);
    assert_eq!(table.status.code(), Some(0), "{}", stderr(&table));
    let table = String::from_utf8(table.stdout).unwrap();
    assert!(table.contains("leader 1, term 1"), "{table}");
    assert!(table.contains("1     broker,controller  active  leader    0"), "{table}");
    assert!(table.ends_with("0 partitions, 0 without a leader, 0 under-replicated\n"), "{table}");
    let json = run(&["cluster", "status", "--format", "json", "--bootstrap", &bootstrap]);
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(json["nodes"][0]["address"], node.address.to_string());
    node.signal(Signal::TERM);
    assert_eq!(node.wait().0, Some(0));

    let stopped = run(&["cluster", "status", "--bootstrap", &bootstrap]);
    assert_eq!(stopped.status.code(), Some(6));
    assert!(
        stderr(&stopped).contains(&format!("127.0.0.1:{unused_port}: ")),
        "{}",
        stderr(&stopped)
    );
    assert_eq!(run(&["cluster", "status", "--bootstrap", "x:y"]).status.code(), Some(2));
}

#[test]
fn the_version_has_the_name_of_the_program() {
    for (name, program) in [
        ("chronik", env!("CARGO_BIN_EXE_chronik")),
        ("chronik-server", env!("CARGO_BIN_EXE_chronik-server")),
    ] {
        for argument in ["version", "--version", "-V"] {
            let output = Command::new(program).env_clear().arg(argument).output().unwrap();
            assert_eq!(output.status.code(), Some(0));
            let expected = format!("{name} {}\n", env!("CARGO_PKG_VERSION"));
            assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
        }
    }
}
