//! Batches that stand for lost records.

use std::ops::Range;

use bytes::Bytes;
use chronik_protocol::batch::{
    EndTransactionMarker, TransactionResult, assign_base_offset, end_transaction_marker,
    placeholder,
};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use crate::damage::lost_commits::LostCommit;
use crate::damage::scan::FlushedLog;
use crate::transactions::AbortedTransaction;

/// Batches without records for `offsets`, one for each leader epoch. The markers of `aborted` transactions
/// are restored, because consumers would otherwise receive their records. So are the `commits` that fit, which leave the list.
pub(super) fn cover(
    log: &FlushedLog,
    offsets: Range<Offset>,
    aborted: &[AbortedTransaction],
    commits: &mut Vec<LostCommit>,
) -> Vec<Bytes> {
    let mut batches = Vec::new();
    let mut at = offsets.start;
    while at < offsets.end {
        let (epoch, next_epoch) = log.epoch_at(at);
        let epoch = epoch.unwrap_or(LeaderEpoch::ZERO);
        let next_aborted = aborted.iter().find(|transaction| transaction.last_offset >= at);
        // The epoch of an abort is unknown. 0 fences no producer.
        let ended = match next_aborted.filter(|aborted| aborted.last_offset == at) {
            Some(aborted) => {
                Some((TransactionResult::Abort, aborted.producer_id, ProducerEpoch(0)))
            }
            None => commits
                .extract_if(.., |commit| commit.offsets.contains(&at))
                .next()
                .map(|commit| (TransactionResult::Commit, commit.producer_id, commit.epoch)),
        };
        if let Some(marker) = ended.and_then(|ended| marker(ended, at, epoch)) {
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

fn marker(
    (result, producer_id, producer_epoch): (TransactionResult, ProducerId, ProducerEpoch),
    at: Offset,
    epoch: LeaderEpoch,
) -> Option<Bytes> {
    let marker = EndTransactionMarker { result, coordinator_epoch: 0 };
    let mut batch =
        end_transaction_marker(marker, producer_id, producer_epoch, Timestamp(0)).ok()?;
    assign_base_offset(&mut batch, at, epoch);
    Some(batch.freeze())
}
