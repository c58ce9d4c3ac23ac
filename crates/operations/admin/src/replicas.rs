//! Replicas of partitions that are not in sync: what their nodes report, and how fast they catch up with the leaders.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chronik_client::{Client, Partition, Rejection};
use chronik_protocol::messages::{DescribableLogDirTopic, DescribeLogDirsRequest};
use futures_util::future::join_all;

use crate::{Result, lookup::Unchecked, rights::Right};

/// The replicas of a node that are not in sync.
#[derive(Clone, Debug, PartialEq)]
pub enum Replica {
    /// The node does not respond, for this reason.
    Unreachable(String),
    /// This log directory of the node has failed.
    Failed(String),
    /// The replicas are on working disks.
    Stored {
        /// The bytes that only the leaders have.
        missing: i64,
        /// The change of `missing` per second, if it was observed.
        growth: Option<f64>,
    },
}

/// The bytes of each partition on each node, or the reason why the node does not report them.
pub type Sizes = BTreeMap<i32, Result<BTreeMap<i32, i64>, Replica>>;

/// Asks the active nodes of these partitions for the sizes of their replicas.
pub async fn read_sizes(
    client: &Client,
    topic: &str,
    partitions: &[Partition],
    is_active: impl Fn(i32) -> bool,
    unchecked: &mut Unchecked,
) -> Sizes {
    // A refusal would look like a node that does not respond.
    if !Right::DESCRIBE_CLUSTER
        .or_note(client, "the nodes and disks of the replicas", unchecked)
        .await
    {
        return Sizes::new();
    }

    let nodes: BTreeSet<i32> = partitions.iter().flat_map(|one| one.replicas.clone()).collect();
    let sizes = nodes.into_iter().filter(|node| is_active(*node)).map(async |node| {
        let size = read_size(client, topic, partitions, node).await;
        (node, size.unwrap_or_else(|error| Err(Replica::Unreachable(error.to_string()))))
    });
    join_all(sizes).await.into_iter().collect()
}

async fn read_size(
    client: &Client,
    topic: &str,
    partitions: &[Partition],
    node: i32,
) -> Result<Result<BTreeMap<i32, i64>, Replica>> {
    let replicated = partitions.iter().filter(|partition| partition.replicas.contains(&node));
    let partitions: Vec<i32> = replicated.map(|partition| partition.index).collect();
    let count = partitions.len();
    let topic = DescribableLogDirTopic { topic: topic.into(), partitions };
    let request = DescribeLogDirsRequest { topics: Some(vec![topic]), ..Default::default() };
    let reply = client.broker(node).await?.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejection.about(format!("log directories of broker {node}")))?;
    let topics = response.results.iter().flat_map(|directory| &directory.topics);
    let replicas = topics.flat_map(|topic| &topic.partitions);
    let replicas = replicas.filter(|replica| !replica.is_future_key);
    let sizes: BTreeMap<i32, i64> =
        replicas.map(|replica| (replica.partition_index, replica.partition_size)).collect();
    let failed = response.results.iter().find(|directory| directory.error_code != 0);
    Ok(match failed.filter(|_| sizes.len() < count) {
        Some(directory) => Err(Replica::Failed(directory.log_dir.to_string())),
        None => Ok(sizes),
    })
}

/// Compares the replicas that are not in sync with those of the leaders, for each node. `earlier` contains older sizes,
/// and their age.
#[must_use]
pub fn compare(
    partitions: &[Partition],
    now: &Sizes,
    earlier: Option<(&Sizes, Duration)>,
) -> BTreeMap<i32, Replica> {
    let missing = |sizes: &Sizes, node: i32| {
        let size = |node: i32, index| match sizes.get(&node) {
            Some(Ok(sizes)) => Some(sizes.get(&index).copied().unwrap_or(0)),
            _ => None,
        };
        let lacks = |partition: &&Partition| {
            partition.replicas.contains(&node) && !partition.in_sync.contains(&node)
        };
        let missing = partitions.iter().filter(lacks).map(|partition| {
            Some((size(partition.leader?, partition.index)? - size(node, partition.index)?).max(0))
        });
        missing.sum::<Option<i64>>()
    };
    let replica = |(node, size): (&i32, &Result<_, Replica>)| {
        let replica = match size {
            Err(reason) => reason.clone(),
            Ok(_) => {
                let missing_now = missing(now, *node)?;
                let growth = earlier.and_then(|(sizes, age)| {
                    Some((missing_now - missing(sizes, *node)?) as f64 / age.as_secs_f64())
                });
                Replica::Stored { missing: missing_now, growth }
            }
        };
        Some((*node, replica))
    };
    now.iter().filter_map(replica).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_compared_with_those_of_the_leaders() {
        let partition = |index, leader, in_sync: &[i32]| Partition {
            index,
            leader,
            replicas: vec![1, 2, 3],
            in_sync: in_sync.to_vec(),
            offline: Vec::new(),
        };
        let partitions = [partition(0, Some(1), &[1]), partition(1, Some(2), &[1, 2])];
        let sizes = |leader, follower| {
            let failed = Err(Replica::Failed("/data".to_owned()));
            let (one, two) = ([(0, leader), (1, 50)], [(0, follower), (1, 70)]);
            Sizes::from([(1, Ok(one.into())), (2, Ok(two.into())), (3, failed)])
        };
        let earlier = sizes(900, 100);
        let earlier = Some((&earlier, Duration::from_secs(4)));
        let found = compare(&partitions, &sizes(1000, 600), earlier);
        assert_eq!(found[&2], Replica::Stored { missing: 400, growth: Some(-100.0) });
        assert_eq!(found[&3], Replica::Failed("/data".to_owned()));
        let offline = [partition(0, None, &[1])];
        assert!(!compare(&offline, &sizes(1000, 600), None).contains_key(&2));
    }
}
