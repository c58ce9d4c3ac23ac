//! Partition with objects in the store: its pointer, its log start offset, and the comparison of its log with both.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_config_keys::TopicConfig;
use chronik_controller::{check_tier_level, is_internal};
use chronik_log::TruncateError;
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_metadata::{MetadataImage, Topic};
use chronik_tier::{LocalLog, continues};
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use chronik_types::{LeaderEpoch, Offset, Purged};

use super::Partition;
use crate::mutations;

/// What the object store does for a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TierSettings {
    pub kind: TierKind,
    /// Whether new records are copied.
    pub uploads: bool,
    /// Whether `retention.ms` and `retention.bytes` apply to the tier.
    pub expires: bool,
    /// The inputs from the image that no change of the configuration reports.
    inputs: (bool, bool),
}

impl TierSettings {
    /// A topic with a tier keeps it if the defaults change, because its records are not on disk.
    pub fn of(image: &MetadataImage, topic: &Topic, config: &TopicConfig) -> Self {
        let inputs @ (has_tier, has_level) = Self::inputs(image, topic);
        let kind = match &*topic.name {
            _ if has_tier => TierKind::Tiered,
            _ if !config.remote_storage_enable || !has_level => TierKind::Off,
            CONSUMER_OFFSETS | SHARE_GROUP_STATE => TierKind::Backup,
            name if is_internal(name) => TierKind::Off,
            _ if config.cleanup_policy.compact => TierKind::Backup,
            _ => TierKind::Tiered,
        };
        let uploads = kind != TierKind::Off
            && config.remote_storage_enable
            && !config.remote_log_copy_disable;
        Self {
            kind,
            uploads,
            expires: config.cleanup_policy.delete && topic.written_by().is_none(),
            inputs,
        }
    }

    fn inputs(image: &MetadataImage, topic: &Topic) -> (bool, bool) {
        (image.has_tier(topic.id), check_tier_level(image).is_ok())
    }

    pub fn is_current(&self, image: &MetadataImage, topic: &Topic) -> bool {
        self.inputs == Self::inputs(image, topic)
    }
}

impl Partition {
    /// The committed pointer, of any kind.
    pub fn pointer(&self) -> Option<Arc<TierPointer>> {
        self.pointer.read().clone()
    }

    /// The pointer of a tier, from which clients read.
    pub fn tier(&self) -> Option<Arc<TierPointer>> {
        self.pointer().filter(|pointer| pointer.kind() == TierKind::Tiered)
    }

    /// The pointer, or an empty one of this kind at the local start.
    pub fn pointer_for(&self, kind: TierKind) -> TierPointer {
        // Read first: the local start of a tiered partition advances only after its first pointer.
        let start = self.log.start().0;
        match self.pointer() {
            Some(pointer) if pointer.kind() == kind => TierPointer::clone(&pointer),
            other => {
                TierPointer::empty(self.tp, kind, other.map_or(0, |other| other.generation), start)
            }
        }
    }

    /// Whether the pointer has the log start offset, or will have it.
    pub fn is_tiered(&self) -> bool {
        self.settings().tier.kind == TierKind::Tiered
    }

    /// The first offset that clients can read.
    pub fn log_start(&self) -> Offset {
        self.log_start_with(self.log.start())
    }

    /// The same, with a local start that the caller has read.
    pub fn log_start_with(&self, local_start: Offset) -> Offset {
        self.tier()
            .filter(|_| !mutations::report_local_start())
            .map_or(local_start, |pointer| Offset(pointer.log_start))
    }

    /// The log start offset of a mirror's source, which the pointer follows.
    pub fn wanted_start(&self) -> Offset {
        Offset(self.wanted_start.load(Ordering::Acquire))
    }

    pub fn local_log(&self, pointer: &TierPointer) -> LocalLog {
        let position = self.log.position();
        LocalLog {
            start: position.start.0,
            end: position.end.0,
            epoch_before_tier_end: self.log.epoch_at(Offset(pointer.end - 1)).0,
            purged_end: position.purged.end.0,
            bytes: self.log.size_bytes(),
        }
    }

    /// The tier end, if this leader would append records at offsets that the tier has.
    pub(super) fn conflict_with(&self, pointer: Option<&TierPointer>) -> Option<Offset> {
        let tier =
            pointer.filter(|pointer| self.is_leader() && pointer.kind() == TierKind::Tiered)?;
        (!continues(tier, &self.local_log(tier))).then_some(Offset(tier.end))
    }

    /// Moves a log with such a conflict to the tier end, before its role term starts. Waits for a running flush.
    ///
    /// # Errors
    /// If the log refuses it.
    pub(super) fn continue_tier(&self, pointer: Option<&TierPointer>) -> Result<(), TruncateError> {
        let Some(end) = self.conflict_with(pointer) else { return Ok(()) };
        if self.log.end() > Offset::ZERO {
            tracing::warn!(tp = %self.tp, log_end = %self.log.end(), %end, "the log lacks records of its tier, and continues after them");
        }
        self.log.reset(end, LeaderEpoch::NONE, Purged::default())
    }
}
