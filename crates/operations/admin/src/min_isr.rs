//! The number of in-sync replicas that a cluster needs for `acks=all`, which can depend on a reassignment and on
//! slow disks. A node reports it. For Kafka and for releases before 0.14.0, it is derived from the reassignments.

use std::collections::HashMap;

use chronik_client::{Client, Partition, PartitionName};
use chronik_protocol::messages::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsTopicRequest,
};

use crate::{Result, lookup::Lookup, reassignments, rights::Right, versions};

/// The level of Chronik's feature from which replicas that are being added do not raise the minimum.
const MAINTENANCE_LEVEL: i16 = 12;

/// The replicas whose number limits `min.insync.replicas`, for each partition in which not all replicas count. Only
/// for clusters that do not report their minimum.
#[derive(Debug, Default)]
pub(crate) struct MinIsrLimits(pub(crate) HashMap<PartitionName, Vec<i32>>);

impl MinIsrLimits {
    pub(crate) async fn read(client: &Client) -> Result<Self> {
        if counts_adding_replicas(client).await? {
            return Ok(Self::default());
        }

        let moves = reassignments::ongoing(client).await?.into_values();
        Ok(Self(moves.map(|moving| (moving.name, moving.from)).collect()))
    }

    async fn look_up(client: &Client) -> Lookup<Self> {
        match counts_adding_replicas(client).await {
            Ok(true) => Lookup::Known(Self::default()),
            _ => Right::DESCRIBE_CLUSTER.look_up(client, Self::read(client)).await,
        }
    }

    /// The replicas of a partition that count.
    pub(crate) fn counted<'p>(&'p self, topic: &str, partition: &'p Partition) -> &'p [i32] {
        self.0.get(&PartitionName::new(topic, partition.index)).unwrap_or(&partition.replicas)
    }

    /// The number of in-sync replicas that `acks=all` needs, if `min.insync.replicas` is `configured`.
    pub(crate) fn minimum(&self, configured: usize, topic: &str, partition: &Partition) -> usize {
        configured.min(self.counted(topic, partition).len())
    }
}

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

/// Whether replicas that are being added raise the minimum, as in Kafka.
pub(crate) async fn counts_adding_replicas(client: &Client) -> Result<bool> {
    let levels = versions::chronik_levels(&client.any().await?).await?;
    Ok(levels.is_none_or(|(level, _)| level < MAINTENANCE_LEVEL))
}

/// The partitions of a topic that have a leader, and fewer in-sync replicas than `acks=all` needs.
#[derive(Debug, Default)]
pub struct BelowMinIsr {
    /// The highest number of in-sync replicas that one of them needs.
    pub minimum: usize,
    /// The indexes of the partitions.
    pub partitions: Vec<i32>,
    /// Whether the reassignments could not be read, so that these partitions may accept records after all.
    pub is_uncertain: bool,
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
        let below = |limits: &MinIsrLimits| {
            Self::new(partitions, |partition| limits.minimum(configured, topic, partition))
        };
        let suspects = below(&MinIsrLimits::default());
        if suspects.partitions.is_empty() {
            return suspects;
        }

        match MinIsrLimits::look_up(client).await {
            Lookup::Known(limits) => below(&limits),
            Lookup::NotPermitted(_) | Lookup::Unavailable(_) => {
                Self { is_uncertain: true, ..suspects }
            }
        }
    }

    pub(crate) fn new(partitions: &[Partition], minimum: impl Fn(&Partition) -> usize) -> Self {
        let is_below = |one: &&Partition| one.leader.is_some() && one.in_sync.len() < minimum(one);
        let below = partitions.iter().filter(is_below);
        Self {
            minimum: below.clone().map(&minimum).max().unwrap_or(0),
            partitions: below.map(|partition| partition.index).collect(),
            is_uncertain: false,
        }
    }
}
