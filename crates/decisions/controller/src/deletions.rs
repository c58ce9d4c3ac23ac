//! The deletion of a topic: its protection, and the steps that let a restore undo it.
//!
//! ```text
//! closing: no writes ─► all records are uploaded: no commits ─► all positions are saved ─► deleted ─► forgotten
//!                 └────────────── the time limit ends ─────────────────────────────────────┘
//! ```
//!
//! A topic without a backup or a tier is deleted at once. The others are deleted without any further request of
//! their client, so the end of its connection cannot leave a topic closed.
//!
//! **Not here:** uploads, reports and the time limit (`chronik-features`), the restore (`handlers::alter_tier`).

use std::sync::Arc;

use chronik_config_keys::Value;
use chronik_metadata::record::{self, Change, Forget, RemoveTopic, SavedState, TopicDefinition};
use chronik_metadata::{DeletedTopic, MetadataImage, Topic};
use chronik_tier::{catalog, undo};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Timestamp, TopicId, TopicPartition};

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors;
use crate::options::Options;

const PROTECTION: &str = "deletion.protection";

/// The principal of a client, and the time of its request.
pub(crate) type Author<'a> = (&'a str, Timestamp);

/// The defaults that keep a deletion from losing a topic. A broker describes them to its clients from its own file,
/// so they must also apply if the file of a separate controller lacks them.
pub const SAFEGUARD_KEYS: [&str; 2] = [PROTECTION, "remote.log.backup.enable"];

/// Those of [`SAFEGUARD_KEYS`] that the file of this node turns on.
#[must_use]
pub fn safeguards(options: &Options) -> Vec<String> {
    SAFEGUARD_KEYS.into_iter().filter(|key| options.flag(key)).map(str::to_owned).collect()
}

/// The options of this controller, with the safeguards of a broker turned on.
pub(crate) fn with_safeguards(options: &Options, safeguards: &[String]) -> Options {
    let mut options = options.clone();
    for key in safeguards.iter().filter(|key| SAFEGUARD_KEYS.contains(&key.as_str())) {
        Arc::make_mut(&mut options.static_config).insert(key.clone(), "true".to_owned());
    }
    options
}

/// Whether a topic has `deletion.protection`, with the defaults of this node.
#[must_use]
pub fn is_protected(options: &Options, image: &MetadataImage, topic: &Topic) -> bool {
    options.topic_value(image, topic, PROTECTION) == Some(Value::Bool(true))
}

/// Refuses the deletion of a protected topic.
///
/// # Errors
/// The remedy.
pub fn check_unprotected(
    options: &Options,
    image: &MetadataImage,
    topic: &Topic,
) -> Result<(), ApiError> {
    if !is_protected(options, image, topic) {
        return Ok(());
    }
    let name = &topic.name;
    let message = format!(
        "The topic {name} is protected. To delete it, first run \
         `chronik config set topic/{name} {PROTECTION}=false`."
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Whether the deletion of a topic begins with its closing.
#[must_use]
pub fn is_saved_at_deletion(options: &Options, image: &MetadataImage, topic: &Topic) -> bool {
    // The source of a copy or of a running restore still has all its records.
    let is_copy = topic.written_by().is_some()
        || image.running_restore().is_some()
        || image.is_restoring(topic.id);
    if is_copy || is_internal(&topic.name) {
        return false;
    }

    // A new topic has no pointer until its first upload, which can be a quarter of an hour away.
    let is_set = |key| options.topic_value(image, topic, key) == Some(Value::Bool(true));
    let uploads = is_set("remote.storage.enable") && !is_set("remote.log.copy.disable");
    uploads || image.pointers_of(topic.id).any(|pointer| undo::is_in_use(pointer))
}

/// Deletes a topic, or begins to.
pub(crate) fn delete(
    options: &Options,
    update: &mut MetadataUpdate,
    topic: &Topic,
    author: Author<'_>,
) {
    match update.image().deleted_topic(topic.id) {
        Some(closing) if !closing.record.is_replaced => {}
        Some(_) => close(update, topic, author, false),
        None if is_saved_at_deletion(options, update.image(), topic) => {
            close(update, topic, author, false)
        }
        None => remove(update, topic),
    }
}

/// Lets a topic refuse writes, so that the brokers save it.
pub(crate) fn close(
    update: &mut MetadataUpdate,
    topic: &Topic,
    (principal, time): Author<'_>,
    is_replaced: bool,
) {
    let earlier = update.image().deleted_topic(topic.id);
    let record = record::DeletedTopic {
        topic_id: topic.id.into(),
        name: topic.name.to_string(),
        principal: principal.to_owned(),
        time_ms: time.0,
        is_replaced,
        refuses_commits: earlier.is_some_and(|earlier| earlier.record.refuses_commits),
        ..record::DeletedTopic::default()
    };
    update.push(Change::DeletedTopic(Box::new(record)));
}

/// Removes a topic now. What is saved of it stays.
pub(crate) fn remove(update: &mut MetadataUpdate, topic: &Topic) {
    let next_catalog = catalog::next_number(update.image());
    if let Some(closing) = update.image().deleted_topic(topic.id) {
        let definition = TopicDefinition::of(topic);
        let record = record::DeletedTopic { definition, next_catalog, ..(*closing.record).clone() };
        update.push(Change::DeletedTopic(Box::new(record)));
    }
    if let Some(restore) = update.image().topic_restore(topic.id).filter(|one| one.is_running()) {
        let ended = record::TopicRestore {
            next_catalog,
            unsettled_shards: Vec::new(),
            ..(**restore).clone()
        };
        update.push(Change::TopicRestore(Box::new(ended)));
    }

    mirrors::remember_deletion(update, topic);
    update.push(Change::RemoveTopic(RemoveTopic { topic_id: topic.id.into() }));
}

/// Stores the report of a broker, unless the topic has stopped closing.
pub(crate) fn save(update: &mut MetadataUpdate, report: SavedState) {
    if update.image().is_closing(report.topic_id.into()) {
        update.push(Change::SavedState(Box::new(SavedState { pointers: Vec::new(), ..report })));
    }
}

/// Ends a closing that has reached its time limit.
pub(crate) fn end_closing(update: &mut MetadataUpdate, id: TopicId) {
    let image = update.image();
    let Some((closing, topic)) = image.deleted_topic(id).zip(image.topic(id).cloned()) else {
        return;
    };
    if closing.record.is_replaced {
        // No client has asked for its deletion, and its restore has not begun.
        update.push(Change::ForgetDeletedTopic(Forget { topic_id: id.into() }));
    } else {
        remove(update, &topic);
    }
}

/// Takes the next step for each closing topic whose reports permit it.
pub(crate) fn advance(update: &mut MetadataUpdate) {
    let closing: Vec<DeletedTopic> = update.image().closing_topics().cloned().collect();
    for saved in closing {
        let Some(topic) = update.image().topic(saved.id()).cloned() else { continue };
        // Until then, consumers read the last records and commit them, so that they need not repeat them.
        if !saved.record.refuses_commits && is_uploaded(update.image(), &saved, &topic) {
            let record = record::DeletedTopic { refuses_commits: true, ..(*saved.record).clone() };
            update.push(Change::DeletedTopic(Box::new(record)));
        }
        if !saved.record.is_replaced && is_saved(update.image(), topic.id) {
            remove(update, &topic);
        }
    }
}

/// Whether a closing topic has all its records in the store, and the last positions of all groups in the metadata.
#[must_use]
pub fn is_saved(image: &MetadataImage, id: TopicId) -> bool {
    let Some((saved, topic)) = image.deleted_topic(id).zip(image.topic(id)) else { return false };
    let shards = image.topic_named(CONSUMER_OFFSETS).map_or(0, |offsets| offsets.partitions.len());
    saved.record.refuses_commits
        && saved.final_shards.len() >= shards
        && is_uploaded(image, saved, topic)
}

fn is_uploaded(image: &MetadataImage, saved: &DeletedTopic, topic: &Topic) -> bool {
    let has_all = |log: &record::ClosedLog| {
        let pointer =
            image.pointer(TopicPartition { topic_id: topic.id, partition: log.partition });
        undo::not_uploaded(log, pointer.map(|pointer| &**pointer)).is_empty()
    };
    saved.logs.len() >= topic.partitions.len() && saved.logs.values().all(has_all)
}

/// Removes the deletions and restores from before the base of a collection.
pub(crate) fn forget_before(update: &mut MetadataUpdate, base: u64) {
    let image = update.image().clone();
    let running: Vec<_> = image.topic_restores().filter(|restore| restore.is_running()).collect();
    for topic in image.deleted_topics().filter(|topic| topic.record.next_catalog <= base) {
        // A running restore still reads its positions and objects.
        let topic_id = topic.record.topic_id;
        if !running.iter().any(|restore| restore.origins.contains(&topic_id)) {
            update.push(Change::ForgetDeletedTopic(Forget { topic_id }));
        }
    }

    for restore in image.topic_restores() {
        if !restore.is_running() && restore.next_catalog <= base {
            update.push(Change::ForgetTopicRestore(Forget { topic_id: restore.topic_id }));
        }
    }
}

#[cfg(test)]
mod tests;
