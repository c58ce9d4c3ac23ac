//! The steps of a restore.
//!
//! ```text
//! Creating ─► Loading ─► each backup is loaded, each group shard has reported ─► Done
//! ```

use std::collections::BTreeSet;

use chronik_metadata::record::{
    Change, RemoveTopic, RestoreState, TierKind, TierPointer, TierRestore, Topic as TopicRecord,
};
use chronik_metadata::{ConfigResource, MetadataImage, Topic};
use chronik_types::internal_topics::{
    CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE, is_internal_log,
};
use chronik_types::{ErrorCode, MinIsr, PartitionId, TopicId};

use super::change_state;
use crate::error::ApiError;
use crate::handlers::config_record;
use crate::internal_topics::{expected_brokers, is_internal};
use crate::metadata_update::MetadataUpdate;
use crate::new_partitions::place_partitions;
use crate::options::Options;

/// The old cluster can have had elections after its catalog, and clients can have seen their epochs.
pub(super) const LEADER_EPOCH_STEP: i32 = 1_000;

/// Any request about a group creates these topics, so a cluster that has them still counts as empty.
const GROUP_TOPICS: [&str; 2] = [CONSUMER_OFFSETS, SHARE_GROUP_STATE];

/// Consecutive partitions of a topic in a catalog. None of them exists without its pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoredPartitions {
    /// The name of the topic.
    pub name: String,
    /// Its ID.
    pub topic_id: TopicId,
    /// Its configuration.
    pub configs: Vec<(String, String)>,
    /// Its number of replicas.
    pub replication_factor: i16,
    /// The index of the first partition.
    pub first: PartitionId,
    /// The number of partitions.
    pub count: i32,
    /// Their highest leader epoch.
    pub leader_epoch: i32,
    /// Their pointers.
    pub pointers: Vec<TierPointer>,
}

/// Checks that a restore can begin.
///
/// # Errors
/// The remedy.
pub fn check_empty(image: &MetadataImage) -> Result<(), ApiError> {
    let mut topics = image.topics_by_name().map(|topic| &*topic.name);
    let has_data = |name: &&str| {
        !is_internal_log(name) && *name != TRANSACTION_STATE && !GROUP_TOPICS.contains(name)
    };
    let reason = match topics.find(has_data) {
        _ if image.tier_state().restore.is_some() => "is the result of another restore".to_owned(),
        _ if image.mirrors().next().is_some() => "has a mirror".to_owned(),
        None if image.tables().next().is_some() => "has a table".to_owned(),
        Some(name) => {
            let message = format!(
                "A restore needs an empty cluster, but this one has the topic {name}. If a client \
                 or setup.file has created it, stop that and delete the topic. \
             Otherwise start a new cluster."
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        None => return Ok(()),
    };
    let message = format!(
        "A restore needs an empty cluster, but this one {reason}. Start a new cluster \
         without setup.file, and restore before clients connect."
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

pub(super) fn begin(update: &mut MetadataUpdate, new: TierRestore) -> Result<(), ApiError> {
    let old = update.image().tier_state().restore.as_ref();
    if old.is_none_or(|old| (old.cluster_id, old.catalog) != (new.cluster_id, new.catalog)) {
        check_empty(update.image())?;
        // A cluster without topics has no position of a group that could be lost.
        for name in GROUP_TOPICS {
            let Some(topic) = update.image().topic_named(name) else { continue };
            let topic_id = topic.id.into();
            update.push(Change::RemoveTopic(RemoveTopic { topic_id }));
        }

        let state = RestoreState::Creating.into();
        change_state(update, |all| all.restore = Some(TierRestore { state, ..new }));
    } else if new.skips_missing {
        change_restore(update, |restore| restore.skips_missing = true);
    }
    Ok(())
}

fn is_in(image: &MetadataImage, state: RestoreState) -> bool {
    image.running_restore().is_some_and(|restore| restore.state() == state)
}

fn change_restore(update: &mut MetadataUpdate, change: impl FnOnce(&mut TierRestore)) {
    change_state(update, |state| {
        if let Some(restore) = &mut state.restore {
            change(restore);
        }
    });
}

pub(super) fn create(
    options: &Options,
    update: &mut MetadataUpdate,
    seed: u64,
    parts: Vec<RestoredPartitions>,
) -> Result<(), ApiError> {
    if !is_in(update.image(), RestoreState::Creating) {
        return Ok(());
    }
    for (part, number) in parts.into_iter().zip(0..) {
        create_part(options, update, seed.wrapping_add(number), part)?;
    }
    Ok(())
}

fn create_part(
    options: &Options,
    update: &mut MetadataUpdate,
    seed: u64,
    part: RestoredPartitions,
) -> Result<(), ApiError> {
    let image = update.image();
    let topic_id = part.topic_id.into();
    let existing = image.topic(part.topic_id).map(|topic| &topic.partitions);
    let first = existing.map_or(0, |partitions| partitions.len());
    // A part that does not continue the existing partitions is repeated or out of order.
    if i32::try_from(first) != Ok(part.first) || part.count < 1 {
        return Ok(());
    }
    if existing.is_none() && image.topic_named(&part.name).is_some() {
        return Err(ApiError::new(
            ErrorCode::TopicAlreadyExists,
            format!("Topic '{}' already exists.", part.name),
        ));
    }

    let key = if is_internal(&part.name) {
        "offsets.topic.replication.factor"
    } else {
        "default.replication.factor"
    };
    let wanted = i16::try_from(options.number(key)).unwrap_or(1).max(part.replication_factor);
    let factor =
        existing.and_then(|partitions| i16::try_from(partitions.get(0)?.replicas.len()).ok());
    let factor = factor.unwrap_or_else(|| wanted.min(expected_brokers(options, image)));
    let new = place_partitions(image, seed, first, part.count, factor)?;

    if existing.is_none() {
        update.push(Change::Topic(TopicRecord { topic_id, name: part.name.clone() }));
        let resource = ConfigResource::Topic(part.name.into());
        for (key, value) in part.configs {
            // This cluster can have fewer brokers than the old one.
            let is_too_high = key == MinIsr::KEY
                && value.trim().parse().is_ok_and(|min: i32| min > factor.into());
            let value = if is_too_high { factor.to_string() } else { value };
            update.push(config_record(&resource, &key, Some(&value)));
        }
    }

    update.push(new.into_change(
        topic_id,
        part.first,
        part.leader_epoch.saturating_add(LEADER_EPOCH_STEP),
    ));
    restore_pointers(update, part.pointers);
    Ok(())
}

fn restore_pointers(update: &mut MetadataUpdate, pointers: Vec<TierPointer>) {
    for mut pointer in pointers {
        if update.image().partition(pointer.tp()).is_some()
            && TierKind::try_from(pointer.kind).is_ok()
        {
            // The leader must still load a backup into its log, or append the markers of open transactions.
            let is_restoring = pointer.kind() == TierKind::Backup || pointer.open_transactions > 0;
            pointer.restored.extend(pointer.list());
            pointer.restored.retain(|list| list.end > pointer.log_start);
            update.push(Change::TierPointer(Box::new(TierPointer { is_restoring, ..pointer })));
        }
    }
}

pub(super) fn end_creation(update: &mut MetadataUpdate) {
    if is_in(update.image(), RestoreState::Creating) {
        change_restore(update, |restore| restore.set_state(RestoreState::Loading));
    }
}

/// The partitions of coordinators whose positions a restore lowers. Their place in this list is their number.
pub fn restored_shards(image: &MetadataImage) -> impl Iterator<Item = (&Topic, PartitionId)> {
    let names = [CONSUMER_OFFSETS, SHARE_GROUP_STATE];
    let topics = names.into_iter().filter_map(|name| image.topic_named(name));
    topics.flat_map(|topic| topic.partitions.iter().map(move |(index, _)| (&**topic, index)))
}

pub(super) fn settle(update: &mut MetadataUpdate, shards: &[PartitionId]) {
    if is_in(update.image(), RestoreState::Loading) {
        change_restore(update, |restore| {
            let all: BTreeSet<_> = restore.settled_shards.iter().chain(shards).copied().collect();
            restore.settled_shards = all.into_iter().collect();
        });
    }
}

pub(super) fn end_if_complete(update: &mut MetadataUpdate) {
    let image = update.image();
    let Some(restore) =
        image.running_restore().filter(|restore| restore.state() == RestoreState::Loading)
    else {
        return;
    };

    if restore.settled_shards.len() >= restored_shards(image).count()
        && !image.pointers().any(|pointer| pointer.is_restoring)
    {
        change_restore(update, |restore| {
            restore.set_state(RestoreState::Done);
            restore.settled_shards.clear();
        });
    }
}
