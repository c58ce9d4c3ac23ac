//! The connection of a tool to its cluster.

use std::{path::PathBuf, time::Duration};

use chronik_client::{Client, Error, Options};
use chronik_env::Env;
use clap::Args;

use crate::{
    Result,
    output::{join, note},
    properties::{Properties, Property},
};

pub(crate) const API_TIMEOUT: &str = "default.api.timeout.ms";
pub(crate) const REQUEST_TIMEOUT: &str = "request.timeout.ms";

const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The default of `default.api.timeout.ms`. Setup jobs rely on it to wait for the start of a broker.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(crate) struct ClusterArgs {
    /// Addresses of one or more brokers
    #[arg(long, alias = "broker-list", value_name = "HOST:PORT,…")]
    pub bootstrap_server: String,
    /// File with the properties of a client
    #[arg(long, aliases = ["producer.config", "consumer.config"], value_name = "FILE")]
    pub command_config: Option<PathBuf>,
}

pub(crate) struct ClientSettings {
    pub options: Options,
    /// The properties that the options do not cover.
    pub others: Properties,
}

impl ClusterArgs {
    /// `changes` override the file.
    pub fn settings(&self, changes: &[Property]) -> Result<ClientSettings> {
        let bootstrap = join(self.bootstrap_server.split(',').map(with_host), ",");
        let names = (bootstrap.as_str(), "chronik-kafka-tools");
        let file = self.command_config.as_deref();

        let (options, others) = chronik_cli::client_options(&Env::real(), names, file, changes)?;
        Ok(ClientSettings { options, others: Properties::new(others) })
    }

    /// A client for administration. As in Kafka, its file can also have the properties of producers and consumers.
    pub async fn connect(&self) -> Result<Client> {
        self.connect_with(&[]).await
    }

    pub async fn connect_with(&self, changes: &[Property]) -> Result<Client> {
        let ClientSettings { options, mut others } = self.settings(changes)?;
        connect(options, timeout(&mut others)?).await
    }
}

/// Java takes the empty host of `:9092` and `PLAINTEXT://:9092` for this machine.
fn with_host(address: &str) -> String {
    match address.trim().rsplit_once(':') {
        Some((prefix, port)) if prefix.is_empty() || prefix.ends_with("://") => {
            format!("{prefix}localhost:{port}")
        }
        _ => address.to_owned(),
    }
}

/// The time for which a tool waits for a broker.
pub(crate) fn timeout(properties: &mut Properties) -> Result<Duration> {
    properties.duration(API_TIMEOUT, CONNECT_TIMEOUT)
}

pub(crate) async fn connect(options: Options, timeout: Duration) -> Result<Client> {
    let env = Env::real();
    let deadline = env.clock.monotonic().after(timeout);

    let mut is_reported = false;
    loop {
        match Client::connect(&env, options.clone()).await {
            Err(error @ Error::Unreachable(_)) if env.clock.monotonic() < deadline => {
                if !std::mem::replace(&mut is_reported, true) {
                    note(&format!("Retrying for up to {} s: {error}", timeout.as_secs()));
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            result => return Ok(result?),
        }
    }
}
