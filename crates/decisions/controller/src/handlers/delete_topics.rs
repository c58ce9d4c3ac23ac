//! DeleteTopics: deletes topics by name or by ID.

use std::collections::{BTreeMap, BTreeSet};

use chronik_metadata::MetadataImage;
use chronik_types::{ErrorCode, TopicId};

use crate::deletions::{self, Author};
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutation_quota::{MutatingClient, MutationQuota};
use crate::options::Options;
use crate::schema_topic;

/// Deletes topics.
#[derive(Clone, Debug, Default)]
pub struct DeleteTopics {
    /// Each is handled independently.
    pub topics: Vec<TopicReference>,
    /// The client, if it has a mutation quota.
    pub client: Option<MutatingClient>,
    /// Those of [`crate::SAFEGUARD_KEYS`] that the file of the sending broker turns on. Set from level 13 on.
    pub safeguards: Vec<String>,
}

/// Reference to a topic by name or by ID, not both.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicReference {
    /// Its name.
    pub name: Option<String>,
    /// Its ID; zero for none.
    pub topic_id: TopicId,
}

/// The result for one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopicResult {
    /// Its name, if known.
    pub name: Option<String>,
    /// Its ID, if known; otherwise zero.
    pub topic_id: TopicId,
    /// Whether it was deleted.
    pub result: Result<(), ApiError>,
}

/// Handles DeleteTopics.
pub(super) fn handle(
    options: &Options,
    quota: &mut MutationQuota<'_>,
    update: &mut MetadataUpdate,
    request: &DeleteTopics,
    author: Author<'_>,
) -> Result<Vec<DeleteTopicResult>, ApiError> {
    if !options.flag("delete.topic.enable") {
        let message = "Topic deletion is disabled.";
        return Err(ApiError::new(ErrorCode::TopicDeletionDisabled, message));
    }
    let options = &deletions::with_safeguards(options, &request.safeguards);

    let mut times_named: BTreeMap<&TopicReference, usize> = BTreeMap::new();
    for topic in &request.topics {
        *times_named.entry(topic).or_default() += 1;
    }
    let referenced_twice = referenced_twice(update.image(), &request.topics);
    let names: BTreeSet<_> = referenced_twice.values().collect();
    let mut results = Vec::with_capacity(request.topics.len());
    for (id, name) in &referenced_twice {
        let message = "The provided topic name maps to an ID that was already supplied.";
        results.push(DeleteTopicResult {
            name: Some(name.clone()),
            topic_id: *id,
            result: Err(ApiError::new(ErrorCode::InvalidRequest, message)),
        });
    }
    for topic in &request.topics {
        let by_name = topic.name.as_ref().is_some_and(|name| names.contains(name));
        if by_name || referenced_twice.contains_key(&topic.topic_id) {
            continue;
        }
        let is_duplicate = match times_named.get(topic) {
            Some(1) => false,
            Some(0) | None => continue,
            Some(_) => {
                times_named.insert(topic, 0);
                true
            }
        };
        results.push(delete_topic(options, quota, update, topic, is_duplicate, author));
    }
    Ok(results)
}

/// The topics that a request contains both by ID and by name.
fn referenced_twice(image: &MetadataImage, topics: &[TopicReference]) -> BTreeMap<TopicId, String> {
    let ids: BTreeSet<_> =
        topics.iter().filter(|topic| topic.name.is_none()).map(|topic| topic.topic_id).collect();
    let names = topics.iter().filter(|topic| topic.topic_id.is_zero());
    let found = names.filter_map(|topic| image.topic_named(topic.name.as_deref()?));
    let both = found.filter(|topic| ids.contains(&topic.id));
    both.map(|topic| (topic.id, topic.name.to_string())).collect()
}

fn delete_topic(
    options: &Options,
    quota: &mut MutationQuota<'_>,
    update: &mut MetadataUpdate,
    topic: &TopicReference,
    is_duplicate: bool,
    author: Author<'_>,
) -> DeleteTopicResult {
    let reject = |code, message: &str| DeleteTopicResult {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        result: Err(ApiError::new(code, message)),
    };
    let found = match (&topic.name, topic.topic_id.is_zero()) {
        (None, true) => {
            let message = "Neither topic name nor id were specified.";
            return reject(ErrorCode::InvalidRequest, message);
        }
        (Some(_), false) => {
            let message = "You may not specify both topic name and topic id.";
            return reject(ErrorCode::InvalidRequest, message);
        }
        (Some(_), true) if is_duplicate => {
            return reject(ErrorCode::InvalidRequest, "Duplicate topic name.");
        }
        (None, false) if is_duplicate => {
            return reject(ErrorCode::InvalidRequest, "Duplicate topic id.");
        }
        (Some(name), true) => update.image().topic_named(name),
        (None, false) => update.image().topic(topic.topic_id),
    };
    let Some(found) = found.cloned() else {
        return if topic.name.is_some() {
            let message = "This server does not host this topic-partition.";
            reject(ErrorCode::UnknownTopicOrPartition, message)
        } else {
            reject(ErrorCode::UnknownTopicId, "This server does not host this topic ID.")
        };
    };
    let permitted = schema_topic::check_unmanaged(&found, "be deleted")
        .and_then(|()| deletions::check_unprotected(options, update.image(), &found));
    if let Err(error) = permitted.and_then(|()| quota.use_for(found.partitions.len())) {
        return DeleteTopicResult {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            result: Err(error),
        };
    }
    deletions::delete(options, update, &found, author);
    DeleteTopicResult { name: Some(found.name.to_string()), topic_id: found.id, result: Ok(()) }
}

#[cfg(test)]
mod tests;
