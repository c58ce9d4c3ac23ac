//! A partition with objects in the store: its settings, its pointer, and the reads of the core through it.

use std::any::Any;
use std::ops::Range;
use std::sync::Arc;

use chronik_config_keys::TopicConfig;
use chronik_controller::{is_compacted, is_internal};
use chronik_core::partition::Partition;
use chronik_core::partition::topic_settings::TopicSettings;
use chronik_core::reader::remote::{OlderError, OlderRead, OlderRecords};
use chronik_env::DecompressionBudget;
use chronik_log::{Log, ReadLimit, TimestampAndOffset};
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_tier::{Cause, CauseKind, LocalLog, TierExit, continues};
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, Timestamp};
use futures_util::future::BoxFuture;

use crate::tier::cache::Cache;
use crate::tier::{Tier, lookup};

/// What the object store does for a topic.
#[derive(Clone, Copy, Debug)]
pub struct TierSettings {
    pub kind: TierKind,
    /// Whether new records are copied.
    pub uploads: bool,
    /// Whether the topic has become compacted, and the disk has all records of this partition,
    /// which ends its tier.
    pub is_leaving: bool,
}

/// The kind of a topic that has no tier yet.
pub(super) fn configured_kind(topic: &str, config: &TopicConfig) -> TierKind {
    match topic {
        _ if !config.remote_storage_enable => TierKind::Off,
        CONSUMER_OFFSETS | SHARE_GROUP_STATE => TierKind::Backup,
        name if is_internal(name) => TierKind::Off,
        _ if config.cleanup_policy.compact => TierKind::Backup,
        _ => TierKind::Tiered,
    }
}

impl TierSettings {
    /// The settings of a topic.
    pub fn new(topic: &str, settings: &TopicSettings) -> Self {
        let TopicSettings { config, mode, .. } = settings;
        let kind = match configured_kind(topic, config) {
            _ if mode.has_older_records => TierKind::Tiered,
            // The logs still apply their own retention.
            TierKind::Tiered => TierKind::Off,
            kind => kind,
        };
        let uploads = kind != TierKind::Off
            && config.remote_storage_enable
            && !config.remote_log_copy_disable;
        Self { kind, uploads, is_leaving: false }
    }

    /// The settings of a partition. They differ from those of its topic while a topic that has
    /// become compacted leaves its tier.
    pub fn of(tier: &Tier, partition: &Partition) -> Self {
        let settings = partition.settings();
        let exit =
            TierExit { local_start: partition.log.start(), log_start: partition.log_start() };
        let is_tiered =
            pointer_of(partition).is_some_and(|pointer| pointer.kind() == TierKind::Tiered);
        let image = &tier.core.committed.borrow().image;
        let of_topic = Self::new(&partition.topic, &settings);

        let must_leave = of_topic.kind == TierKind::Tiered
            && image.topic(partition.tp.topic_id).is_some_and(|topic| is_compacted(&topic.configs));
        if must_leave && !is_tiered {
            // The topic is tiered only because another partition still has a tier.
            Self { kind: TierKind::Backup, ..of_topic }
        } else if must_leave && exit.check().is_ok() {
            Self { is_leaving: true, uploads: false, ..of_topic }
        } else {
            of_topic
        }
    }
}

/// The objects of one pointer.
pub(super) struct StoredRecords {
    pub pointer: Arc<TierPointer>,
    pub cache: Arc<Cache>,
    pub decompression: Arc<DecompressionBudget>,
}

impl StoredRecords {
    pub fn new(tier: &Tier, pointer: &Arc<TierPointer>) -> Self {
        Self {
            pointer: Arc::clone(pointer),
            cache: Arc::clone(&tier.cache),
            decompression: Arc::clone(&tier.core.options.decompression),
        }
    }
}

impl OlderRecords for StoredRecords {
    fn offsets(&self) -> Option<Range<Offset>> {
        (self.pointer.kind() == TierKind::Tiered)
            .then(|| Offset(self.pointer.log_start)..Offset(self.pointer.end))
    }

    fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.pointer.newest.map(|_| LeaderEpoch(self.pointer.last_epoch))
    }

    fn max_timestamp(&self) -> Timestamp {
        Timestamp(self.pointer.max_timestamp)
    }

    fn is_continued_by(&self, log: &Log) -> bool {
        continues(&self.pointer, &local_log(log, &self.pointer))
    }

    fn read(&self, from: Offset, limit: ReadLimit) -> Result<OlderRead, OlderError> {
        self.cache.read(&self.pointer, from, limit).map_err(read_error)
    }

    fn find(
        &self,
        time: Timestamp,
        end: Offset,
    ) -> BoxFuture<'_, Result<Option<TimestampAndOffset>, ErrorCode>> {
        Box::pin(lookup::find(self, time, end))
    }
}

pub(super) fn read_error(cause: Cause) -> OlderError {
    OlderError { is_damaged: cause.kind == CauseKind::DamagedObject }
}

/// The committed pointer that a partition has applied, of any kind.
pub(super) fn pointer_of(partition: &Partition) -> Option<Arc<TierPointer>> {
    let older: Arc<dyn Any + Send + Sync> = partition.older()?;
    older.downcast_ref::<StoredRecords>().map(|stored| Arc::clone(&stored.pointer))
}

/// The pointer, or an empty one of this kind at the local start.
pub(super) fn pointer_for(partition: &Partition, kind: TierKind) -> TierPointer {
    // Read first: the local start of a tiered partition advances only after its first pointer.
    let start = partition.log.start().0;
    match pointer_of(partition) {
        Some(pointer) if pointer.kind() == kind => TierPointer::clone(&pointer),
        other => {
            TierPointer::empty(partition.tp, kind, other.map_or(0, |other| other.generation), start)
        }
    }
}

pub(super) fn local_log(log: &Log, pointer: &TierPointer) -> LocalLog {
    let position = log.position();
    LocalLog {
        start: position.start.0,
        end: position.end.0,
        epoch_before_tier_end: log.epoch_at(Offset(pointer.end - 1)).0,
        purged_end: position.purged.end.0,
        compacted_end: position.compacted_end.0,
        bytes: log.size_bytes(),
    }
}
