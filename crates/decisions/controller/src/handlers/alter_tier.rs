//! AlterTier: pointers, catalogs, and the steps of restores and of deletions with a backup. Only brokers send it.
//!
//! **Invariants**
//! - Only the leader of a partition changes its pointer, so the image that makes a broker leader has the final tier.
//! - The log start offset of a tiered partition and the generation of any pointer never decrease.
//! - Each change can be repeated after an unknown outcome.
//!
//! **Not here:** the settings of topics (`tiers`), the objects (`chronik-tier`).

mod restore;
#[cfg(test)]
pub(crate) mod tests;
mod topic_restore;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{
    Change, SavedState, TierCatalog, TierKind, TierPointer, TierRestore, TierState,
};
use chronik_tier::{catalog, with_start};
use chronik_types::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId, TopicId, TopicPartition,
};

pub use self::restore::{RestoredPartitions, check_empty, restored_shards};
pub use self::topic_restore::RestoreTopic;
use super::alter_mirror::TopicCreation;
use crate::broker_lifecycle::check_epoch;
use crate::data_loss;
use crate::deletions::{self, Author};
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;
use crate::tiers::{allows_tier, is_compacted};

/// A change by a broker.
#[derive(Clone, Debug)]
pub struct AlterTier {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its incarnation. A sole replica keeps its leader epoch after a restart.
    pub broker_epoch: BrokerEpoch,
    /// The change.
    pub change: TierChange,
}

/// The kinds of changes. One that is outdated has no effect and no error: the image tells the outcome.
#[derive(Clone, Debug)]
pub enum TierChange {
    /// Changes pointers.
    Pointers(Vec<PointerUpdate>),
    /// Adds a catalog with the next number.
    Catalog(TierCatalog),
    /// Removes the catalogs before this number.
    Forget(u64),
    /// Overrules the catalogs of other clusters up to this number.
    Claim(u64),
    /// Begins a restore in an empty cluster.
    BeginRestore(Box<TierRestore>),
    /// Creates topics and partitions of the catalog.
    Restore(Vec<RestoredPartitions>),
    /// All topics of the catalog exist.
    EndCreation,
    /// The groups in these shards are within the restored ends; see [`restored_shards`].
    Settle(Vec<PartitionId>),
    /// A collection with this base begins, so no earlier state can be restored any more.
    Collect(u64),
    /// Reports on closing topics.
    Save(Vec<SavedState>),
    /// These topics have been closing for too long.
    EndClosing(Vec<TopicId>),
    /// Closes a topic that a restore will replace.
    CloseReplaced(TopicId),
    /// Begins the restore of one topic.
    RestoreTopic(Box<RestoreTopic>),
    /// The groups in some shards have their positions in a restored topic.
    SettleTopic {
        /// The new topic.
        topic_id: TopicId,
        /// The partitions of `__consumer_offsets`.
        shards: Vec<PartitionId>,
    },
}

/// A change of a pointer by the leader of its partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PointerUpdate {
    /// The partition.
    pub tp: TopicPartition,
    /// The epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// The change.
    pub change: PointerChange,
}

/// The content of a [`PointerUpdate`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PointerChange {
    /// The pointer of the next generation.
    Replace(Box<TierPointer>),
    /// Advances the log start offset of a tiered partition, whatever its generation.
    Start(Offset),
    /// The log of the leader begins at this offset, after the end of the tier. The records between them are lost. Sent
    /// from [`crate::CURRENT_LEVEL`] on.
    Gap(Offset),
}

pub(super) fn handle(
    mut creation: TopicCreation<'_, '_>,
    update: &mut MetadataUpdate,
    request: AlterTier,
    author: Author<'_>,
) -> Result<(), ApiError> {
    if !mutations::accept_pointer_of_old_incarnation() {
        check_epoch(update.image(), request.broker_id, request.broker_epoch)?;
    }

    match request.change {
        TierChange::Pointers(updates) => {
            for pointer_update in updates {
                update_pointer(update, request.broker_id, pointer_update);
            }
        }
        TierChange::Catalog(new) if new.number == catalog::next_number(update.image()) => {
            update.push(Change::TierCatalog(new));
        }
        // The number is outdated. The sender finds that its catalog is not in the image, and does not store it.
        TierChange::Catalog(_) => {}
        // The base exists and stays, so the image never loses its last catalog.
        TierChange::Forget(base) if update.image().catalog(base).is_some() => {
            change_state(update, |state| state.first_catalog = base);
        }
        TierChange::Forget(_) => {}
        TierChange::Claim(number) => {
            change_state(update, |state| state.claimed = state.claimed.max(number))
        }
        TierChange::BeginRestore(new) => restore::begin(update, *new)?,
        TierChange::Restore(parts) => {
            restore::create(creation.options, update, creation.seed, parts)?
        }
        TierChange::EndCreation => restore::end_creation(update),
        TierChange::Settle(shards) => restore::settle(update, &shards),
        TierChange::Collect(base) => {
            change_state(update, |state| state.collected = state.collected.max(base));
            deletions::forget_before(update, base);
        }
        TierChange::Save(reports) => {
            reports.into_iter().for_each(|report| deletions::save(update, report));
        }
        TierChange::EndClosing(topics) => {
            topics.into_iter().for_each(|id| deletions::end_closing(update, id));
        }
        TierChange::CloseReplaced(id) => topic_restore::close_replaced(update, id, author)?,
        TierChange::RestoreTopic(restore) => {
            topic_restore::begin(&mut creation, update, &restore, author)?;
        }
        TierChange::SettleTopic { topic_id, shards } => {
            topic_restore::settle(update, topic_id, &shards)
        }
    }

    restore::end_if_complete(update);
    deletions::advance(update);
    topic_restore::end_complete(update);
    Ok(())
}

fn change_state(update: &mut MetadataUpdate, change: impl FnOnce(&mut TierState)) {
    let mut state = update.image().tier_state().clone();
    change(&mut state);
    if state != *update.image().tier_state() {
        update.push(Change::TierState(Box::new(state)));
    }
}

fn update_pointer(update: &mut MetadataUpdate, sender: BrokerId, pointer_update: PointerUpdate) {
    let PointerUpdate { tp, leader_epoch, change } = pointer_update;
    let image = update.image();
    let Some(state) = image.partition(tp) else { return };
    if (state.leader, state.leader_epoch) != (sender, leader_epoch)
        && !mutations::accept_pointer_of_old_leader()
    {
        return;
    }

    if let PointerChange::Gap(local_start) = change {
        // DeleteRecords can have advanced the tier meanwhile, and deleted offsets are no gap.
        let tier = image.pointer(tp).filter(|pointer| pointer.kind() == TierKind::Tiered);
        if tier.is_some_and(|tier| tier.end < local_start.0) {
            data_loss::report(update, tp);
        }
    } else if let Some(changed) = changed_pointer(image, tp, change) {
        update.push(Change::TierPointer(Box::new(changed)));
    }
}

/// The new pointer; `None` if the change is outdated or not allowed.
fn changed_pointer(
    image: &MetadataImage,
    tp: TopicPartition,
    change: PointerChange,
) -> Option<TierPointer> {
    let old = image.pointer(tp);
    let generation = old.map_or(0, |old| old.generation).checked_add(1)?;
    let tier = old.filter(|old| old.kind() == TierKind::Tiered);
    let new = match change {
        PointerChange::Replace(new) => {
            if new.tp() != tp || TierKind::try_from(new.kind).is_err() {
                return None;
            }
            if new.generation != generation && !mutations::ignore_pointer_generation() {
                return None;
            }
            match tier {
                Some(old) => replaced_tier(image, old, *new)?,
                None => *new,
            }
        }
        PointerChange::Gap(_) => return None,
        PointerChange::Start(start) => match tier {
            Some(old) if start.0 <= old.log_start => return None,
            Some(old) if start.0 < old.end => with_start(old, start.0),
            // No object has records from the new start on. The next generation rejects a running upload,
            // which would not continue the new end.
            _ => TierPointer::empty(tp, TierKind::Tiered, generation, start.0),
        },
    };

    let is_allowed =
        new.kind() != TierKind::Tiered || tier.is_some() || allows_tier(image.topic(tp.topic_id)?);
    is_allowed.then_some(new)
}

/// The successor of a tiered pointer, whose objects can have the only copy of old records.
fn replaced_tier(
    image: &MetadataImage,
    old: &TierPointer,
    new: TierPointer,
) -> Option<TierPointer> {
    match new.kind() {
        // The log start offset can have advanced during the upload, without a new generation.
        TierKind::Tiered => Some(with_start(&new, old.log_start)),
        // The topic has become compacted, and the leader has all its records.
        TierKind::Backup if is_compacted(&image.topic(new.tp().topic_id)?.configs) => Some(new),
        TierKind::Backup | TierKind::Off => None,
    }
}
