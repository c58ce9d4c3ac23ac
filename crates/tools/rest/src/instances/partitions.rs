//! Partitions and offsets in the bodies of requests and responses.

use chronik_client::PartitionName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    error::{ApiError, Result},
    sessions::check_topic_name,
};

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PartitionList {
    partitions: Vec<NamedPartition>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NamedPartition {
    topic: String,
    partition: i32,
}

/// Clients often send back whole records, so further fields are no error.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Offset)]
pub(super) struct NamedOffset {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    pub metadata: Option<String>,
}

impl PartitionList {
    pub fn new<'p>(partitions: impl Iterator<Item = &'p PartitionName>) -> Self {
        let named = |name: &PartitionName| NamedPartition {
            topic: name.topic.to_string(),
            partition: name.partition,
        };
        Self { partitions: partitions.map(named).collect() }
    }

    pub fn names(&self) -> Result<Vec<PartitionName>> {
        self.partitions.iter().map(|one| partition_name(&one.topic, one.partition)).collect()
    }
}

impl NamedOffset {
    /// Checks the offset too.
    pub fn name(&self) -> Result<PartitionName> {
        let name = partition_name(&self.topic, self.partition)?;
        if !(0..i64::MAX).contains(&self.offset) {
            return Err(ApiError::bad_request(format!(
                "{name} cannot have the offset {}.",
                self.offset
            )));
        }
        Ok(name)
    }
}

pub(super) fn partition_name(topic: &str, partition: i32) -> Result<PartitionName> {
    check_topic_name(topic)?;
    Ok(PartitionName::new(topic, partition))
}
