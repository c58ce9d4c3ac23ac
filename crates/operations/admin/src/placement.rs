//! The places of all replicas, and plans that change them: drain, rebalance, and another number of replicas.

use std::collections::{BTreeMap, HashMap, HashSet};

use chronik_client::{Client, Metadata, PartitionName, Topics};
use chronik_planner::{Broker, Goal, Partition, State};
use chronik_security::acl::Operation;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Result,
    lookup::Unchecked,
    reassignments::{self, Reassignment},
    rights::{self, Right},
    sizes,
    units::{bytes, plural},
};

/// The default of `journal.free.bytes.floor`, or an eighth of a smaller disk, is not available for replicas.
const FREE_BYTES_MIN: i64 = 256 << 20;

/// The replicas of a cluster.
pub struct Placement {
    /// The active brokers, and all topics.
    pub metadata: Metadata,
    /// The replicas of every partition, now and after the move in progress.
    assignments: Vec<Reassignment>,
    /// The input of the planner for each of `assignments`.
    partitions: Vec<Partition>,
    /// The space of each broker that is available for replicas.
    free_bytes: HashMap<i32, i64>,
    /// The number of replicas on each broker whose topics the user may not describe.
    hidden_replicas: HashMap<i32, usize>,
    /// What the plans do not consider.
    pub unchecked: Unchecked,
}

/// The effect of a rebalance.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct RebalancePlan {
    /// The partitions whose replicas or preferred leader change.
    pub partitions: usize,
    /// The replicas that are copied.
    pub copies: usize,
    /// Their size.
    pub copied_bytes: i64,
    /// The partitions that get another leader.
    pub leader_changes: usize,
    /// The share of each node.
    pub nodes: Vec<NodeShare>,
    /// The reason why the rebalance cannot start.
    pub obstacle: Option<String>,
    /// What the plan does not consider.
    pub unchecked: Unchecked,
    /// The changes of the partitions.
    #[serde(skip)]
    pub moves: Vec<Reassignment>,
}

/// The share of a node before and after a rebalance.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
pub struct NodeShare {
    /// The ID.
    pub node: i32,
    /// The location.
    pub rack: Option<String>,
    /// The share now.
    pub before: Share,
    /// The share afterwards.
    pub after: Share,
}

/// The load of a node.
#[derive(Clone, Copy, Debug, Default, Serialize, ToSchema)]
pub struct Share {
    /// The number of replicas.
    pub replicas: usize,
    /// The number of partitions that it leads.
    pub leaders: usize,
    /// The size of the replicas.
    pub bytes: i64,
}

impl Placement {
    /// Reads the replicas with their sizes. A broker that does not report sizes prevents no plan.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn read(client: &Client) -> Result<Self> {
        // In this order, a move that ends meanwhile still has its destination.
        let ongoing = reassignments::ongoing(client).await?;
        let metadata = client.metadata(Topics::All).await?;

        let mut unchecked = Unchecked::default();
        let what = "the replicas of topics that this user may not describe";
        rights::sees_all_topics(client, what, &mut unchecked).await;
        let ids: Vec<i32> = metadata.brokers.iter().map(|broker| broker.id).collect();

        let mut sizes = HashMap::new();
        let mut free_bytes = HashMap::new();
        let mut unlisted = Vec::new();
        for (id, directories) in sizes::of_brokers(client, &ids, &mut unchecked).await {
            let floor = (directories.disk_total_bytes.unwrap_or(i64::MAX) / 8).min(FREE_BYTES_MIN);
            if let Some(free) = directories.disk_free_bytes {
                free_bytes.insert(id, free - floor);
            }
            for (name, bytes) in directories.replicas {
                if metadata.topic(&name.topic).is_none() {
                    unlisted.push((id, name.clone()));
                }
                let size: &mut i64 = sizes.entry(name).or_default();
                *size = bytes.max(*size);
            }
        }

        let mut placement = Self::new(metadata, ongoing, &sizes);
        placement.free_bytes = free_bytes;
        placement.hidden_replicas = count_hidden(client, &unlisted).await?;
        let blocked =
            reassignments::blocked_by_copies(client, &placement.assignments, &mut unchecked)
                .await?;
        for (assignment, partition) in placement.assignments.iter().zip(&mut placement.partitions) {
            partition.is_fixed |= blocked.contains(&assignment.name);
        }
        Ok(Self { unchecked, ..placement })
    }

    fn new(
        metadata: Metadata,
        mut ongoing: HashMap<PartitionName, Reassignment>,
        sizes: &HashMap<PartitionName, i64>,
    ) -> Self {
        let mut assignments = Vec::new();
        let mut partitions = Vec::new();
        for (number, topic) in metadata.topics.iter().enumerate() {
            for partition in &topic.partitions {
                let name = PartitionName::new(topic.name.clone(), partition.index);
                let bytes = sizes.get(&name).map_or(0, |size| size.unsigned_abs());
                let moving = ongoing.remove(&name);
                let is_fixed = moving.is_some() || partition.leader.is_none();
                let from = partition.replicas.clone();
                let to = partition.replicas.clone();
                let assignment = moving.unwrap_or(Reassignment { name, from, to });

                let replicas = assignment.to.clone();
                let mut out_of_sync = replicas.clone();
                out_of_sync.retain(|id| !partition.in_sync.contains(id));
                partitions.push(Partition {
                    topic: number,
                    replicas,
                    out_of_sync,
                    bytes,
                    is_fixed,
                    replica_count: None,
                });
                assignments.push(assignment);
            }
        }
        Self {
            metadata,
            assignments,
            partitions,
            free_bytes: HashMap::new(),
            hidden_replicas: HashMap::new(),
            unchecked: Unchecked::default(),
        }
    }

    /// The reason why this user cannot empty a node.
    #[must_use]
    pub fn obstacle_to_drain(&self, node: i32) -> Option<String> {
        let replicas = plural(*self.hidden_replicas.get(&node)?, "replica");
        Some(format!("node {node} has {replicas} of topics that this user may not describe"))
    }

    /// Whether a broker can receive replicas.
    #[must_use]
    pub fn has_space(&self, broker: i32) -> bool {
        self.free_bytes.get(&broker).is_none_or(|free| *free >= 0)
    }

    /// The assignments of all partitions after a plan.
    fn plan(
        &self,
        leaving: Option<i32>,
        partitions: &[Partition],
        goal: Goal,
    ) -> Vec<Reassignment> {
        let leaving = leaving.map(|id| Broker { id, rack: None, state: State::Leaving });
        let others = self
            .metadata
            .brokers
            .iter()
            .filter(|broker| leaving.as_ref().is_none_or(|leaving| leaving.id != broker.id));
        let active = others.map(|broker| Broker {
            id: broker.id,
            rack: broker.rack.clone(),
            state: if self.has_space(broker.id) { State::Active } else { State::Absent },
        });
        let brokers: Vec<_> = active.chain(leaving.clone()).collect();

        let mut assignments = self.assignments.clone();
        for planned in chronik_planner::plan(&brokers, partitions, goal) {
            if let Some(assignment) = assignments.get_mut(planned.partition) {
                assignment.to = planned.replicas;
            }
        }
        assignments
    }

    /// The moves after which `node` has no replicas. Those in progress keep their destination. A partition that has a
    /// replica on every other active broker gets no replacement.
    #[must_use]
    pub fn drain(&self, node: i32) -> Vec<Reassignment> {
        let planned = self.plan(Some(node), &self.partitions, Goal::Required).into_iter();
        let has_node = |now: &Reassignment| now.from.contains(&node) || now.to.contains(&node);
        planned
            .zip(&self.assignments)
            .filter(|(_, now)| has_node(now))
            .map(|(assignment, _)| assignment)
            .collect()
    }

    /// The moves after which the partitions of these topics have `count` replicas, including those in progress.
    #[must_use]
    pub fn resize(&self, topics: &[&str], count: usize) -> Vec<Reassignment> {
        let selected = HashSet::<&str>::from_iter(topics.iter().copied());
        let is_selected = |assignment: &Reassignment| selected.contains(&*assignment.name.topic);
        let mut partitions = self.partitions.clone();
        for (partition, assignment) in partitions.iter_mut().zip(&self.assignments) {
            partition.replica_count = is_selected(assignment).then_some(count);
        }
        let mut moves = self.plan(None, &partitions, Goal::Required);
        moves.retain(|assignment| is_selected(assignment) && assignment.from != assignment.to);
        moves
    }

    /// The plan that evens out the cluster. It leaves the partitions alone that are moving, have no leader, or would
    /// reject records during a move.
    #[must_use]
    pub fn rebalance(&self) -> RebalancePlan {
        let planned = self.plan(None, &self.partitions, Goal::Even);
        let mut nodes: BTreeMap<i32, NodeShare> = BTreeMap::new();
        for broker in &self.metadata.brokers {
            nodes.entry(broker.id).or_default().rack.clone_from(&broker.rack);
        }

        let mut moves = Vec::new();
        let mut copies = 0;
        let mut copied_bytes = 0_i64;
        let mut leader_changes = 0;
        let states = self.metadata.topics.iter().flat_map(|topic| &topic.partitions);
        for ((assignment, partition), state) in
            planned.into_iter().zip(&self.partitions).zip(states)
        {
            let bytes = i64::try_from(partition.bytes).unwrap_or(i64::MAX);
            let can_lead = |id: &i32| state.in_sync.contains(id) || !state.replicas.contains(id);
            let leader = assignment.to.first().copied().filter(can_lead).or(state.leader);
            for id in &assignment.from {
                nodes.entry(*id).or_default().before.add(state.leader == Some(*id), bytes);
            }
            for id in &assignment.to {
                nodes.entry(*id).or_default().after.add(leader == Some(*id), bytes);
            }

            leader_changes += usize::from(leader != state.leader);
            if assignment.to != partition.replicas {
                copies += assignment.copies().count();
                copied_bytes =
                    assignment.copies().fold(copied_bytes, |sum, _| sum.saturating_add(bytes));
                moves.push(assignment);
            }
        }

        let nodes: Vec<_> =
            nodes.into_iter().map(|(node, share)| NodeShare { node, ..share }).collect();
        let obstacle = nodes.iter().find_map(|share| self.obstacle(share));
        RebalancePlan {
            partitions: moves.len(),
            copies,
            copied_bytes,
            leader_changes,
            nodes,
            obstacle,
            unchecked: self.unchecked.clone(),
            moves,
        }
    }

    fn obstacle(&self, share: &NodeShare) -> Option<String> {
        let node = share.node;
        if self.metadata.broker(node).is_none() {
            return Some(format!(
                "node {node} has replicas but is not active; start it, or move them with \
                 `chronik cluster drain {node}`"
            ));
        }
        if !self.has_space(node) {
            return Some(format!(
                "the disk of node {node} is full; free some space, or use \
                 `chronik cluster drain {node}`"
            ));
        }

        let growth = share.after.bytes - share.before.bytes;
        let free = *self.free_bytes.get(&node)?;
        (growth > free).then(|| {
            format!(
                "node {node} would receive {}, but has only {} free",
                bytes(growth),
                bytes(free)
            )
        })
    }
}

/// The number of replicas on each broker that the metadata omits for lack of a right. The others are only new.
async fn count_hidden(
    client: &Client,
    unlisted: &[(i32, PartitionName)],
) -> Result<HashMap<i32, usize>> {
    let mut needed = Vec::new();
    for (_, name) in unlisted {
        needed.push(Right::topic(Operation::Describe, &name.topic));
    }

    let mut counts = HashMap::new();
    for ((broker, _), answer) in unlisted.iter().zip(rights::ask(client, &needed).await?) {
        if answer == Some(false) {
            *counts.entry(*broker).or_default() += 1;
        }
    }
    Ok(counts)
}

impl Share {
    fn add(&mut self, is_leader: bool, bytes: i64) {
        self.replicas += 1;
        self.leaders += usize::from(is_leader);
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::{ErrorCode, HostPort, Uuid};

    use super::*;

    /// Brokers 1 to `brokers`, and partitions of 1 GB with their replicas now and after a move in progress.
    fn placement(brokers: i32, partitions: &[(&[i32], &[i32])]) -> Placement {
        let address = HostPort { host: String::new(), port: 0 };
        let broker = |id| chronik_client::Broker { id, address: address.clone(), rack: None };
        let mut states = Vec::new();
        let mut ongoing = HashMap::new();
        let mut sizes = HashMap::new();
        for (index, (from, to)) in (0..).zip(partitions) {
            let name = PartitionName::new("t", index);
            let from = from.to_vec();
            let to = to.to_vec();
            let leader = Some(from[0]);
            let replicas = from.clone();
            let in_sync = from.clone();
            states.push(chronik_client::Partition {
                index,
                leader,
                replicas,
                in_sync,
                offline: Vec::new(),
            });
            sizes.insert(name.clone(), 1_000_000_000);
            if from != to {
                ongoing.insert(name.clone(), Reassignment { name, from, to });
            }
        }
        let topic = chronik_client::Topic {
            name: "t".into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions: states,
        };
        let brokers = (1..=brokers).map(broker).collect();
        Placement::new(
            Metadata { brokers, topics: vec![topic], ..Default::default() },
            ongoing,
            &sizes,
        )
    }

    #[test]
    fn a_repeated_drain_adds_no_replicas() {
        let moves = placement(4, &[(&[1, 2], &[4, 2]), (&[2, 3], &[2, 3])]).drain(1);
        assert_eq!(moves.into_iter().map(|one| one.to).collect::<Vec<_>>(), [[4, 2]]);
    }

    #[test]
    fn a_rebalance_needs_all_brokers_and_enough_space() {
        let mut two = placement(2, &[(&[1][..], &[1][..]); 4]);
        let plan = two.rebalance();
        assert_eq!((plan.copies, plan.copied_bytes, plan.leader_changes), (2, 2_000_000_000, 2));
        assert_eq!((plan.nodes[1].after.leaders, plan.obstacle), (2, None));
        two.free_bytes.insert(2, 1_500_000_000);
        let expected = "node 2 would receive 2.0 GB, but has only 1.5 GB free";
        assert_eq!(two.rebalance().obstacle.unwrap(), expected);
        let dead = placement(2, &[(&[1, 3], &[1, 3])]).rebalance();
        assert!(dead.obstacle.unwrap().starts_with("node 3 has replicas but is not active"));
    }
}
