//! The restore of one topic in a running cluster.
//!
//! ```text
//! one batch: the replaced topic is deleted, the new one has its pointers and its table
//!     ─► the leaders load their logs, the groups get their positions ─► clients can use it
//! ```
//!
//! **Invariant:** a topic is replaced only when all its records are in the store, and in the batch that creates its
//! successor. So no producer can create it again in between.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_config_keys::is_table_key;
use chronik_metadata::record::{
    Change, TableCommit, TablePointer, TierKind, TierPointer, TopicDefinition, TopicRestore,
    WireUuid,
};
use chronik_metadata::{ConfigResource, MetadataImage, Topic};
use chronik_tier::{catalog, undo};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, PartitionId, TopicId, TopicPartition};

use super::restore::LEADER_EPOCH_STEP;
use crate::deletions::{self, Author};
use crate::error::ApiError;
use crate::handlers::alter_mirror::TopicCreation;
use crate::handlers::create_topics::create_topic;
use crate::handlers::{CreatableTopic, config_record};
use crate::internal_topics::{expected_brokers, is_internal};
use crate::metadata_update::MetadataUpdate;

/// The pointers of a restore are one entry of the metadata log, of about 3 MB at this limit.
const PARTITIONS_MAX: i32 = 10_000;

/// A request to restore a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreTopic {
    /// The name of the new topic.
    pub name: String,
    /// Its record, without the fields that the controller derives.
    pub restore: TopicRestore,
    /// The source.
    pub definition: TopicDefinition,
    /// Its pointers.
    pub pointers: Vec<TierPointer>,
    /// The catalog that has the source; 0 if it is what its deletion has saved.
    pub catalog: u64,
    /// Only validate the request. A replaced topic need not be saved for this.
    pub validate_only: bool,
}

fn refuse<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::PolicyViolation, message.into()))
}

/// Begins to save a topic that a restore will replace.
pub(super) fn close_replaced(
    update: &mut MetadataUpdate,
    id: TopicId,
    author: Author<'_>,
) -> Result<(), ApiError> {
    let topic = replaceable(update.image(), id)?;
    if !update.image().is_closing(id) {
        deletions::close(update, &topic, author, true);
    }
    Ok(())
}

fn replaceable(image: &MetadataImage, id: TopicId) -> Result<Arc<Topic>, ApiError> {
    let is_being_deleted = image.deleted_topic(id).is_some_and(|saved| !saved.record.is_replaced);
    let Some(topic) = image.topic(id).filter(|_| !is_being_deleted) else {
        return refuse("The newer topic was deleted meanwhile. Repeat the command.");
    };
    if topic.written_by().is_some() || image.is_restoring(id) {
        return refuse(format!(
            "A mirror or a restore writes {}. Choose another name with --as.",
            topic.name
        ));
    }
    Ok(Arc::clone(topic))
}

pub(super) fn begin(
    creation: &mut TopicCreation<'_, '_>,
    update: &mut MetadataUpdate,
    request: &RestoreTopic,
    author: Author<'_>,
) -> Result<(), ApiError> {
    let image = update.image();
    if image.topic_restore(request.restore.topic_id.into()).is_some() {
        // An earlier attempt of this request has succeeded.
        return Ok(());
    }
    check(image, request)?;

    // The creation can be refused only after the replaced topic is gone, and a handler cannot take records back.
    create(creation, &mut MetadataUpdate::new(image.clone()), request, author)?;
    create(creation, update, request, author)
}

fn check(image: &MetadataImage, request: &RestoreTopic) -> Result<(), ApiError> {
    let RestoreTopic { name, restore, .. } = request;
    if image.running_restore().is_some() {
        return refuse("The cluster is being restored. Repeat the command afterwards.");
    }
    if [name, &restore.source_name].into_iter().any(|name| is_internal(name) || name == SCHEMAS) {
        return refuse(
            "An internal topic returns only with `chronik tier restore` of the whole cluster.",
        );
    }

    let is_kept = match request.catalog {
        0 => image.deleted_topic(restore.source_id.into()).is_some_and(|saved| !saved.is_closing()),
        number => number >= image.tier_state().collected && image.catalog(number).is_some(),
    };
    if !is_kept {
        return refuse(
            "That state is older than remote.log.delete.delay.ms, and its objects are being deleted.",
        );
    }

    if let Some(id) = restore.newer_id.map(TopicId::from) {
        replaceable(image, id)?;
        if !request.validate_only && !deletions::is_saved(image, id) {
            return refuse(format!(
                "The newer records of {name} are not all in the store. Repeat the command."
            ));
        }
    }
    check_table(image, request)
}

/// A name has one table, and that of another topic has not read the restored records.
fn check_table(image: &MetadataImage, request: &RestoreTopic) -> Result<(), ApiError> {
    let RestoreTopic { name, restore, definition, .. } = request;
    let Some(table) = image.table(name).map(|table| &table.pointer) else { return Ok(()) };
    let is_needed = *name == restore.source_name && definition.configs.contains_key("table.enable");
    if table.topic_id == restore.source_id
        || !(is_needed || Some(table.topic_id) == restore.newer_id)
    {
        return Ok(());
    }
    refuse(format!(
        "The table {name} belongs to another topic with this name. Pause it with table.enable=false if it runs, \
         and delete it with `chronik table drop {name}`. Or choose another name with --as."
    ))
}

fn create(
    creation: &mut TopicCreation<'_, '_>,
    update: &mut MetadataUpdate,
    request: &RestoreTopic,
    (_, time): Author<'_>,
) -> Result<(), ApiError> {
    let id = TopicId::from(request.restore.topic_id);
    let mut definition = request.definition.clone();
    let mut newer_pointers = Vec::new();
    let mut with_newer = BTreeSet::new();
    if let Some(newer) =
        request.restore.newer_id.and_then(|id| update.image().topic(id.into()).cloned())
    {
        let replaced = TopicDefinition::of(&newer);
        definition.partitions = definition.partitions.max(replaced.partitions);
        definition.leader_epoch = definition.leader_epoch.max(replaced.leader_epoch);
        newer_pointers.extend(update.image().pointers_of(newer.id).cloned());

        // A partition whose records were all trimmed can lack a pointer, but groups have their positions behind them.
        let logs = update
            .image()
            .deleted_topic(newer.id)
            .into_iter()
            .flat_map(|saved| saved.logs.values());
        with_newer.extend(logs.filter(|log| log.end > 0).map(|log| log.partition));
        deletions::remove(update, &newer);
    }
    if definition.partitions > PARTITIONS_MAX {
        return refuse(format!(
            "A topic with more than {PARTITIONS_MAX} partitions returns only with `chronik tier restore`."
        ));
    }

    let leader_epoch = definition.leader_epoch.saturating_add(LEADER_EPOCH_STEP);
    let topic = new_topic(creation, update.image(), request, &definition);
    let TopicCreation { options, topic_configs, quota, seed } = creation;
    create_topic(options, topic_configs, quota, update, *seed, &topic, leader_epoch)?;
    if request.name == request.restore.source_name {
        restore_table(update, request);
    }

    let pointers = new_pointers(id, &request.pointers, &with_newer);
    let mut origins = BTreeSet::from([TopicId::from(request.restore.source_id)]);
    origins.extend(request.restore.newer_id.map(TopicId::from));
    origins.extend(pointers.iter().flat_map(TierPointer::origins));
    origins.extend(newer_pointers.iter().flat_map(|pointer| pointer.origins()));
    for pointer in pointers.into_iter().filter(|pointer| pointer.partition < definition.partitions)
    {
        update.push(Change::TierPointer(Box::new(pointer)));
    }

    update.push(Change::TopicRestore(Box::new(TopicRestore {
        // Above each epoch of the source, so that a table or a consumer that has read further notices the difference.
        newer_epoch: leader_epoch - 1,
        origins: origins.into_iter().map(WireUuid::from).collect(),
        began_ms: time.0,
        next_catalog: 0,
        ..request.restore.clone()
    })));
    Ok(())
}

/// The topic without the settings of its table.
fn new_topic(
    creation: &TopicCreation<'_, '_>,
    image: &MetadataImage,
    request: &RestoreTopic,
    definition: &TopicDefinition,
) -> CreatableTopic {
    let mut configs = definition.configs.clone();
    configs.retain(|key, _| !key.ends_with(".throttled.replicas") && !is_table_key(key));

    // The cluster can have fewer brokers now.
    let replicas = i16::try_from(definition.replication_factor).unwrap_or(i16::MAX);
    CreatableTopic {
        name: request.name.clone(),
        topic_id: request.restore.topic_id.into(),
        num_partitions: definition.partitions,
        replication_factor: replicas.min(expected_brokers(creation.options, image)),
        assignments: Vec::new(),
        configs: configs.into_iter().map(|(key, value)| (key, Some(value))).collect(),
    }
}

/// Lets the table of the source continue in the new topic, whose offsets are the same.
fn restore_table(update: &mut MetadataUpdate, request: &RestoreTopic) {
    let table = update.image().table(&request.name).map(|table| &table.pointer);
    if let Some(table) = table.filter(|table| table.topic_id == request.restore.source_id) {
        let pointer = TablePointer { topic_id: request.restore.topic_id, ..(**table).clone() };
        update.push(Change::TableCommit(Box::new(TableCommit { pointer, positions: Vec::new() })));
    }

    let resource = ConfigResource::Topic(request.name.as_str().into());
    for (key, value) in request.definition.configs.iter().filter(|(key, _)| is_table_key(key)) {
        update.push(config_record(&resource, key, Some(value)));
    }
}

/// The pointers of the new topic. A partition whose leader has anything to append gets one.
fn new_pointers(
    id: TopicId,
    source: &[TierPointer],
    with_newer: &BTreeSet<PartitionId>,
) -> Vec<TierPointer> {
    let source = source.iter().filter(|pointer| pointer.partition >= 0 && undo::is_in_use(pointer));
    let mut pointers: Vec<_> = source.map(|pointer| undo::adopt(pointer, id)).collect();

    let with_pointer: BTreeSet<PartitionId> =
        pointers.iter().map(|pointer| pointer.partition).collect();
    let kind = pointers.first().map_or(TierKind::Backup, TierPointer::kind);
    for &partition in with_newer.difference(&with_pointer) {
        pointers.push(TierPointer::empty(TopicPartition { topic_id: id, partition }, kind, 0, 0));
    }

    for pointer in &mut pointers {
        pointer.is_restoring = pointer.kind() == TierKind::Backup
            || pointer.open_transactions > 0
            || with_newer.contains(&pointer.partition);
    }
    pointers
}

/// Notes that the groups in these shards have their positions.
pub(super) fn settle(update: &mut MetadataUpdate, id: TopicId, shards: &[PartitionId]) {
    let Some(old) = update.image().topic_restore(id) else { return };
    let mut restore = TopicRestore::clone(old);
    restore.unsettled_shards.retain(|shard| !shards.contains(shard));
    if restore != **old {
        update.push(Change::TopicRestore(Box::new(restore)));
    }
}

/// Opens the topics whose logs and groups are ready.
pub(super) fn end_complete(update: &mut MetadataUpdate) {
    let image = update.image();
    let next_catalog = catalog::next_number(image);
    let complete = image.topic_restores().filter(|restore| {
        restore.is_running()
            && restore.unsettled_shards.is_empty()
            && !image.pointers_of(restore.topic_id.into()).any(|pointer| pointer.is_restoring)
    });
    let ended: Vec<_> =
        complete.map(|restore| TopicRestore { next_catalog, ..(**restore).clone() }).collect();
    update.push_all(ended.into_iter().map(Box::new).map(Change::TopicRestore));
}
