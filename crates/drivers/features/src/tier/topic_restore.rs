//! The beginning of the restore of one topic: its source, its plan, and the closing of a topic that it replaces.
//!
//! **Not here:** the records (`load`), the groups (`positions`), the new topic (`chronik-controller`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{ApiError, RestoreTopic, TierChange, is_saved};
use chronik_core::feature::Caller;
use chronik_metadata::record::{
    SavedPosition, TierKind, TierPointer, TopicDefinition, TopicRestore,
};
use chronik_metadata::{DeletedTopic, MetadataImage, Topic};
use chronik_protocol::messages::{
    RestoreTopicRequest, RestoreTopicResponse, RestoredSetting, ResumedGroup, TopicRestorePlan,
};
use chronik_security::acl::Operation;
use chronik_tier::catalog::{is_own, to_restore};
use chronik_tier::undo::{self, Layout, PartitionCounts, Resumed};
use chronik_types::{ErrorCode, PartitionId, TopicId, TopicPartition, Uuid};

use super::api::{count, send, settings_of, signed};
use super::deleted_topics::{check_right, has_final_positions, unsaved_offsets};
use super::{Tier, catalogs, closing, positions, restore_check, restore_settings, store_error};

/// The time limit for the check of the objects. The load reports those that it has not reached.
const CHECK_TIME: Duration = Duration::from_secs(5);
const FAULTS_MAX: usize = 20;

/// The state that a restore brings back.
struct Source {
    id: TopicId,
    /// The time of the deletion or of the catalog.
    time_ms: i64,
    /// See [`RestoreTopic::catalog`].
    catalog: u64,
    definition: TopicDefinition,
    pointers: BTreeMap<PartitionId, Arc<TierPointer>>,
}

fn not_found(message: String) -> ApiError {
    ApiError::new(ErrorCode::ResourceNotFound, message)
}

/// Handles [`RestoreTopicRequest::RESTORE`].
pub(super) async fn handle(
    tier: &Tier,
    caller: &dyn Caller,
    request: &RestoreTopicRequest<'_>,
) -> Result<RestoreTopicResponse<'static>, ApiError> {
    check_rights(caller, request)?;
    let image = tier.core.image();

    let existing = image.topic_named(&request.new_name);
    if let Some(response) = existing.and_then(|topic| state_of_same_restore(&image, topic, request))
    {
        return Ok(response);
    }

    let mut source = match request.at_ms {
        ..0 => deleted_source(&image, request)?,
        at_ms => source_in_catalog(tier, &image, request, at_ms).await?,
    };
    let newer = existing
        .map(|topic| check_replaceable(tier, &image, topic, &source, request))
        .transpose()?;
    let replaced = existing.map(|topic| &**topic);
    source.definition.configs =
        restore_settings::of_new_topic(tier, &image, request, &source.definition, replaced)?;
    let mut faults = check_objects(tier, &source, request.validate_only).await?;
    let mut expired_offsets =
        count_expired(tier, &image, request, &source, replaced, &mut faults).await?;

    // Clients of the newer topic notice its closing, so the controller first checks all else.
    let mut change = to_change(tier, request, &source, newer);
    send(tier, caller, TierChange::RestoreTopic(Box::new(change.clone()))).await?;
    if request.validate_only {
        let resumed = resume_groups(&image, request, &source, newer, &present_positions(request));
        let plan = plan(caller, &image, request, &source, &resumed, faults);
        return Ok(RestoreTopicResponse {
            state: RestoreTopicResponse::PLANNED,
            plan: Some(TopicRestorePlan { expired_offsets, ..plan }),
            ..Default::default()
        });
    }

    if let Some(id) = newer {
        save_newer(tier, caller, id, &request.new_name).await?;

        // Only now does the store have all newer records.
        let saved = tier.core.image();
        let expired =
            count_expired(tier, &saved, request, &source, replaced, &mut Vec::new()).await;
        if expired.is_err() {
            super::send(tier, TierChange::EndClosing(vec![id])).await?;
        }
        expired_offsets = expired?;
    }
    let image = tier.core.image();
    let newer_positions: Vec<_> =
        positions::saved(newer.and_then(|id| image.deleted_topic(id))).cloned().collect();
    let resumed = resume_groups(&image, request, &source, newer, &newer_positions);
    let shards = resumed.iter().filter_map(|one| positions::shard_of(&image, &one.position.group));
    change.restore.unsettled_shards = BTreeSet::from_iter(shards).into_iter().collect();
    change.validate_only = false;
    send(tier, caller, TierChange::RestoreTopic(Box::new(change))).await?;

    let plan = plan(caller, &image, request, &source, &resumed, faults);
    Ok(RestoreTopicResponse {
        state: RestoreTopicResponse::RUNNING,
        plan: Some(TopicRestorePlan { expired_offsets, ..plan }),
        ..Default::default()
    })
}

fn check_rights(caller: &dyn Caller, request: &RestoreTopicRequest<'_>) -> Result<(), ApiError> {
    let RestoreTopicRequest { name, new_name, keeps_newer, .. } = request;
    check_right(caller, Operation::Read, name, "A restore")?;
    if !caller.may_create(new_name) {
        let message = format!("A restore requires the right Create on the topic {new_name}.");
        return Err(ApiError::new(ErrorCode::TopicAuthorizationFailed, message));
    }
    if !keeps_newer {
        return Ok(());
    }

    if name != new_name {
        let message = "Only a restore under the original name can keep newer records.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    // The settings apply to the records of a live topic, and could end its protection.
    if !request.configs.is_empty() {
        check_right(
            caller,
            Operation::AlterConfigs,
            name,
            "A restore that changes the settings of a topic",
        )?;
    }
    check_right(caller, Operation::Delete, name, "A restore that replaces a topic")
}

/// The progress, if an earlier request with these arguments has created the topic.
fn state_of_same_restore(
    image: &MetadataImage,
    topic: &Topic,
    request: &RestoreTopicRequest<'_>,
) -> Option<RestoreTopicResponse<'static>> {
    let restore = image.topic_restore(topic.id)?;
    let source_id = TopicId::from(restore.source_id);
    // Without an ID or a time, the request means the last deletion, which can be later than the restored one.
    let is_of_last_deletion = request.at_ms >= 0
        || last_deletion(image, request).is_none_or(|deleted| deleted.id() == source_id);
    let has_setting = |setting: &RestoredSetting<'_>| {
        topic.configs.get(&*setting.key).is_some_and(|value| *value == setting.value)
    };
    let is_same = is_requested(request, &restore.source_name, source_id)
        && restore.at_ms.unwrap_or(-1) == request.at_ms.max(-1)
        && is_of_last_deletion
        && request.configs.iter().all(has_setting);

    let loading = image.pointers_of(topic.id).filter(|pointer| pointer.is_restoring);
    let state = if restore.is_running() {
        RestoreTopicResponse::RUNNING
    } else {
        RestoreTopicResponse::DONE
    };
    is_same.then(|| RestoreTopicResponse {
        state,
        partitions_left: count(loading.count()),
        ..Default::default()
    })
}

fn is_requested(request: &RestoreTopicRequest<'_>, name: &str, id: TopicId) -> bool {
    name == request.name && (request.topic_id == Uuid::ZERO || request.topic_id == id.0)
}

fn last_deletion<'i>(
    image: &'i MetadataImage,
    request: &RestoreTopicRequest<'_>,
) -> Option<&'i DeletedTopic> {
    let named = image
        .deleted_topics()
        .filter(|topic| is_requested(request, &topic.record.name, topic.id()));
    // No user has meant to delete a topic that a restore has replaced.
    named.max_by_key(|topic| (!topic.record.is_replaced, topic.record.time_ms))
}

fn deleted_source(
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
) -> Result<Source, ApiError> {
    let name = &request.name;
    if image.topic_named(name).is_some_and(|topic| image.is_closing(topic.id)) {
        let message = format!(
            "A deletion or a restore of {name} is in progress. Repeat the command when it has ended."
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }

    let Some(deleted) = last_deletion(image, request) else {
        return Err(not_found(format!(
            "The backup has no such deletion of {name}; `chronik topic list --deleted` shows those that it has. \
             For an earlier state of a topic, add --at TIME --as NAME."
        )));
    };

    let mut pointers = pointers_in_use(deleted.pointers.values());
    for pointer in pointers.values_mut() {
        *pointer = Arc::new(undo::trimmed(deleted, pointer));
    }

    Ok(Source {
        id: deleted.id(),
        time_ms: deleted.record.time_ms,
        catalog: 0,
        definition: deleted.record.definition.clone(),
        pointers,
    })
}

async fn source_in_catalog(
    tier: &Tier,
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
    at_ms: i64,
) -> Result<Source, ApiError> {
    let name = &request.name;
    if !tier.store.exists_for(image) {
        return Err(not_found("This cluster has no object store, and so no backup.".to_owned()));
    }

    let mut listed = catalogs::list(tier, tier.core.cluster_id).await.map_err(store_error)?;
    listed
        .retain(|catalog| is_own(image, catalog) && catalog.number >= image.tier_state().collected);
    let Some(catalog) = to_restore(&listed, Some(at_ms)) else {
        return Err(not_found(
            "The backup does not reach back to that time; `chronik tier catalogs` lists its times."
                .to_owned(),
        ));
    };

    let (content, _) =
        catalogs::read(tier, tier.core.cluster_id, catalog).await.map_err(store_error)?;
    let old = &content.image;
    let topic = old.topic_named(name).filter(|topic| is_requested(request, &topic.name, topic.id));
    let Some(topic) = topic.filter(|topic| !old.is_restoring(topic.id)) else {
        return Err(not_found(format!(
            "The last catalog up to that time has no such topic {name}. Choose another time."
        )));
    };

    let pointers = pointers_in_use(old.pointers_of(topic.id));
    if pointers.is_empty() {
        return Err(not_found(format!("At that time, the backup had no records of {name}.")));
    }
    let definition = TopicDefinition::of(topic);
    Ok(Source {
        id: topic.id,
        time_ms: catalog.time_ms,
        catalog: catalog.number,
        definition,
        pointers,
    })
}

fn pointers_in_use<'p>(
    all: impl Iterator<Item = &'p Arc<TierPointer>>,
) -> BTreeMap<PartitionId, Arc<TierPointer>> {
    let in_use = all.filter(|pointer| undo::is_in_use(pointer));
    in_use.map(|pointer| (pointer.partition, Arc::clone(pointer))).collect()
}

/// The ID of the topic that has the new name, if the restore may replace it.
fn check_replaceable(
    tier: &Tier,
    image: &MetadataImage,
    topic: &Topic,
    source: &Source,
    request: &RestoreTopicRequest<'_>,
) -> Result<TopicId, ApiError> {
    let name = &topic.name;
    let is_restored = image
        .topic_restore(topic.id)
        .is_some_and(|restore| restore.origins.contains(&source.id.into()));
    // Its own records would follow themselves.
    if topic.id == source.id || is_restored || request.name != request.new_name {
        let message =
            format!("The topic {name} exists. Restore under another name with --as NAME.");
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, message));
    }
    if settings_of(tier, image, topic).uploads {
        // Also without `--keep-newer`, so that the message below does not advise it.
        restore_settings::check_keys(tier, image, (source.id, &source.definition), topic)?;
    }
    if !request.keeps_newer {
        let message = format!(
            "The topic {name} was created again, perhaps by a producer. Add --keep-newer to keep its records \
             behind the restored ones, or restore under another name with --as NAME."
        );
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, message));
    }

    let settings = settings_of(tier, image, topic);
    if !settings.uploads {
        let is_paused = settings.kind != TierKind::Off;
        let resume = if is_paused { " -c remote.log.copy.disable=false" } else { "" };
        let message = format!(
            "The newer records of {name} pass through the object store, but that topic has no backup. First run \
             `chronik topic alter {name} -c remote.storage.enable=true{resume}`."
        );
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    Ok(topic.id)
}

/// Describes the missing and damaged objects. Unless this is a dry run, it fails if the restore would need one of them.
async fn check_objects(
    tier: &Tier,
    source: &Source,
    is_dry_run: bool,
) -> Result<Vec<String>, ApiError> {
    let check = restore_check::check_pointers(tier, source.pointers.values());
    let Ok(checked) = tokio::time::timeout(CHECK_TIME, check).await else {
        return Ok(vec![
            "The store is too slow for a check of the objects, so some can be missing.".to_owned(),
        ]);
    };
    let faults = checked.map_err(store_error)?;

    let is_needed = |tp: Option<TopicPartition>| {
        tp.and_then(|tp| source.pointers.get(&tp.partition))
            .is_some_and(|pointer| restore_check::is_needed(pointer))
    };
    if let Some(fault) = faults.iter().find(|fault| !is_dry_run && is_needed(fault.tp)) {
        let message =
            format!("{} Put it back, or restore an earlier state with --at.", fault.cause.text);
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    Ok(faults.into_iter().take(FAULTS_MAX).map(|fault| fault.cause.text).collect())
}

/// The offsets that expire directly after the restore. If the store cannot tell, this adds a fault.
///
/// # Errors
/// Records of the `newer` topic would expire, or it is unknown whether they would.
async fn count_expired(
    tier: &Tier,
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
    source: &Source,
    newer: Option<&Topic>,
    faults: &mut Vec<String>,
) -> Result<i64, ApiError> {
    const UNKNOWN: &str = "It is unknown whether records have passed their retention.";

    let pointers = source.pointers.values().map(|pointer| &**pointer).collect();
    let expiry = restore_settings::expiry(tier, image, &source.definition.configs, pointers, newer);
    match tokio::time::timeout(CHECK_TIME, expiry).await {
        Ok(Ok(expiry)) => {
            restore_settings::check_expiry(request, expiry)?;
            Ok(expiry.restored + expiry.newer)
        }
        _ if newer.is_some() && !restore_settings::names_retention(request) => {
            let message = format!(
                "{UNKNOWN} The newer ones could be deleted. Check the store with `chronik tier status`, or choose the \
                 retention with -c."
            );
            Err(ApiError::new(ErrorCode::PolicyViolation, message))
        }
        _ => {
            faults.push(UNKNOWN.to_owned());
            Ok(0)
        }
    }
}

/// The request to the controller, which only validates.
fn to_change(
    tier: &Tier,
    request: &RestoreTopicRequest<'_>,
    source: &Source,
    newer: Option<TopicId>,
) -> RestoreTopic {
    let restore = TopicRestore {
        topic_id: TopicId(tier.core.env.rng.uuid()).into(),
        source_id: source.id.into(),
        source_name: request.name.to_string(),
        at_ms: (request.at_ms >= 0).then_some(request.at_ms),
        newer_id: newer.map(Into::into),
        ..TopicRestore::default()
    };
    RestoreTopic {
        name: request.new_name.to_string(),
        restore,
        definition: source.definition.clone(),
        pointers: source.pointers.values().map(|pointer| TierPointer::clone(pointer)).collect(),
        catalog: source.catalog,
        validate_only: true,
    }
}

/// Closes the topic that the restore replaces, and waits until nothing of it can be lost. Otherwise it opens it again.
async fn save_newer(
    tier: &Tier,
    caller: &dyn Caller,
    id: TopicId,
    name: &str,
) -> Result<(), ApiError> {
    send(tier, caller, TierChange::CloseReplaced(id)).await?;

    let mut committed = tier.core.committed.clone();
    let saved = committed.wait_for(|now| is_saved(&now.image, id) || !now.image.is_closing(id));
    if tokio::time::timeout(tier.core.options.scaled(closing::TIME_LIMIT), saved).await.is_ok() {
        return Ok(());
    }

    super::send(tier, TierChange::EndClosing(vec![id])).await?;
    let message = format!(
        "Nothing was changed, because the newer records and positions of {name} could not all be saved within {} s. \
         Look for open transactions with `chronik transaction list`, and for faults with `chronik cluster health`.",
        closing::TIME_LIMIT.as_secs()
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

fn present_positions(request: &RestoreTopicRequest<'_>) -> Vec<SavedPosition> {
    let positions = request.newer_positions.iter().map(|one| SavedPosition {
        group: one.group.to_string(),
        partition: one.partition,
        offset: one.offset,
        ..SavedPosition::default()
    });
    positions.collect()
}

/// What the deletion of the source has saved, if the groups get these positions. A topic with another name is a copy,
/// in which they would only have a lag.
fn saved_groups<'i>(
    image: &'i MetadataImage,
    request: &RestoreTopicRequest<'_>,
    source: &Source,
) -> Option<&'i DeletedTopic> {
    image.deleted_topic(source.id).filter(|_| request.name == request.new_name)
}

fn resume_groups(
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
    source: &Source,
    newer: Option<TopicId>,
    newer_positions: &[SavedPosition],
) -> Vec<Resumed> {
    let closed = newer.and_then(|topic_id| image.deleted_topic(topic_id));
    let old = saved_groups(image, request, source);
    let layout = |partition| {
        let old_log = old.and_then(|old| old.logs.get(&partition));
        let newer_log = closed.and_then(|closed| closed.logs.get(&partition));
        let newer =
            newer.and_then(|topic_id| image.pointer(TopicPartition { topic_id, partition }));
        Layout::new(
            source.pointers.get(&partition).map(|pointer| &**pointer),
            newer.map(|pointer| &**pointer),
        )
        .with_logs(old_log, newer_log)
    };
    let newer_positions = newer_positions.iter().filter(|_| newer.is_some());
    let replaced = newer.and_then(|id| image.topic(id)).map(|topic| TopicDefinition::of(topic));
    let counts = PartitionCounts {
        restored: source.definition.partitions,
        newer: replaced.map_or(source.definition.partitions, |replaced| replaced.partitions),
    };
    undo::resume_groups(positions::saved(old), newer_positions, counts, layout)
}

fn plan(
    caller: &dyn Caller,
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
    source: &Source,
    resumed: &[Resumed],
    faults: Vec<String>,
) -> TopicRestorePlan<'static> {
    let mut groups = Vec::new();
    let mut hidden_groups = 0;
    for of_group in resumed.chunk_by(|a, b| a.position.group == b.position.group) {
        let Some(name) = of_group.first().map(|one| &one.position.group) else { continue };
        if !caller.may_describe_group(name) {
            hidden_groups += 1;
            continue;
        }
        let unread = of_group.iter().map(|one| one.unread).fold(0, i64::saturating_add);
        let read_again = of_group.iter().map(|one| one.read_again).fold(0, i64::saturating_add);
        groups.push(ResumedGroup { name: name.clone().into(), unread, read_again });
    }

    let setting = |(key, value): (&String, &String)| RestoredSetting {
        key: key.clone().into(),
        value: value.clone().into(),
    };
    let pointers = || source.pointers.values();
    let backups = pointers().filter(|pointer| pointer.kind() == TierKind::Backup);
    let table = image.table(&request.new_name).map(|table| TopicId::from(table.pointer.topic_id));
    let at_deletion = image.deleted_topic(source.id).filter(|_| source.catalog == 0);
    TopicRestorePlan {
        topic_id: source.id.0,
        time_ms: source.time_ms,
        newest_ms: pointers().map(|pointer| pointer.max_timestamp).max().unwrap_or(-1),
        partitions: source.definition.partitions,
        offsets: pointers().map(|pointer| pointer.end - pointer.log_start).sum(),
        download_bytes: signed(backups.map(|pointer| pointer.bytes).sum::<u64>()),
        has_table: table == Some(source.id),
        has_final_positions: saved_groups(image, request, source)
            .is_some_and(|saved| has_final_positions(image, saved)),
        missing: at_deletion.map(unsaved_offsets).unwrap_or_default(),
        groups,
        hidden_groups,
        faults: faults.into_iter().map(Into::into).collect(),
        configs: source.definition.configs.iter().map(setting).collect(),
        expired_offsets: 0,
    }
}
