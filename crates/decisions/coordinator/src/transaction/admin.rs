//! Admin requests: DescribeTransactions and ListTransactions.

use std::borrow::Cow;

use chronik_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, DescribeTransactionsTopicData,
    DescribeTransactionsTransactionState, ListTransactionsRequest, ListTransactionsResponse,
    ListTransactionsTransactionState,
};
use chronik_types::{ErrorCode, Timestamp};

use super::Effects;
use super::TransactionShard;
use super::state::{State, Transaction};
use crate::{CallContext, ClientInfo, Request, RequestId, Response};

/// The states by which ListTransactions can filter. In Kafka, the last two exist only in memory.
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareEpochFence",
    "Dead",
];

/// Version 0, only with transactional IDs of this shard.
impl Request<TransactionShard> for DescribeTransactionsRequest<'_> {
    type Response = DescribeTransactionsResponse<'static>;

    fn handle(
        &self,
        shard: &mut TransactionShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call| {
            let described =
                self.transactional_ids.iter().map(|id| match call.transactions.get(&**id) {
                    Some(transaction) => describe(id, transaction),
                    None => not_described(id, ErrorCode::TransactionalIdNotFound),
                });
            let transaction_states = described.collect();
            call.respond(
                id,
                DescribeTransactionsResponse { transaction_states, ..Default::default() },
            );
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        let states = self.transactional_ids.iter().map(|id| not_described(id, code));
        DescribeTransactionsResponse { transaction_states: states.collect(), ..Default::default() }
    }
}

impl Response for DescribeTransactionsResponse<'static> {}

/// Versions 0 to 2, without the pattern and the unknown states. Each shard lists its own transactional IDs.
impl Request<TransactionShard> for ListTransactionsRequest<'_> {
    type Response = ListTransactionsResponse<'static>;

    fn handle(
        &self,
        shard: &mut TransactionShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call| {
            let transactions = call.transactions.iter();
            let selected = transactions
                .filter(|(_, transaction)| is_selected(self, transaction, call.ctx.now.wall));
            let listed = selected.map(|(id, transaction)| ListTransactionsTransactionState {
                transactional_id: owned(id),
                producer_id: transaction.stored.producer.id.0,
                transaction_state: transaction.stored.state.name().into(),
            });
            let transaction_states = listed.collect();
            call.respond(id, ListTransactionsResponse { transaction_states, ..Default::default() });
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        ListTransactionsResponse { error_code: code.code(), ..Default::default() }
    }
}

impl Response for ListTransactionsResponse<'static> {}

fn describe(id: &str, transaction: &Transaction) -> DescribeTransactionsTransactionState<'static> {
    let stored = &transaction.stored;
    let partitions = match stored.state {
        State::Prepare(_) => &transaction.outstanding,
        _ => &stored.partitions,
    };
    let topics = partitions.topics().map(|(topic, partitions)| DescribeTransactionsTopicData {
        topic: owned(topic),
        partitions: partitions.iter().copied().collect(),
    });
    DescribeTransactionsTransactionState {
        error_code: ErrorCode::None.code(),
        transactional_id: owned(id),
        transaction_state: stored.state.name().into(),
        transaction_timeout_ms: stored.timeout_ms,
        transaction_start_time_ms: stored.started_at.unwrap_or(Timestamp::NONE).0,
        producer_id: stored.producer.id.0,
        producer_epoch: stored.producer.epoch.0,
        topics: topics.collect(),
    }
}

fn not_described(id: &str, code: ErrorCode) -> DescribeTransactionsTransactionState<'static> {
    DescribeTransactionsTransactionState {
        error_code: code.code(),
        transactional_id: owned(id),
        ..Default::default()
    }
}

fn is_selected(
    request: &ListTransactionsRequest<'_>,
    transaction: &Transaction,
    now: Timestamp,
) -> bool {
    let stored = &transaction.stored;
    let (states, producers) = (&request.state_filters, &request.producer_id_filters);
    // As in Kafka, a transactional ID without a transaction is infinitely old.
    let age_ms = now.millis_since(stored.started_at.unwrap_or(Timestamp::NONE));
    (states.is_empty() || states.iter().any(|state| state == stored.state.name()))
        && (producers.is_empty() || producers.contains(&stored.producer.id.0))
        && (request.duration_filter < 0 || age_ms > request.duration_filter)
}

/// The states in the filter of a ListTransactions request that do not exist.
#[must_use]
pub fn unknown_states(request: &ListTransactionsRequest<'_>) -> Vec<Cow<'static, str>> {
    let unknown = request.state_filters.iter().filter(|state| !STATES.contains(&&***state));
    unknown.map(|state| owned(state)).collect()
}

fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}
