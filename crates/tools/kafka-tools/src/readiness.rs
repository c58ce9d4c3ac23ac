//! `cub` and `ub` of Confluent's images, which wait for a service.

use std::{path::PathBuf, sync::Arc, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD};
use chronik_cli::Failure;
use chronik_client::Topics;
use chronik_env::http::Service;
use chronik_types::HostPort;
use clap::{Args, Parser};

use crate::{
    Result,
    connection::{ClusterArgs, connect},
};

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
const REGISTRY_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Parser)]
pub(crate) enum Command {
    /// Wait until the cluster has this number of brokers
    KafkaReady(BrokerArgs),
    /// Wait until the schema registry responds
    SrReady(RegistryArgs),
}

#[derive(Args)]
pub(crate) struct BrokerArgs {
    brokers: usize,
    seconds: u32,
    #[arg(long = "bootstrap_broker_list", short, aliases = ["bootstrap-servers", "bootstrap-broker-list"])]
    bootstrap_server: String,
    #[arg(long = "config", short, value_name = "FILE")]
    command_config: Option<PathBuf>,
    #[arg(long = "security", short, alias = "security-protocol")]
    security_protocol: Option<String>,
}

#[derive(Args)]
pub(crate) struct RegistryArgs {
    host: String,
    port: u16,
    seconds: u32,
    /// Use HTTPS
    #[arg(long)]
    secure: bool,
    #[arg(long, requires = "password")]
    username: Option<String>,
    #[arg(long, requires = "username")]
    password: Option<String>,
}

pub(crate) async fn run(command: Command) -> Result {
    match command {
        Command::KafkaReady(args) => await_brokers(args).await,
        Command::SrReady(args) => await_registry(args).await,
    }
}

async fn await_brokers(args: BrokerArgs) -> Result {
    let BrokerArgs { brokers, seconds, bootstrap_server, command_config, security_protocol } = args;
    let protocol = security_protocol.map(|protocol| ("security.protocol".to_owned(), protocol));
    let cluster = ClusterArgs { bootstrap_server, command_config };
    let options = cluster.settings(protocol.as_slice())?.options;
    let timeout = Duration::from_secs(seconds.into());

    let mut found = 0;
    let wait = async {
        let client = connect(options, timeout).await?;
        loop {
            found =
                client.metadata(Topics::None).await.map_or(0, |metadata| metadata.brokers.len());
            if found >= brokers {
                return Ok(());
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };

    let result = tokio::time::timeout(timeout, wait).await;
    result.map_err(|_| {
        Failure::other(format!("found {found} of {brokers} brokers within {seconds} s"))
    })?
}

async fn await_registry(args: RegistryArgs) -> Result {
    let RegistryArgs { host, port, seconds, secure, username, password } = args;
    let scheme = if secure { "https" } else { "http" };
    let url = format!("{scheme}://{}", HostPort { host, port });
    let login = username.zip(password).map(|(name, password)| format!("{name}:{password}"));
    let authorization = login.map(|login| format!("Basic {}", STANDARD.encode(login)));

    let timeout = Duration::from_secs(seconds.into());
    let registry = Service::new(&url, None, timeout.min(REGISTRY_REQUEST_TIMEOUT));
    let registry = Arc::new(registry.map_err(Failure::other)?);

    let mut last_reason = "no response".to_owned();
    let wait = async {
        while let Err(reason) = check_registry(Arc::clone(&registry), authorization.clone()).await {
            last_reason = reason;
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };

    let result = tokio::time::timeout(timeout, wait).await;
    result
        .map_err(|_| Failure::other(format!("{url} is not ready after {seconds} s: {last_reason}")))
}

async fn check_registry(
    registry: Arc<Service>,
    authorization: Option<String>,
) -> Result<(), String> {
    let request = move || {
        let header = authorization.as_deref().map(|value| ("Authorization", value));
        registry.request("GET", "/config", header.as_slice(), None)
    };
    let (status, body) = chronik_env::blocking(request).await?;

    match status {
        200 if String::from_utf8_lossy(&body).contains("compatibilityLevel") => Ok(()),
        200 => Err("the response is not that of a schema registry".to_owned()),
        401 | 403 => Err(format!("HTTP status {status}; check --username and --password")),
        _ => Err(format!("HTTP status {status}")),
    }
}
