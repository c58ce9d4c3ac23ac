//! Time until many clients are served that connect at once, as after the failure of a broker.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chronik_client::{ClientTls, Connection, ConnectionOptions, Security, TlsSettings};
use chronik_security::key_store::parse_store;
use chronik_security::sasl::{ClientCredentials, Mechanism};
use chronik_types::{HostPort, Secret};
use tokio::task::JoinSet;

use crate::failed::Failed;
use crate::stats::Times;

#[derive(Clone, clap::Args)]
pub struct Load {
    #[arg(long, default_value_t = 10_000)]
    clients: usize,
    /// PEM file with the trusted certificates, for a listener with TLS.
    #[arg(long)]
    trusted: Option<PathBuf>,
    /// `NAME:PASSWORD`, for a listener with the SASL mechanism PLAIN.
    #[arg(long)]
    user: Option<String>,
    /// Time limit in seconds for all clients.
    #[arg(long, default_value_t = 120)]
    limit: u64,
}

/// The defaults of Kafka's clients: time limit of a connection attempt, and waits between attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const BACKOFF: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

pub async fn run(bootstrap: SocketAddr, load: Load) -> Result<(), Failed> {
    let options = Arc::new(ConnectionOptions {
        security: security(&load)?,
        ..ConnectionOptions::new("chronik-bench", ATTEMPT_TIMEOUT)
    });
    let address = HostPort { host: bootstrap.ip().to_string(), port: bootstrap.port() };
    let begin = Instant::now();
    let mut clients = JoinSet::new();
    for _ in 0..load.clients {
        clients.spawn(connect(address.clone(), Arc::clone(&options), begin));
    }
    // The connections stay open until the last client is served.
    let all = tokio::time::timeout(Duration::from_secs(load.limit), clients.join_all()).await;
    let all = all.map_err(|_| Failed(format!("not all clients connected in {} s", load.limit)))?;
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

fn security(load: &Load) -> Result<Security, Failed> {
    let tls = |path| {
        let trusted = parse_store(&std::fs::read(path)?, None, None)?;
        let settings =
            TlsSettings { trusted: Some(trusted), any_host_name: true, ..Default::default() };
        Ok::<_, Failed>(ClientTls::new(settings)?)
    };
    let login = load.user.as_ref().map(|user| {
        let (user, password) = user.split_once(':').unwrap_or((user, ""));
        let password = Secret::new(password);
        ClientCredentials { mechanism: Mechanism::Plain, user: user.to_owned(), password }
    });
    Ok(Security { tls: load.trusted.as_ref().map(tls).transpose()?, login })
}

/// Repeats attempts until one succeeds. Returns the connection, the time since `begin`, and the number of attempts.
async fn connect(
    address: HostPort,
    options: Arc<ConnectionOptions>,
    begin: Instant,
) -> (Connection, Duration, usize) {
    let mut backoff = BACKOFF;
    for attempt in 1.. {
        if let Ok(connection) = Connection::open(&address, &options).await {
            return (connection, begin.elapsed(), attempt);
        }
        tokio::time::sleep(backoff).await;
        backoff = (backoff * 2).min(BACKOFF_MAX);
    }
    unreachable!("attempts do not end")
}
