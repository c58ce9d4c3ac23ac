//! CreatePartitions: adds partitions to existing topics.

use std::collections::BTreeMap;

use chronik_types::{BrokerId, ErrorCode};

use crate::error::ApiError;
use crate::internal_topics::partition_count_key;
use crate::metadata_update::MetadataUpdate;
use crate::mutation_quota::{MutatingClient, MutationQuota};
use crate::new_partitions::{assign_partitions, invalid_assignment, place_partitions};
use crate::options::Options;
use crate::{mirrors, schema_topic};

/// Increases the number of partitions of topics.
#[derive(Clone, Debug, Default)]
pub struct CreatePartitions {
    /// Each is handled independently, but the limit of new partitions applies to the whole request.
    pub topics: Vec<CreatePartitionsTopic>,
    /// Only validate the request.
    pub validate_only: bool,
    /// The client, if it has a mutation quota.
    pub client: Option<MutatingClient>,
}

/// The new number of partitions of one topic.
#[derive(Clone, Debug, Default)]
pub struct CreatePartitionsTopic {
    /// The topic.
    pub name: String,
    /// The new number of partitions.
    pub count: i32,
    /// The replicas of each new partition; `None` lets the controller choose them.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// Handles CreatePartitions.
pub(super) fn handle(
    options: &Options,
    quota: &mut MutationQuota<'_>,
    update: &mut MetadataUpdate,
    seed: u64,
    request: &CreatePartitions,
) -> Vec<(String, Result<(), ApiError>)> {
    let mut left = options.partitions_per_request_max;
    let mut results = Vec::new();
    let mut times = BTreeMap::new();
    for topic in &request.topics {
        *times.entry(&topic.name).or_insert(0) += 1;
    }
    for topic in &request.topics {
        let result = match times.remove(&topic.name) {
            None => continue,
            Some(1) => add_partitions(quota, update, seed, topic, &mut left),
            Some(_) => Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.")),
        };
        results.push((topic.name.clone(), result));
    }
    results
}

fn add_partitions(
    quota: &mut MutationQuota<'_>,
    update: &mut MetadataUpdate,
    seed: u64,
    topic: &CreatePartitionsTopic,
    left: &mut usize,
) -> Result<(), ApiError> {
    let existing = update
        .image()
        .topic_named(&topic.name)
        .cloned()
        .ok_or_else(|| ApiError::bare(ErrorCode::UnknownTopicOrPartition))?;
    if let Some(key) = partition_count_key(&topic.name) {
        let message = format!(
            "The number of partitions of the internal topic {} cannot be changed; set {key} before \
             the topic is created.",
            topic.name
        );
        return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
    }
    schema_topic::check_unmanaged(&existing, "have more partitions")?;
    mirrors::check_writable(&existing, "its number of partitions")?;
    let current_count = existing.partitions.len();
    let current_count_i32 = i32::try_from(current_count).unwrap_or(i32::MAX);
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidPartitions, message));
    if topic.count == current_count_i32 {
        return reject(format!("Topic already has {current_count} partition(s)."));
    }
    if topic.count < current_count_i32 {
        return reject(format!(
            "The topic {} currently has {current_count} partition(s); {} would not be an increase.",
            topic.name, topic.count
        ));
    }
    // The directory of a partition is named TOPIC-PARTITION, and a file name has at most 255 bytes.
    if format!("{}-{}", topic.name, topic.count - 1).len() > 255 {
        return reject(format!(
            "The name of this topic is too long for {} partitions; use fewer, or a shorter name.",
            topic.count
        ));
    }
    let additional = topic.count - current_count_i32;
    let adds = usize::try_from(additional).unwrap_or(usize::MAX);
    if let Some(assignments) = &topic.assignments
        && assignments.len() != adds
    {
        return Err(invalid_assignment(format!(
            "Attempted to add {additional} additional partition(s), but only {} assignment(s) \
             were specified.",
            assignments.len()
        )));
    }
    *left = left.checked_sub(adds).ok_or_else(|| {
        let message = "Excessively large number of partitions per request.";
        ApiError::new(ErrorCode::PolicyViolation, message)
    })?;
    quota.use_for(adds)?;
    let factor = existing.partitions.get(0).map_or(1, |partition| partition.replicas.len());
    let new = match &topic.assignments {
        Some(assignments) => {
            assign_partitions(update.image(), current_count, Some(factor), assignments.clone())?
        }
        None => {
            let factor = i16::try_from(factor).unwrap_or(i16::MAX);
            place_partitions(update.image(), seed, current_count, additional, factor)?
        }
    };
    new.check_limit(update.image(), &topic.name)?;
    update.push(new.into_change(existing.id.into(), current_count_i32, 0));
    Ok(())
}

#[cfg(test)]
mod tests;
