//! `chronik dev`: a temporary cluster on this machine, for trials, development and tests.

mod cleanup;
pub(crate) mod initial_topics;
mod node;
mod plan;
mod ports;
mod secret;
mod topics;
mod traffic;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use chronik_admin::topics::NewTopic;
use chronik_apply::{Services, Setup};
use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::{Env, env_var};
use chronik_registry_client::Registry;
use clap::Args;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use self::{
    cleanup::Cleanup,
    node::Node,
    plan::{CLIENT_PORT, Plan, REGISTRY_PORT},
    ports::Ports,
};
use crate::{
    cluster,
    columns::{Align, Cell, Column},
    entries::lines,
    failure::{Failure, Result},
    options::Global,
    output::{Output, warn},
    properties::Properties,
    registry, style,
    units::plural,
};

/// Time limit of a request. Test suites start many clusters on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for the election of other leaders after the loss of a node.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(15);

const FAILOVER_CHECK_INTERVAL: Duration = Duration::from_millis(20);
const HELP: &str = "Commands: kill N, start N, status, quit";

/// Arguments of `dev`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints the addresses when the nodes and the topics are ready; as JSON with `-f json`.
While it runs: `kill 2`, `start 2`, `status`, `quit`.")]
pub struct DevArgs {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Produce and consume records all the time, with a group, a schema, a queue and a table
    #[arg(long)]
    traffic: bool,
    /// Keep the data in this directory instead of deleting it at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Port of the first node; 0 selects free ports [default: 9092, if it is free]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Create a topic, such as orders, orders:3 or orders:3:cleanup.policy=compact; can be repeated
    #[arg(long = "topic", value_name = "TOPIC", value_parser = topics::parse)]
    topics: Vec<NewTopic>,
    /// Apply a file of `chronik apply` before the addresses are printed
    #[arg(long, value_name = "FILE")]
    apply: Option<PathBuf>,
    /// Set a configuration key of all nodes; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = plan::parse_override)]
    overrides: Vec<(String, String)>,
    /// End when standard input is closed, as when the program that started this one is killed
    #[arg(long)]
    until_eof: bool,
}

/// A node in the output of `dev`.
#[derive(Debug, Default, Serialize)]
pub struct DevNode {
    node: u16,
    running: bool,
    address: String,
    admin: String,
    registry: String,
    http: String,
    log: String,
}

const COLUMNS: [Column<DevNode>; 6] = [
    Column { title: "NODE", align: Align::Left, cell: |row| row.node.to_string().into() },
    Column {
        title: "STATE",
        align: Align::Left,
        cell: |row| match row.running {
            true => Cell::new("running", style::GOOD),
            false => Cell::new("stopped", style::BAD),
        },
    },
    Column { title: "ADDRESS", align: Align::Left, cell: |row| row.address.as_str().into() },
    Column { title: "CONSOLE", align: Align::Left, cell: |row| row.admin.as_str().into() },
    Column { title: "REGISTRY", align: Align::Left, cell: |row| row.registry.as_str().into() },
    Column { title: "HTTP", align: Align::Left, cell: |row| row.http.as_str().into() },
];

/// Runs until the user ends it, then deletes the data.
pub(crate) async fn run(global: &Global, args: &DevArgs) -> Result<()> {
    let env = Env::real();
    let failed = |error| Failure::other(format!("cleanup process: {error}"));
    if cleanup::is_this_process() {
        return cleanup::run(&env).map_err(failed);
    }
    let directory = args.keep.clone().unwrap_or_else(|| {
        let parent = env_var("TMPDIR").filter(|parent| !parent.is_empty());
        Path::new(parent.as_deref().unwrap_or("/tmp"))
            .join(format!("chronik-dev-{:x}", env.rng.u64()))
    });
    check(args, &directory)?;
    let output = Output::new(global);
    let (mut terminate, mut interrupt) =
        (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let temporary = args.keep.is_none().then_some(directory.as_path());
    let cleanup = Cleanup::start(temporary).map_err(failed)?;
    let result = tokio::select! {
        result = serve(&env, &output, &cleanup, args, &directory) => result,
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
    };
    cleanup.finish().await;
    // The cleanup process can fail, and has no output.
    if let Some(left) = temporary.filter(|directory| env.disk.exists(directory)) {
        let failed = |error| Failure::other(format!("cannot delete {}: {error}", left.display()));
        return result.and(env.disk.remove_dir_all(left).map_err(failed));
    }
    result
}

/// Checks the arguments against each other.
fn check(args: &DevArgs, directory: &Path) -> Result<()> {
    if directory.to_string_lossy().contains(',') {
        let text =
            format!("{} contains a comma, which separates data directories", directory.display());
        return Err(
            Failure::usage(text).help("`--keep DIR` or the variable TMPDIR selects the directory.")
        );
    }
    let mut names = BTreeSet::from_iter(traffic::TOPICS.into_iter().filter(|_| args.traffic));
    match args.topics.iter().find(|topic| !names.insert(&topic.name)) {
        Some(topic) if args.traffic && traffic::TOPICS.contains(&topic.name.as_str()) => {
            Err(Failure::usage(format!("--traffic creates the topic {} itself", topic.name)))
        }
        Some(topic) => Err(Failure::usage(format!("--topic {} occurs twice", topic.name))),
        None => Ok(()),
    }
}

async fn serve(
    env: &Env,
    output: &Output,
    cleanup: &Cleanup,
    args: &DevArgs,
    directory: &Path,
) -> Result<()> {
    let setup = args.apply.as_deref().map(|path| Setup::read(env, path)).transpose()?;
    let mut ports = Ports::default();
    let mut plans = plan::plan(env, args, directory, &mut ports)?;

    let mut names: Vec<&str> = args.topics.iter().map(|topic| topic.name.as_str()).collect();
    names.extend(setup.iter().flat_map(Setup::topics));
    if !names.is_empty() {
        let path = initial_topics::write(env, directory, &names)
            .map_err(|error| Failure::other(format!("{}: {error}", directory.display())))?;
        plans.iter_mut().for_each(|plan| plan.initial_topics = Some(path.clone()));
    }

    let starting = plans.into_iter().map(|plan| Node::start(env, output, cleanup, plan));
    let nodes = futures_util::future::try_join_all(starting.collect::<Vec<_>>()).await?;
    let mut nodes: BTreeMap<u16, Node> =
        nodes.into_iter().map(|node| (node.plan.id, node)).collect();
    let options = Options {
        bootstrap: nodes.values().map(|node| node.plan.address()).collect(),
        connection: ConnectionOptions::new("chronik-dev", TIMEOUT),
    };
    // The client connects only when it is needed, because the overrides can require a login.
    let connect = || Client::connect(env, options.clone());
    if !args.topics.is_empty() {
        topics::create(&connect().await?, &options, &args.topics).await?;
    }
    if let Some(setup) = setup {
        let client = connect().await?;
        let registry = find_registry(env, &nodes)?;
        let services = Services {
            client: &client,
            connection: &options.connection,
            registry: registry.as_ref(),
            connect: &[],
        };
        let report = setup.apply_at_start(services).await?;
        warn(&report.warnings);
        topics::await_leaders(&client, &options, &setup.topics().collect::<Vec<_>>()).await?;
    }
    show(output, &mut nodes)?;
    introduce(output, nodes.values().next().map(|node| &node.plan), directory);
    let _traffic = match args.traffic {
        true => {
            let registry = find_registry(env, &nodes)?;
            traffic::start(&connect().await?, registry.as_ref(), cleanup, output).await?
        }
        false => tokio::task::JoinSet::new(),
    };
    let mut cluster = DevCluster { env, output, cleanup, options, nodes };
    let mut input = lines();
    while let Some(chunk) = input.recv().await {
        for line in chunk?.entries {
            match parse(&String::from_utf8_lossy(&line.bytes)) {
                Ok(Some(Request::Quit)) => return Ok(()),
                Ok(Some(request)) => cluster.execute(&request).await?,
                Ok(None) => {}
                Err(help) => output.note(help),
            }
        }
    }
    if args.until_eof {
        return Ok(());
    }
    // Standard input is closed, as in a background process. Signals end the cluster.
    std::future::pending().await
}

/// The schema registry of the first node; `None` if it is disabled.
fn find_registry(env: &Env, nodes: &BTreeMap<u16, Node>) -> Result<Option<Registry>> {
    let first = nodes.values().next().map(|node| &node.plan);
    let Some(plan) = first.filter(|plan| plan.registry_port.is_some()) else { return Ok(None) };

    let properties = Properties::from([(registry::URL.to_owned(), plan.registry())]);
    let found = registry::locate(env, &properties, &[plan.address()], None, TIMEOUT, false)?;
    Ok(found.map(|found| found.registry))
}

enum Request {
    Kill(u16),
    Start(u16),
    Status,
    Quit,
}

/// Parses a command of the user.
fn parse(line: &str) -> Result<Option<Request>, &'static str> {
    let mut words = line.split_whitespace();
    let Some(name) = words.next() else { return Ok(None) };
    let node = words.next().map(|word| word.parse().map_err(|_| HELP)).transpose()?;
    match (name, node) {
        ("kill", Some(id)) => Ok(Some(Request::Kill(id))),
        ("start", Some(id)) => Ok(Some(Request::Start(id))),
        ("status", None) => Ok(Some(Request::Status)),
        ("quit" | "exit", None) => Ok(Some(Request::Quit)),
        _ => Err(HELP),
    }
}

fn show(output: &Output, nodes: &mut BTreeMap<u16, Node>) -> Result<()> {
    let row = |node: &mut Node| DevNode {
        node: node.plan.id,
        running: node.is_running(),
        address: node.plan.address().to_string(),
        admin: node.plan.admin(),
        registry: node.plan.registry(),
        http: node.plan.proxy(),
        log: node.plan.log().display().to_string(),
    };
    output.rows(&COLUMNS, &nodes.values_mut().map(row).collect::<Vec<_>>())
}

/// Suggests the first commands. They find a cluster at the default port without further options.
fn introduce(output: &Output, first: Option<&Plan>, directory: &Path) {
    let address = first.map(Plan::address).filter(|address| address.port != CLIENT_PORT);
    let option = address.map(|address| format!(" -b {address}")).unwrap_or_default();
    let other = first.filter(|plan| plan.registry_port.is_some_and(|port| port != REGISTRY_PORT));
    let registry = other.map(|plan| format!(" --registry {}", plan.registry())).unwrap_or_default();
    let logs = directory.display();
    output.note(&format!(
        "\nTry in another terminal:\n  chronik produce greetings hello{option}\n  chronik consume greetings{option}{registry}\n\n\
         {HELP}. Ctrl-C ends the cluster.\nLogs: {logs}"
    ));
}

struct DevCluster<'a> {
    env: &'a Env,
    output: &'a Output,
    cleanup: &'a Cleanup,
    options: Options,
    nodes: BTreeMap<u16, Node>,
}

impl DevCluster<'_> {
    async fn execute(&mut self, request: &Request) -> Result<()> {
        let id = match request {
            Request::Status => return show(self.output, &mut self.nodes),
            Request::Kill(id) | Request::Start(id) => *id,
            Request::Quit => return Ok(()),
        };
        let Some(node) = self.nodes.get_mut(&id) else {
            self.output.note(&format!("There is no node {id}."));
            return Ok(());
        };
        match (request, node.is_running()) {
            (Request::Kill(_), true) => self.kill(id).await?,
            (Request::Start(_), false) => {
                *node = Node::start(self.env, self.output, self.cleanup, node.plan.clone()).await?;
                self.output.note(&format!("Node {id} is running."));
            }
            (_, true) => self.output.note(&format!("Node {id} is running already.")),
            (_, false) => self.output.note(&format!("Node {id} is stopped already.")),
        }
        Ok(())
    }

    /// A client, and the number of partitions that a node leads. `None` if no other node can take them over or respond.
    async fn leadership(&mut self, id: u16) -> Option<(Client, usize)> {
        let others = self.nodes.values_mut().filter(|node| node.plan.id != id);
        let running = others.filter_map(|node| node.is_running().then(|| node.plan.address()));
        let options = Options { bootstrap: running.collect(), ..self.options.clone() };
        let client = Client::connect(self.env, options).await.ok()?;
        let led = cluster::leadership(&client, id.into()).await.ok()?.led;
        Some((client, led))
    }

    /// Kills a node without an orderly stop, and reports how fast others lead its partitions.
    async fn kill(&mut self, id: u16) -> Result<()> {
        let before = self.leadership(id).await;
        if let Some(node) = self.nodes.get_mut(&id) {
            node.kill().await?;
        }
        self.output.note(&format!("Node {id} was killed. `start {id}` starts it again."));
        let Some((client, before)) = before else { return Ok(()) };
        let clock = &self.env.clock;
        let begin = clock.monotonic();
        while clock.monotonic().since(begin) < FAILOVER_TIMEOUT {
            match cluster::leadership(&client, id.into()).await {
                Ok(now) if now.led == 0 && now.offline == 0 => {
                    let partitions = plural(before, "partition");
                    let seconds = clock.monotonic().since(begin).as_secs_f64();
                    let text = format!("Other nodes lead its {partitions} after {seconds:.1} s.");
                    self.output.note(&text);
                    return Ok(());
                }
                _ => tokio::time::sleep(FAILOVER_CHECK_INTERVAL).await,
            }
        }
        self.output.note("Some partitions have no leader. `chronik cluster status` shows them.");
        Ok(())
    }
}
