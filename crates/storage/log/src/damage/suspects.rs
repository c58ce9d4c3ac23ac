//! Segments that could not be read, and wait for their check.

use std::collections::{BTreeMap, BTreeSet};

use chronik_types::{Offset, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::error::DiskError;
use crate::log::Log;
use crate::volume::Volume;

/// The queue of segments in which a read or a flush has met damage.
#[derive(Default)]
pub(crate) struct Suspects {
    /// The base offsets of the segments; none for a log that cannot be opened.
    by_log: Mutex<BTreeMap<TopicPartition, BTreeSet<Offset>>>,
    added: Notify,
}

impl Suspects {
    pub(crate) fn add(&self, partition: TopicPartition, segment: Option<Offset>) {
        self.by_log.lock().entry(partition).or_default().extend(segment);
        self.added.notify_one();
    }
}

impl Volume {
    /// Waits until segments could not be read, and returns their base offsets. A log that cannot be
    /// opened has none.
    pub async fn suspects(&self) -> BTreeMap<TopicPartition, BTreeSet<Offset>> {
        let suspects = &self.shared.suspects;
        loop {
            let taken = std::mem::take(&mut *suspects.by_log.lock());
            if !taken.is_empty() {
                return taken;
            }
            suspects.added.notified().await;
        }
    }
}

impl Log {
    /// Requests a check of the segment that `error` names, if it shows damage.
    pub(crate) fn suspect(&self, error: &DiskError) {
        if let Some(segment) = error.damaged_segment() {
            self.shared.suspects.add(self.partition, Some(segment));
        }
    }

    /// Handles a failed flush. If damage prevents flushes, appends are refused until a check finds the
    /// segment intact. Otherwise this log would take all memory and journal space.
    pub(crate) fn suspect_after_flush(&self, error: &DiskError) {
        if let Some(segment) = error.damaged_segment() {
            self.lock().unflushable_segment = Some(segment);
            self.suspect(error);
        }
    }
}
