//! Time until the clients of a killed node are logged in at the other nodes.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chronik_client::{ClientTls, Connection, ConnectionOptions, Security, TlsSettings};
use chronik_security::key_store::parse_store;
use chronik_security::sasl::{ClientCredentials, Mechanism, ScramMechanism};
use chronik_types::{HostPort, Secret};
use rustix::process::{Pid, Signal, kill_process};
use tokio::task::JoinSet;

use crate::stats::Times;

#[derive(Clone, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 10_000)]
    clients: usize,
    /// Process ID of the node at `--bootstrap`, which receives SIGKILL.
    #[arg(long, value_parser = clap::value_parser!(i32).range(2..))]
    kill: i32,
    /// Addresses of the other nodes, separated by commas.
    #[arg(long, required = true, value_delimiter = ',')]
    others: Vec<SocketAddr>,
    /// PEM file with the trusted certificates.
    #[arg(long)]
    trusted: PathBuf,
    /// `NAME:PASSWORD` for SCRAM-SHA-256.
    #[arg(long)]
    user: String,
    /// Time limit in seconds for all clients.
    #[arg(long, default_value_t = 120)]
    limit: u64,
}

/// The defaults of Kafka's clients: time limit of a connection attempt, and waits between attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const BACKOFF: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

pub async fn run(bootstrap: SocketAddr, load: Load) -> io::Result<()> {
    let options = Arc::new(ConnectionOptions {
        security: security(&load)?,
        ..ConnectionOptions::new("chronik-bench", ATTEMPT_TIMEOUT)
    });
    let address = |node: &SocketAddr| HostPort { host: node.ip().to_string(), port: node.port() };
    let first = address(&bootstrap);
    let mut connections = Vec::new();
    for _ in 0..load.clients {
        connections.push(Connection::open(&first, &options).await.map_err(io::Error::other)?);
    }
    if connections.iter().any(Connection::is_closed) {
        return Err(io::Error::other("the node closed connections before it was killed"));
    }
    // Clients do not know that the node has failed, so some try it first.
    let mut nodes: Vec<HostPort> = load.others.iter().map(address).chain([first]).collect();
    let begin = Instant::now();
    kill_process(Pid::from_raw(load.kill).ok_or(io::ErrorKind::InvalidInput)?, Signal::KILL)?;
    let mut clients = JoinSet::new();
    for connection in connections {
        nodes.rotate_left(1);
        clients.spawn(reconnect(connection, nodes.clone(), Arc::clone(&options), begin));
    }
    // The connections stay open until the last client is served.
    let all = tokio::time::timeout(Duration::from_secs(load.limit), clients.join_all()).await;
    let all = all
        .map_err(|_| io::Error::other(format!("not all clients connected in {} s", load.limit)))?;
    let attempts: usize = all.iter().map(|(_, _, attempts)| attempts).sum();
    let times = Times::new(all.iter().map(|(_, time, _)| *time).collect());
    let seconds = |share| times.percentile(share).as_secs_f64();
    println!(
        "{} clients connected after {:.1} s, half of them after {:.1} s; {attempts} attempts",
        times.count(),
        seconds(1.0),
        seconds(0.5)
    );
    Ok(())
}

fn security(load: &Load) -> io::Result<Security> {
    let trusted = parse_store(&std::fs::read(&load.trusted)?, None, None);
    let trusted = Some(trusted.map_err(io::Error::other)?);
    let tls = ClientTls::new(TlsSettings { trusted, any_host_name: true, ..Default::default() });
    let (user, password) = load.user.split_once(':').unwrap_or((load.user.as_str(), ""));
    let login = ClientCredentials {
        mechanism: Mechanism::Scram(ScramMechanism::Sha256),
        user: user.to_owned(),
        password: Secret::new(password),
    };
    Ok(Security { tls: Some(tls.map_err(io::Error::other)?), login: Some(login), tokens: None })
}

/// Tries the nodes in turn after `previous` has ended. Returns the new connection, the time since `begin`, and the
/// number of attempts.
async fn reconnect(
    previous: Connection,
    nodes: Vec<HostPort>,
    options: Arc<ConnectionOptions>,
    begin: Instant,
) -> (Connection, Duration, usize) {
    while !previous.is_closed() {
        tokio::time::sleep(BACKOFF).await;
    }
    let mut backoff = BACKOFF;
    for attempt in 1_usize.. {
        if let Ok(connection) = Connection::open(&nodes[attempt % nodes.len()], &options).await {
            return (connection, begin.elapsed(), attempt);
        }
        tokio::time::sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
    unreachable!("attempts do not end")
}
