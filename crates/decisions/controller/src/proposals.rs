//! Metadata batches that are proposed and not yet committed, and the batch that is being built.
//!
//! **Invariants**
//! - Sequences increase within a term and are never reused.
//! - The batches in flight are ordered by sequence. Each is based on the one before it, and the next
//!   batch is based on the last one.

use std::collections::VecDeque;

use chronik_metadata::record::Author;
use chronik_metadata::{BatchId, MetadataBatch, MetadataImage, MetadataRecord};
use chronik_types::Timestamp;

/// Longer principals are truncated, because the size limit of a batch does not count them.
const PRINCIPAL_BYTES_MAX: usize = 256;

/// A proposed batch that is not committed yet.
#[derive(Debug)]
pub(crate) struct InFlight {
    pub(crate) sequence: u64,
    /// The records of topic changes that can be acknowledged on the leader's sync.
    pub(crate) topic_records: Vec<MetadataRecord>,
    /// The speculative image after this batch, if all its records are in `topic_records`.
    pub(crate) image_after: Option<MetadataImage>,
    pub(crate) leader_synced: bool,
}

/// The proposals of one activation.
#[derive(Debug)]
pub(crate) struct Proposals {
    term: u64,
    /// The sequence of the next batch.
    next: u64,
    /// The sequence of the batch that the next one is based on; 0 for the first batch of the term.
    last: u64,
    records: Vec<MetadataRecord>,
    authors: Vec<Author>,
    topic_records: Vec<MetadataRecord>,
    in_flight: VecDeque<InFlight>,
}

impl Proposals {
    /// Starts from a committed image. `used` is the highest sequence that this node has already used
    /// in this term.
    pub(crate) fn new(term: u64, applied: BatchId, used: u64) -> Self {
        let last = if applied.term == term { applied.sequence } else { 0 };
        Self {
            term,
            next: last.max(used) + 1,
            last,
            records: Vec::new(),
            authors: Vec::new(),
            topic_records: Vec::new(),
            in_flight: VecDeque::new(),
        }
    }

    pub(crate) fn term(&self) -> u64 {
        self.term
    }

    /// The highest sequence used.
    pub(crate) fn used(&self) -> u64 {
        self.next - 1
    }

    /// The sequence of the last uncommitted batch that a response depends on; `None` if everything is
    /// committed.
    pub(crate) fn last_uncommitted(&self) -> Option<u64> {
        if self.records.is_empty() {
            self.in_flight.back().map(|batch| batch.sequence)
        } else {
            Some(self.next)
        }
    }

    /// Adds the records of a request to the next batch. `on_leader_sync`: whether they can be
    /// acknowledged when the leader has synced them, before the commit.
    pub(crate) fn add(&mut self, records: Vec<MetadataRecord>, on_leader_sync: bool) {
        if on_leader_sync {
            self.topic_records.extend(records.iter().cloned());
        }
        self.records.extend(records);
    }

    /// The number of records in the next batch.
    pub(crate) fn record_count(&self) -> u64 {
        self.records.len() as u64
    }

    /// Sets the author of the records from the index `start` on. Consecutive requests of a principal
    /// share an entry, so that only the first one allocates.
    pub(crate) fn set_author(&mut self, start: u64, principal: &str, time: Timestamp) {
        let end = self.record_count();
        let (principal, _) = principal.split_at(principal.floor_char_boundary(PRINCIPAL_BYTES_MAX));
        if let Some(last) = self.authors.last_mut()
            && last.end == start
            && last.principal == principal
        {
            last.end = end;
        } else if start < end {
            let principal = principal.to_owned();
            self.authors.push(Author { principal, time_ms: time.0, start, end });
        }
    }

    /// Takes the next batch, if it has records. `speculative` is the image after this batch.
    pub(crate) fn next_batch(&mut self, speculative: &MetadataImage) -> Option<MetadataBatch> {
        if self.records.is_empty() {
            return None;
        }
        let (sequence, previous_sequence) = (self.next, self.last);
        self.next += 1;
        self.last = sequence;
        let topic_records = std::mem::take(&mut self.topic_records);
        let records = std::mem::take(&mut self.records);
        let only_topics = topic_records.len() == records.len();
        let image_after = only_topics.then(|| speculative.clone());
        self.in_flight.push_back(InFlight {
            sequence,
            topic_records,
            image_after,
            leader_synced: false,
        });
        let authors = std::mem::take(&mut self.authors);
        Some(MetadataBatch { term: self.term, sequence, previous_sequence, records, authors })
    }

    /// Removes the committed batches, up to `sequence`. Returns false if `sequence` was not in flight:
    /// the log then contains a batch that was not proposed in this activation.
    pub(crate) fn committed(&mut self, sequence: u64) -> bool {
        let is_ours = self.in_flight.iter().any(|batch| batch.sequence == sequence);
        self.in_flight.retain(|batch| batch.sequence > sequence);
        is_ours
    }

    pub(crate) fn in_flight_mut(&mut self) -> impl Iterator<Item = &mut InFlight> {
        self.in_flight.iter_mut()
    }

    /// The batches in flight before the first one that the leader has not synced.
    pub(crate) fn leader_synced(&self) -> impl Iterator<Item = &InFlight> {
        self.in_flight.iter().take_while(|batch| batch.leader_synced)
    }

    /// Whether a change in flight can already be acknowledged.
    pub(crate) fn has_acknowledged_changes(&self) -> bool {
        self.leader_synced().any(|batch| !batch.topic_records.is_empty())
    }

    /// Whether no record is in flight or in the next batch.
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.in_flight.is_empty()
    }
}
