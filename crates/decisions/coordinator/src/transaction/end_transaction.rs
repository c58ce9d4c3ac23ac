//! EndTxn: commits or aborts a transaction.

use chronik_protocol::batch::TransactionResult::{self, Abort, Commit};
use chronik_types::{ErrorCode, ProducerId, TransactionProtocol};

use super::call::Call;
use super::state::{State, StoredTransaction};
use super::waiting::ProducerRequest;
use super::{ProducerIdentity, Rejection, TransactionalId};
use crate::{ClientConnection, mutations};

/// An EndTxn request.
#[derive(Clone, Debug)]
pub struct EndTransaction {
    /// The transactional ID; not empty.
    pub transactional_id: TransactionalId,
    /// The producer of the transaction.
    pub producer: ProducerIdentity,
    /// Whether the transaction is committed or aborted.
    pub result: TransactionResult,
    /// With V2, the end of a transaction increments the epoch.
    pub protocol: TransactionProtocol,
    /// An unused producer ID, if the epochs of `producer` [are exhausted](ProducerIdentity::is_exhausted).
    pub new_id: Option<ProducerId>,
}

impl ProducerRequest for EndTransaction {
    /// The identity for the next transaction.
    type Response = Result<ProducerIdentity, Rejection>;

    fn transactional_id(&self) -> &TransactionalId {
        &self.transactional_id
    }

    fn attempt(&self, call: &mut Call<'_>, connection: ClientConnection) -> Option<Self::Response> {
        let Some(stored) = call.stored(&self.transactional_id).cloned() else {
            return Some(Err(ErrorCode::InvalidProducerIdMapping.into()));
        };
        let is_v2 = self.protocol == TransactionProtocol::V2;
        let is_retry = is_v2 && stored.previous == Some(self.producer);
        if !is_retry && self.producer != stored.next_producer() {
            return Some(Err(match self.producer.id == stored.producer.id {
                true => ErrorCode::ProducerFenced.into(),
                false => ErrorCode::InvalidProducerIdMapping.into(),
            }));
        }
        if !is_v2 && let Err(rejection) = call.accept_connection(&self.transactional_id, connection)
        {
            return Some(Err(rejection));
        }
        let result = match stored.state {
            State::Prepare(_) if mutations::fence_during_prepare() => {
                Err(ErrorCode::ProducerFenced)
            }
            State::Prepare(_) => return None,
            State::Empty | State::Ongoing if is_retry => Err(ErrorCode::ProducerFenced),
            State::Ongoing => self.end(call, stored),
            State::Complete(result) if is_retry || !is_v2 => self.repeat(call, stored, result),
            State::Empty | State::Complete(_) if is_v2 && self.result == Abort => {
                self.abort_empty(call, stored)
            }
            State::Empty | State::Complete(_) => Err(ErrorCode::InvalidTxnState),
        };
        Some(result.map_err(Rejection::from))
    }

    fn rejected(&self, code: ErrorCode) -> Self::Response {
        Err(code.into())
    }
}

impl EndTransaction {
    fn end(
        &self,
        call: &mut Call<'_>,
        mut stored: StoredTransaction,
    ) -> Result<ProducerIdentity, ErrorCode> {
        stored.protocol = self.protocol;
        if self.protocol == TransactionProtocol::V2 {
            let next = self.next_producer()?;
            stored.next_id = (next.id != self.producer.id).then_some(next.id);
            stored.producer = self.producer.fenced();
            stored.previous = Some(self.producer);
        }
        let next = stored.next_producer();
        call.prepare(&self.transactional_id, stored, self.result);
        Ok(next)
    }

    /// Responds to a repetition of the request that has ended the last transaction.
    fn repeat(
        &self,
        call: &mut Call<'_>,
        stored: StoredTransaction,
        result: TransactionResult,
    ) -> Result<ProducerIdentity, ErrorCode> {
        match (self.result, result) {
            (Commit, Commit) | (Abort, Abort) => {}
            // The transaction has timed out. Applications can recover from this error, but not from the next.
            (Commit, Abort) if self.protocol == TransactionProtocol::V2 => {
                return Err(ErrorCode::ProducerFenced);
            }
            _ => return Err(ErrorCode::InvalidTxnState),
        }
        if stored.producer.epoch.checked_next().is_some() {
            return Ok(stored.producer);
        }
        // The coordinator has aborted the transaction with the last epoch, which clients never get.
        let producer = self.next_producer()?;
        let previous = Some(self.producer);
        call.append(
            &self.transactional_id,
            Some(StoredTransaction { producer, previous, ..stored }),
        );
        Ok(producer)
    }

    /// Aborts a transaction without partitions. It needs no markers.
    fn abort_empty(
        &self,
        call: &mut Call<'_>,
        stored: StoredTransaction,
    ) -> Result<ProducerIdentity, ErrorCode> {
        let producer = self.next_producer()?;
        let aborted = StoredTransaction {
            state: State::Complete(Abort),
            producer,
            previous: Some(self.producer),
            protocol: self.protocol,
            started_at: Some(call.ctx.now.wall),
            updated_at: call.ctx.now.wall,
            ..stored
        };
        call.append(&self.transactional_id, Some(aborted));
        Ok(producer)
    }

    /// The identity for the next transaction with V2.
    fn next_producer(&self) -> Result<ProducerIdentity, ErrorCode> {
        match self.new_id {
            Some(new_id) => Ok(self.producer.successor(new_id)),
            None if self.producer.is_exhausted() => Err(ErrorCode::CoordinatorNotAvailable),
            None => Ok(self.producer.fenced()),
        }
    }
}

impl Call<'_> {
    /// Aborts an ongoing transaction with a new epoch, so that its producer can no longer write. `previous` is
    /// the identity with which its client can continue, if any.
    pub(super) fn fence(&mut self, id: &TransactionalId, previous: Option<ProducerIdentity>) {
        let Some(stored) = self.stored(id) else { return };
        let fenced = StoredTransaction {
            producer: stored.producer.fenced(),
            previous,
            protocol: TransactionProtocol::V2,
            ..stored.clone()
        };
        self.prepare(id, fenced, Abort);
    }

    /// Appends the result of an ongoing transaction, and sends the markers.
    fn prepare(
        &mut self,
        id: &TransactionalId,
        stored: StoredTransaction,
        result: TransactionResult,
    ) {
        let state = State::Prepare(result);
        let updated_at = self.ctx.now.wall;
        self.append(id, Some(StoredTransaction { state, updated_at, ..stored }));
        self.send_markers(id);
        // Without partitions, no marker completes the transaction.
        self.retry_if_marked(id, self.ctx.now.monotonic);
        self.update_timers(id);
    }
}
