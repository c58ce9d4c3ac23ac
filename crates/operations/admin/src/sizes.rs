//! Sizes of partitions on the disks of the brokers.

use std::{collections::HashMap, sync::Arc};

use chronik_client::{Client, PartitionName, Rejection, Topics};
use chronik_protocol::messages::DescribeLogDirsRequest;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    rights::Right,
};

/// The log directories of a broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogDirectories {
    /// The size of the disks; `None` before Kafka 3.3.
    pub disk_total_bytes: Option<i64>,
    /// The free bytes of the disks; `None` before Kafka 3.3.
    pub disk_free_bytes: Option<i64>,
    /// The bytes of each replica.
    pub replicas: Vec<(PartitionName, i64)>,
}

/// Requests the log directories of a broker.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn of_broker(client: &Client, broker: i32) -> Result<LogDirectories> {
    let request = DescribeLogDirsRequest { topics: None, ..Default::default() };
    let reply = client.broker(broker).await?.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejection.about(format!("log directories of broker {broker}")))?;
    let mut found = LogDirectories::default();
    let add = |sum: Option<i64>, bytes: i64| match bytes {
        0.. => Some(sum.unwrap_or(0).saturating_add(bytes)),
        _ => sum,
    };
    for directory in &response.results {
        found.disk_total_bytes = add(found.disk_total_bytes, directory.total_bytes);
        found.disk_free_bytes = add(found.disk_free_bytes, directory.usable_bytes);
        for topic in &directory.topics {
            let name: Arc<str> = (*topic.name).into();
            let current = topic.partitions.iter().filter(|partition| !partition.is_future_key);
            found.replicas.extend(current.map(|partition| {
                let name = PartitionName::new(name.clone(), partition.partition_index);
                (name, partition.partition_size)
            }));
        }
    }
    Ok(found)
}

/// The bytes of each replica, by broker.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn of_replicas(client: &Client) -> Result<HashMap<(i32, PartitionName), i64>> {
    let mut sizes = HashMap::new();
    for broker in client.metadata(Topics::None).await?.brokers {
        let replicas = of_broker(client, broker.id).await?.replicas;
        sizes.extend(replicas.into_iter().map(|(name, bytes)| ((broker.id, name), bytes)));
    }
    Ok(sizes)
}

/// Looks up the log directories of these brokers. Those that do not respond are left out.
pub async fn of_brokers(
    client: &Client,
    brokers: &[i32],
    unchecked: &mut Unchecked,
) -> Vec<(i32, LogDirectories)> {
    let mut found = Vec::new();
    if !Right::DESCRIBE_CLUSTER.or_note(client, "the sizes", unchecked).await {
        return found;
    }

    for id in brokers {
        let directories = Lookup::from(of_broker(client, *id).await);
        let directories = directories.or_note(&format!("the sizes on broker {id}"), unchecked);
        found.extend(directories.map(|directories| (*id, directories)));
    }
    found
}

/// The bytes of each partition that a broker reports: those of its largest replica.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(
    client: &Client,
    unchecked: &mut Unchecked,
) -> Result<HashMap<PartitionName, i64>> {
    let brokers = client.metadata(Topics::None).await?.brokers;
    let ids: Vec<i32> = brokers.iter().map(|broker| broker.id).collect();

    let mut sizes: HashMap<PartitionName, i64> = HashMap::new();
    for (_, directories) in of_brokers(client, &ids, unchecked).await {
        for (partition, bytes) in directories.replicas {
            let size = sizes.entry(partition).or_default();
            *size = bytes.max(*size);
        }
    }
    Ok(sizes)
}
