//! The connection of a tool to its cluster.

use std::{path::PathBuf, time::Duration};

use chronik_client::{Client, Error, Options};
use chronik_env::Env;
use clap::Args;

use crate::{Result, note, properties::Properties};

const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The default of `default.api.timeout.ms`. Setup jobs rely on it to wait for the start of a broker.
const CONNECT_TIMEOUT_MS: u64 = 60_000;

#[derive(Args)]
pub(crate) struct ClusterArgs {
    /// Addresses of one or more brokers
    #[arg(long, alias = "broker-list", value_name = "HOST:PORT,…")]
    pub bootstrap_server: String,
    /// File with the properties of a client
    #[arg(long, aliases = ["producer.config", "consumer.config"], value_name = "FILE")]
    pub command_config: Option<PathBuf>,
}

impl ClusterArgs {
    /// The options, and the properties that they do not cover.
    pub fn options(&self, changes: &[(String, String)]) -> Result<(Options, Properties)> {
        let names = (self.bootstrap_server.as_str(), "chronik-kafka-tools");
        let (options, others) = chronik_cli::client_options(
            &Env::real(),
            names,
            self.command_config.as_deref(),
            changes,
        )?;
        Ok((options, Properties::new(others)))
    }

    /// A client for administration. As in Kafka, its file can also have the properties of producers and consumers.
    pub async fn connect(&self) -> Result<Client> {
        let (options, mut others) = self.options(&[])?;
        connect(options, timeout(&mut others)?).await
    }
}

/// The time for which a tool waits for a broker.
pub(crate) fn timeout(properties: &mut Properties) -> Result<Duration> {
    properties.take("default.api.timeout.ms", CONNECT_TIMEOUT_MS).map(Duration::from_millis)
}

pub(crate) async fn connect(options: Options, timeout: Duration) -> Result<Client> {
    let env = Env::real();
    let (deadline, mut is_reported) = (env.clock.monotonic().after(timeout), false);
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
