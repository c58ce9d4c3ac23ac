//! State of one call on a transaction shard: its inputs, the transactional IDs and the effects.

use chronik_types::Monotonic;

use super::deadline::Timer;
use super::markers::TransactionMarkers;
use super::state::{self, State, StoredTransaction, Transactions};
use super::waiting::WaitingRequests;
use super::{Effects, TransactionCoordinatorConfig, TransactionalId, record};
use crate::timers::Timers;
use crate::{AppendFailure, CallContext, Release, RequestId, Response};

/// The inputs, the state and the effects of a call.
pub struct Call<'s> {
    pub(super) ctx: CallContext<'s>,
    pub(super) config: &'s TransactionCoordinatorConfig,
    pub(super) transactions: &'s mut Transactions,
    pub(super) waiting: &'s mut WaitingRequests,
    pub(super) timers: &'s mut Timers<Timer>,
    pub(super) effects: Effects,
}

impl Call<'_> {
    /// Responds when everything that the shard has appended is replicated, even if this request has appended
    /// nothing: its response depends on the state.
    pub(super) fn respond<R: Response>(&mut self, id: RequestId<R>, response: R) {
        self.effects.respond(id, response);
        self.effects.release = Release::WhenReplicated;
    }

    pub(super) fn stored(&self, id: &str) -> Option<&StoredTransaction> {
        self.transactions.get(id).map(|transaction| &transaction.stored)
    }

    /// Whether the markers of the last transaction are being written.
    pub(super) fn is_preparing(&self, id: &str) -> bool {
        self.stored(id).is_some_and(|stored| stored.state.is_prepare())
    }

    /// Appends the new state of a transactional ID, or a tombstone, and applies it in the same way as a load.
    pub(super) fn append(&mut self, id: &TransactionalId, stored: Option<StoredTransaction>) {
        let record = record::encode(id, stored.as_ref());
        let offset = self.ctx.log_end.after_records(self.effects.records.len());
        let was_ongoing = self.stored(id).is_some_and(|before| before.state == State::Ongoing);
        match record::decode(&record.key, record.value.as_ref()) {
            Ok((id, stored)) => state::replay(self.transactions, &id, stored, offset),
            Err(error) => assert_eq!(Some(error), None, "an encoded record can be decoded"),
        }
        self.effects.records.push(record);
        self.effects.release = Release::WhenReplicated;
        if !was_ongoing {
            self.start_timeout(id);
        }
        self.update_timers(id);
    }

    /// Starts the timeout of an ongoing transaction.
    fn start_timeout(&mut self, id: &str) {
        if let Some(transaction) = self.transactions.get_mut_untracked(id)
            && transaction.stored.state == State::Ongoing
        {
            let timeout = transaction.stored.timeout();
            transaction.deadline = timeout.map(|timeout| self.ctx.now.monotonic.after(timeout));
        }
    }

    /// Sends the markers of a transaction in Prepare to all partitions that have none.
    pub(super) fn send_markers(&mut self, id: &TransactionalId) {
        let Some(transaction) = self.transactions.get(id) else { return };
        self.effects.actions.extend(TransactionMarkers::outstanding(id, transaction));
        self.effects.release = Release::WhenReplicated;
    }

    /// Restores a transactional ID after a load. Timeouts restart, and all markers are sent again.
    pub(super) fn activate(&mut self, id: &TransactionalId) {
        if let Some(transaction) = self.transactions.get_mut_untracked(id) {
            transaction.connection = None;
        }

        self.start_timeout(id);
        if self.is_preparing(id) {
            self.send_markers(id);
            self.retry_if_marked(id, self.ctx.now.monotonic);
        }
        self.update_timers(id);
    }

    /// Schedules another attempt to append the Complete record, if all partitions have a marker.
    pub(super) fn retry_if_marked(&mut self, id: &str, at: Monotonic) {
        if let Some(transaction) = self.transactions.get_mut_untracked(id)
            && transaction.stored.state.is_prepare()
            && transaction.outstanding.is_empty()
        {
            transaction.deadline = Some(at);
        }
    }

    /// Sets the timers of a transactional ID, according to its state and its waiting requests.
    pub(super) fn update_timers(&mut self, id: &TransactionalId) {
        let deadline = self.transactions.get(id).and_then(|transaction| transaction.deadline);
        let wait_ends = self.waiting.first_deadline(id);
        let deadline = (Timer::Transaction(TransactionalId::clone(id)), deadline);
        let wait_ends = (Timer::Wait(TransactionalId::clone(id)), wait_ends);
        for (timer, at) in [deadline, wait_ends] {
            match at {
                Some(at) => self.timers.set(timer, at),
                None => self.timers.cancel(timer),
            }
        }
        if self.transactions.is_empty() {
            self.timers.cancel(Timer::Expiry);
        } else if self.timers.get(&Timer::Expiry).is_none() {
            let interval = self.config.id_expiration_check_interval;
            self.timers.set(Timer::Expiry, self.ctx.now.monotonic.after(interval));
        }
    }

    /// Reverts the changes of a call whose records were not appended. Its responses become errors.
    pub(super) fn revert(&mut self, failed: Effects, failure: AppendFailure) {
        let (now, config) = (self.ctx.now.monotonic, self.config);
        self.timers.rollback(now, |timer| match timer {
            Timer::Expiry => config.id_expiration_check_interval,
            Timer::Transaction(_) | Timer::Wait(_) => config.append_retry_delay,
        });
        let retry_at = now.after(config.append_retry_delay);
        for (id, _) in self.transactions.rollback() {
            if let Some(restored) = self.transactions.get_mut_untracked(&id) {
                restored.deadline = restored.deadline.map(|deadline| deadline.max(retry_at));
            }
            self.retry_if_marked(&id, retry_at);
            if !self.is_preparing(&id) {
                self.reject_waiting(&id, failure.code());
            }
            self.update_timers(&id);
        }
        self.effects.responses.extend(failed.into_failed(failure).responses);
        self.effects.release = Release::WhenReplicated;
    }
}
