//! Requests that wait until the markers of the previous transaction are written. Kafka rejects them with
//! CONCURRENT_TRANSACTIONS, after which clients sleep for longer than the markers take.
//!
//! **Invariant:** the requests of a transactional ID are ordered by arrival, and so by deadline.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use chronik_types::{ErrorCode, Monotonic};

use super::call::Call;
use super::{Effects, TransactionShard, TransactionalId};
use crate::{CallContext, ClientConnection, ClientInfo, Request, RequestId, Response};

/// A request about one transactional ID.
pub trait ProducerRequest: Clone + fmt::Debug + Send + Sync + 'static {
    /// The type of the response.
    type Response: Response;

    /// The transactional ID of the request.
    fn transactional_id(&self) -> &TransactionalId;

    /// Handles the request. `None` if it must wait for the end of the transaction in Prepare.
    fn attempt(&self, call: &mut Call<'_>, connection: ClientConnection) -> Option<Self::Response>;

    /// Builds a response with this error code.
    fn rejected(&self, code: ErrorCode) -> Self::Response;
}

impl<R: ProducerRequest> Request<TransactionShard> for R {
    type Response = R::Response;

    fn handle(
        &self,
        shard: &mut TransactionShard,
        ctx: CallContext<'_>,
        id: RequestId<R::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call| match self.attempt(call, client.connection) {
            Some(response) => call.respond(id, response),
            None => call.wait(id, self.clone(), client.connection),
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> R::Response {
        self.rejected(code)
    }
}

#[derive(Debug)]
struct WaitingRequest<R: ProducerRequest> {
    id: RequestId<R::Response>,
    request: R,
    connection: ClientConnection,
    deadline: Monotonic,
}

/// A [`WaitingRequest`] of any type.
trait Retry: fmt::Debug + Send {
    fn number(&self) -> u64;

    fn deadline(&self) -> Monotonic;

    /// Handles the request again. Returns `false` if it must wait for another transaction.
    fn retry(&self, call: &mut Call<'_>) -> bool;

    fn reject(&self, effects: &mut Effects, code: ErrorCode);
}

impl<R: ProducerRequest> Retry for WaitingRequest<R> {
    fn number(&self) -> u64 {
        self.id.number
    }

    fn deadline(&self) -> Monotonic {
        self.deadline
    }

    fn retry(&self, call: &mut Call<'_>) -> bool {
        let response = self.request.attempt(call, self.connection);
        let is_complete = response.is_some();
        response.into_iter().for_each(|response| call.respond(self.id, response));
        is_complete
    }

    fn reject(&self, effects: &mut Effects, code: ErrorCode) {
        effects.respond(self.id, self.request.rejected(code));
    }
}

/// The waiting requests of a shard.
#[derive(Debug, Default)]
pub(super) struct WaitingRequests {
    by_id: BTreeMap<TransactionalId, VecDeque<Box<dyn Retry>>>,
}

impl WaitingRequests {
    /// The deadline of the oldest request.
    pub(super) fn first_deadline(&self, id: &str) -> Option<Monotonic> {
        self.by_id.get(id)?.front().map(|request| request.deadline())
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &TransactionalId> {
        self.by_id.keys()
    }

    /// Rejects all requests of the shard.
    pub(super) fn reject_all(&mut self, effects: &mut Effects, code: ErrorCode) {
        for request in std::mem::take(&mut self.by_id).into_values().flatten() {
            request.reject(effects, code);
        }
    }

    fn pop(&mut self, id: &str) -> Option<Box<dyn Retry>> {
        let requests = self.by_id.get_mut(id)?;
        let first = requests.pop_front();
        if requests.is_empty() {
            self.by_id.remove(id);
        }
        first
    }
}

impl Call<'_> {
    fn wait<R: ProducerRequest>(
        &mut self,
        id: RequestId<R::Response>,
        request: R,
        connection: ClientConnection,
    ) {
        let transaction = TransactionalId::clone(request.transactional_id());
        assert!(self.is_preparing(&transaction), "requests wait only for a transaction in Prepare");
        let requests = self.waiting.by_id.entry(TransactionalId::clone(&transaction)).or_default();
        if requests.len() < self.config.waiting_max {
            let deadline = self.ctx.now.monotonic.after(self.config.wait_max);
            requests.push_back(Box::new(WaitingRequest { id, request, connection, deadline }));
            self.update_timers(&transaction);
        } else {
            self.respond(id, request.rejected(ErrorCode::ConcurrentTransactions));
        }
    }

    /// Handles the waiting requests of a transactional ID, until one of them ends the next transaction.
    /// Requests of closed connections are discarded: their clients have sent them again, or have ended.
    pub(super) fn resume_waiting(&mut self, id: &TransactionalId) {
        while !self.is_preparing(id)
            && let Some(request) = self.waiting.pop(id)
        {
            if !self.ctx.requests.is_awaited(request.number()) {
                request.reject(&mut self.effects, ErrorCode::ConcurrentTransactions);
            } else if !request.retry(self) {
                let requests = self.waiting.by_id.entry(TransactionalId::clone(id)).or_default();
                requests.push_front(request);
            }
        }
        self.update_timers(id);
    }

    /// Rejects the requests that have waited for too long.
    pub(super) fn on_wait_timer(&mut self, id: &TransactionalId) {
        let now = self.ctx.now.monotonic;
        while self.waiting.first_deadline(id).is_some_and(|deadline| deadline <= now)
            && let Some(request) = self.waiting.pop(id)
        {
            request.reject(&mut self.effects, ErrorCode::ConcurrentTransactions);
        }
        self.update_timers(id);
    }

    /// Rejects all waiting requests of a transactional ID.
    pub(super) fn reject_waiting(&mut self, id: &str, code: ErrorCode) {
        while let Some(request) = self.waiting.pop(id) {
            request.reject(&mut self.effects, code);
        }
    }
}
