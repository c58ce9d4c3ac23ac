//! The number of in-sync replicas that a cluster needs for `acks=all`, which can depend on a reassignment and on
//! slow disks. A node reports it. For Kafka, it is derived from the setting.

use std::collections::HashMap;

use chronik_client::{Client, Partition};
use chronik_protocol::messages::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsTopicRequest,
};

/// The number of in-sync replicas that each partition of a topic needs for `acks=all`. `None` if the node does not tell.
async fn reported_minimums(client: &Client, topic: &str) -> Option<HashMap<i32, usize>> {
    let mut minimums = HashMap::new();
    let mut next = Some(0);
    while let Some(partition_index) = next {
        let request = DescribeTopicPartitionsRequest {
            topics: vec![DescribeTopicPartitionsTopicRequest { name: topic.into() }],
            cursor: Some(Cursor { topic_name: topic.into(), partition_index }),
            include_required_in_sync: true,
            ..Default::default()
        };
        let reply = client.call(&request).await.ok()?;
        let response = reply.decode().ok()?;

        for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let minimum = usize::try_from(partition.required_in_sync).ok().filter(|it| *it > 0)?;
            minimums.insert(partition.partition_index, minimum);
        }
        let cursor = response.next_cursor.map(|cursor| cursor.partition_index);
        next = cursor.filter(|next| *next > partition_index);
    }
    (!minimums.is_empty()).then_some(minimums)
}

/// The partitions of a topic that have a leader, and fewer in-sync replicas than `acks=all` needs.
#[derive(Debug, Default)]
pub struct BelowMinIsr {
    /// The highest number of in-sync replicas that one of them needs.
    pub minimum: usize,
    /// The indexes of the partitions.
    pub partitions: Vec<i32>,
}

impl BelowMinIsr {
    /// Finds them among `partitions`. `configured` is `min.insync.replicas`, if the user may read it.
    pub async fn read(
        client: &Client,
        topic: &str,
        partitions: &[Partition],
        configured: Option<usize>,
    ) -> Self {
        if Self::new(partitions, |partition| partition.replicas.len()).partitions.is_empty() {
            return Self::default();
        }
        if let Some(minimums) = reported_minimums(client, topic).await {
            return Self::new(partitions, |one| minimums.get(&one.index).copied().unwrap_or(0));
        }

        let Some(configured) = configured else { return Self::default() };
        Self::new(partitions, |partition| configured.min(partition.replicas.len()))
    }

    pub(crate) fn new(partitions: &[Partition], minimum: impl Fn(&Partition) -> usize) -> Self {
        let is_below = |one: &&Partition| one.leader.is_some() && one.in_sync.len() < minimum(one);
        let below = partitions.iter().filter(is_below);
        Self {
            minimum: below.clone().map(&minimum).max().unwrap_or(0),
            partitions: below.map(|partition| partition.index).collect(),
        }
    }
}
