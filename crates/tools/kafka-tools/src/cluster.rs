//! `kafka-broker-api-versions` and `kafka-cluster`.

use std::{path::PathBuf, time::Duration};

use chronik_client::{Broker, Client, Rejection, Topics};
use chronik_protocol::{
    api::ApiKey,
    messages::{ApiVersion, ApiVersionsRequest, DescribeClusterRequest},
};
use clap::{Args, Parser};

use crate::{
    Result,
    connection::{ClusterArgs, connect},
    output::{join, print},
};

/// Health checks use this tool, so it does not wait long for a broker.
const VERSIONS_TIMEOUT: Duration = Duration::from_secs(5);

/// Show the versions of the APIs of each broker.
#[derive(Parser)]
pub(crate) struct VersionsArgs {
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Parser)]
pub(crate) enum Command {
    /// Show the ID of the cluster
    ClusterId(ShortArgs),
    /// Show the versions of the APIs of each broker
    ApiVersions(ShortArgs),
    /// Show the address of each broker
    ListEndpoints {
        #[command(flatten)]
        cluster: ShortArgs,
        #[arg(long)]
        include_fenced_brokers: bool,
    },
}

// Only `kafka-cluster` has short names for these flags.
#[derive(Args)]
pub(crate) struct ShortArgs {
    #[arg(long, short)]
    bootstrap_server: String,
    #[arg(long, short, alias = "config", value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl From<ShortArgs> for ClusterArgs {
    fn from(ShortArgs { bootstrap_server, command_config }: ShortArgs) -> Self {
        Self { bootstrap_server, command_config }
    }
}

pub(crate) async fn run(command: Command) -> Result {
    match command {
        Command::ClusterId(cluster) => {
            let client = ClusterArgs::from(cluster).connect().await?;
            let id = client.metadata(Topics::None).await?.cluster_id.unwrap_or_default();
            print(&format!("Cluster ID: {id}"))
        }
        Command::ApiVersions(cluster) => {
            api_versions(VersionsArgs { cluster: cluster.into() }).await
        }
        Command::ListEndpoints { cluster, include_fenced_brokers } => {
            let client = ClusterArgs::from(cluster).connect().await?;
            list_endpoints(&client, include_fenced_brokers).await
        }
    }
}

pub(crate) async fn api_versions(args: VersionsArgs) -> Result {
    let client = connect(args.cluster.settings(&[])?.options, VERSIONS_TIMEOUT).await?;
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

async fn list_endpoints(client: &Client, include_fenced_brokers: bool) -> Result {
    let request = DescribeClusterRequest { include_fenced_brokers, ..Default::default() };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("list of brokers"))?;

    let print_line =
        |cells: [&str; 6]| print(join(cells.map(|cell| format!("{cell:10}")), " ").trim_end());
    print_line(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])?;
    for broker in &response.brokers {
        let id = broker.broker_id.to_string();
        let rack = broker.rack.as_deref().unwrap_or("null");
        let state = if broker.is_fenced { "fenced" } else { "unfenced" };
        print_line([&id, &broker.host, &broker.port.to_string(), rack, state, "broker"])?;
    }
    Ok(())
}
