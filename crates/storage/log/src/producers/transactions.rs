//! Ended transactions of a log: those whose marker is above the high watermark, and aborted ones.
//!
//! **Invariants**
//! - Without the producer state in memory, the content is incomplete and not used.
//! - An aborted transaction stays in memory until a flush has written it to the transaction index.
//!
//! **Not here:** open transactions (`producers`), the transaction index (`segment::txn_index`),
//! lookups (`read::aborted`).

use std::collections::VecDeque;

use chronik_protocol::batch::{BatchHeader, EndTransactionMarker};
use chronik_types::{Offset, ProducerId};

use crate::mutations;
use crate::producers::{EndedTransaction, Producers};
use crate::read::aborted::NewestAborted;

/// An aborted transaction, which read_committed consumers skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTransaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// The first offset of the transaction in this log.
    pub first_offset: Offset,
    /// The offset of its marker.
    pub last_offset: Offset,
    /// The last stable offset after the end of the transaction.
    pub last_stable_offset: Offset,
}

/// The entry for the transaction index, if the transaction was aborted.
pub(crate) fn aborted(
    ended: &EndedTransaction,
    first_open: Option<Offset>,
) -> Option<AbortedTransaction> {
    ended.aborted.then(|| AbortedTransaction {
        producer_id: ended.producer_id,
        first_offset: ended.first,
        last_offset: ended.last,
        last_stable_offset: first_open.unwrap_or(ended.last.next()),
    })
}

/// The ended transactions of a log that readers need in memory.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// First offset and marker offset of transactions whose marker can be above the high watermark.
    /// Both ascend: an entry replaces earlier ones that started later, because they limit the last
    /// stable offset less and for a shorter time.
    unreplicated: VecDeque<(Offset, Offset)>,
    /// The newest aborted transactions.
    pub(crate) aborted: NewestAborted,
    /// The offset after the newest marker.
    marker_end: Offset,
}

impl Transactions {
    /// No transactions; `flushed_end` is the end of the segments.
    pub(crate) fn new(flushed_end: Offset) -> Self {
        Self { aborted: NewestAborted::new(flushed_end), ..Self::default() }
    }

    /// The transactions that ended in the flushed part of the log.
    pub(crate) fn restored(ended: &[EndedTransaction], flushed_end: Offset) -> Self {
        let mut transactions = Self::new(flushed_end);
        ended.iter().for_each(|ended| transactions.add_unreplicated(ended));
        transactions
    }

    /// Applies a batch with assigned offsets to the producer state and to the transactions.
    pub(crate) fn apply(
        &mut self,
        producers: &mut Producers,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        now: i64,
    ) {
        if marker.is_some() {
            self.marker_end = header.next_offset();
        }
        if let Some(ended) = producers.apply(header, marker, now) {
            self.add_unreplicated(&ended);
            self.aborted.extend(aborted(&ended, producers.first_open_transaction()));
        }
    }

    fn add_unreplicated(&mut self, ended: &EndedTransaction) {
        while self.unreplicated.back().is_some_and(|(first, _)| *first >= ended.first) {
            self.unreplicated.pop_back();
        }
        self.unreplicated.push_back((ended.first, ended.last));
    }

    /// The start of the oldest transaction without a marker below the high watermark, or the high
    /// watermark. `first_open` is the start of the oldest open transaction.
    pub(crate) fn last_stable(&self, first_open: Option<Offset>, high_watermark: Offset) -> Offset {
        let mut unreplicated = self.unreplicated.iter();
        let first_unreplicated = unreplicated
            .find(|(_, marker)| *marker >= high_watermark)
            .filter(|_| !mutations::stable_above_high_watermark())
            .map(|(first, _)| *first);
        [first_open, first_unreplicated].into_iter().flatten().fold(high_watermark, Ord::min)
    }

    /// Removes transactions whose marker is below the high watermark.
    pub(crate) fn forget_replicated(&mut self, high_watermark: Offset) {
        while self.unreplicated.front().is_some_and(|(_, marker)| *marker < high_watermark) {
            self.unreplicated.pop_front();
        }
    }

    /// Whether all markers are below `durable`.
    pub(crate) fn markers_are_durable(&self, durable: Offset) -> bool {
        self.marker_end <= durable || mutations::cache_markers()
    }
}
