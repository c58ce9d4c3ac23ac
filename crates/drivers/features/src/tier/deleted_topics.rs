//! DescribeDeletedTopics and RestoreTopic: the commands that undo a deletion or a trim. Each checks its rights on topics.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{ApiError, is_protected, is_saved_at_deletion};
use chronik_core::feature::Caller;
use chronik_metadata::{DeletedTopic, MetadataImage};
use chronik_protocol::messages::{
    DescribeDeletedTopicsRequest, DescribeDeletedTopicsResponse, DescribedDeletedTopic,
    RestoreTopicRequest, RestoreTopicResponse, UnsavedOffsets,
};
use chronik_security::acl::Operation;
use chronik_tier::undo;
use chronik_types::ErrorCode;
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::api::{count, settings_of, signed};
use super::{Tier, backup_check, catalogs, store_error, topic_restore};

/// The longest wait for the uploads before a trim, which can be the remedy for a full disk.
const UPLOAD_TIME: Duration = Duration::from_secs(15);

pub(super) fn check_right(
    caller: &dyn Caller,
    operation: Operation,
    topic: &str,
    what: &str,
) -> Result<(), ApiError> {
    if caller.may(operation, topic) {
        return Ok(());
    }
    let message = format!("{what} requires the right {operation:?} on the topic {topic}.");
    Err(ApiError::new(ErrorCode::TopicAuthorizationFailed, message))
}

/// Handles DescribeDeletedTopics.
pub async fn describe(
    tier: &Arc<Tier>,
    caller: &dyn Caller,
    request: &DescribeDeletedTopicsRequest<'_>,
) -> Result<DescribeDeletedTopicsResponse<'static>, ApiError> {
    let image = tier.core.image();
    let names: Option<BTreeSet<&str>> =
        request.names.as_ref().map(|names| names.iter().map(|name| &**name).collect());
    let is_shown = |name: &str| {
        names.as_ref().is_none_or(|names| names.contains(name))
            && caller.may(Operation::Describe, name)
    };

    let deleted = image.deleted_topics().filter(|topic| is_shown(&topic.record.name));
    let existing = names.iter().flatten().filter_map(|name| image.topic_named(name));
    let existing: Vec<_> = existing.filter(|topic| is_shown(&topic.name)).collect();
    let options = tier.core.options.controller();
    let saved = existing.iter().filter(|topic| is_saved_at_deletion(&options, &image, topic));
    let protected = existing.iter().filter(|topic| is_protected(&options, &image, topic));
    Ok(DescribeDeletedTopicsResponse {
        delete_delay_ms: signed(tier.options.delete_delay.as_millis()),
        topics: deleted.map(|topic| describe_one(caller, &image, topic)).collect(),
        protected_names: protected.map(|topic| topic.name.to_string().into()).collect(),
        saved_names: saved.map(|topic| topic.name.to_string().into()).collect(),
        ..Default::default()
    })
}

fn describe_one(
    caller: &dyn Caller,
    image: &MetadataImage,
    topic: &DeletedTopic,
) -> DescribedDeletedTopic<'static> {
    let record = &topic.record;
    let restores = image.topic_restores().filter(|restore| {
        restore.source_id == record.topic_id || restore.newer_id == Some(record.topic_id)
    });
    let restored = restores.filter_map(|restore| image.topic(restore.topic_id.into()));
    let restored = restored.filter(|restored| caller.may(Operation::Describe, &restored.name));

    DescribedDeletedTopic {
        name: record.name.clone().into(),
        topic_id: record.topic_id.into(),
        principal: record.principal.clone().into(),
        deleted_ms: record.time_ms,
        partitions: record.definition.partitions,
        offsets: topic.pointers.values().map(|pointer| pointer.end - pointer.log_start).sum(),
        missing: unsaved_offsets(topic),
        restored_as: restored.map(|restored| restored.name.to_string().into()).collect(),
    }
}

pub(super) fn unsaved_offsets(topic: &DeletedTopic) -> Vec<UnsavedOffsets> {
    let missing = undo::missing_offsets(topic).into_iter();
    missing
        .map(|one| UnsavedOffsets {
            partition: one.partition,
            first: one.first,
            end: one.end.unwrap_or(-1),
        })
        .collect()
}

/// Whether no group can have committed more than the deletion has saved.
pub(super) fn has_final_positions(image: &MetadataImage, topic: &DeletedTopic) -> bool {
    let shards = image.topic_named(CONSUMER_OFFSETS).map_or(0, |offsets| offsets.partitions.len());
    // Without any report, the deletion can be from before the first group of the cluster.
    topic.final_shards.len() >= shards
        || (topic.record.refuses_commits && topic.final_shards.is_empty())
}

/// Handles RestoreTopic.
pub async fn restore(
    tier: &Arc<Tier>,
    caller: &dyn Caller,
    request: &RestoreTopicRequest<'_>,
) -> Result<RestoreTopicResponse<'static>, ApiError> {
    match request.action {
        RestoreTopicRequest::RESTORE => {
            Box::pin(topic_restore::handle(tier, caller, request)).await
        }
        RestoreTopicRequest::PREPARE_TRIM | RestoreTopicRequest::STORE_CATALOG => {
            Box::pin(before_trim(tier, caller, request)).await
        }
        RestoreTopicRequest::CHECK_BACKUP => {
            check_right(caller, Operation::Delete, &request.name, "A check of the backup")?;
            let image = tier.core.image();
            let topic = image.topic_named(&request.name);
            let topic = topic.ok_or(ApiError::bare(ErrorCode::UnknownTopicOrPartition))?;
            Ok(Box::pin(backup_check::check(tier, topic)).await)
        }
        other => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            format!("The action {other} does not exist."),
        )),
    }
}

/// A catalog with all records of the topic lets a restore undo its trim.
async fn before_trim(
    tier: &Arc<Tier>,
    caller: &dyn Caller,
    request: &RestoreTopicRequest<'_>,
) -> Result<RestoreTopicResponse<'static>, ApiError> {
    let name = &request.name;
    check_right(caller, Operation::Delete, name, "A trim")?;
    let image = tier.core.image();
    let topic =
        image.topic_named(name).ok_or(ApiError::bare(ErrorCode::UnknownTopicOrPartition))?;
    if is_protected(&tier.core.options.controller(), &image, topic) {
        let message = format!(
            "The topic {name} is protected. To trim it, first run `chronik config set topic/{name} deletion.protection=false`."
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    let mut response =
        RestoreTopicResponse { state: RestoreTopicResponse::DONE, ..Default::default() };
    if !settings_of(tier, &image, topic).uploads {
        response.state = RestoreTopicResponse::NO_BACKUP;
    } else if request.validate_only {
        response.state = RestoreTopicResponse::PLANNED;
    } else if request.action == RestoreTopicRequest::STORE_CATALOG {
        response.time_ms = store_catalog(tier).await?;
    } else {
        let targets = backup_check::targets(tier, topic).await;
        let deadline = tier.core.after(UPLOAD_TIME);
        let unsaved = backup_check::upload(tier, &targets, || tier.core.now() >= deadline).await;
        response.partitions_left = count(unsaved.len());
    }
    Ok(response)
}

/// Returns the time of the new catalog.
async fn store_catalog(tier: &Tier) -> Result<i64, ApiError> {
    let attempts = async {
        match catalogs::store_now(tier).await {
            // The usual writer can have taken the same number.
            Err(_) => catalogs::store_now(tier).await,
            stored => stored,
        }
    };
    let stored = tokio::time::timeout(UPLOAD_TIME, attempts).await;
    let stored = stored
        .map_err(|_| ApiError::new(ErrorCode::KafkaStorageError, "The store does not respond."))?;
    Ok(stored.map_err(store_error)?.time_ms)
}
