//! The check before a planned stop: whether the metadata quorum and all partitions of a node continue without it.
//!
//! A node computes the effect on the partitions with the code of the controller. Kafka cannot, so
//! `estimate` derives the effect from the metadata.
//!
//! **Invariant:** what could not be checked is an obstacle.

mod estimate;
mod partitions;
mod voters;

use std::collections::BTreeSet;

use chronik_client::Client;
use serde::Serialize;

use crate::{
    Result,
    problems::{self, NO_QUORUM, NODE_DOWN, Problem},
};

/// The kinds of problems whose nodes cannot take over, although the metadata can still show them as in sync.
const IMPAIRING: [&str; 7] = [
    NODE_DOWN,
    "node_inactive",
    "network_partition",
    "disk_stalled",
    "disk_full",
    "slow_node_behind",
    "voter_abstains",
];

/// The result of the check.
#[derive(Debug)]
pub struct StopCheck {
    /// What the stop would interrupt. Empty if the node can stop.
    pub obstacles: Vec<Obstacle>,
    /// The problems that keep other nodes from taking over.
    pub causes: Vec<Problem>,
}

/// A reason why a node cannot stop without an outage.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Obstacle {
    /// The kind.
    pub kind: ObstacleKind,
    /// A sentence that says what would happen.
    pub text: String,
    /// What to do.
    pub remedy: String,
    /// The nodes that would have to take over, but cannot.
    pub nodes: BTreeSet<i32>,
    /// The affected topics.
    pub topics: BTreeSet<String>,
    /// Whether there are too few replicas or voters even when all nodes are in sync, so that waiting does not help.
    pub unavoidable: bool,
}

/// The kind of an [`Obstacle`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ObstacleKind {
    /// The metadata quorum would have no majority.
    NoQuorum,
    /// Partitions would have no leader.
    PartitionsOffline,
    /// Partitions would reject `acks=all`.
    BelowMinIsr,
    /// The node would not work after its start.
    CannotReturn,
    /// The user may not describe some topics of the node.
    NotPermitted,
}

impl Obstacle {
    fn new(kind: ObstacleKind, text: String, remedy: String) -> Self {
        Self {
            kind,
            text,
            remedy,
            nodes: BTreeSet::new(),
            topics: BTreeSet::new(),
            unavoidable: false,
        }
    }
}

/// Checks whether `node` can stop now. The caller has made sure that the cluster has this node.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn check(client: &Client, node: i32) -> Result<StopCheck> {
    let mut causes = problems::of_cluster(client).await?.unwrap_or_default();
    let has_quorum = causes.iter().all(|problem| problem.kind != NO_QUORUM);
    let missing_voters = causes.iter().find(|problem| problem.kind == "voters_missing").cloned();
    let rejected_stores = causes.iter().filter(|problem| problem.kind == "certificate_rejected");
    let own_rejections = rejected_stores.filter(|problem| problem.nodes().any(|id| id == node));
    let mut obstacles = Vec::from_iter(own_rejections.map(|problem| {
        Obstacle::new(ObstacleKind::CannotReturn, problem.text.clone(), problem.remedy.clone())
    }));
    causes.retain(|problem| IMPAIRING.contains(&problem.kind.as_str()));
    if !has_quorum {
        // The metadata is then outdated, and no partition can get another leader.
        return Ok(StopCheck { obstacles: vec![voters::without_leader()], causes });
    }

    let impaired: BTreeSet<i32> = causes.iter().flat_map(Problem::nodes).collect();
    let is_down = problems::down_nodes(&causes).contains(&node);
    if let Some(mut obstacle) = voters::check(client, node, &impaired).await? {
        if let Some(problem) = missing_voters.filter(|_| obstacle.unavoidable) {
            obstacle.unavoidable = false;
            obstacle.remedy = "Add the missing voter first.".to_owned();
            obstacle.nodes.extend(problem.nodes());
            causes.push(problem);
        }
        obstacles.push(obstacle);
    }
    obstacles.extend(match partitions::check(client, node, &impaired).await? {
        Some(found) => found,
        None => estimate::check(client, node, is_down, &impaired).await?,
    });

    let awaited: BTreeSet<i32> =
        obstacles.iter().flat_map(|obstacle| &obstacle.nodes).copied().collect();
    causes.retain(|problem| problem.nodes().any(|node| awaited.contains(&node)));
    Ok(StopCheck { obstacles, causes })
}

/// The remedy for nodes that would have to take over.
fn wait_for(nodes: &BTreeSet<i32>) -> String {
    let ids: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    match ids.as_slice() {
        [one] => format!("Wait until node {one} works and has caught up."),
        _ => format!("Wait until nodes {} work and have caught up.", ids.join(", ")),
    }
}
