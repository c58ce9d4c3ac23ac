//! The Kafka Connect clusters of a node, and the watch that turns their failures into problems.

use std::time::Duration;

use chronik_broker::Node;
use chronik_config::NodeConfig;
use chronik_connect::{Cluster, ConnectorHealth, settings};
use chronik_env::Env;
use tokio::time::sleep;

use crate::node_client::{NodeHandle, NotRunning};

/// Time limit of a read, for all workers of a cluster together.
const TIMEOUT: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_secs(15);
/// The pause before the second attempt. One failed request is no problem, because a worker can be restarting.
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(5);

/// The configured clusters.
pub(crate) fn clusters(env: &Env, config: &NodeConfig) -> Result<Vec<Cluster>, String> {
    let properties =
        config.connect.iter().map(|(key, value)| (key.clone(), value.expose().to_owned()));
    settings::clusters(env, &properties.collect(), TIMEOUT).map_err(|failure| failure.to_string())
}

/// Reports the problems of a cluster until the node stops.
pub(crate) async fn watch(node: NodeHandle, cluster: Cluster) -> Result<(), NotRunning> {
    let name = cluster.name();
    loop {
        if node.read(Node::watches_connect).await? {
            check(&node, &cluster).await?;
        } else {
            node.read(|node| node.report_unreachable_connect(name, None)).await?;
            node.read(|node| node.report_failed_connectors(name, &[])).await?;
        }
        sleep(INTERVAL).await;
    }
}

async fn check(node: &NodeHandle, cluster: &Cluster) -> Result<(), NotRunning> {
    let name = cluster.name();
    let mut listed = cluster.list().await;
    if listed.is_err() {
        sleep(CONFIRMATION_PAUSE).await;
        listed = cluster.list().await;
    }

    // The failures that were known last stay while the workers do not answer.
    let reason = listed.as_ref().err().map(|error| error.message.as_str());
    node.read(|node| node.report_unreachable_connect(name, reason)).await?;
    if let Ok(connectors) = listed {
        let failed =
            connectors.into_iter().filter(|connector| connector.health == ConnectorHealth::Bad);
        let names = Vec::from_iter(failed.map(|connector| connector.name));
        node.read(|node| node.report_failed_connectors(name, &names)).await?;
    }
    Ok(())
}
