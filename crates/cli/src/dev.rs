//! `chronik dev`: a temporary cluster on this machine, for trials and development.

mod node;
mod traffic;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::{Env, env_var, net::TcpListener};
use chronik_types::HostPort;
use clap::Args;
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use self::node::{Node, Plan};
use crate::{
    args::Global,
    cluster,
    columns::{Align, Cell, Column},
    failure::Result,
    lines::lines,
    output::Output,
    style,
    units::plural,
};

/// The ports of the first node, if they are free.
const CLIENT_PORT: u16 = 9092;
const ADMIN_PORT: u16 = 9644;
/// Time limit for the election of other leaders after the loss of a node.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(15);

const FAILOVER_CHECK_INTERVAL: Duration = Duration::from_millis(20);
const HELP: &str = "Commands: kill N, start N, status, quit";

/// Arguments of `dev`.
#[derive(Args, Debug)]
#[command(after_help = "While it runs: `kill 2`, `start 2`, `status`, `quit`.")]
pub struct DevArgs {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Produce and consume orders all the time
    #[arg(long)]
    traffic: bool,
    /// Keep the data in this directory instead of deleting it at the end
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

/// A node in the output of `dev`.
#[derive(Debug, Default, Serialize)]
pub struct DevNode {
    node: u16,
    running: bool,
    address: String,
    admin: String,
}

const COLUMNS: [Column<DevNode>; 4] = [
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
];

/// Runs until the user ends it, then deletes the data.
pub(crate) async fn run(global: &Global, args: &DevArgs) -> Result<()> {
    let env = Env::real();
    let directory = args.keep.clone().unwrap_or_else(|| {
        let parent = env_var("TMPDIR").unwrap_or_else(|| "/tmp".to_owned());
        Path::new(&parent).join(format!("chronik-dev-{:x}", env.rng.u64()))
    });
    let output = Output::new(global);
    let mut terminate = signal(SignalKind::terminate())?;
    let result = tokio::select! {
        result = serve(&env, &output, args, &directory) => result,
        _ = tokio::signal::ctrl_c() => Ok(()),
        _ = terminate.recv() => Ok(()),
    };
    if args.keep.is_none() {
        // The nodes end with their processes, which can still create files.
        while env.disk.exists(&directory) && env.disk.remove_dir_all(&directory).is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    result
}

async fn serve(env: &Env, output: &Output, args: &DevArgs, directory: &Path) -> Result<()> {
    let plans = plan(args.nodes, directory).await?;
    let starting = plans.into_iter().map(|plan| Node::start(env, plan));
    let nodes = futures_util::future::try_join_all(starting.collect::<Vec<_>>()).await?;
    let mut nodes: BTreeMap<u16, Node> =
        nodes.into_iter().map(|node| (node.plan.id, node)).collect();
    let bootstrap: Vec<HostPort> = nodes.values().map(|node| node.plan.address()).collect();
    show(output, &mut nodes)?;
    introduce(output, &bootstrap, directory);
    let options = Options {
        bootstrap,
        connection: ConnectionOptions::new("chronik-dev", Duration::from_secs(10)),
    };
    let client = Client::connect(env, options).await?;
    let _traffic = if args.traffic { Some(traffic::start(&client).await?) } else { None };
    let mut cluster = DevCluster { env, output, client, nodes };
    let mut input = lines(env, None)?;
    while let Some(chunk) = input.recv().await {
        for line in chunk? {
            match parse(&String::from_utf8_lossy(&line)) {
                Ok(Some(Request::Quit)) => return Ok(()),
                Ok(Some(request)) => cluster.execute(&request).await?,
                Ok(None) => {}
                Err(help) => output.note(help),
            }
        }
    }
    // Standard input is closed, as in a background process. Signals end the cluster.
    std::future::pending().await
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

/// Chooses ports for each node: the default ones if they are free.
async fn plan(count: u16, directory: &Path) -> Result<Vec<Plan>> {
    // The ports stay bound until all are chosen, so that they are distinct.
    let mut bound = Vec::new();
    let mut choose = async |preferred: u16| -> Result<u16> {
        let listener = match TcpListener::bind(("127.0.0.1", preferred)).await {
            Ok(listener) => listener,
            Err(_) => TcpListener::bind(("127.0.0.1", 0)).await?,
        };
        let port = listener.local_addr()?.port();
        bound.push(listener);
        Ok(port)
    };
    let mut plans = Vec::new();
    for id in 1..=count {
        plans.push(Plan {
            id,
            client_port: choose(CLIENT_PORT + id - 1).await?,
            admin_port: choose(ADMIN_PORT + id - 1).await?,
            controller_port: choose(0).await?,
            directory: directory.join(format!("node{id}")),
            voters: String::new(),
            nodes: count,
        });
    }
    let voters = plans.iter().map(|plan| format!("{}@127.0.0.1:{}", plan.id, plan.controller_port));
    let voters = voters.collect::<Vec<_>>().join(",");
    plans.iter_mut().for_each(|plan| plan.voters.clone_from(&voters));
    Ok(plans)
}

fn show(output: &Output, nodes: &mut BTreeMap<u16, Node>) -> Result<()> {
    let row = |node: &mut Node| DevNode {
        node: node.plan.id,
        running: node.is_running(),
        address: node.plan.address().to_string(),
        admin: format!("http://127.0.0.1:{}", node.plan.admin_port),
    };
    output.rows(&COLUMNS, &nodes.values_mut().map(row).collect::<Vec<_>>())
}

/// Suggests the first commands. They find a cluster at the default port without further options.
fn introduce(output: &Output, bootstrap: &[HostPort], directory: &Path) {
    let is_default = bootstrap.first().is_some_and(|address| address.port == CLIENT_PORT);
    let option = match bootstrap.first() {
        Some(address) if !is_default => format!(" -b {address}"),
        _ => String::new(),
    };
    let logs = directory.display();
    output.note(&format!(
        "\nTry in another terminal:\n  chronik produce greetings hello{option}\n  chronik consume greetings{option}\n\n\
         {HELP}. Ctrl-C ends the cluster.\nLogs: {logs}"
    ));
}

struct DevCluster<'a> {
    env: &'a Env,
    output: &'a Output,
    client: Client,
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
                *node = Node::start(self.env, node.plan.clone()).await?;
                self.output.note(&format!("Node {id} is running."));
            }
            (_, true) => self.output.note(&format!("Node {id} is running already.")),
            (_, false) => self.output.note(&format!("Node {id} is stopped already.")),
        }
        Ok(())
    }

    /// Kills a node without an orderly stop, and reports how fast others lead its partitions.
    async fn kill(&mut self, id: u16) -> Result<()> {
        let is_only = self.nodes.len() == 1;
        let before = match is_only {
            true => None,
            false => Some(cluster::leadership(&self.client, id.into()).await?),
        };
        if let Some(node) = self.nodes.get_mut(&id) {
            node.kill().await?;
        }
        self.output.note(&format!("Node {id} was killed. `start {id}` starts it again."));
        let Some(before) = before else { return Ok(()) };
        let clock = &self.env.clock;
        let begin = clock.monotonic();
        while clock.monotonic().since(begin) < FAILOVER_TIMEOUT {
            match cluster::leadership(&self.client, id.into()).await {
                Ok(now) if now.led == 0 && now.offline == 0 => {
                    let partitions = plural(before.led, "partition");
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
