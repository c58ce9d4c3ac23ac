//! Versions of the nodes, feature levels of the cluster, and the end of an upgrade.

pub mod stored_minimum;

use std::collections::BTreeMap;

use chronik_client::{Client, Connection, Rejection};
use chronik_protocol::messages::{
    ApiVersionsRequest, DescribeClusterRequest, FeatureUpdateKey, UpdateFeaturesRequest,
};
use chronik_types::ErrorCode;
use serde::Serialize;

use crate::{Result, status};

/// The only feature that Kafka does not have.
const CHRONIK_FEATURE: &str = "chronik.metadata.version";
/// The level of the previous release. The tools treat a cluster below it like Kafka.
const PREVIOUS_LEVEL: i16 = 13;
/// Kafka's number of the upgrade type.
const UPGRADE: i8 = 1;

/// The versions in a cluster.
#[derive(Debug, Serialize)]
pub struct Versions {
    /// The nodes, ordered by ID.
    pub nodes: Vec<NodeVersion>,
    /// The features that a node supports, ordered by name.
    pub features: Vec<Feature>,
    /// Whether every feature has the highest level that a node supports.
    pub finished: bool,
}

/// The version of a node.
#[derive(Debug, Serialize)]
pub struct NodeVersion {
    /// The ID.
    pub id: i32,
    /// `None` if the node does not respond, or is not a node of Chronik.
    pub version: Option<String>,
    /// The highest level of each feature that it supports; empty if they are unknown.
    pub supported: BTreeMap<String, i16>,
}

/// A feature of the cluster.
#[derive(Debug, Serialize)]
pub struct Feature {
    /// The name.
    pub name: String,
    /// The finalized level; 0 if it is disabled.
    pub level: i16,
    /// The highest level that a node supports.
    pub supported: i16,
}

impl Versions {
    fn new(nodes: Vec<NodeVersion>, levels: &BTreeMap<String, i16>) -> Self {
        let mut highest = BTreeMap::new();
        for (name, level) in nodes.iter().flat_map(|node| &node.supported) {
            let known = highest.entry(name.clone()).or_insert(*level);
            *known = *level.max(known);
        }
        let feature = |(name, supported): (String, i16)| Feature {
            level: levels.get(&name).copied().unwrap_or(0),
            name,
            supported,
        };
        let mut versions =
            Self { nodes, features: highest.into_iter().map(feature).collect(), finished: false };
        versions.finished = versions.pending().count() == 0;
        versions
    }

    /// The features that the end of the upgrade raises.
    pub fn pending(&self) -> impl Iterator<Item = &Feature> {
        self.features.iter().filter(|feature| feature.level < feature.supported)
    }

    /// The nodes that are known to lack a level that another node supports.
    #[must_use]
    pub fn outdated(&self) -> Vec<i32> {
        let is_outdated = |node: &&NodeVersion| {
            let lacks = |feature: &Feature| {
                node.supported.get(&feature.name).copied().unwrap_or(0) < feature.supported
            };
            !node.supported.is_empty() && self.features.iter().any(lacks)
        };
        self.nodes.iter().filter(is_outdated).map(|node| node.id).collect()
    }
}

/// Requests the versions of all nodes from one broker. In Kafka, each broker reports its own features.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Versions> {
    let any = client.any().await?;
    let levels = features_of(&any).await?.0;
    if let Some(nodes) = reported_by(&any).await? {
        return Ok(Versions::new(nodes, &levels));
    }
    let metadata = client.metadata(chronik_client::Topics::Named(&[])).await?;
    let mut nodes = Vec::new();
    for node in status::read_nodes(client, &metadata).await?.nodes {
        let mut supported = BTreeMap::new();
        if node.fenced == Some(false)
            && let Ok(broker) = client.broker(node.id).await
        {
            supported = features_of(&broker).await?.1;
        }
        nodes.push(NodeVersion { id: node.id, version: None, supported });
    }
    Ok(Versions::new(nodes, &levels))
}

/// Raises the pending features. The cluster refuses this unless all nodes support the levels.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn finish(client: &Client, versions: &Versions, validate_only: bool) -> Result<()> {
    let updates = versions.pending().map(|feature| FeatureUpdateKey {
        feature: feature.name.as_str().into(),
        max_version_level: feature.supported,
        upgrade_type: UPGRADE,
        ..Default::default()
    });
    let (timeout_ms, feature_updates) = (client.timeout_ms(), updates.collect());
    let request = UpdateFeaturesRequest { timeout_ms, feature_updates, validate_only };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    // Before version 2, each feature has its own result.
    let results = response.results.iter().map(|one| (one.error_code, &one.error_message));
    std::iter::once((response.error_code, &response.error_message))
        .chain(results)
        .try_for_each(|(code, message)| Rejection::check(code, message.as_deref()))
        .map_err(|rejection| rejection.about("features"))
}

/// The versions of all nodes; `None` if the broker does not report them.
async fn reported_by(broker: &Connection) -> Result<Option<Vec<NodeVersion>>> {
    if !broker.supports::<DescribeClusterRequest>() {
        return Ok(None);
    }
    let request = DescribeClusterRequest { include_node_versions: true, ..Default::default() };
    let reply = broker.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("versions of the nodes"))?;
    let nodes = response.node_versions.iter().map(|node| NodeVersion {
        id: node.node_id,
        version: node.version.as_ref().map(ToString::to_string),
        supported: node
            .features
            .iter()
            .map(|one| (one.name.to_string(), one.max_version))
            .collect(),
    });
    Ok(Some(nodes.collect::<Vec<_>>()).filter(|nodes| !nodes.is_empty()))
}

/// Whether the broker has the requests of Chronik Stream. Others close the connection when they receive one.
pub(crate) async fn is_chronik(broker: &Connection) -> Result<bool> {
    let (levels, _) = features_of(broker).await?;
    Ok(levels.get(CHRONIK_FEATURE) >= Some(&PREVIOUS_LEVEL))
}

/// The answer in place of a request that only Chronik Stream has.
pub(crate) fn not_chronik() -> Rejection {
    let message = "this is not a Chronik cluster of this or the previous release";
    Rejection { code: ErrorCode::UnsupportedVersion, message: Some(message.to_owned()) }
}

/// Whether the cluster evaluates ranges of addresses in access control entries. Earlier ones store them without effect.
pub(crate) async fn has_address_ranges(broker: &Connection) -> Result<bool> {
    /// The level of `metadata.version` that Kafka calls 4.4-IV1.
    const KAFKA_LEVEL: i16 = 32;
    let (levels, supported) = features_of(broker).await?;
    Ok(match supported.contains_key(CHRONIK_FEATURE) {
        true => levels.get(CHRONIK_FEATURE) >= Some(&PREVIOUS_LEVEL),
        false => levels.get("metadata.version") >= Some(&KAFKA_LEVEL),
    })
}

/// The finalized levels of the cluster, and the highest levels that the broker supports.
pub(crate) async fn features_of(
    broker: &Connection,
) -> Result<(BTreeMap<String, i16>, BTreeMap<String, i16>)> {
    let request = ApiVersionsRequest {
        client_software_name: "chronik".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let reply = broker.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, None).map_err(|rejection| rejection.about("features"))?;
    let finalized = response.finalized_features.iter();
    let finalized = finalized.map(|feature| (feature.name.to_string(), feature.max_version_level));
    let supported = response.supported_features.iter();
    let supported = supported.map(|feature| (feature.name.to_string(), feature.max_version));
    Ok((finalized.collect(), supported.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versions(level: i16, supported: &[Option<i16>]) -> Versions {
        let levels = |level: i16| BTreeMap::from([(CHRONIK_FEATURE.to_owned(), level)]);
        let node = |(id, max): (i32, &Option<i16>)| NodeVersion {
            id,
            version: None,
            supported: max.map(levels).unwrap_or_default(),
        };
        Versions::new((1..).zip(supported).map(node).collect(), &levels(level))
    }

    #[test]
    fn an_upgrade_is_finished_at_the_levels_of_the_newest_node() {
        let mixed = versions(1, &[Some(1), Some(2), None]);
        assert_eq!((mixed.finished, mixed.outdated()), (false, vec![1]));
        let ready = versions(1, &[Some(2), Some(2)]);
        assert_eq!((ready.finished, ready.outdated()), (false, vec![]));
        assert!(versions(2, &[Some(2), None]).finished);
    }
}
