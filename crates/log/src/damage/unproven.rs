//! The transactions whose marker can be among skipped offsets. The transaction index proves no result: it has no checksum, and a
//! segment without aborts has none, just like one that has lost it.

use std::ops::Range;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerId};

use crate::damage::known_transactions::{KnownTransactions, Open, follow};

/// A transaction that can have the wrong result after a skip.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnprovenTransaction {
    /// Its producer.
    pub producer_id: ProducerId,
    /// From its first record to the skipped offsets.
    pub offsets: Range<Offset>,
}

/// The transactions that are open at the end of a new segment so far.
pub(super) struct OpenTransactions {
    now: Open,
    /// See [`KnownTransactions::end`].
    end: Offset,
    at_end: Open,
}

impl OpenTransactions {
    pub(super) fn new(known: KnownTransactions) -> Self {
        Self { now: known.at_start, end: known.end, at_end: known.at_end }
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        follow(&mut self.now, header);
    }

    /// Removes those that are not known to be open after the `lost` offsets.
    pub(super) fn take_unproven(&mut self, lost: &Range<Offset>) -> Vec<UnprovenTransaction> {
        let unproven = self.now.extract_if(.., |id, (first, _)| {
            lost.end > self.end || self.at_end.get(id).is_none_or(|(start, _)| start > first)
        });
        let named = |(producer_id, (first, _))| UnprovenTransaction {
            producer_id,
            offsets: first..lost.start,
        };
        unproven.map(named).collect()
    }
}
