//! RegisterBroker: registers a broker, or a new incarnation of a registered one.

use chronik_metadata::record::Change;
use chronik_metadata::{
    BrokerRegistration, DiskSpeed, FeatureRange, InternalEndpoint, Listener, MetadataImage,
    StorageHealth,
};
use chronik_types::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, Monotonic, TopicId, Uuid};

use crate::auto_rebalance;
use crate::broker_lifecycle::{end_earlier_incarnation, fence};
use crate::data_loss::{BrokerLoss, StorageLoss};
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;
use crate::options::Options;
use crate::outage;
use crate::quorum_recovery::is_declared_lost;
use crate::sessions::{Ending, Sessions};

/// Registration of a broker at its start.
#[derive(Clone, Debug)]
pub struct RegisterBroker {
    /// `node.id`.
    pub broker_id: BrokerId,
    /// The cluster ID stored on the disk of the broker.
    pub cluster_id: String,
    /// Generated at this start.
    pub incarnation: Uuid,
    /// The advertised listeners for clients.
    pub listeners: Vec<Listener>,
    /// The endpoint for the other nodes; `None` in a cluster of one node.
    pub internal: Option<InternalEndpoint>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Its data directories.
    pub directories: Vec<DirectoryId>,
    /// The feature levels that it supports.
    pub features: Vec<FeatureRange>,
    /// The incarnations recorded on its disk, starting with the last one whose registration is
    /// confirmed. A disk that was replaced or restored from a backup does not have the registered
    /// incarnation.
    pub earlier_incarnations: Vec<Uuid>,
    /// The result of its recovery. A disk with the registered incarnation is lossy only by the command of an operator.
    pub storage: StorageHealth,
    /// Whether the earlier incarnation shut down cleanly. Otherwise replicas of topics with
    /// `write.caching` can lack acknowledged records.
    pub clean_shutdown: bool,
    /// After an unclean shutdown, the topics that have had `write.caching` on this broker since its last registration.
    /// The setting can have been removed since.
    pub cached_topics: Vec<TopicId>,
    /// Whether, according to its disk, the earlier incarnation had not begun an orderly stop. Set from
    /// [`crate::CURRENT_LEVEL`] on.
    pub was_running: bool,
}

/// Handles RegisterBroker.
pub(super) fn handle(
    options: &Options,
    sessions: &mut Sessions,
    update: &mut MetadataUpdate,
    now: Monotonic,
    request: RegisterBroker,
) -> Result<BrokerEpoch, ApiError> {
    let id = request.broker_id;
    check_cluster(update.image(), &request)?;
    check_directories(update.image(), id, &request.directories)?;
    check_features(update.image(), &request)?;
    let existing = update.image().broker(id).cloned();
    let is_new = existing.is_none();
    let mut registration = BrokerRegistration {
        id,
        epoch: BrokerEpoch(update.image().next_broker_epoch()),
        incarnation: request.incarnation,
        listeners: request.listeners,
        internal: request.internal,
        rack: request.rack,
        directories: request.directories,
        features: request.features,
        storage: StorageHealth::Lossy,
        fenced: true,
        in_controlled_shutdown: false,
        disk_full: false,
        disk_stalled: false,
        disk_speed: DiskSpeed::Normal,
        cordoned: update.image().is_cordoned(id),
        ignores_case: existing.as_ref().is_some_and(|existing| existing.ignores_case),
    };
    match existing {
        Some(existing) if existing.incarnation == request.incarnation => {
            registration.epoch = existing.epoch;
            registration.storage = existing.storage;
            registration.fenced = existing.fenced;
            registration.in_controlled_shutdown = existing.in_controlled_shutdown;
            registration.disk_full = existing.disk_full;
            registration.disk_stalled = existing.disk_stalled;
            registration.disk_speed = existing.disk_speed;
        }
        Some(existing) => {
            let same_disk = existing
                .directories
                .iter()
                .all(|directory| registration.directories.contains(directory));
            // A process on the same disk replaces the registered one immediately, since it holds the
            // lock on the data directory. A process on another disk must wait until the session expires.
            if !same_disk && sessions.is_valid(id, existing.epoch, now) {
                let message = "Another broker is registered with that broker id. If the broker was \
                               recently restarted this should self-resolve once the heartbeat \
                               manager expires the broker's session.";
                return Err(ApiError::new(ErrorCode::DuplicateBrokerRegistration, message));
            }
            // A snapshot of the running broker has its incarnation, but not its orderly stop. One from before the
            // registration has the note of an earlier stop, and still lists the incarnation of that stop first.
            let is_confirmed = request.earlier_incarnations.first() == Some(&existing.incarnation);
            let is_snapshot =
                existing.in_controlled_shutdown && (request.was_running || !is_confirmed);
            let has_incarnation =
                request.earlier_incarnations.contains(&existing.incarnation) && !is_snapshot;
            let intact = same_disk && has_incarnation && request.storage == StorageHealth::Intact;
            if intact || mutations::keep_isr_without_data() {
                registration.storage = StorageHealth::Intact;
            }
            if intact && existing.is_active() {
                keep_claims(options, sessions, update, now, id)?;
            }
            if !mutations::keep_epochs_after_restart() {
                let image = update.image();
                let storage = storage_loss(image, &existing, registration.storage, has_incarnation);
                let mut loss = BrokerLoss::new(id, storage);
                if !request.clean_shutdown {
                    loss.add_crash(options, image, &request.cached_topics);
                }
                end_earlier_incarnation(options, update, id, &loss);
            }
            sessions.remove(id);
        }
        None => {
            let loss = BrokerLoss::new(id, StorageLoss::Unexpected);
            end_earlier_incarnation(options, update, id, &loss);
        }
    }
    let epoch = registration.epoch;
    update.push(Change::RegisterBroker(registration.to_record()));
    if is_new {
        auto_rebalance::on_new_broker(options, update, id);
    }
    sessions.touch(id, epoch, now);
    Ok(epoch)
}

/// The cause of the state of a restarted broker. `has_incarnation`: whether its disk has the `existing` registration.
fn storage_loss(
    image: &MetadataImage,
    existing: &BrokerRegistration,
    health: StorageHealth,
    has_incarnation: bool,
) -> StorageLoss {
    match health {
        StorageHealth::Intact => StorageLoss::None,
        StorageHealth::Lossy if is_declared_lost(image, existing) => StorageLoss::DeclaredLost,
        // A node starts with a damaged journal, or without one of its directories, only after a command.
        StorageHealth::Lossy if has_incarnation => StorageLoss::GivenUp,
        StorageHealth::Lossy => StorageLoss::Unexpected,
    }
}

/// Fences a restarted broker together with those that have failed with it, so that it keeps its claims.
fn keep_claims(
    options: &Options,
    sessions: &mut Sessions,
    update: &mut MetadataUpdate,
    now: Monotonic,
    id: BrokerId,
) -> Result<(), ApiError> {
    sessions.end(id, Ending::Restart, now);
    let Some(group) = outage::fenced_together(update.image(), sessions, now, &[id]) else {
        return Err(outage::retry_later());
    };
    if group.len() > 1 {
        fence(options, update, &group);
    }
    Ok(())
}

fn check_cluster(image: &MetadataImage, request: &RegisterBroker) -> Result<(), ApiError> {
    match image.cluster_id() {
        Some(cluster_id) if cluster_id != request.cluster_id => Err(ApiError::new(
            ErrorCode::InconsistentClusterId,
            format!("Expected cluster ID {cluster_id}, but got cluster ID {}", request.cluster_id),
        )),
        _ => Ok(()),
    }
}

fn check_directories(
    image: &MetadataImage,
    id: BrokerId,
    directories: &[DirectoryId],
) -> Result<(), ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRegistration, message));
    if directories.is_empty() {
        return reject("No directories specified in request".to_owned());
    }
    // KIP-858 reserves the IDs 0 to 100, for example for unassigned, lost and migrating directories.
    let is_reserved = |directory: &DirectoryId| {
        let Uuid(bytes) = directory.0;
        u128::from_be_bytes(bytes) <= 100
    };
    if directories.iter().any(is_reserved) {
        return reject("Reserved directory ID in request".to_owned());
    }
    for (at, directory) in directories.iter().enumerate() {
        if directories.iter().skip(at + 1).any(|other| other == directory) {
            return reject("Duplicate directory ID in request".to_owned());
        }
        let holder = image
            .brokers()
            .find(|broker| broker.id != id && broker.directories.contains(directory));
        if let Some(holder) = holder {
            return reject(format!(
                "Broker {} is already registered with directory {}",
                holder.id, directory.0
            ));
        }
    }
    Ok(())
}

fn check_features(image: &MetadataImage, request: &RegisterBroker) -> Result<(), ApiError> {
    for (name, level) in image.features() {
        let supported = request.features.iter().find(|feature| feature.name == name);
        let (min, max) = supported.map_or((0, 0), |feature| (feature.min, feature.max));
        if !(min..=max).contains(&level) {
            return Err(ApiError::new(
                ErrorCode::UnsupportedVersion,
                format!(
                    "Unable to register because the broker does not support finalized version \
                     {level} of {name}. The broker wants a version between {min} and {max}, \
                     inclusive."
                ),
            ));
        }
    }
    Ok(())
}
