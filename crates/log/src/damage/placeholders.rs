//! Batches that stand for lost records.

use std::ops::Range;

use bytes::Bytes;
use chronik_protocol::batch::{
    EndTransactionMarker, TransactionResult, assign_base_offset, end_transaction_marker,
    placeholder,
};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, Timestamp};

use crate::damage::scan::FlushedLog;
use crate::transactions::AbortedTransaction;

/// Batches without records for `offsets`, one for each leader epoch. The markers of `aborted` transactions
/// are restored, because consumers would otherwise receive their records.
pub(super) fn cover(
    log: &FlushedLog,
    offsets: Range<Offset>,
    aborted: &[AbortedTransaction],
) -> Vec<Bytes> {
    let mut batches = Vec::new();
    let mut at = offsets.start;
    while at < offsets.end {
        let (epoch, next_epoch) = log.epoch_at(at);
        let epoch = epoch.unwrap_or(LeaderEpoch::ZERO);
        let next_aborted = aborted.iter().find(|transaction| transaction.last_offset >= at);
        if let Some(marker) = next_aborted.and_then(|aborted| abort_marker(aborted, at, epoch)) {
            batches.push(marker);
            at = at.next();
            continue;
        }
        let next_marker = next_aborted.map(|aborted| aborted.last_offset).filter(|next| *next > at);
        let end = next_epoch.into_iter().chain(next_marker).fold(offsets.end, Offset::min);
        let delta = i32::try_from(end.since(at) - 1).unwrap_or(i32::MAX);
        batches.push(placeholder(at, delta, epoch).freeze());
        at = Offset(at.0.saturating_add(i64::from(delta))).next();
    }
    batches
}

/// The marker of `aborted`, if it has the offset `at`. Its epochs are unknown, and fence no producer.
fn abort_marker(aborted: &AbortedTransaction, at: Offset, epoch: LeaderEpoch) -> Option<Bytes> {
    let marker = EndTransactionMarker { result: TransactionResult::Abort, coordinator_epoch: 0 };
    let built = (aborted.last_offset == at).then(|| {
        end_transaction_marker(marker, aborted.producer_id, ProducerEpoch(0), Timestamp(0))
    });
    let mut batch = built?.ok()?;
    assign_base_offset(&mut batch, at, epoch);
    Some(batch.freeze())
}
