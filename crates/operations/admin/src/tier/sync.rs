//! The steps that bring a backup up to date: uploads up to the present end of each log, and then a catalog.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, PartitionName};
use chronik_protocol::messages::{AlterTierRequest, AlterTierResponse};

use super::{Catalog, Status, alter};
use crate::Result;

/// The offsets that the store must reach. They stay while producers continue, so that the wait ends.
#[derive(Debug)]
pub struct Targets {
    /// The end of each log, from the first time that its leader has described it.
    ends: BTreeMap<PartitionName, Option<i64>>,
}

/// What the store lacks.
#[derive(Debug, Default)]
pub struct Remaining {
    /// The partitions, also those without a leader.
    pub partitions: Vec<PartitionName>,
    /// Their leaders.
    pub leaders: BTreeSet<i32>,
    /// The number of their offsets, as far as it is known.
    pub offsets: i64,
    /// The size of their running uploads so far. The copy of a compacted log counts only when it is whole.
    pub uploading_bytes: i64,
}

impl Targets {
    /// The partitions of all topics in the backup.
    #[must_use]
    pub fn new(status: &Status) -> Self {
        let names = status.topics.iter().flat_map(|topic| {
            (0..)
                .take(topic.partition_count)
                .map(|index| PartitionName::new(topic.name.as_str(), index))
        });
        Self { ends: names.map(|name| (name, None)).collect() }
    }

    /// The number of partitions.
    #[must_use]
    pub fn count(&self) -> usize {
        self.ends.len()
    }

    /// Compares them with a later status. Topics that were deleted or have left the backup no longer count.
    pub fn remaining(&mut self, status: &Status) -> Remaining {
        let mut remaining = Remaining::default();
        for topic in
            status.topics.iter().filter(|topic| !status.not_backed_up.contains(&topic.name))
        {
            let described: BTreeMap<_, _> =
                topic.partitions.iter().map(|partition| (partition.index, partition)).collect();
            for index in (0..).take(topic.partition_count) {
                let name = PartitionName::new(topic.name.as_str(), index);
                let Some(target) = self.ends.get_mut(&name) else { continue };
                let Some(partition) = described.get(&index) else {
                    remaining.partitions.push(name);
                    continue;
                };

                // An election can remove records that were not acknowledged.
                let end = partition.log_end.min(*target.get_or_insert(partition.log_end));
                let missing = (end - partition.tier_end).max(0);
                if missing > 0 || partition.uploads_again {
                    remaining.partitions.push(name);
                    remaining.leaders.insert(partition.leader);
                    remaining.uploading_bytes =
                        remaining.uploading_bytes.saturating_add(partition.uploading_bytes);
                    remaining.offsets = remaining.offsets.saturating_add(missing);
                }
            }
        }
        remaining
    }
}

/// Lets a broker upload its records now.
///
/// # Errors
/// See [`Error`].
pub async fn upload(client: &Client, broker: i32) -> Result<()> {
    let request = AlterTierRequest { action: AlterTierRequest::UPLOAD, ..Default::default() };
    alter(client, Some(broker), &request, |_| ()).await
}

/// Stores a catalog with all uploads so far.
///
/// # Errors
/// See [`Error`].
pub async fn store_catalog(client: &Client) -> Result<Catalog> {
    let request =
        AlterTierRequest { action: AlterTierRequest::STORE_CATALOG, ..Default::default() };
    let read = |response: &AlterTierResponse<'_>| {
        response.catalog.as_ref().map(Catalog::new).unwrap_or_default()
    };
    alter(client, None, &request, read).await
}
