//! Verification of transactions: before the first batch of a transaction is appended, its
//! coordinator must confirm that it will write a marker to this log (KIP-890).
//!
//! ```text
//! begin_verification ─► question to the coordinator ─► confirm_verification ─► append
//! ```
//!
//! **Invariants**
//! - A confirmation is valid until the batch is appended, the marker that ends the transaction is
//!   appended, or another leader epoch begins. A batch after the marker would open a transaction that
//!   nothing ends.
//! - If the coordinator does not answer, later batches are rejected until the first one is appended,
//!   because a log without state of the producer would accept them.
//!
//! **Not here:** the question to the coordinator (`broker`).

use std::collections::BTreeMap;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{LeaderEpoch, ProducerEpoch, ProducerId, TransactionProtocol};

use crate::error::AppendError;
use crate::log::Log;
use crate::mutations;

/// Maximum number of verifications per log. Above it, the older half is removed, and its batches
/// are rejected with a retriable error.
const VERIFICATIONS_MAX: usize = 10_000;

/// The producer of the first batch of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionStart {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub producer_epoch: ProducerEpoch,
    /// The sequence number of the first record; -1 for offset commits.
    pub first_sequence: i32,
    /// In version 2, every transaction has a new epoch, so its sequence numbers start at 0.
    pub protocol: TransactionProtocol,
}

/// A verification that has begun. It identifies the question to the coordinator, because another
/// transaction of the producer can begin before the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct VerificationGuard {
    producer: (i64, i16),
    id: u64,
}

#[derive(Debug)]
struct Verification {
    id: u64,
    leader_epoch: LeaderEpoch,
    /// The lowest sequence number of the batches that wait for the verification or were rejected.
    first_sequence: i32,
    protocol: TransactionProtocol,
    is_confirmed: bool,
}

/// The verifications of a log, by producer ID and epoch.
#[derive(Debug, Default)]
pub(crate) struct Verifications {
    by_producer: BTreeMap<(i64, i16), Verification>,
    next_id: u64,
}

impl Verifications {
    /// Returns `None` if the transaction is confirmed already.
    fn begin(
        &mut self,
        start: &TransactionStart,
        leader_epoch: LeaderEpoch,
    ) -> Option<VerificationGuard> {
        let producer = (start.producer_id.0, start.producer_epoch.0);
        let current = self.by_producer.get_mut(&producer);
        if let Some(current) = current.filter(|current| current.is_valid_in(leader_epoch)) {
            if is_later(current.first_sequence, start.first_sequence) {
                current.first_sequence = start.first_sequence;
            }
            let guard = VerificationGuard { producer, id: current.id };
            return (!current.is_confirmed).then_some(guard);
        }
        self.next_id += 1;
        let id = self.next_id;
        if self.by_producer.len() >= VERIFICATIONS_MAX {
            let oldest = id.saturating_sub(VERIFICATIONS_MAX as u64 / 2);
            self.by_producer.retain(|_, verification| verification.id > oldest);
        }
        let verification = Verification {
            id,
            leader_epoch,
            first_sequence: start.first_sequence,
            protocol: start.protocol,
            is_confirmed: false,
        };
        self.by_producer.insert(producer, verification);
        Some(VerificationGuard { producer, id })
    }

    /// Returns `false` if the verification is no longer valid.
    fn confirm(&mut self, guard: VerificationGuard) -> bool {
        let current = self.by_producer.get_mut(&guard.producer);
        let Some(current) = current.filter(|current| current.id == guard.id) else { return false };
        current.is_confirmed = true;
        true
    }

    fn remove(&mut self, guard: VerificationGuard) {
        if self.by_producer.get(&guard.producer).is_some_and(|current| current.id == guard.id) {
            self.by_producer.remove(&guard.producer);
        }
    }

    /// Checks the first batch of a transaction.
    pub(crate) fn check(
        &self,
        header: &BatchHeader,
        leader_epoch: LeaderEpoch,
        is_known_producer: bool,
    ) -> Result<(), AppendError> {
        if mutations::skip_verification() {
            return Ok(());
        }
        let current = self.by_producer.get(&(header.producer_id.0, header.producer_epoch.0));
        let is_confirmed =
            |current: &&Verification| current.is_confirmed && current.is_valid_in(leader_epoch);
        let current = current.filter(is_confirmed).ok_or(AppendError::UnverifiedTransaction)?;
        // The producer state has the exact next sequence number. The lowest one of the verification can be that of a
        // late batch, which never returns.
        if is_known_producer {
            return Ok(());
        }

        let starts_at_zero = current.protocol == TransactionProtocol::V2;
        let expected = if starts_at_zero { 0 } else { current.first_sequence };
        if is_later(header.base_sequence, expected) {
            return Err(AppendError::OutOfOrderSequence {
                producer_id: header.producer_id.0,
                expected,
                found: header.base_sequence,
            });
        }
        Ok(())
    }

    /// Removes the verifications that a transactional batch completes or a marker invalidates.
    pub(crate) fn on_append(&mut self, header: &BatchHeader) {
        if self.by_producer.is_empty() || !header.attributes.is_transactional() {
            return;
        }
        if !header.attributes.is_control() {
            self.by_producer.remove(&(header.producer_id.0, header.producer_epoch.0));
        } else if !mutations::keep_verification_after_marker() {
            self.by_producer.retain(|(producer, epoch), verification| {
                *producer != header.producer_id.0
                    || verification.is_after_marker(*epoch, header.producer_epoch.0)
            });
        }
    }
}

impl Verification {
    /// Whether the transaction begins after the marker. In version 2, the marker already has the epoch
    /// of the next transaction, and its first batch can arrive before the marker.
    fn is_after_marker(&self, epoch: i16, marker_epoch: i16) -> bool {
        epoch > marker_epoch || (epoch == marker_epoch && self.protocol == TransactionProtocol::V2)
    }

    fn is_valid_in(&self, leader_epoch: LeaderEpoch) -> bool {
        self.leader_epoch == leader_epoch || mutations::keep_verification_after_term()
    }
}

/// Whether sequence number `a` is after `b`; they start again at 0 after `i32::MAX`.
fn is_later(a: i32, b: i32) -> bool {
    (1..1 << 30).contains(&(a.wrapping_sub(b) & i32::MAX))
}

impl Log {
    /// Begins the verification of a transaction in `leader_epoch`. `None` if the batch can be
    /// appended without one. The first call can read the producer state from disk.
    ///
    /// # Errors
    /// If the batch cannot be appended anyway; see [`AppendError`].
    pub fn begin_verification(
        &self,
        start: &TransactionStart,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        let mut state = self.lock_with_producers()?;
        let producers = state.written.as_ref().and_then(|written| written.producers.loaded());
        let is_open = producers.map_or(Ok(false), |producers| {
            producers.has_open_transaction(start.producer_id, start.producer_epoch)
        });
        let is_open = match is_open {
            // The coordinator answers when the older transaction has its marker.
            Err(AppendError::InvalidTxnState) => false,
            is_open => is_open?,
        };
        Ok(if is_open { None } else { state.verifications.begin(start, leader_epoch) })
    }

    /// Records that the coordinator with this epoch has confirmed a transaction. Returns `false` if
    /// the answer is stale, so that the batch must be verified again.
    pub fn confirm_verification(&self, guard: VerificationGuard, coordinator_epoch: i32) -> bool {
        let Ok(mut state) = self.lock_with_producers() else { return false };
        let producers = state.written.as_ref().and_then(|written| written.producers.loaded());
        let producer = ProducerId(guard.producer.0);
        let newest = producers.map_or(-1, |producers| producers.coordinator_epoch(producer));
        let is_deposed = coordinator_epoch < newest && !mutations::believe_deposed_coordinators();
        !is_deposed && state.verifications.confirm(guard)
    }

    /// Records that the transaction cannot include the batch.
    pub fn reject_verification(&self, guard: VerificationGuard) {
        self.lock().verifications.remove(guard);
    }
}
