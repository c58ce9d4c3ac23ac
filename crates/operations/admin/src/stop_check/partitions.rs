//! Whether the partitions of a node keep a leader, and enough replicas for `acks=all`, without that node.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Error, Rejection};
use chronik_protocol::messages::DescribeClusterRequest;

use super::{Obstacle, ObstacleKind, wait_for};
use crate::{Result, units::plural};

/// The partitions that a stop interrupts.
#[derive(Default)]
pub(super) struct Outages(BTreeMap<Outage, Affected>);

/// What the stop does to a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Outage {
    unavoidable: bool,
    kind: ObstacleKind,
}

/// The partitions with the same [`Outage`].
#[derive(Default)]
struct Affected {
    count: usize,
    topics: BTreeSet<String>,
    awaited: BTreeSet<i32>,
}

/// Asks a node. `None` if it does not know the question.
pub(super) async fn check(
    client: &Client,
    node: i32,
    impaired: &BTreeSet<i32>,
) -> Result<Option<Vec<Obstacle>>> {
    let request = DescribeClusterRequest {
        stopping_node: node,
        impaired_nodes: impaired.iter().copied().collect(),
        ..Default::default()
    };
    let reply = match client.call(&request).await {
        Err(Error::Unsupported { .. }) => return Ok(None),
        reply => reply?,
    };
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("effect of the stop"))?;

    let mut outages = Outages::default();
    for outage in &response.stop_outages {
        let count = usize::try_from(outage.partitions).unwrap_or(0);
        outages.add(&outage.topic, count, outage.is_offline, &outage.awaited_nodes);
    }
    Ok(response.has_stop_outages.then(|| outages.into_obstacles()))
}

impl Outages {
    /// Adds partitions that would have no leader, or else too few in-sync replicas. Their replicas on the `awaited`
    /// nodes cannot take over.
    pub(super) fn add(&mut self, topic: &str, count: usize, is_offline: bool, awaited: &[i32]) {
        let kind =
            if is_offline { ObstacleKind::PartitionsOffline } else { ObstacleKind::BelowMinIsr };
        let affected = self.0.entry(Outage { unavoidable: awaited.is_empty(), kind }).or_default();
        affected.count += count;
        affected.topics.insert(topic.to_owned());
        affected.awaited.extend(awaited);
    }

    pub(super) fn into_obstacles(self) -> Vec<Obstacle> {
        self.0.into_iter().map(|(outage, affected)| obstacle(outage, affected)).collect()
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
