//! Discovery of the metadata quorum through `controller.quorum.bootstrap.servers`.

use std::time::Duration;

use chronik_client::{Connection, ConnectionOptions, Error};
use chronik_config::{HostPort, Voter};
use chronik_env::Env;
use chronik_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use chronik_types::BrokerId;

/// Time limit for a connection attempt and for a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// Interval of the warning while no quorum is found.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// Value of `endpoint_type` in DescribeCluster for controllers.
const CONTROLLERS: i8 = 2;

/// The voters, from the first server that returns any. Retries without a limit, because the cluster can be starting
/// at the same time.
pub(crate) async fn voters(env: Env, servers: Vec<HostPort>) -> Vec<Voter> {
    let mut warned = env.clock.monotonic();
    loop {
        for server in &servers {
            let why = match request_voters(server).await {
                Ok(voters) if !voters.is_empty() => {
                    tracing::info!(%server, voters = ?voters, "metadata quorum found");
                    return voters;
                }
                Ok(_) => format!("{server} has no quorum yet"),
                Err(error) => error.to_string(),
            };
            let now = env.clock.monotonic();
            if now.since(warned) >= WARNING_INTERVAL {
                warned = now;
                tracing::warn!(
                    why,
                    "waiting for the metadata quorum; check controller.quorum.bootstrap.servers"
                );
            }
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

async fn request_voters(server: &HostPort) -> Result<Vec<Voter>, Error> {
    let options = ConnectionOptions::new("chronik-server", REQUEST_TIMEOUT);
    let opened = Connection::open(server, &options).await;
    let connection = opened.map_err(|error| Error::Unreachable(vec![error]))?;
    let request = DescribeClusterRequest { endpoint_type: CONTROLLERS, ..Default::default() };
    let reply = connection.call(&request).await?;
    Ok(voters_of(&reply.decode()?))
}

fn voters_of(response: &DescribeClusterResponse<'_>) -> Vec<Voter> {
    let voters = response.brokers.iter().filter_map(|voter| {
        let port = u16::try_from(voter.port).ok().filter(|port| *port != 0)?;
        let address = HostPort { host: voter.host.to_string(), port };
        Some(Voter { id: BrokerId(voter.broker_id), address })
    });
    voters.collect()
}

#[cfg(test)]
mod tests {
    use chronik_protocol::messages::DescribeClusterBroker;

    use super::*;

    #[test]
    fn voters_without_a_valid_port_are_ignored() {
        let voter = |id, port| DescribeClusterBroker {
            broker_id: id,
            host: "h".into(),
            port,
            ..Default::default()
        };
        let response = DescribeClusterResponse {
            brokers: vec![voter(1, 9093), voter(2, 0), voter(3, 70_000)],
            ..Default::default()
        };
        let address = HostPort { host: "h".into(), port: 9093 };
        assert_eq!(voters_of(&response), [Voter { id: BrokerId(1), address }]);
    }
}
