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
use crate::producers::transactions::AbortedTransaction;

/// Batches without records for `offsets`, one for each leader epoch. The markers of `aborted` transactions
/// are restored, because consumers would otherwise receive their records. Each of the `commits` that fits into
/// the offsets is restored too, and removed from the list.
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
        let restored = match next_aborted {
            Some(aborted) if aborted.last_offset == at => {
                // The producer epoch of an abort is unknown. 0 fences no producer.
                marker(TransactionResult::Abort, aborted.producer_id, ProducerEpoch(0), at, epoch)
            }
            _ => take_commit(commits, at).and_then(|commit| {
                marker(TransactionResult::Commit, commit.producer_id, commit.epoch, at, epoch)
            }),
        };
        if let Some(marker) = restored {
            batches.push(marker);
            at = at.next();
            continue;
        }

        // A placeholder ends before the next leader epoch and before the next abort marker.
        let next_marker = next_aborted.map(|aborted| aborted.last_offset).filter(|next| *next > at);
        let end = next_epoch.into_iter().chain(next_marker).fold(offsets.end, Offset::min);
        let delta = i32::try_from(end.since(at) - 1).unwrap_or(i32::MAX);
        batches.push(placeholder(at, delta, epoch).freeze());
        at = Offset(at.0.saturating_add(i64::from(delta))).next();
    }
    batches
}

/// Removes the first commit whose marker can be at this offset.
fn take_commit(commits: &mut Vec<LostCommit>, at: Offset) -> Option<LostCommit> {
    let index = commits.iter().position(|commit| commit.offsets.contains(&at))?;
    Some(commits.remove(index))
}

fn marker(
    result: TransactionResult,
    producer_id: ProducerId,
    producer_epoch: ProducerEpoch,
    at: Offset,
    epoch: LeaderEpoch,
) -> Option<Bytes> {
    let marker = EndTransactionMarker { result, coordinator_epoch: 0 };
    let mut batch =
        end_transaction_marker(marker, producer_id, producer_epoch, Timestamp(0)).ok()?;
    assign_base_offset(&mut batch, at, epoch);
    Some(batch.freeze())
}
