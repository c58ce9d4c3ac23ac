//! The program in a process of its own, and commands for it.

use std::sync::atomic::{AtomicU32, Ordering};
use std::{
    fs::File,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::process::{Process, SpawnGuarded as _};
use crate::wait::{wait_for, wait_for_text};

/// A port on which a node can listen. A socket that is bound but does not listen reserves it until this process
/// ends, so that the system gives it to no other test.
pub fn free_port() -> u16 {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let port = socket.local_addr().unwrap().port();
    std::mem::forget(socket);
    port
}

/// A program whose only variable is a `PATH` with `chronik`.
pub fn isolated(program: &str) -> Command {
    let built = Path::new(env!("CARGO_BIN_EXE_chronik")).parent().unwrap();
    let directories = [built, Path::new("/usr/bin"), Path::new("/bin")];

    // To search another `PATH`, the standard library would fork this large process, which stalls the nodes in it.
    let mut files = directories.iter().map(|directory| directory.join(program));
    let file = files.find(|file| file.exists()).unwrap_or_else(|| panic!("{program} is missing"));

    let mut command = Command::new(file);
    command.env_clear().env("PATH", std::env::join_paths(directories).unwrap());
    command
}

/// A directory that is removed after the test.
pub struct Directory(pub PathBuf);

impl Directory {
    pub fn new(name: &str) -> Self {
        // Two tests with the same name for a directory would remove each other's files.
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let path =
            std::env::temp_dir().join(format!("chronik-{name}-{}-{number}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).unwrap();
        Self(path)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Settings of a broker that checks rights, but allows everything.
pub const SETTINGS: [&str; 2] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];

/// The variable by which a debug build divides its long timers that have no key: the rounds and the quiet time of
/// mirrors, the limits of a deletion, the interval of summaries, and the time until a failure becomes a problem.
pub const TIMER_DIVISOR: &str = "CHRONIK_TEST_TIMER_DIVISOR";

/// Leaves the default port of the schema registry to other programs of this machine.
const WITHOUT_REGISTRY: &str = "schema.registry.listener=";

/// The URL of the schema registry of a node with these settings, or `none`: commands must not guess one.
fn registry_url(settings: &[&str]) -> String {
    match settings.iter().rev().find_map(|setting| setting.strip_prefix(WITHOUT_REGISTRY)) {
        None | Some("") => "none".to_owned(),
        Some(address) if address.contains("://") => address.to_owned(),
        Some(address) => format!("http://{address}"),
    }
}

/// A node on a free port.
pub struct Node {
    process: Process,
    pub address: String,
    pub registry: String,
}

/// The output and exit code of a command.
#[derive(Debug)]
pub struct Output {
    pub text: String,
    pub code: i32,
}

impl Node {
    pub fn start(data: &Path) -> Self {
        let [authorizer, users] = SETTINGS;
        let listeners = "listeners=PLAINTEXT://127.0.0.1:0";
        Self::start_with(data, &[listeners, "admin.listener=", authorizer, users])
    }

    pub fn start_with_registry(data: &Path) -> Self {
        let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
        Self::start_with(data, &["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", &registry])
    }

    /// Starts Apache Kafka instead of the program.
    pub fn start_kafka(data: &Path) -> Self {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/clients/kafka.sh");
        let [port, controller] = [(); 2].map(|()| free_port().to_string());
        let formatted = Command::new(&script)
            .args(["format", &port])
            .arg(data)
            .args(SETTINGS)
            .arg("group.initial.rebalance.delay.ms=0")
            .env("CONTROLLER_PORT", controller)
            .status();
        assert!(formatted.unwrap().success());
        let mut process =
            Command::new(&script).arg("run").arg(data).stderr(Stdio::piped()).spawn_guarded();
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines().map(Result::unwrap);
        assert!(log.any(|line| line.contains("Kafka Server started")), "Kafka did not start");
        std::thread::spawn(move || log.for_each(drop));
        Self { process, address: format!("127.0.0.1:{port}"), registry: registry_url(&[]) }
    }

    pub fn start_with(data: &Path, settings: &[&str]) -> Self {
        let settings = [&[WITHOUT_REGISTRY], settings].concat();
        Self::start_program(Path::new(env!("CARGO_BIN_EXE_chronik")), data, &settings)
    }

    /// Starts a node with this value of [`TIMER_DIVISOR`].
    pub fn start_with_short_timers(data: &Path, timer_divisor: u32, settings: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_chronik"));
        command.env_clear().env(TIMER_DIVISOR, timer_divisor.to_string());
        Self::start_command(&mut command, data, &[&[WITHOUT_REGISTRY], settings].concat())
    }

    pub fn start_program(program: &Path, data: &Path, settings: &[&str]) -> Self {
        Self::start_command(Command::new(program).env_clear(), data, settings)
    }

    pub fn start_command(command: &mut Command, data: &Path, settings: &[&str]) -> Self {
        let mut process = command
            .args(["start", "--override", "group.initial.rebalance.delay.ms=0"])
            .args(settings.iter().flat_map(|setting| ["--override", setting]))
            .arg("--data-dir")
            .arg(data)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn_guarded();
        let mut line = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.trim_end().rsplit_once("://").unwrap().1.to_owned();
        Self { process, address, registry: registry_url(settings) }
    }

    /// The ID of the process.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Stops the node in order.
    pub fn stop(mut self) {
        let signal = format!("kill -TERM {}", self.id());
        assert!(Command::new("sh").args(["-c", &signal]).status().unwrap().success());
        assert!(self.process.wait().unwrap().success());
    }

    /// A program in whose environment `chronik` uses this node.
    pub fn command(&self, program: &str, directory: &Path) -> Command {
        let mut command = isolated(program);
        command
            .current_dir(directory)
            .env("HOME", directory)
            .env("TZ", "UTC")
            .env("CHRONIK_BOOTSTRAP", &self.address)
            .env("CHRONIK_REGISTRY", &self.registry);
        command
    }

    /// Runs a command in bash, where `chronik` uses this node.
    pub fn shell(&self, command: &str, directory: &Path) -> Output {
        let output = self
            .command("bash", directory)
            .args(["-c", &format!("{{ {command}\n}} 2>&1")])
            .stdin(Stdio::null())
            .output()
            .unwrap();
        // Documents show the default port.
        let text = String::from_utf8_lossy(&output.stdout).replace(&self.address, "127.0.0.1:9092");
        let text = match self.registry.strip_prefix("http://") {
            Some(address) => text.replace(address, "127.0.0.1:8081"),
            None => text,
        };
        Output { text, code: output.status.code().unwrap() }
    }
}

/// Three nodes, each in a process of its own.
pub struct Cluster {
    pub directory: Directory,
    /// The ports for clients and for other nodes.
    pub ports: Vec<(u16, u16)>,
    pub nodes: Vec<Option<Process>>,
    /// The highest number of the first nodes that are in `controller.quorum.voters`.
    voters: usize,
    /// That of the first node.
    registry: String,
    /// The value of [`TIMER_DIVISOR`].
    timer_divisor: u32,
    /// Whether each node states `min.insync.replicas=2`, so that topics with two replicas need both.
    states_min_isr: bool,
}

impl Cluster {
    /// A cluster with this number of nodes, of which none runs yet.
    pub fn new(name: &str, nodes: usize, settings: &[&str]) -> Self {
        Self {
            directory: Directory::new(name),
            ports: (0..nodes).map(|_| (free_port(), free_port())).collect(),
            nodes: (0..nodes).map(|_| None).collect(),
            voters: 3,
            registry: registry_url(settings),
            timer_divisor: 1,
            states_min_isr: true,
        }
    }

    pub fn start(name: &str, settings: &[&str]) -> Self {
        Self::start_each(name, [settings; 3])
    }

    /// Starts nodes without any setting for replicas, except those in `settings`.
    pub fn start_with_defaults(name: &str, nodes: usize, settings: &[&str]) -> Self {
        let mut cluster = Self::new(name, nodes, settings);
        cluster.voters = nodes;
        cluster.states_min_isr = false;
        (1..=nodes).for_each(|id| cluster.start_node(id, settings));
        cluster.wait_until_healthy();
        cluster
    }

    /// Restarts a single node as the first of three voters, and starts the other two.
    pub fn grow_to_three(&mut self, settings: &[&str]) {
        self.stop(1);
        self.voters = 3;
        self.ports.resize_with(3, || (free_port(), free_port()));
        self.nodes.resize_with(3, || None);
        (1..=3).for_each(|id| self.start_node(id, settings));
        self.wait_until_healthy();
    }

    /// Starts three nodes with this value of [`TIMER_DIVISOR`].
    pub fn start_with_short_timers(name: &str, timer_divisor: u32, settings: &[&str]) -> Self {
        let mut cluster = Self::new(name, 3, settings);
        cluster.timer_divisor = timer_divisor;
        (1..=3).for_each(|id| cluster.start_node(id, settings));
        cluster.wait_until_healthy();
        cluster
    }

    /// Starts each node with its own settings.
    pub fn start_each(name: &str, settings: [&[&str]; 3]) -> Self {
        let mut cluster = Self::new(name, 3, settings[0]);
        for (id, settings) in (1..).zip(settings) {
            cluster.start_node(id, settings);
        }
        cluster.wait_until_healthy();
        cluster
    }

    /// Starts a cluster of one node.
    pub fn start_single(name: &str, settings: &[&str]) -> Self {
        let mut cluster = Self::new(name, 1, settings);
        cluster.start_node(1, &[settings, &["min.insync.replicas=1"]].concat());
        cluster.wait_until_healthy();
        cluster
    }

    /// Starts node 1 as the only controller, without a broker. [`Self::start_broker`] starts the brokers.
    pub fn start_controller(name: &str, brokers: usize, settings: &[&str]) -> Self {
        let mut cluster = Self::new(name, 1 + brokers, settings);
        cluster.voters = 1;
        let listeners = format!("listeners=CONTROLLER://127.0.0.1:{}", cluster.ports[0].1);
        cluster.start_node(1, &[&["process.roles=controller", &listeners], settings].concat());
        cluster
    }

    /// Starts a node that is only a broker, and waits until clients can connect.
    pub fn start_broker(&mut self, id: usize, settings: &[&str]) {
        let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{}", self.ports[id - 1].0);
        self.start_node(id, &[&["process.roles=broker", &listeners], settings].concat());
        self.wait_until_ready(id);
    }

    pub fn start_node(&mut self, id: usize, settings: &[&str]) {
        let voters: Vec<_> = (1..)
            .zip(self.ports.iter().take(self.voters))
            .map(|(id, (_, port))| format!("{id}@127.0.0.1:{port}"))
            .collect();
        let (client, controller) = self.ports[id - 1];
        let mut arguments = vec![
            format!("node.id={id}"),
            format!("controller.quorum.voters={}", voters.join(",")),
            "controller.listener.names=CONTROLLER".to_owned(),
            format!("listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"),
            format!("log.dirs={}", self.directory.0.join(id.to_string()).display()),
            "admin.listener=".to_owned(),
            WITHOUT_REGISTRY.to_owned(),
            "journal.file.bytes=16777216".to_owned(),
        ];
        arguments.extend(self.states_min_isr.then(|| "min.insync.replicas=2".to_owned()));
        arguments.extend(settings.iter().map(|setting| (*setting).to_owned()));
        let file = |kind| File::create(self.directory.0.join(format!("{id}.{kind}"))).unwrap();
        let process = Command::new(env!("CARGO_BIN_EXE_chronik"))
            .env_clear()
            .env(TIMER_DIVISOR, self.timer_divisor.to_string())
            .arg("start")
            .args(arguments.iter().flat_map(|setting| ["--override", setting]))
            .stdout(file("out"))
            .stderr(file("log"))
            .spawn_guarded();
        self.nodes[id - 1] = Some(process);
    }

    /// Starts another node, which is only a broker.
    pub fn add_broker(&mut self) {
        self.ports.push((free_port(), 0));
        self.nodes.push(None);
        self.start_broker(self.nodes.len(), &[]);
        self.wait_until_healthy();
    }

    pub fn kill(&mut self, id: usize) {
        self.nodes[id - 1] = None;
    }

    /// Stops a node with SIGTERM.
    pub fn stop(&mut self, id: usize) {
        let mut process = self.nodes[id - 1].take().unwrap();
        let signal = format!("kill -TERM {}", process.id());
        assert!(Command::new("sh").args(["-c", &signal]).status().unwrap().success());
        assert!(process.wait().unwrap().success());
    }

    /// Replaces one node after the other. While a node is down, a record is accepted within the time limit of one request.
    pub fn restart_each(&mut self, settings: &[&str]) {
        for id in 1..=3 {
            self.kill(id);
            let output = self.expect("produce orders without-a-node", 0, "offset");
            assert!(!output.contains("Retrying"), "without node {id}: {output}");

            self.start_node(id, settings);
            self.wait_until_healthy();
        }
    }

    /// The program with these arguments, for this cluster and in its directory.
    pub fn command(&self, arguments: &str) -> Command {
        let addresses: Vec<_> =
            self.ports.iter().map(|(port, _)| format!("127.0.0.1:{port}")).collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_chronik"));
        command
            .current_dir(&self.directory.0)
            .env_clear()
            .env("HOME", &self.directory.0)
            .env("CHRONIK_BOOTSTRAP", addresses.join(","))
            .env("CHRONIK_REGISTRY", &self.registry)
            .args(arguments.split(' '));
        command
    }

    pub fn try_run(&self, command: &str) -> Result<String, String> {
        let output = self.command(command).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Runs a command once. Returns both of its streams, and its exit code.
    fn output(&self, command: &str) -> Output {
        let output = self.command(command).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        Output { text, code: output.status.code().unwrap_or(-1) }
    }

    /// Runs a command once. It must succeed.
    #[track_caller]
    pub fn run(&self, command: &str) -> String {
        let output = self.command(command).output().unwrap();
        let result = String::from_utf8_lossy(&output.stdout).into_owned();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{command}: {}\n{result}{error}", output.status);
        result
    }

    /// Runs a command once. It must have this exit code, and print this text.
    #[track_caller]
    pub fn expect(&self, command: &str, code: i32, text: &str) -> String {
        let output = self.output(command);
        let is_expected = output.code == code && output.text.contains(text);
        assert!(is_expected, "{command}: {}\n{}", output.code, output.text);
        output.text
    }

    /// Repeats a command that only reads, until its result contains a text. Each attempt must succeed.
    #[track_caller]
    pub fn wait_for_output(&self, command: &str, text: &str) -> String {
        wait_for_text(command, text, || self.run(command))
    }

    /// Repeats a command that only reads, also after failures, until it has this exit code and prints a text.
    #[track_caller]
    pub fn retry_until(&self, command: &str, code: i32, text: &str) -> String {
        let what = format!("exit code {code} and {text:?} from {command}");
        let is_expected = |output: &Output| output.code == code && output.text.contains(text);
        wait_for(&what, || self.output(command), is_expected).text
    }

    /// Waits until the cluster has all its nodes, and no problem.
    #[track_caller]
    pub fn wait_until_healthy(&self) {
        self.run(&format!("cluster health --nodes {} --wait 60s", self.nodes.len()));
    }

    /// Waits until a problem names the loss of a partition, accepts all losses, and waits until the cluster is healthy.
    #[track_caller]
    pub fn accept_loss(&self, partition: &str) {
        let health = self.retry_until("cluster health", 10, "may have lost acknowledged records");
        assert!(health.contains(partition), "{health}");
        self.run("partition accept-loss --keep-offsets --yes");
        self.wait_until_healthy();
    }

    /// Waits until each partition of a topic has a leader that responds, after a start or a loss of the quorum.
    #[track_caller]
    pub fn wait_for_leaders(&self, topic: &str) {
        self.retry_until(&format!("topic describe {topic}"), 0, "");
    }

    /// Waits until a node has printed that clients can connect.
    #[track_caller]
    pub fn wait_until_ready(&self, id: usize) {
        let path = self.directory.0.join(format!("{id}.out"));
        let read = || std::fs::read_to_string(&path).unwrap();
        wait_for_text(&format!("node {id}"), "chronik ready", read);
    }

    /// Waits until a node has logged a text.
    #[track_caller]
    pub fn wait_for_log(&self, id: usize, text: &str) {
        let path = self.directory.0.join(format!("{id}.log"));
        let read = || std::fs::read_to_string(&path).unwrap();
        wait_for_text(&format!("the log of node {id}"), text, read);
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The nodes must end before their directory is removed.
        self.nodes.clear();
    }
}
