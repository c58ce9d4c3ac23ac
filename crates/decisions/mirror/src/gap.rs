//! Markers for the transactions that are open before offsets which the source has deleted before they were copied.
//!
//! Their own markers can be among these offsets. An abort in their place hides no record that the source has: all
//! earlier records are deleted with the gap, and later ones begin a transaction that the marker of the source ends.

use chronik_protocol::batch::{
    BatchHeader, EndTransactionMarker, TransactionResult, assign_base_offset,
    end_transaction_marker,
};
use chronik_types::{Offset, ProducerEpoch, ProducerId, Timestamp};

use crate::batches::{Appends, Limits, corrupt};
use crate::cause::Cause;

/// Distinguishes these markers from those of a transaction coordinator.
const MARKER_TIME: Timestamp = Timestamp(0);

/// A transaction without a marker in the local log.
#[derive(Clone, Copy, Debug)]
pub struct OpenTransaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub epoch: ProducerEpoch,
    /// The coordinator epoch of its last marker; -1 if it has none.
    pub coordinator_epoch: i32,
}

/// Whether a batch stands for offsets that the source does not have, so that it cannot be compared with the source.
#[must_use]
pub fn is_gap_marker(header: &BatchHeader) -> bool {
    header.attributes.is_control() && header.max_timestamp == MARKER_TIME.0
}

/// Fills the offsets up to `end` with placeholders, and with as many markers for `open` as fit.
pub(crate) fn fill(
    appends: &mut Appends,
    end: Offset,
    open: &[OpenTransaction],
    limits: &Limits,
) -> Result<(), Cause> {
    // The markers come last, because a follower can have the first offsets of the gap from an earlier leader.
    let count = i64::try_from(open.len()).unwrap_or(i64::MAX);
    let first = end.0.saturating_sub(count).max(appends.end.0);

    for (offset, transaction) in (first..end.0).map(Offset).zip(open) {
        let marker = EndTransactionMarker {
            result: TransactionResult::Abort,
            coordinator_epoch: transaction.coordinator_epoch.max(0),
        };
        let mut batch =
            end_transaction_marker(marker, transaction.producer_id, transaction.epoch, MARKER_TIME)
                .map_err(|error| corrupt(offset, error))?;
        assign_base_offset(&mut batch, offset, appends.epoch);
        let header = BatchHeader::of(&batch).map_err(|error| corrupt(offset, error))?;
        appends.push(&header, &batch, 0, limits)?;
    }
    appends.fill(end)
}
