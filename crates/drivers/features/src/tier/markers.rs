//! The transactions at an offset of a tier, and the markers that replace lost ones.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use chronik_metadata::record::TierPointer;
use chronik_protocol::batch::{
    BuildError, EndTransactionMarker, TransactionResult, assign_base_offset, end_transaction_marker,
};
use chronik_tier::{Aborted, Cause, ObjectBuilder, Objects, OpenTransaction, lost_markers};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::objects::{RemoteObjects, unless_damaged};
use super::upload::placeholders;

/// The transactions that have records before an offset, as far as readable objects tell.
#[derive(Default)]
pub(super) struct Transactions {
    pub offset: i64,
    pub open: Vec<OpenTransaction>,
    pub aborted: Vec<Aborted>,
}

impl Transactions {
    /// The transactions at `offset`. Searches backwards for an object whose trailer has the
    /// transactions at its end, and applies the blocks between that end and `offset`.
    pub async fn at(
        remote: &RemoteObjects,
        pointer: &TierPointer,
        offset: i64,
    ) -> Result<Self, Cause> {
        let tp = pointer.tp();
        let mut known = Self { offset, ..Self::default() };
        let mut start = offset;
        // The blocks from `start` to `offset`, the last one first.
        let mut blocks = Vec::new();
        while start > pointer.log_start {
            let object =
                remote.next(pointer, &mut Objects::new(pointer, start - 1), |_| true).await?;
            let Some(object) = object.filter(|object| object.first < start) else { break };
            let Some(trailer) = unless_damaged(remote.trailer(tp, object).await)? else { break };
            known.aborted.extend(&trailer.aborted);
            if trailer.blocks.last().is_some_and(|last| last.end == start) {
                known.open.clone_from(&trailer.open);
                break;
            }

            let before: Vec<_> = trailer.ranges(object.first..start).flatten().copied().collect();
            for block in before.into_iter().rev() {
                let read = unless_damaged(remote.read_blocks(tp, object, &[block]).await)?;
                blocks.extend(read.unwrap_or_default());
            }
            start = object.first;
        }

        let mut builder = ObjectBuilder::new(start);
        for block in blocks.into_iter().rev() {
            builder.push(block);
        }
        known.aborted.sort_by_key(|abort| abort.first);
        known.aborted.dedup_by_key(|abort| abort.last);
        Ok(Self { open: builder.open(known.open, &known.aborted), ..known })
    }
}

/// The block for lost offsets: markers, and placeholders between them.
pub(super) fn gap(
    lost: Range<i64>,
    epoch: LeaderEpoch,
    open: &[OpenTransaction],
    aborted: &[Aborted],
) -> Result<Bytes, BuildError> {
    let mut block = BytesMut::new();
    let mut next = lost.start;
    for (offset, transaction) in lost_markers(lost.clone(), open, aborted) {
        block.extend_from_slice(&placeholders(next..offset, epoch));
        block.extend_from_slice(&marker(&transaction, 0, Timestamp(0), Offset(offset), epoch)?);
        next = offset + 1;
    }
    block.extend_from_slice(&placeholders(next..lost.end, epoch));
    Ok(block.freeze())
}

/// The batch that ends a transaction.
pub(super) fn marker(
    transaction: &OpenTransaction,
    coordinator_epoch: i32,
    time: Timestamp,
    offset: Offset,
    leader_epoch: LeaderEpoch,
) -> Result<BytesMut, BuildError> {
    let result =
        if transaction.is_aborted { TransactionResult::Abort } else { TransactionResult::Commit };
    let marker = EndTransactionMarker { result, coordinator_epoch: coordinator_epoch.max(0) };
    let epoch = ProducerEpoch(i16::try_from(transaction.epoch).unwrap_or(0));
    let mut batch =
        end_transaction_marker(marker, ProducerId(transaction.producer_id), epoch, time)?;
    assign_base_offset(&mut batch, offset, leader_epoch);
    Ok(batch)
}
