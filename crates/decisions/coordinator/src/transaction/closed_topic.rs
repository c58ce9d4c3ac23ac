//! The end of the transactions that keep a topic from being saved before its deletion.

use std::sync::Arc;

use chronik_types::ErrorCode;

use super::state::State;
use super::{Effects, TransactionShard, TransactionalId};
use crate::{CallContext, ClientInfo, Request, RequestId};

/// The most transactions that one request aborts.
const ABORTS_MAX: usize = 32;

/// Aborts the ongoing transactions that have a partition of this topic, as their timeout would.
///
/// An open transaction stops the upload of the records behind it. After the deletion, it could also commit without its
/// records in this topic.
#[derive(Clone, Debug)]
pub struct AbortTransactionsOf(pub Arc<str>);

impl Request<TransactionShard> for AbortTransactionsOf {
    type Response = ();

    fn handle(
        &self,
        shard: &mut TransactionShard,
        ctx: CallContext<'_>,
        id: RequestId<()>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call| {
            let mut blocking = Vec::new();
            for (transactional_id, transaction) in call.transactions.iter() {
                let stored = &transaction.stored;
                // Without a timeout, an external coordinator may have decided to commit (KIP-939).
                let can_abort = stored.state == State::Ongoing && stored.timeout().is_some();
                if can_abort && stored.partitions.has_topic(&self.0) {
                    blocking.push((TransactionalId::clone(transactional_id), stored.producer));
                }
            }

            // One append has a limited size. The broker repeats the request.
            for (transactional_id, producer) in blocking.into_iter().take(ABORTS_MAX) {
                call.fence(&transactional_id, Some(producer));
            }
            call.respond(id, ());
        })
    }

    fn error_response(&self, _: ErrorCode, _: i16) {}
}
