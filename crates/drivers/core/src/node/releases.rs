//! Releases of the nodes: which version each one runs, and whether all support a feature level.
//!
//! Nodes that are only controllers do not register, so the metadata image does not know their levels.

use std::time::Duration;

use chronik_config::Voter;
use chronik_controller::{ApiError, FEATURES, FeatureUpdate, SupportedFeature};
use chronik_env::Env;
use chronik_peer::{Address, CallError, FeatureLevels, Peers, RejectionCode, Release};
use chronik_raft::MetadataNode;
use chronik_types::{BrokerId, ErrorCode};
use futures_util::future::join_all;

/// Time limit for the response of a node.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The same at the start, which an unreachable voter must not delay for long.
const START_TIMEOUT: Duration = Duration::from_millis(300);

/// A node of the cluster, and what it runs.
pub struct NodeRelease {
    pub node: BrokerId,
    /// `None` if the node does not respond.
    pub version: Option<String>,
    /// From the node, or else from its registration; empty if they are unknown.
    pub features: Vec<FeatureLevels>,
}

/// The release of this program.
pub fn own() -> Release {
    let levels = |feature: &SupportedFeature| levels(feature.name, feature.min, feature.max);
    Release {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        features: FEATURES.iter().map(levels).collect(),
    }
}

fn levels(name: &str, min: i16, max: i16) -> FeatureLevels {
    FeatureLevels { name: name.to_owned(), min: min.into(), max: max.into() }
}

/// Checks that no running voter has a release with which this node cannot be in one cluster. Before
/// the storage is opened, the operator can still start the earlier version on this node.
pub async fn check_voters(
    env: &Env,
    peers: &Peers,
    others: Vec<&Voter>,
) -> Result<(), (BrokerId, String)> {
    let deadline = env.clock.monotonic().after(START_TIMEOUT);
    let checks = others.into_iter().map(|voter| async move {
        let (host, port) = (voter.address.host.clone(), voter.address.port);
        let address = Address { host, port, directory_id: None };
        match peers.release_of(voter.id, &address, deadline).await {
            Err(CallError::Rejected(rejection))
                if rejection.code == RejectionCode::UnsupportedVersion =>
            {
                Err((voter.id, rejection.text))
            }
            _ => Ok(()),
        }
    });
    join_all(checks).await.into_iter().collect()
}

/// Asks all members of the metadata quorum. An observer that is neither registered nor running has been
/// removed from the cluster, and is left out.
pub async fn of_all(env: &Env, metadata: &MetadataNode, peers: &Peers) -> Vec<NodeRelease> {
    let (image, addresses) = (&metadata.image(), &peers.addresses());
    let deadline = env.clock.monotonic().after(TIMEOUT);
    let releases = metadata.members().into_iter().map(|member| async move {
        let node = member.node_id;
        let running = match addresses.get(&node) {
            _ if node == peers.node_id() => Some(own()),
            Some(address) => peers.release_of(node, address, deadline).await.ok(),
            None => None,
        };
        let (version, features) = match (running, image.broker(node)) {
            (Some(Release { version, features }), _) => (Some(version), features),
            (None, Some(broker)) => {
                let features = broker.features.iter();
                (None, features.map(|one| levels(&one.name, one.min, one.max)).collect())
            }
            (None, None) if member.voter => (None, Vec::new()),
            (None, None) => return None,
        };
        Some(NodeRelease { node, version, features })
    });
    join_all(releases).await.into_iter().flatten().collect()
}

/// Checks that all nodes support the levels that a request raises. The controller checks the rest.
pub(crate) async fn check_upgrade(
    env: &Env,
    metadata: &MetadataNode,
    peers: &Peers,
    updates: &[FeatureUpdate],
) -> Result<(), ApiError> {
    let (image, own) = (metadata.image(), own().features);
    let is_raised = |update: &&FeatureUpdate| {
        update.level > image.feature(&update.name).unwrap_or(0) && supports(&own, update)
    };
    let raised: Vec<_> = updates.iter().filter(is_raised).collect();
    if raised.is_empty() {
        return Ok(());
    }
    let nodes = of_all(env, metadata, peers).await;
    raised.into_iter().try_for_each(|update| check_nodes(&nodes, update))
}

fn check_nodes(nodes: &[NodeRelease], update: &FeatureUpdate) -> Result<(), ApiError> {
    let Some(NodeRelease { node, version, features }) =
        nodes.iter().find(|node| !supports(&node.features, update))
    else {
        return Ok(());
    };
    let reason = match version {
        Some(version) => format!("runs version {version}, which does not support it; upgrade it"),
        None if features.is_empty() => {
            "does not respond, so its version is unknown; start it, or remove it from the voters"
                .to_owned()
        }
        None => {
            "did not support it when it last ran; upgrade and start it, or remove it".to_owned()
        }
    };
    let FeatureUpdate { name, level, .. } = update;
    let message =
        format!("Invalid update version {level} for feature {name}. Node {node} {reason}.");
    Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
}

fn supports(features: &[FeatureLevels], update: &FeatureUpdate) -> bool {
    let includes = |one: &FeatureLevels| (one.min..=one.max).contains(&update.level.into());
    features.iter().any(|feature| feature.name == update.name && includes(feature))
}

#[cfg(test)]
mod tests {
    use chronik_controller::{CURRENT_LEVEL, PREVIOUS_LEVEL, RECORD_VERSION};

    use super::*;

    #[test]
    fn a_level_needs_the_support_of_every_node() {
        let name = RECORD_VERSION.to_owned();
        let update = FeatureUpdate { name, level: CURRENT_LEVEL, upgrade_type: 1 };
        let check = |version: Option<&str>, features| {
            let node =
                NodeRelease { node: BrokerId(4), version: version.map(Into::into), features };
            check_nodes(&[node], &update).map_err(|error| error.to_string())
        };
        let old = || vec![levels(RECORD_VERSION, 0, PREVIOUS_LEVEL)];
        assert_eq!(check(Some("0.2.0"), own().features), Ok(()));
        assert_eq!(check(None, own().features), Ok(()));
        assert!(check(Some("0.1.0"), old()).unwrap_err().contains("Node 4 runs version 0.1.0"));
        assert!(check(None, old()).unwrap_err().contains("when it last ran"));
        assert!(check(None, Vec::new()).unwrap_err().contains("does not respond"));
    }
}
