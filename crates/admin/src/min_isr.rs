//! The number of in-sync replicas that a cluster needs for `acks=all`, which can depend on a reassignment.

use std::collections::HashMap;

use chronik_client::{Client, Partition, PartitionName};

use crate::{Result, lookup::Lookup, reassignments, rights::Right, versions};

/// The level of Chronik's feature from which replicas that are being added do not raise the minimum.
const MAINTENANCE_LEVEL: i16 = 12;

/// The number of replicas that limits `min.insync.replicas`, for each partition in which not all replicas count.
#[derive(Debug, Default)]
pub struct MinIsrLimits(HashMap<PartitionName, usize>);

impl MinIsrLimits {
    /// Requests the limits.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn read(client: &Client) -> Result<Self> {
        if counts_adding_replicas(client).await? {
            return Ok(Self::default());
        }

        let moves = reassignments::ongoing(client).await?.into_values();
        Ok(Self(moves.map(|moving| (moving.name, moving.from.len())).collect()))
    }

    async fn look_up(client: &Client) -> Lookup<Self> {
        match counts_adding_replicas(client).await {
            Ok(true) => Lookup::Known(Self::default()),
            _ => Right::DESCRIBE_CLUSTER.look_up(client, Self::read(client)).await,
        }
    }

    /// The number of in-sync replicas that `acks=all` needs, if `min.insync.replicas` is `configured`.
    #[must_use]
    pub fn minimum(&self, configured: usize, topic: &str, partition: &Partition) -> usize {
        let limit = self.0.get(&PartitionName::new(topic, partition.index));
        configured.min(limit.copied().unwrap_or(partition.replicas.len()))
    }
}

/// Whether replicas that are being added raise the minimum, as in Kafka.
pub(crate) async fn counts_adding_replicas(client: &Client) -> Result<bool> {
    let levels = versions::chronik_levels(&client.any().await?).await?;
    Ok(levels.is_none_or(|(level, _)| level < MAINTENANCE_LEVEL))
}

/// The partitions of a topic that have a leader, and fewer in-sync replicas than `acks=all` needs.
#[derive(Debug, Default)]
pub struct BelowMinIsr {
    /// `min.insync.replicas`.
    pub configured: usize,
    /// The indexes of the partitions.
    pub partitions: Vec<i32>,
    /// Whether the reassignments could not be read, so that these partitions may accept records after all.
    pub is_uncertain: bool,
}

impl BelowMinIsr {
    /// Finds them among `partitions`. Without `min.insync.replicas`, there are none.
    pub async fn read(
        client: &Client,
        topic: &str,
        partitions: &[Partition],
        configured: Option<usize>,
    ) -> Self {
        let Some(configured) = configured else { return Self::default() };
        let suspects = Self::new(topic, partitions, configured, &MinIsrLimits::default());
        if suspects.partitions.is_empty() {
            return suspects;
        }

        match MinIsrLimits::look_up(client).await {
            Lookup::Known(limits) => Self::new(topic, partitions, configured, &limits),
            Lookup::NotPermitted(_) | Lookup::Unavailable(_) => {
                Self { is_uncertain: true, ..suspects }
            }
        }
    }

    pub(crate) fn new(
        topic: &str,
        partitions: &[Partition],
        configured: usize,
        limits: &MinIsrLimits,
    ) -> Self {
        let below = partitions.iter().filter(|partition| {
            partition.leader.is_some()
                && partition.in_sync.len() < limits.minimum(configured, topic, partition)
        });
        let partitions = below.map(|partition| partition.index).collect();
        Self { configured, partitions, is_uncertain: false }
    }
}
