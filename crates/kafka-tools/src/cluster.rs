//! `kafka-broker-api-versions`, `kafka-cluster cluster-id`, and `cub kafka-ready` of Confluent's images.

use std::{path::PathBuf, time::Duration};

use chronik_cli::Failure;
use chronik_client::{Broker, Client, Topics};
use chronik_protocol::{
    api::ApiKey,
    messages::{ApiVersion, ApiVersionsRequest},
};
use clap::Parser;

use crate::{
    Result,
    connection::{ClusterArgs, connect},
    join, print,
};

/// Health checks use this tool, so it does not wait long for a broker.
const VERSIONS_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Show the versions of the APIs of each broker.
#[derive(Parser)]
pub(crate) struct VersionsArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn api_versions(args: VersionsArgs) -> Result {
    let client = connect(args.cluster.options(&[])?.0, VERSIONS_TIMEOUT).await?;
    for Broker { id, address, rack } in client.metadata(Topics::None).await?.brokers {
        let name = format!(
            "{address} (id: {id} rack: {} isFenced: false)",
            rack.as_deref().unwrap_or("null")
        );
        // As with Kafka's tool, a broker that has responded is enough for a success.
        match versions(&client, id).await {
            Ok(versions) => print(&format!("{name} -> (\n{versions}\n)"))?,
            Err(failure) => print(&format!("{name} -> ERROR: {}", failure.message))?,
        }
    }
    Ok(())
}

async fn versions(client: &Client, broker: i32) -> Result<String> {
    let request = ApiVersionsRequest {
        client_software_name: "chronik".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let reply = client.broker(broker).await?.call(&request).await?;
    let mut apis = reply.decode()?.api_keys;
    apis.sort_by_key(|api| api.api_key);
    let lines = apis.iter().map(|&ApiVersion { api_key, min_version: min, max_version: max }| {
        let range = if min == max { min.to_string() } else { format!("{min} to {max}") };
        match ApiKey::from_i16(api_key) {
            Some(key) => {
                format!("\t{}({api_key}): {range} [usable: {}]", key.name(), max.min(key.api().max))
            }
            None => format!("\tUNKNOWN({api_key}): {range}"),
        }
    });
    Ok(join(lines, ",\n"))
}

#[derive(Parser)]
pub(crate) enum ClusterCommand {
    /// Show the ID of the cluster
    ClusterId {
        #[arg(long, short)]
        bootstrap_server: String,
        #[arg(long, short, alias = "config", value_name = "FILE")]
        command_config: Option<PathBuf>,
    },
}

pub(crate) async fn cluster_id(
    ClusterCommand::ClusterId { bootstrap_server, command_config }: ClusterCommand,
) -> Result {
    let client = ClusterArgs { bootstrap_server, command_config }.connect().await?;
    print(&format!(
        "Cluster ID: {}",
        client.metadata(Topics::None).await?.cluster_id.unwrap_or_default()
    ))
}

#[derive(Parser)]
pub(crate) enum UtilityCommand {
    /// Wait until the cluster has this number of brokers
    KafkaReady {
        brokers: usize,
        seconds: u32,
        #[arg(long = "bootstrap_broker_list", short, aliases = ["bootstrap-servers", "bootstrap-broker-list"])]
        bootstrap_server: String,
        #[arg(long = "config", short, value_name = "FILE")]
        command_config: Option<PathBuf>,
        #[arg(long = "security", short, alias = "security-protocol")]
        security_protocol: Option<String>,
    },
}

pub(crate) async fn await_brokers(command: UtilityCommand) -> Result {
    let UtilityCommand::KafkaReady {
        brokers,
        seconds,
        bootstrap_server,
        command_config,
        security_protocol,
    } = command;
    let protocol = security_protocol.map(|protocol| ("security.protocol".to_owned(), protocol));
    let (options, _) =
        ClusterArgs { bootstrap_server, command_config }.options(protocol.as_slice())?;
    let (timeout, mut found) = (Duration::from_secs(seconds.into()), 0);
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
