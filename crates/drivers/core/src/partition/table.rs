//! Table of the open partitions of this broker. A partition is opened on first use.
//!
//! **Invariants**
//! - A partition is opened only if this broker has a replica of it in the committed image, so no record
//!   is written to a topic whose creation can still be lost.
//! - There is at most one open [`Partition`] per [`TopicPartition`]; an idle partition has none.
//! - A role change reads the newest committed image under the lock of the table, so an older image
//!   never reverts a role.
//! - Nothing waits for the disk or for appends under the lock of the table, only under that of one partition.
//!
//! **Not here:** the metadata image (`chronik-metadata`), the log (`chronik-log`).

use std::collections::HashMap;
use std::sync::Arc;

use chronik_journal::WriteClass;
use chronik_log::{Log, LogError, LogListener, Storage};
use chronik_metadata::{MetadataImage, SlowReplicas, Topic};
use chronik_raft::CommittedImage;
use chronik_types::internal_topics::is_internal_log;
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, TopicId, TopicPartition};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use crate::error::RequestError;
use crate::partition::cached_topics::CachedTopics;
use crate::partition::locks::PartitionLocks;
use crate::partition::log_events::LogEvents;
use crate::partition::mode::{PartitionMode, WriteMode};
use crate::partition::role::Role;
use crate::partition::topic_settings::{SettingsSource, TopicSettings};
use crate::partition::{CommittedState, Partition};
use crate::replication::leader::LeaderRuntime;

/// The open partitions of this broker, each in its current role term.
pub struct Partitions {
    node_id: BrokerId,
    storage: Storage,
    committed: watch::Receiver<CommittedImage>,
    settings: SettingsSource,
    leader_runtime: Arc<LeaderRuntime>,
    open: RwLock<OpenPartitions>,
    /// A partition is locked while its log is opened, and while its role term changes.
    locks: PartitionLocks,
    /// Partitions that were opened, and that no image of [`Partitions::take_removed`] has contained yet. A new one is
    /// added while `open` is write-locked.
    unseen: Mutex<Vec<TopicPartition>>,
}

type OpenPartitions = HashMap<TopicPartition, Arc<Partition>>;

impl Partitions {
    pub fn new(
        node_id: BrokerId,
        storage: Storage,
        committed: watch::Receiver<CommittedImage>,
        settings: SettingsSource,
        leader_runtime: Arc<LeaderRuntime>,
    ) -> Self {
        Self {
            node_id,
            storage,
            committed,
            settings,
            leader_runtime,
            open: RwLock::default(),
            locks: PartitionLocks::default(),
            unseen: Mutex::default(),
        }
    }

    /// The partition `index` of the topic `name`, which this broker leads.
    ///
    /// # Errors
    /// When there is no such partition, this broker does not lead it, or its log cannot be opened.
    pub fn by_name(&self, name: &str, index: i32) -> Result<Arc<Partition>, RequestError> {
        as_leader(self.replica_by_name(name, index)?)
    }

    /// The partition `tp`, which this broker leads.
    ///
    /// # Errors
    /// As [`Partitions::by_name`], but `UNKNOWN_TOPIC_ID` for an unknown topic.
    pub fn by_id(&self, tp: TopicPartition) -> Result<Arc<Partition>, RequestError> {
        as_leader(self.replica_by_id(tp)?)
    }

    /// As [`Partitions::by_name`], but this broker may lead or follow.
    ///
    /// # Errors
    /// When there is no such partition, this broker has no replica of it, or its log cannot be
    /// opened.
    pub fn replica_by_name(&self, name: &str, index: i32) -> Result<Arc<Partition>, RequestError> {
        let topic_id = {
            let committed = self.committed.borrow();
            committed.image.topic_named(name).map(|topic| topic.id)
        };
        let topic_id = topic_id.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        self.get(TopicPartition { topic_id, partition: index }, ErrorCode::UnknownTopicOrPartition)
    }

    /// As [`Partitions::by_id`], but this broker may lead or follow.
    ///
    /// # Errors
    /// As [`Partitions::replica_by_name`], but `UNKNOWN_TOPIC_ID` for an unknown topic.
    pub fn replica_by_id(&self, tp: TopicPartition) -> Result<Arc<Partition>, RequestError> {
        self.get(tp, ErrorCode::UnknownTopicId)
    }

    /// The leader epoch of a partition that this broker leads and that has no log. Its offsets are 0, which a request
    /// can report without opening the partition.
    pub fn epoch_without_log(&self, name: &str, index: i32) -> Option<LeaderEpoch> {
        // While the image is borrowed, no newer one can remove the replica and its log.
        let committed = self.committed.borrow();
        let topic = committed.image.topic_named(name)?;
        let tp = TopicPartition { topic_id: topic.id, partition: index };
        let state = committed.image.partition(tp)?;
        let is_empty = || {
            let mode = self.mode_of(&committed.image, topic, tp);
            mode.writes == WriteMode::Clients && mode.older.is_none() && !self.storage.has_log(tp)
        };
        (state.leader == self.node_id && is_empty()).then_some(state.leader_epoch)
    }

    fn get(&self, tp: TopicPartition, unknown: ErrorCode) -> Result<Arc<Partition>, RequestError> {
        if let Some(partition) = self.open.read().get(&tp) {
            return Ok(Arc::clone(partition));
        }
        self.open(tp, unknown)
    }

    fn open(&self, tp: TopicPartition, unknown: ErrorCode) -> Result<Arc<Partition>, RequestError> {
        let _opening = self.locks.lock(tp);
        if let Some(partition) = self.opened(tp) {
            return Ok(partition);
        }
        let image = self.committed.borrow().image.clone();
        let topic = image.topic(tp.topic_id).ok_or(unknown)?;
        let state = topic.partitions.get(tp.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Role::of(state, self.node_id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        self.check_case(&image, topic, tp)?;

        let settings = self.settings.of(&image, topic);
        let class = if settings.internal && !is_internal_log(&topic.name) {
            WriteClass::Internal
        } else {
            WriteClass::Client
        };
        let events = Arc::new(LogEvents::default());
        let listener = Arc::clone(&events) as Arc<dyn LogListener>;
        let opened =
            self.storage.open_log(tp, &topic.name, Arc::clone(&settings.log), class, listener);

        let first_term = |log: &Arc<Log>, role| {
            self.unseen.lock().push(tp);
            let name = Arc::clone(&topic.name);
            let log = Arc::clone(log);
            let events = Arc::clone(&events);
            let partition = Partition::new(tp, name, log, events, Arc::clone(&settings), role);
            // `reconfigure` may have run before the partition was in the table.
            let image = self.committed.borrow().image.clone();
            if let Some(topic) = image.topic(tp.topic_id) {
                partition.set_settings(self.settings.of(&image, topic));
            }
            partition
        };
        match opened {
            Ok(log) => {
                if let Some(partition) = self.start_term(tp, None, |role| first_term(&log, role))? {
                    return Ok(partition);
                }
            }
            Err(error) if self.state(tp).is_some() => return Err(error.into()),
            Err(_) => {}
        }

        // The replica was removed while its log was opened. The removal may have found no log, so the
        // log is deleted here, even if it could not be opened.
        match self.storage.delete_log(tp) {
            Ok(()) | Err(LogError::NotFound(_)) => Err(unknown.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Refuses a new log that would share its directory with that of another topic. The controller refuses such a
    /// name, but both topics can be older than its knowledge of this volume.
    fn check_case(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        tp: TopicPartition,
    ) -> Result<(), RequestError> {
        if !self.storage.ignores_case() || self.storage.has_log(tp) {
            return Ok(());
        }
        let has_log =
            |other: &&Arc<Topic>| self.storage.has_log(TopicPartition { topic_id: other.id, ..tp });
        let Some(other) = image.topics_in_other_case(&topic.name).find(has_log) else {
            return Ok(());
        };

        let message = format!(
            "A data directory of broker {} ignores case, so it cannot store '{}' beside '{}'. Move or delete one \
             of the two topics.",
            self.node_id, topic.name, other.name
        );
        Err(RequestError::with_message(ErrorCode::KafkaStorageError, message))
    }

    /// Starts a role term in place of `previous`; `None` if the replica was removed. The caller has locked the
    /// partition. After an error, the next request opens it again.
    fn start_term(
        &self,
        tp: TopicPartition,
        previous: Option<&Arc<Partition>>,
        create: impl Fn(Role) -> Partition,
    ) -> Result<Option<Arc<Partition>>, RequestError> {
        let mut continued_at = None;
        loop {
            let mut open = self.open.write();
            let is_unchanged = open.get(&tp).map(Arc::as_ptr) == previous.map(Arc::as_ptr);
            let committed = if is_unchanged { self.state(tp) } else { None };
            let Some((state, role)) = committed else {
                open.remove(&tp);
                return Ok(None);
            };

            let partition = Arc::new(create(role));
            if let Some(end) = partition.conflict_with(&state.mode)
                && Some(end) != continued_at
            {
                // The reset waits for the disk, so the table is unlocked, and the image is read again afterwards.
                drop(open);
                partition.continue_at(end).map_err(|error| {
                    self.open.write().remove(&tp);
                    RequestError::with_message(ErrorCode::KafkaStorageError, error.to_string())
                })?;
                continued_at = Some(end);
                continue;
            }

            partition.apply(&state, &self.leader_runtime);
            open.insert(tp, Arc::clone(&partition));
            if partition.is_leader() {
                // Followers may have subscribed while there was no log.
                for (session, request) in
                    self.leader_runtime.take_idle(tp, state.state.leader_epoch)
                {
                    partition.update_leader(|leader| {
                        leader.on_subscribe(&session, &request, &partition.log)
                    });
                }
            }
            return Ok(Some(partition));
        }
    }

    /// The committed image. Each role term that has not started yet starts with it or with a later one.
    pub fn image_of_next_terms(&self) -> MetadataImage {
        let _no_term_starts = self.open.read();
        self.committed.borrow().image.clone()
    }

    /// Whether a partition has records outside its log, so that it is not empty without one.
    pub fn has_older(&self, image: &MetadataImage, tp: TopicPartition) -> bool {
        image.topic(tp.topic_id).is_some_and(|topic| self.mode_of(image, topic, tp).older.is_some())
    }

    /// The partition, if it is open.
    pub fn opened(&self, tp: TopicPartition) -> Option<Arc<Partition>> {
        self.open.read().get(&tp).cloned()
    }

    pub fn all_open(&self) -> Vec<Arc<Partition>> {
        self.open.read().values().cloned().collect()
    }

    /// The opened partitions whose replica was added and removed again between two images that the caller has seen, so
    /// that no difference of these shows it. `seen` is the newest of them.
    pub fn take_removed(&self, seen: &MetadataImage) -> Vec<TopicPartition> {
        let mut unseen = {
            let _no_partition_opens = self.open.read();
            std::mem::take(&mut *self.unseen.lock())
        };
        unseen.retain(|tp| {
            seen.partition(*tp).is_none_or(|state| !state.replicas.contains(&self.node_id))
        });

        let (newer, removed): (Vec<_>, _) =
            unseen.into_iter().partition(|tp| self.state(*tp).is_some());
        self.unseen.lock().extend(newer);
        removed
    }

    /// Closes a partition whose replica was removed from this broker.
    pub fn close(&self, tp: TopicPartition) {
        let mut open = self.open.write();
        let closed = open.remove(&tp);
        let needed = 2 * open.len();
        open.shrink_to(needed);
        drop(open);
        if let Some(partition) = closed {
            partition.end();
        }
    }

    /// Applies the changed configuration of a topic to its open partitions.
    pub fn reconfigure(&self, image: &MetadataImage, topic_id: TopicId) {
        let Some(topic) = image.topic(topic_id) else { return };
        let settings: Arc<TopicSettings> = self.settings.renew(image, topic);
        let open = self.open.read();
        for partition in open.values().filter(|partition| partition.tp.topic_id == topic_id) {
            partition.set_settings(Arc::clone(&settings));
        }
    }

    /// As [`Partitions::reconfigure`] for every topic, after a change of the broker's defaults.
    pub fn reconfigure_all(&self, image: &MetadataImage) {
        self.settings.forget_all();
        for partition in self.all_open() {
            if let Some(topic) = image.topic(partition.tp.topic_id) {
                partition.set_settings(self.settings.of(image, topic));
            }
        }
    }

    /// The settings of a topic on this broker.
    pub fn settings_of(&self, image: &MetadataImage, topic: &Topic) -> Arc<TopicSettings> {
        self.settings.of(image, topic)
    }

    pub(crate) fn cached_topics(&self) -> &CachedTopics {
        &self.settings.cached_topics
    }

    /// Drops the cached settings of a deleted topic.
    pub fn forget(&self, topic: TopicId) {
        self.settings.forget(topic);
    }

    /// Limits the cached settings of deleted topics that [`Partitions::forget`] has missed: a task with an older image
    /// can add them afterwards, and a short-lived topic can be in no difference of two images.
    pub fn prune_settings(&self) {
        let image = self.committed.borrow().image.clone();
        self.settings.prune(&image);
    }

    /// Applies the newest committed image to an open partition. Returns `false` if this broker has no
    /// replica of it in the image.
    pub fn apply_image(&self, tp: TopicPartition) -> bool {
        // A partition that is being opened reads the image afterwards.
        if self.opened(tp).is_none() {
            return self.state(tp).is_some();
        }
        let _locked = self.locks.lock(tp);
        let Some(current) = self.opened(tp) else {
            return self.state(tp).is_some();
        };

        if !current.has_ended() {
            let _table = self.open.write();
            // A sole replica can have been opened with an image that lacked some of its older records.
            if let Some((state, role)) = self.state(tp)
                && current.covers(role)
                && current.conflict_with(&state.mode).is_none()
            {
                current.apply(&state, &self.leader_runtime);
                return true;
            }
        }

        current.end();
        let next = self.start_term(tp, Some(&current), |role| current.next_term(role));
        matches!(next, Ok(Some(_))) || self.state(tp).is_some()
    }

    /// The partition in the committed image, and this broker's role in it.
    fn state(&self, tp: TopicPartition) -> Option<(CommittedState, Role)> {
        let committed = self.committed.borrow();
        let topic = committed.image.topic(tp.topic_id)?;
        let state = topic.partitions.get(tp.partition)?;
        let role = Role::of(state, self.node_id)?;
        let mode = self.mode_of(&committed.image, topic, tp);
        let mut slow_replicas = SlowReplicas::of(&committed.image, state);
        if crate::mutations::acknowledge_alone_during_exclusion() {
            slow_replicas.min_isr = 1;
        }
        Some((CommittedState { state: state.clone(), mode, slow_replicas }, role))
    }

    /// The mode of a partition, which need not be open.
    pub fn mode_of(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        tp: TopicPartition,
    ) -> PartitionMode {
        let mut mode = PartitionMode::default();
        for feature in self.settings.features.iter() {
            feature.set_partition_mode(image, topic, tp, &mut mode);
        }
        mode
    }
}

/// The partition, if this broker leads it.
fn as_leader(partition: Arc<Partition>) -> Result<Arc<Partition>, RequestError> {
    if partition.is_leader() { Ok(partition) } else { Err(ErrorCode::NotLeaderOrFollower.into()) }
}
