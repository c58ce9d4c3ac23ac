//! The transactions whose marker can be among skipped offsets. The transaction index proves no result: it has no checksum, and a
//! segment without aborts has none, just like one that has lost it.

use std::ops::Range;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerId};

use crate::damage::known_transactions::{KnownTransactions, OpenByProducer, follow};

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
    now: OpenByProducer,
    /// The offset at which the transactions in `at_end` are known to be open.
    end: Offset,
    at_end: OpenByProducer,
}

impl OpenTransactions {
    pub(super) fn new(known: KnownTransactions) -> Self {
        Self { now: known.at_start, end: known.end, at_end: known.at_end }
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        follow(&mut self.now, header);
    }

    /// Removes and returns the transactions that are not known to be open after the `lost` offsets.
    pub(super) fn take_unproven(&mut self, lost: &Range<Offset>) -> Vec<UnprovenTransaction> {
        let unproven = self.now.extract_if(.., |producer_id, open| {
            // A transaction with a later first offset is another one of the same producer.
            let at_end = self.at_end.get(producer_id);
            let stays_open = at_end.is_some_and(|later| later.first_offset <= open.first_offset);
            lost.end > self.end || !stays_open
        });
        unproven
            .map(|(producer_id, open)| UnprovenTransaction {
                producer_id,
                offsets: open.first_offset..lost.start,
            })
            .collect()
    }
}
