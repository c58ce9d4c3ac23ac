//! Reassignments of replicas, and the plan that drains a node.

use std::collections::{BTreeMap, HashMap};

use chronik_client::{Broker, Client, Metadata, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest, ReassignablePartition,
    ReassignableTopic,
};

use crate::Result;

/// The partitions of one request. Clusters limit the size of a metadata change.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// The present and the future replicas of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The partition.
    pub name: PartitionName,
    /// The present replicas.
    pub from: Vec<i32>,
    /// The future replicas.
    pub to: Vec<i32>,
}

impl Reassignment {
    /// Whether the partition will have fewer replicas.
    #[must_use]
    pub fn is_reduction(&self) -> bool {
        self.to.len() < self.from.len()
    }
}

/// The result for each partition.
pub type Results = Vec<(PartitionName, Result<(), Rejection>)>;

/// Starts reassignments.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn start(client: &Client, moves: &[Reassignment]) -> Result<Results> {
    alter(client, moves.iter().map(|one| (&one.name, Some(&one.to))).collect()).await
}

/// Cancels reassignments.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn cancel(client: &Client, partitions: &[PartitionName]) -> Result<Results> {
    alter(client, partitions.iter().map(|name| (name, None)).collect()).await
}

async fn alter(
    client: &Client,
    targets: Vec<(&PartitionName, Option<&Vec<i32>>)>,
) -> Result<Results> {
    let mut results = Vec::new();
    for targets in targets.chunks(PARTITIONS_PER_REQUEST) {
        let mut topics: Vec<ReassignableTopic<'_>> = Vec::new();
        for (name, replicas) in targets {
            let partition = ReassignablePartition {
                partition_index: name.partition,
                replicas: replicas.cloned(),
            };
            match topics.last_mut().filter(|topic| *topic.name == *name.topic) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(ReassignableTopic {
                    name: (&*name.topic).into(),
                    partitions: vec![partition],
                }),
            }
        }
        let timeout_ms = client.timeout_ms();
        let request =
            AlterPartitionReassignmentsRequest { timeout_ms, topics, ..Default::default() };
        let reply = client.call_controller(&request).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, response.error_message.as_deref())
            .map_err(|rejection| rejection.about("move"))?;
        for topic in &response.responses {
            results.extend(topic.partitions.iter().map(|one| {
                let name = PartitionName::new(&*topic.name, one.partition_index);
                (name, Rejection::check(one.error_code, one.error_message.as_deref()))
            }));
        }
    }
    Ok(results)
}

/// The reassignments in progress.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn ongoing(client: &Client) -> Result<HashMap<PartitionName, Reassignment>> {
    let request =
        ListPartitionReassignmentsRequest { timeout_ms: client.timeout_ms(), topics: None };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("progress of the move"))?;
    let mut ongoing = HashMap::new();
    for topic in &response.topics {
        for one in &topic.partitions {
            let without = |others: &[i32]| {
                one.replicas.iter().copied().filter(|id| !others.contains(id)).collect()
            };
            let name = PartitionName::new(&*topic.name, one.partition_index);
            let (from, to) = (without(&one.adding_replicas), without(&one.removing_replicas));
            ongoing.insert(name.clone(), Reassignment { name, from, to });
        }
    }
    Ok(ongoing)
}

/// The reassignments after which `node` has no replicas. Those in progress keep their destination. A partition that has
/// a replica on every other active broker gets no replacement.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn plan_drain(client: &Client, node: i32) -> Result<Vec<Reassignment>> {
    // In this order, a reassignment that ends meanwhile still has its destination.
    let ongoing = ongoing(client).await?;
    let metadata = client.metadata(Topics::All).await?;
    Ok(drain(assignments(&metadata, ongoing), &metadata.brokers, node))
}

/// The replicas of all partitions, now and after the reassignments in progress.
fn assignments(
    metadata: &Metadata,
    mut ongoing: HashMap<PartitionName, Reassignment>,
) -> Vec<Reassignment> {
    let mut all = Vec::new();
    for topic in &metadata.topics {
        for partition in &topic.partitions {
            let name = PartitionName::new(topic.name.clone(), partition.index);
            let (from, to) = (partition.replicas.clone(), partition.replicas.clone());
            all.push(ongoing.remove(&name).unwrap_or(Reassignment { name, from, to }));
        }
    }
    all
}

/// Replaces `node` by the broker with the fewest replicas, if possible in a rack without a replica of the partition.
fn drain(mut partitions: Vec<Reassignment>, brokers: &[Broker], node: i32) -> Vec<Reassignment> {
    let mut replicas: BTreeMap<i32, usize> = BTreeMap::new();
    for broker in partitions.iter().flat_map(|partition| &partition.to) {
        *replicas.entry(*broker).or_default() += 1;
    }
    partitions.retain(|one| one.from.contains(&node) || one.to.contains(&node));
    for Reassignment { to, .. } in &mut partitions {
        let Some(position) = to.iter().position(|id| *id == node) else { continue };
        to.remove(position);
        let others = brokers.iter().filter(|broker| broker.id != node);
        let (used, unused): (Vec<_>, Vec<_>) = others.partition(|broker| to.contains(&broker.id));
        let replacement = unused.into_iter().min_by_key(|broker| {
            let in_rack = used.iter().filter(|other| other.rack == broker.rack).count();
            (in_rack, replicas.get(&broker.id).copied())
        });
        if let Some(broker) = replacement {
            to.insert(position, broker.id);
            *replicas.entry(broker.id).or_default() += 1;
        }
    }
    partitions
}

#[cfg(test)]
mod tests {
    use chronik_types::HostPort;

    use super::*;

    /// The future replicas after node 1 is drained. Each letter of `racks` is a broker.
    fn drained(racks: &str, partitions: &[(&[i32], &[i32])]) -> Vec<Vec<i32>> {
        let broker = |(id, rack): (i32, char)| Broker {
            id,
            address: HostPort { host: String::new(), port: 0 },
            rack: Some(rack.into()),
        };
        let brokers: Vec<_> = (1..).zip(racks.chars()).map(broker).collect();
        let partitions = partitions.iter().map(|(from, to)| Reassignment {
            name: PartitionName::new("t", 0),
            from: from.to_vec(),
            to: to.to_vec(),
        });
        drain(partitions.collect(), &brokers, 1).into_iter().map(|one| one.to).collect()
    }

    #[test]
    fn replicas_move_to_the_emptiest_broker() {
        let plan = drained("aaa", &[(&[2], &[2]), (&[1], &[1]), (&[1], &[1]), (&[1], &[1])]);
        assert_eq!(plan, [[3], [2], [3]]);
    }

    #[test]
    fn another_rack_has_precedence() {
        assert_eq!(drained("abba", &[(&[4], &[4]), (&[1, 2], &[1, 2])]), [[4, 2]]);
    }

    #[test]
    fn a_repeated_drain_adds_no_replicas() {
        assert_eq!(drained("aaaa", &[(&[1, 2], &[4, 2])]), [[4, 2]]);
    }

    #[test]
    fn a_partition_on_all_brokers_gets_no_replacement() {
        assert_eq!(drained("aaa", &[(&[2, 1, 3], &[2, 1, 3])]), [[2, 3]]);
    }
}
