//! Acknowledgements: a member accepts, releases or rejects records, or renews their locks.
//!
//! **Invariants**
//! - The acknowledgements of a request for one partition are applied together or not at all.
//! - The work depends on the size of the request and the number of ranges, never on the offsets in the request.

use chronik_types::{ErrorCode, Monotonic, Offset};

use super::{SharePartition, after_failure, dead};
use crate::ShareConfig;
use crate::ranges::{DeadLetterCause, Delivery, Outcome, RecordState, Span};

// Kafka's numbers for the types of acknowledgements.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
/// Extends the lock, and does not end the delivery (KIP-1222).
const RENEW: i8 = 4;

/// One batch of acknowledgements, as in the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement<'a> {
    /// The first offset.
    pub first: Offset,
    /// The last offset, inclusive.
    pub last: Offset,
    /// Kafka's number of the type: one for all offsets, or one for each.
    pub types: &'a [i8],
}

impl Acknowledgement<'_> {
    /// The offsets from `start` on, in runs of one type.
    fn runs(&self, start: Offset) -> impl Iterator<Item = (Span, i8)> {
        let mut next = self.first;
        let runs = self.types.chunk_by(|a, b| a == b).filter_map(move |run| {
            let has_one_type = self.types.len() == 1;
            let end = if has_one_type { self.last.next() } else { next.after_records(run.len()) };
            let span = next.max(start)..end;
            next = end;
            Some((span, *run.first()?))
        });
        runs.filter(|(span, _)| !span.is_empty())
    }
}

/// The well-formed acknowledgements of a request for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgements<'a>(Vec<Acknowledgement<'a>>);

impl<'a> Acknowledgements<'a> {
    /// `None` if the batches are out of order or overlap, or their types are unknown or do not match their offsets.
    /// `is_renewal` is the flag of the request that permits the type renew.
    #[must_use]
    pub fn new(batches: Vec<Acknowledgement<'a>>, is_renewal: bool) -> Option<Self> {
        let known = if is_renewal { GAP..=RENEW } else { GAP..=REJECT };
        let mut previous = Offset::UNKNOWN;
        for Acknowledgement { first, last, types } in &batches {
            let has_type_for_each =
                usize::try_from(last.since(*first)).ok() == types.len().checked_sub(1);
            // As in Kafka, one common offset is not malformed. Its second acknowledgement finds it in the wrong state.
            let is_valid = previous <= *first
                && first <= last
                && (types.len() == 1 || has_type_for_each)
                && types.iter().all(|code| known.contains(code));
            if !is_valid {
                return None;
            }
            previous = *last;
        }
        Some(Self(batches))
    }

    /// Whether there is no batch.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The reason why acknowledgements were not applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcknowledgeError {
    /// Kafka's code.
    pub code: ErrorCode,
    /// The cause.
    pub message: &'static str,
}

const NOT_ACQUIRED: AcknowledgeError = AcknowledgeError {
    code: ErrorCode::InvalidRecordState,
    message: "A record is not acquired by this member: its lock has expired, or it was \
         already acknowledged.",
};
const NEVER_DELIVERED: AcknowledgeError = AcknowledgeError {
    code: ErrorCode::InvalidRequest,
    message: "An offset is above all records that were acquired.",
};
pub(super) const RENEWAL_DISABLED: AcknowledgeError = AcknowledgeError {
    code: ErrorCode::InvalidRecordState,
    message: "Locks cannot be renewed, because the group has share.renew.acknowledge.enable=false.",
};

impl SharePartition {
    /// Applies acknowledgements. As in Kafka, those below the start offset are ignored. Returns whether the result
    /// depends on the next write.
    ///
    /// # Errors
    /// If the member does not own one of the records. Nothing is acknowledged then.
    pub fn acknowledge(
        &mut self,
        member: &str,
        acknowledgements: &Acknowledgements<'_>,
        now: Monotonic,
        config: &ShareConfig,
    ) -> Result<bool, AcknowledgeError> {
        self.expire(now, config);
        self.check(member, acknowledgements, config)?;

        let start = self.ranges.start();
        let mut needs_write = false;
        for (span, code) in acknowledgements.0.iter().flat_map(|batch| batch.runs(start)) {
            needs_write |= code != RENEW;
            self.change(span, |counts, records, delivery| {
                let lock = delivery.lock_of(member)?.clone();
                let (outcome, state) = match code {
                    GAP => (Outcome::Gap, RecordState::Archived),
                    ACCEPT => (Outcome::Accept, RecordState::Acknowledged),
                    RELEASE => (Outcome::Release, after_failure(delivery.count, now, config)),
                    REJECT => (Outcome::Reject, dead(DeadLetterCause::Rejected, config)),
                    _ => {
                        debug_assert_eq!(code, RENEW, "the constructor refuses unknown types");
                        counts.renewed += records;
                        return Some(delivery.renewed(lock, now.after(config.lock_duration)));
                    }
                };
                Some(delivery.acknowledged(lock, outcome, state))
            });
        }
        Ok(needs_write)
    }

    /// Checks all batches before the first one is applied, so that an error changes nothing.
    fn check(
        &self,
        member: &str,
        acknowledgements: &Acknowledgements<'_>,
        config: &ShareConfig,
    ) -> Result<(), AcknowledgeError> {
        let window = self.ranges.all();
        // Offsets below this one are no longer acquired after the earlier batches.
        let mut acknowledged = window.start;
        for batch in acknowledgements.0.iter().filter(|batch| batch.last >= window.start) {
            if batch.last >= window.end {
                return Err(if window.is_empty() { NOT_ACQUIRED } else { NEVER_DELIVERED });
            }

            for (span, code) in batch.runs(window.start) {
                let is_owned =
                    |(_, delivery): (Span, &Delivery)| delivery.lock_of(member).is_some();
                if span.start < acknowledged || !self.ranges.within(span.clone()).all(is_owned) {
                    return Err(NOT_ACQUIRED);
                }
                match code {
                    RENEW if !config.allows_renewal => return Err(RENEWAL_DISABLED),
                    RENEW => {}
                    _ => acknowledged = span.end,
                }
            }
        }
        Ok(())
    }
}
