//! Whether the partitions of a node keep a leader, and enough replicas for `acks=all`, without that node.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Metadata, Partition, Topics};

use super::{Obstacle, ObstacleKind, wait_for};
use crate::{Result, lookup::Unchecked, min_isr::MinIsrLimits, settings, sizes, units::plural};

const MIN_ISR: &str = "min.insync.replicas";
/// The in-sync replicas that `acks=all` needs while another one is excluded for its slow disk.
const COPIES_MIN: usize = 2;

/// The partitions with the same [`Outage`].
#[derive(Default)]
struct Affected {
    count: usize,
    topics: BTreeSet<String>,
    awaited: BTreeSet<i32>,
}

/// What the stop does to a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Outage {
    unavoidable: bool,
    kind: ObstacleKind,
}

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
        let mut outages: BTreeMap<Outage, Affected> = BTreeMap::new();
        for topic in &self.metadata.topics {
            // Without the setting, a partition still needs a leader.
            let configured = self.configured.get(&*topic.name).copied().unwrap_or(1);
            for partition in topic.partitions.iter().filter(|one| one.replicas.contains(&node)) {
                let others = partition.replicas.iter().copied().filter(|id| *id != node);

                // A replica that is excluded for its slow disk returns before the stop, and must not be missing then.
                // One in a failed directory of the same node does not return.
                let can_be_excluded = |id: &i32| {
                    slow.contains(id)
                        && partition.replicas.len() > COPIES_MIN
                        && !partition.offline.contains(id)
                };
                let copies_min =
                    if others.clone().any(|id| can_be_excluded(&id)) { COPIES_MIN } else { 1 };
                let minimum = limits.minimum(configured.max(copies_min), &topic.name, partition);
                let takes_over =
                    |id: &i32| (partition.in_sync.contains(id) || can_be_excluded(id)) && works(id);

                let (remaining, awaited): (Vec<_>, Vec<_>) = others.partition(takes_over);
                let kind = match remaining.len() {
                    0 => ObstacleKind::PartitionsOffline,
                    count if count < minimum => ObstacleKind::BelowMinIsr,
                    _ => continue,
                };

                let affected =
                    outages.entry(Outage { unavoidable: awaited.is_empty(), kind }).or_default();
                affected.count += 1;
                affected.topics.insert(topic.name.to_string());
                affected.awaited.extend(awaited);
            }
        }
        outages.into_iter().map(|(outage, affected)| obstacle(outage, affected)).collect()
    }
}

fn obstacle(outage: Outage, affected: Affected) -> Obstacle {
    let Outage { unavoidable, kind } = outage;
    let effect = match kind {
        ObstacleKind::PartitionsOffline => "no leader",
        _ => "too few in-sync replicas for writes with acks=all",
    };
    let text = format!("{} would have {effect}.", plural(affected.count, "partition"));
    let remedy = match unavoidable {
        true => "Give these topics more replicas than min.insync.replicas, with `chronik topic alter TOPIC -r N`.".to_owned(),
        false => wait_for(&affected.awaited),
    };
    Obstacle { kind, text, remedy, nodes: affected.awaited, topics: affected.topics, unavoidable }
}

#[cfg(test)]
mod tests {
    use chronik_client::{Broker, Topic};
    use chronik_types::{ErrorCode, HostPort, Uuid};

    use super::*;

    /// The obstacles to the stop of node 3 while node 2 is excluded for its slow disk.
    fn obstacles(offline: &[i32]) -> Vec<ObstacleKind> {
        let partition = Partition {
            index: 0,
            leader: Some(1),
            replicas: vec![1, 2, 3],
            in_sync: vec![1, 3],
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
        let found =
            view.outages(3, &BTreeSet::new(), &BTreeSet::from([2]), &MinIsrLimits::default());
        found.iter().map(|obstacle| obstacle.kind).collect()
    }

    #[test]
    fn a_slow_node_takes_over_only_with_replicas_that_are_online() {
        assert_eq!(obstacles(&[]), []);
        assert_eq!(obstacles(&[2]), [ObstacleKind::BelowMinIsr]);
    }
}
