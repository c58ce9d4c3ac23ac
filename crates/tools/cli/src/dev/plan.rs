//! Configuration of the nodes of a temporary cluster.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
};

use chronik_env::Env;
use chronik_types::{HostPort, Secret};

use super::{DevArgs, ports::Ports, secret};
use crate::{
    failure::{Failure, Result},
    settings::parse_assignment,
};

/// The ports of the first node, if they are free.
pub(super) const CLIENT_PORT: u16 = 9092;
const ADMIN_PORT: u16 = 9644;
pub(super) const REGISTRY_PORT: u16 = 8081;
const PROXY_PORT: u16 = 8082;

const REGISTRY: &str = "schema.registry.listener";
const PROXY: &str = "http.proxy.listener";

/// The file in a kept directory with the ports of the controllers, separated by spaces.
const CONTROLLER_PORTS: &str = "controller-ports";

/// The keys that differ between the nodes or that the output depends on, by the option that sets them.
const OWN_KEYS: [(&str, &[&str]); 3] = [
    (
        "--port",
        &[
            "listeners",
            "advertised.listeners",
            "admin.listener",
            REGISTRY,
            PROXY,
            "controller.listener.names",
        ],
    ),
    ("--keep", &["log.dirs", "log.dir", "journal.dir"]),
    (
        "--nodes",
        &[
            "node.id",
            "broker.id",
            "process.roles",
            "controller.quorum.voters",
            "controller.quorum.bootstrap.servers",
        ],
    ),
];

/// The configuration of a node.
#[derive(Clone)]
pub(super) struct Plan {
    pub id: u16,
    client_port: u16,
    admin_port: u16,
    /// `None` if the user has disabled the listener.
    pub registry_port: Option<u16>,
    /// The same for the HTTP proxy.
    proxy_port: Option<u16>,
    controller_port: u16,
    pub directory: PathBuf,
    /// `controller.quorum.voters`.
    voters: String,
    /// `cluster.secret`, unless the user sets it.
    pub secret: Secret,
    /// The number of nodes in the cluster.
    nodes: u16,
    /// The keys and values of the user.
    pub overrides: Vec<(String, String)>,
    /// The file with the names of the initial topics. Only the first start has it.
    pub initial_topics: Option<PathBuf>,
}

/// Parses an argument of `--override`.
pub(super) fn parse_override(text: &str) -> Result<(String, String), String> {
    let (key, value) = parse_assignment(text)?;
    match OWN_KEYS.iter().find(|(_, keys)| keys.contains(&key.as_str())) {
        None => Ok((key, value)),
        // This leaves the port to another registry or proxy.
        Some(_) if [REGISTRY, PROXY].contains(&&*key) && value.is_empty() => Ok((key, value)),
        Some((option, _)) => Err(format!(
            "`chronik dev` sets {key} for each node; use {option}, or run a node with \
             `chronik start`"
        )),
    }
}

/// The variables that would set the keys of `chronik dev`. A shell can have them for another broker.
pub(super) fn own_variables() -> impl Iterator<Item = String> {
    let keys = OWN_KEYS.iter().flat_map(|(_, keys)| *keys);
    let names = keys.map(|key| key.to_uppercase().replace('.', "_"));
    names.flat_map(|name| [format!("KAFKA_{name}"), format!("KAFKA_CFG_{name}")])
}

/// Reserves the ports of all nodes, and returns their configurations.
pub(super) fn plan(
    env: &Env,
    args: &DevArgs,
    directory: &Path,
    ports: &mut Ports,
) -> Result<Vec<Plan>> {
    let failed = |error| Failure::other(format!("no port is available: {error}"));
    let controller_ports = controller_ports(env, args, ports)?;
    let secret = secret::read_or_create(env, directory).map_err(|error| {
        Failure::other(format!("{}: {error}", directory.display()))
            .help("`--keep DIR` or the variable TMPDIR selects the directory.")
    })?;

    let mut plans = Vec::new();
    for (id, controller_port) in (1..).zip(controller_ports) {
        let client_port = match args.port {
            None => ports.prefer(CLIENT_PORT + id - 1).map_err(failed)?,
            Some(0) => ports.reserve(0).map_err(failed)?,
            Some(first) => reserve_named(ports, first, id)?,
        };
        let admin_port = if args.port == Some(0) { 0 } else { ADMIN_PORT + id - 1 };
        // The ports after these are the defaults of other services, such as Kafka Connect.
        let mut http_port = |key: &str, preferred: u16| {
            let is_enabled = args.overrides.iter().all(|(other, _)| other != key);
            let port = if args.port == Some(0) || id > 1 { 0 } else { preferred };
            is_enabled.then(|| ports.prefer(port)).transpose().map_err(failed)
        };
        let registry_port = http_port(REGISTRY, REGISTRY_PORT)?;
        let proxy_port = http_port(PROXY, PROXY_PORT)?;

        plans.push(Plan {
            id,
            client_port,
            admin_port: ports.prefer(admin_port).map_err(failed)?,
            registry_port,
            proxy_port,
            controller_port,
            directory: directory.join(format!("node{id}")),
            voters: String::new(),
            secret: secret.clone(),
            nodes: args.nodes,
            overrides: args.overrides.clone(),
            initial_topics: None,
        });
    }

    let voters = plans.iter().map(|plan| format!("{}@127.0.0.1:{}", plan.id, plan.controller_port));
    let voters = voters.collect::<Vec<_>>().join(",");
    for plan in &mut plans {
        plan.voters.clone_from(&voters);
    }
    Ok(plans)
}

/// Reserves the ports of the controllers. Those of a kept cluster cannot change, because its metadata contains them.
fn controller_ports(env: &Env, args: &DevArgs, ports: &mut Ports) -> Result<Vec<u16>> {
    let file = args.keep.as_ref().map(|directory| (directory, directory.join(CONTROLLER_PORTS)));
    let mut numbers = vec![0; args.nodes.into()];
    if let Some((directory, path)) = &file
        && env.disk.exists(path)
    {
        let failed = |error: &dyn Display| Failure::other(format!("{}: {error}", path.display()));
        let text = env.disk.read(path, 1 << 10).map_err(|error| failed(&error))?;
        let kept: Result<_, _> =
            String::from_utf8_lossy(&text).split_whitespace().map(str::parse).collect();
        numbers = kept.map_err(|error| failed(&error))?;
        if numbers.len() != usize::from(args.nodes) {
            let text =
                format!("{} contains a cluster of {} nodes", directory.display(), numbers.len());
            return Err(Failure::usage(text)
                .help(format!("Use `--nodes {}`, or another directory.", numbers.len())));
        }
    }

    for port in &mut numbers {
        let failed = |error| Failure::other(format!("port {port} for a controller: {error}"));
        *port = ports.reserve(*port).map_err(failed)?;
    }

    // A single controller never connects to its own port.
    if args.nodes > 1
        && let Some((directory, path)) = file
    {
        let text = numbers.iter().map(u16::to_string).collect::<Vec<_>>().join(" ");
        let written = env
            .disk
            .create_dir_all(directory)
            .and_then(|()| env.disk.write_atomically(&path, text.as_bytes()));
        written.map_err(|error| Failure::other(format!("{}: {error}", path.display())))?;
    }
    Ok(numbers)
}

fn reserve_named(ports: &mut Ports, first: u16, id: u16) -> Result<u16> {
    let too_high = || Failure::usage(format!("--port {first} leaves no port for node {id}"));
    let port = first.checked_add(id - 1).ok_or_else(too_high)?;
    ports.reserve(port).map_err(|error| {
        Failure::other(format!("port {port}: {error}")).help("`--port 0` selects free ports.")
    })
}

impl Plan {
    /// The address for clients.
    pub fn address(&self) -> HostPort {
        HostPort { host: "127.0.0.1".to_owned(), port: self.client_port }
    }

    /// The URL of the console.
    pub fn admin(&self) -> String {
        format!("http://127.0.0.1:{}", self.admin_port)
    }

    /// The URL of the schema registry; empty if it is disabled.
    pub fn registry(&self) -> String {
        self.registry_port.map(|port| format!("http://127.0.0.1:{port}")).unwrap_or_default()
    }

    /// The URL of the HTTP proxy; empty if it is disabled.
    pub fn proxy(&self) -> String {
        self.proxy_port.map(|port| format!("http://127.0.0.1:{port}")).unwrap_or_default()
    }

    /// The file with the log output.
    pub fn log(&self) -> PathBuf {
        self.directory.with_extension("log")
    }

    /// The arguments of `--override`; later ones have precedence.
    pub fn settings(&self) -> Vec<String> {
        let Self { id, client_port, admin_port, controller_port, voters, nodes, .. } = self;
        let replicas = nodes.min(&3);
        // Records stay writable while one of three nodes is stopped.
        let in_sync = if *replicas == 3 { 2 } else { 1 };

        // The tables of several nodes need a store that they share. A URL cannot have all characters of a path.
        let store = std::path::absolute(self.directory.with_file_name("remote"))
            .ok()
            .map(|path| path.display().to_string());
        let has_own = self.overrides.iter().any(|(key, _)| key.starts_with("remote.log.storage."));
        let store = store.filter(|path| *nodes > 1 && !has_own && !path.contains(['%', '?', '#']));

        [
            format!("node.id={id}"),
            format!("controller.quorum.voters={voters}"),
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{client_port},CONTROLLER://127.0.0.1:{controller_port}"
            ),
            "controller.listener.names=CONTROLLER".to_owned(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned(),
            format!("admin.listener=127.0.0.1:{admin_port}"),
            format!("{REGISTRY}={}", self.registry()),
            format!("{PROXY}={}", self.proxy()),
            format!("default.replication.factor={replicas}"),
            format!("offsets.topic.replication.factor={replicas}"),
            format!("transaction.state.log.replication.factor={replicas}"),
            format!("transaction.state.log.min.isr={in_sync}"),
            format!("min.insync.replicas={in_sync}"),
            "group.initial.rebalance.delay.ms=0".to_owned(),
            "journal.file.bytes=16777216".to_owned(),
            "worker.threads=1".to_owned(),
            "table.commit.interval.ms=1000".to_owned(),
            // Each of these commits replaces the metadata file, which lists the whole history.
            "table.history.ms=900000".to_owned(),
            "remote.log.delete.delay.ms=3600000".to_owned(),
        ]
        .into_iter()
        .chain(store.map(|path| format!("remote.log.storage.url=file://{path}")))
        .chain(self.overrides.iter().map(|(key, value)| format!("{key}={value}")))
        .collect()
    }
}
