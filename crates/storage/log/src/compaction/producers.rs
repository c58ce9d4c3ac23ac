//! Batches that the producer state of a log depends on, and which compaction must not remove.
//!
//! A replica that is filled from the compacted log rebuilds the state from them. Otherwise it would
//! accept a repeated batch as a new one, or a marker of an earlier transaction coordinator.

use std::collections::BTreeMap;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerId};

use crate::mutations;
use crate::producers::Producers;

/// The batches that compaction must keep, because the producer state is rebuilt from them.
#[derive(Debug, Default)]
pub(crate) struct ProducerBatches {
    /// The last offset of each batch in the state, in order.
    ends: Vec<Offset>,
    /// The last marker in the dirty part of the log for each producer in the state; `None` if there is
    /// none. Then any earlier marker can be the last one.
    markers: BTreeMap<ProducerId, Option<Offset>>,
}

impl ProducerBatches {
    /// `producers` is the state at the end of a round, and `markers` contains the last marker of each
    /// producer in the dirty part.
    pub(crate) fn new(producers: &Producers, markers: &BTreeMap<ProducerId, Offset>) -> Self {
        let mut batches = Self::default();
        for (id, producer) in producers.iter() {
            let skip = if mutations::keep_one_header() {
                producer.batches.len().saturating_sub(1)
            } else {
                0
            };
            batches.ends.extend(producer.batches.iter().skip(skip).map(|batch| batch.last_offset));
            let id = ProducerId(id);
            batches.markers.insert(id, markers.get(&id).copied());
        }
        batches.ends.sort_unstable();
        batches
    }

    /// Whether the state contains this batch.
    pub(crate) fn contains(&self, header: &BatchHeader) -> bool {
        header.is_idempotent() && self.ends.binary_search(&header.last_offset()).is_ok()
    }

    /// Whether this marker can be the last one of a producer in the state.
    pub(crate) fn ends_with(&self, marker: &BatchHeader) -> bool {
        let last = self.markers.get(&marker.producer_id);
        last.is_some_and(|last| last.is_none_or(|last| marker.base_offset >= last))
    }
}
