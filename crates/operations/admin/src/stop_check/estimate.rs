//! The effect of a stop on the partitions, derived from the metadata of Kafka or of a release before 0.14.0.
//!
//! **Invariant:** only a replica that is in sync now counts as a leader.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Metadata, Partition, Topics};

use super::{Obstacle, ObstacleKind, partitions::Outages};
use crate::{Result, lookup::Unchecked, min_isr::MinIsrLimits, settings, sizes, units::plural};

const MIN_ISR: &str = "min.insync.replicas";
/// The in-sync replicas that `acks=all` needs while another one is excluded for its slow disk.
const COPIES_MIN: usize = 2;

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
    slow: &BTreeSet<i32>,
) -> Result<Vec<Obstacle>> {
    let mut view = View::read(client, node, is_down).await?;
    if !view.unchecked.is_empty() {
        // A topic is also missing if it was created or deleted between the requests.
        let earlier = view.unchecked;
        view = View::read(client, node, is_down).await?;
        view.unchecked.retain(|topic| earlier.contains(topic));
    }
    // After the partitions: a move that ends meanwhile then raises the minimum, and cannot lower it.
    let limits = MinIsrLimits::read(client).await?;

    let mut obstacles = view.outages(node, impaired, slow, &limits);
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

    fn outages(
        &self,
        node: i32,
        impaired: &BTreeSet<i32>,
        slow: &BTreeSet<i32>,
        limits: &MinIsrLimits,
    ) -> Vec<Obstacle> {
        let works = |id: &i32| self.metadata.broker(*id).is_some() && !impaired.contains(id);
        let mut outages = Outages::default();
        for topic in &self.metadata.topics {
            // Without the setting, a partition still needs a leader.
            let configured = self.configured.get(&*topic.name).copied().unwrap_or(1);
            for partition in topic.partitions.iter().filter(|one| one.replicas.contains(&node)) {
                let others = partition.replicas.iter().copied().filter(|id| *id != node);

                // Neither a new replica nor one in a failed directory is excluded for a slow disk.
                let counted = limits.counted(&topic.name, partition);
                let can_be_excluded = |id: &i32| {
                    slow.contains(id)
                        && counted.contains(id)
                        && counted.len() > COPIES_MIN
                        && !partition.offline.contains(id)
                };
                let copies_min =
                    if others.clone().any(|id| can_be_excluded(&id)) { COPIES_MIN } else { 1 };
                let minimum = limits.minimum(configured.max(copies_min), &topic.name, partition);

                // An excluded replica returns before the stop. Below the minimum, it would have returned already.
                let is_in_sync = |id: &i32| partition.in_sync.contains(id);
                let returns = |id: &i32| can_be_excluded(id) && partition.in_sync.len() >= minimum;
                let (successors, awaited): (Vec<_>, Vec<_>) =
                    others.partition(|id| works(id) && (is_in_sync(id) || returns(id)));

                let is_offline = !successors.iter().any(is_in_sync);
                if is_offline || successors.len() < minimum {
                    outages.add(&topic.name, 1, is_offline, &awaited);
                }
            }
        }
        outages.into_obstacles()
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::{Broker, PartitionName, Topic};
    use chronik_types::{ErrorCode, HostPort, Uuid};

    use super::*;

    /// The obstacles to the stop of node 3 while node 2 has a slow disk. `before` are the replicas without new ones.
    fn obstacles(before: &[i32], in_sync: &[i32], offline: &[i32]) -> Vec<ObstacleKind> {
        let partition = Partition {
            index: 0,
            leader: Some(1),
            replicas: vec![1, 2, 3],
            in_sync: in_sync.to_vec(),
            offline: offline.to_vec(),
        };
        let topic = Topic {
            name: "t".into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions: vec![partition],
        };
        let broker = |id| Broker { id, address: HostPort::parse("a:1").unwrap(), rack: None };
        let metadata = Metadata {
            brokers: (1..=3).map(broker).collect(),
            topics: vec![topic],
            ..Metadata::default()
        };

        let configured = BTreeMap::from([("t".to_owned(), 2)]);
        let view = View { metadata, configured, unchecked: BTreeSet::new() };
        let limits = MinIsrLimits([(PartitionName::new("t", 0), before.to_vec())].into());
        let found = view.outages(3, &BTreeSet::new(), &BTreeSet::from([2]), &limits);
        found.iter().map(|obstacle| obstacle.kind).collect()
    }

    #[test]
    fn a_slow_node_takes_over_only_with_replicas_that_are_online() {
        assert_eq!(obstacles(&[1, 2, 3], &[1, 3], &[]), []);
        assert_eq!(obstacles(&[1, 2, 3], &[1, 3], &[2]), [ObstacleKind::BelowMinIsr]);
    }

    #[test]
    fn a_slow_node_does_not_take_over_from_the_only_complete_replica() {
        assert_eq!(obstacles(&[3], &[3], &[]), [ObstacleKind::PartitionsOffline]);
        assert_eq!(obstacles(&[1, 2, 3], &[3], &[]), [ObstacleKind::PartitionsOffline]);
        assert_eq!(obstacles(&[1, 3], &[1, 3], &[]), [ObstacleKind::BelowMinIsr]);
    }
}
