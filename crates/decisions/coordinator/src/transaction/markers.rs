//! Transaction markers: which partitions need one, and the end of a transaction when all have one.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_protocol::batch::TransactionResult;
use chronik_types::{ErrorCode, Offset, PartitionId, TransactionProtocol};

use super::call::Call;
use super::partition_set::PartitionSet;
use super::state::{State, StoredTransaction, Transaction};
use super::{Effects, ProducerIdentity, TransactionShard, TransactionalId};
use crate::{CallContext, ClientInfo, Request, RequestId, Response};

/// The markers that end a transaction, one for each partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionMarkers {
    /// The transactional ID.
    pub transactional_id: TransactionalId,
    /// The producer of the markers.
    pub producer: ProducerIdentity,
    /// Whether the transaction is committed or aborted.
    pub result: TransactionResult,
    /// V2 if the markers have a newer epoch than the records of the transaction.
    pub protocol: TransactionProtocol,
    /// The offset of the Prepare record in `__transaction_state`. It distinguishes the markers from those of
    /// other transactions with the same epoch.
    pub prepare_offset: Offset,
    /// The topic and the index of each partition.
    pub partitions: Vec<(Arc<str>, PartitionId)>,
}

impl TransactionMarkers {
    /// The markers that are not written yet; `None` if there are none.
    pub(super) fn outstanding(id: &TransactionalId, transaction: &Transaction) -> Option<Self> {
        let State::Prepare(result) = transaction.stored.state else { return None };
        let partitions = transaction.outstanding.iter();
        let partitions: Vec<_> = partitions.map(|(topic, p)| (Arc::clone(topic), p)).collect();
        (!partitions.is_empty()).then(|| Self {
            transactional_id: TransactionalId::clone(id),
            producer: transaction.stored.producer,
            result,
            protocol: transaction.stored.protocol,
            prepare_offset: transaction.offset,
            partitions,
        })
    }
}

/// A marker that is replicated, or that needs not be written because its topic was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenMarker {
    /// [`TransactionMarkers::transactional_id`].
    pub transactional_id: TransactionalId,
    /// [`TransactionMarkers::prepare_offset`].
    pub prepare_offset: Offset,
    /// The topic.
    pub topic: Arc<str>,
    /// The index of the partition.
    pub partition: PartitionId,
}

/// Reports markers of this shard.
#[derive(Clone, Copy, Debug)]
pub struct MarkersWritten<'r>(pub &'r [WrittenMarker]);

impl Request<TransactionShard> for MarkersWritten<'_> {
    type Response = ();

    fn handle(
        &self,
        shard: &mut TransactionShard,
        ctx: CallContext<'_>,
        id: RequestId<()>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call| {
            let mut marked = BTreeSet::new();
            for marker in self.0 {
                if call.mark(marker) {
                    marked.insert(&marker.transactional_id);
                }
            }
            marked.into_iter().for_each(|id| call.complete(id));
            call.respond(id, ());
        })
    }

    fn error_response(&self, _: ErrorCode, _: i16) {}
}

impl Response for () {}

impl Call<'_> {
    /// Records that a partition has its marker. Returns whether all partitions of the transaction have one.
    fn mark(&mut self, marker: &WrittenMarker) -> bool {
        let transaction = self.transactions.get_mut_untracked(&marker.transactional_id);
        let is_current = |transaction: &&mut Transaction| {
            transaction.stored.state.is_prepare() && transaction.offset == marker.prepare_offset
        };
        let Some(transaction) = transaction.filter(is_current) else { return false };
        transaction.outstanding.remove(&marker.topic, marker.partition);
        transaction.outstanding.is_empty()
    }

    /// Completes a transaction whose partitions all have a marker, and then handles the requests that wait for
    /// it.
    pub(super) fn complete(&mut self, id: &TransactionalId) {
        let Some(stored) = self.stored(id) else { return };
        let State::Prepare(result) = stored.state else { return };
        let completed = StoredTransaction {
            state: State::Complete(result),
            producer: stored.next_producer(),
            next_id: None,
            partitions: PartitionSet::default(),
            updated_at: self.ctx.now.wall,
            ..stored.clone()
        };
        self.append(id, Some(completed));
        self.resume_waiting(id);
    }
}
