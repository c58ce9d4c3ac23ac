//! The effect of a stop on the partitions, derived from the metadata of Kafka.
//!
//! **Invariant:** only a replica that is in sync now counts as a leader.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Metadata, Partition, Topics};

use super::{Obstacle, ObstacleKind, partitions::Outages};
use crate::{Result, lookup::Unchecked, settings, sizes, units::plural};

const MIN_ISR: &str = "min.insync.replicas";

/// The topics as the user sees them.
struct View {
    metadata: Metadata,
    /// `min.insync.replicas` of the topics of the node.
    configured: BTreeMap<String, usize>,
    /// The topics of the node whose partitions or settings are missing.
    unchecked: BTreeSet<String>,
}

pub(super) async fn check(
    client: &Client,
    node: i32,
    is_down: bool,
    impaired: &BTreeSet<i32>,
) -> Result<Vec<Obstacle>> {
    let mut view = View::read(client, node, is_down).await?;
    if !view.unchecked.is_empty() {
        // A topic is also missing if it was created or deleted between the requests.
        let earlier = view.unchecked;
        view = View::read(client, node, is_down).await?;
        view.unchecked.retain(|topic| earlier.contains(topic));
    }

    let mut obstacles = view.outages(node, impaired);
    if !view.unchecked.is_empty() {
        let text = format!(
            "{} of node {node} could not be checked.",
            plural(view.unchecked.len(), "topic")
        );
        let remedy = "The check needs Describe and DescribeConfigs on all topics.".to_owned();
        obstacles.push(Obstacle {
            topics: view.unchecked,
            ..Obstacle::new(ObstacleKind::NotPermitted, text, remedy)
        });
    }
    Ok(obstacles)
}

impl View {
    async fn read(client: &Client, node: i32, is_down: bool) -> Result<Self> {
        let metadata = client.metadata(Topics::All).await?;
        let is_on_node = |partition: &Partition| partition.replicas.contains(&node);
        let topics = metadata.topics.iter().filter(|topic| topic.partitions.iter().any(is_on_node));
        let mut names: BTreeSet<_> = topics.map(|topic| topic.name.to_string()).collect();

        let listed: Vec<&str> = names.iter().map(String::as_str).collect();
        // The topics that are missing here become an obstacle.
        let ignored = &mut Unchecked::default();
        let described =
            settings::of_topics(client, &listed, Some(&[MIN_ISR]), MIN_ISR, ignored).await?;
        let configured: BTreeMap<String, usize> = described
            .into_iter()
            .filter_map(|(name, all)| Some((name, settings::value(&all, MIN_ISR)?.parse().ok()?)))
            .collect();

        // Metadata silently omits the topics that the user may not describe. The log directories show all.
        // A node that is down cannot be asked, and serves none of them.
        if !is_down && metadata.broker(node).is_some() {
            let replicas = sizes::of_broker(client, node).await?.replicas;
            let hidden = replicas.iter().filter(|(name, _)| metadata.topic(&name.topic).is_none());
            names.extend(hidden.map(|(name, _)| name.topic.to_string()));
        }
        names.retain(|name| !configured.contains_key(name));
        Ok(Self { metadata, configured, unchecked: names })
    }

    fn outages(&self, node: i32, impaired: &BTreeSet<i32>) -> Vec<Obstacle> {
        let works = |id: &i32| self.metadata.broker(*id).is_some() && !impaired.contains(id);
        let mut outages = Outages::default();
        for topic in &self.metadata.topics {
            // Without the setting, a partition still needs a leader.
            let configured = self.configured.get(&*topic.name).copied().unwrap_or(1);
            for partition in topic.partitions.iter().filter(|one| one.replicas.contains(&node)) {
                let others = partition.replicas.iter().copied().filter(|id| *id != node);
                let (successors, awaited): (Vec<_>, Vec<_>) =
                    others.partition(|id| works(id) && partition.in_sync.contains(id));

                let is_offline = successors.is_empty();
                if is_offline || successors.len() < configured.min(partition.replicas.len()) {
                    outages.add(&topic.name, 1, is_offline, &awaited);
                }
            }
        }
        outages.into_obstacles()
    }
}
