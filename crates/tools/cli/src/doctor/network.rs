//! Checks of names, ports and advertised addresses.

use chronik_client::{Client, ConnectError, ConnectFailure, Connection, Topics};
use chronik_env::net::lookup_host;
use chronik_protocol::messages::{FetchRequest, MetadataRequest};
use chronik_types::HostPort;

use super::Report;
use crate::{context::Context, failure::Result, units::plural};

/// Checks the addresses of the command line. Returns whether any of them is usable.
pub(super) async fn check_bootstrap(context: &Context, report: &mut Report<'_>) -> Result<bool> {
    let mut is_reachable = false;
    for address in context.bootstrap() {
        let names = lookup_host(&address.host, address.port).await.unwrap_or_default();
        let is_name = address.host.parse::<std::net::IpAddr>().is_err();
        if is_name && !names.is_empty() {
            let ips: Vec<String> = names.iter().map(|found| found.ip().to_string()).collect();
            report.ok(format!("{} resolves to {}", address.host, ips.join(", ")))?;
        }
        match connect(context, address).await {
            Ok(millis) => {
                report
                    .ok(format!("{address} is a Kafka broker; a request takes {millis:.1} ms"))?;
                is_reachable = true;
            }
            Err(error) => report.failed(error.to_string(), reason_help(&error.reason))?,
        }
    }
    Ok(is_reachable)
}

/// Connects and measures the duration of a request, in milliseconds.
async fn connect(context: &Context, address: &HostPort) -> Result<f64, ConnectError> {
    let connection = Connection::open(address, context.connection_options()).await?;
    let begin = context.env.clock.monotonic();
    let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
    let reply = connection.call(&request).await;
    let failed = |reason| ConnectError { address: address.clone(), reason };
    reply.map_err(|error| failed(ConnectFailure::NotKafka(error.to_string())))?;
    Ok(context.env.clock.monotonic().since(begin).as_secs_f64() * 1000.0)
}

fn reason_help(reason: &ConnectFailure) -> &'static str {
    match reason {
        ConnectFailure::Unresolved => "Check the name, or the DNS server of this machine.",
        ConnectFailure::Io(_) => {
            "Check that the broker is running, and that its listener uses this address and port."
        }
        ConnectFailure::TimedOut(_) => "Check firewalls between this machine and the broker.",
        ConnectFailure::Tls(_) => "Check that the listener uses TLS, and ssl.truststore.location.",
        ConnectFailure::Login(_) | ConnectFailure::Mechanism(_) => {
            "Check sasl.mechanism, sasl.username and sasl.password, or the source of the tokens."
        }
        ConnectFailure::OtherCluster { .. } => "Check the address, and advertised.listeners.",
        ConnectFailure::NotKafka(_) => {
            "Another program uses this port, or the listener requires TLS. Check `listeners`."
        }
    }
}

/// Checks the address of every broker, because clients connect to all of them.
pub(super) async fn check_brokers(
    context: &Context,
    client: &Client,
    down: &[i32],
    report: &mut Report<'_>,
) -> Result<()> {
    let metadata = client.metadata(Topics::None).await?;
    let id = metadata.cluster_id.as_deref().unwrap_or("-");
    let brokers = || metadata.brokers.iter().filter(|broker| !down.contains(&broker.id));
    report.ok(format!("cluster {id} has {}", plural(brokers().count(), "active broker")))?;
    for broker in brokers() {
        let (number, address) = (broker.id, &broker.address);
        let opened = Connection::open(address, context.connection_options()).await;
        let connection = match opened {
            Ok(connection) => connection,
            Err(error) => {
                let finding = format!("broker {number} directs clients to {error}");
                let help =
                    "Set advertised.listeners on this broker to an address that clients can reach.";
                report.failed(finding, help)?;
                continue;
            }
        };
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let reply = connection.call(&request).await?;
        let response = reply.decode()?;
        // For example, if the broker advertises localhost and this machine runs another cluster.
        if response.cluster_id.as_deref() != metadata.cluster_id.as_deref() {
            let other = response.cluster_id.as_deref().unwrap_or("-");
            let finding = format!(
                "broker {number} directs clients to {address}, which belongs to cluster {other}"
            );
            let help =
                "Set advertised.listeners on this broker to an address that is unique for clients.";
            report.failed(finding, help)?;
            continue;
        }
        let version = connection.version::<FetchRequest<'_>>(i16::MAX).unwrap_or(-1);
        report
            .ok(format!("broker {number} at {address} is reachable (Fetch version {version})"))?;
    }
    Ok(())
}
