//! The `min.insync.replicas=1` that releases before 0.15.0 have stored in each cluster, at the end of an upgrade.
//!
//! The controller replaces that value by the one in the files of the nodes, or removes it. This module predicts the
//! result, and finds the partitions that would not meet it.

use chronik_client::{Client, Partition, Topics};
use chronik_types::MinIsr;

use super::{CHRONIK_FEATURE, PREVIOUS_LEVEL, Versions};
use crate::{
    Result,
    lookup::Unchecked,
    settings::{self, Setting, Target},
};

/// What the end of the upgrade does with the stored 1.
#[derive(Debug, PartialEq, Eq)]
pub struct StoredMinimum {
    /// The result, by the files of the running brokers.
    pub change: Change,
    /// The other nodes. They are controllers or down, so their files are unknown.
    pub unknown_nodes: Vec<i32>,
}

/// The change of the stored 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It stays, because the file of this node states it.
    Stays(i32),
    /// This higher value of a file replaces it.
    Replaced(usize),
    /// No file states a value.
    Removed,
}

impl StoredMinimum {
    /// `None` if the end of this upgrade does not concern the stored value.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn predict(client: &Client, versions: &Versions) -> Result<Option<Self>> {
        let reaches_level = versions.pending().any(|feature| {
            feature.name == CHRONIK_FEATURE
                && feature.level <= PREVIOUS_LEVEL
                && feature.supported > PREVIOUS_LEVEL
        });
        if !reaches_level || stored(client).await? != Some(1) {
            return Ok(None);
        }

        let brokers = client.metadata(Topics::None).await?.brokers;
        let mut stated = Vec::new();
        for broker in brokers.iter() {
            let text = settings::stated_in_file(client, broker.id, MinIsr::KEY).await?;
            let value = text.and_then(|text| text.trim().parse::<usize>().ok());
            stated.extend(value.map(|value| (value, broker.id)));
        }

        let nodes = versions.nodes.iter().map(|node| node.id);
        let unknown = nodes.filter(|id| brokers.iter().all(|broker| broker.id != *id));
        let change = match stated.into_iter().max() {
            Some((1, node)) => Change::Stays(node),
            Some((value, _)) => Change::Replaced(value),
            None => Change::Removed,
        };
        Ok(Some(Self { change, unknown_nodes: unknown.collect() }))
    }

    /// The topics with a partition that accepts `acks=all` now, and would then have too few replicas in sync.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn blocked_topics(
        &self,
        client: &Client,
        unchecked: &mut Unchecked,
    ) -> Result<Vec<String>> {
        let setting = match self.change {
            Change::Stays(_) => return Ok(Vec::new()),
            Change::Replaced(value) => MinIsr::Set(value),
            Change::Removed => MinIsr::Unset,
        };
        let has_too_few = |partition: &Partition| {
            partition.leader.is_some()
                && partition.in_sync.len() < setting.of(partition.replicas.len())
        };
        let metadata = client.metadata(Topics::All).await?;
        let suspects =
            metadata.topics.iter().filter(|topic| topic.partitions.iter().any(has_too_few));
        let names: Vec<&str> = suspects.map(|topic| &*topic.name).collect();

        let keys = [MinIsr::KEY];
        let described =
            settings::of_topics(client, &names, Some(&keys), MinIsr::KEY, unchecked).await?;
        let has_own_value =
            |name: &str| described.get(name).is_some_and(|all| all.iter().any(Setting::is_own));
        Ok(names.into_iter().filter(|name| !has_own_value(name)).map(str::to_owned).collect())
    }
}

/// The value that the cluster has stored.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn stored(client: &Client) -> Result<Option<usize>> {
    let stored = settings::describe_one(client, &Target::Cluster).await?;
    Ok(settings::value(&stored, MinIsr::KEY).and_then(|value| value.trim().parse().ok()))
}
