//! Aborted transactions that overlap a range of offsets.

use chronik_protocol::batch::BatchHeader;
use chronik_types::{Offset, ProducerId};

use crate::producers::transactions::AbortedTransaction;

/// All aborted transactions that overlap a range of offsets, also those whose marker is after it.
#[derive(Debug, Default)]
pub(crate) struct AbortedRange {
    /// Producer, first offset and marker offset, in this order.
    by_producer: Vec<(ProducerId, Offset, Offset)>,
    by_marker: Vec<AbortedTransaction>,
}

impl AbortedRange {
    pub(crate) fn new(mut transactions: Vec<AbortedTransaction>) -> Self {
        let keys = |t: &AbortedTransaction| (t.producer_id, t.first_offset, t.last_offset);
        let mut by_producer: Vec<_> = transactions.iter().map(keys).collect();
        by_producer.sort_unstable();
        transactions.sort_by_key(|transaction| transaction.last_offset);
        Self { by_producer, by_marker: transactions }
    }

    /// Whether the batch belongs to an aborted transaction.
    pub(crate) fn contains(&self, header: &BatchHeader) -> bool {
        let (id, offset) = (header.producer_id, header.base_offset);
        let begun =
            self.by_producer.partition_point(|(by, first, _)| (*by, *first) <= (id, offset));
        let last = begun.checked_sub(1).and_then(|index| self.by_producer.get(index));
        header.attributes.is_transactional()
            && last.is_some_and(|(by, _, marker)| *by == id && *marker >= offset)
    }

    /// The transaction that the marker at `offset` has aborted.
    pub(crate) fn ended_at(&self, offset: Offset) -> Option<AbortedTransaction> {
        let found = self.by_marker.binary_search_by_key(&offset, |t| t.last_offset);
        found.ok().and_then(|index| self.by_marker.get(index)).copied()
    }
}
