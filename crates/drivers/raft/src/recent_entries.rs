//! Cache of the newest log entries, for the state machine and for replication.
//!
//! **Invariants**: the entries are contiguous and end at the end of the log, or there are none;
//! their number and their bytes are bounded.

use std::collections::VecDeque;

use chronik_types::Offset;
use openraft::EntryPayload;

use crate::type_config::{Entry, offset_of};

const ENTRIES_MAX: usize = 8_192;
const BYTES_MAX: usize = 16 << 20;
/// Memory of an entry in addition to its encoded bytes.
const ENTRY_OVERHEAD_BYTES: usize = 200;

/// Bounded cache of the newest entries of the metadata log.
#[derive(Default)]
pub(crate) struct RecentEntries {
    entries: VecDeque<Entry>,
    bytes: usize,
}

impl RecentEntries {
    /// The entries of `[from, end)`, if all of them are cached.
    pub fn range(&self, from: Offset, end: Offset) -> Option<Vec<Entry>> {
        let first = offset_of(self.entries.front()?.log_id.index);
        let skip = usize::try_from(from.since(first)).ok()?;
        let take = usize::try_from(end.since(from)).ok()?;
        (skip.saturating_add(take) <= self.entries.len())
            .then(|| self.entries.iter().skip(skip).take(take).cloned().collect())
    }

    /// Adds the newest entry and evicts the oldest ones beyond the limits.
    pub fn push(&mut self, entry: Entry) {
        self.bytes += memory_bytes(&entry);
        self.entries.push_back(entry);
        while self.entries.len() > ENTRIES_MAX || self.bytes > BYTES_MAX {
            let Some(removed) = self.entries.pop_front() else { return };
            self.bytes -= memory_bytes(&removed);
        }
    }

    /// Removes the entries from `end` on.
    pub fn truncate(&mut self, end: Offset) {
        while self.entries.back().is_some_and(|last| offset_of(last.log_id.index) >= end) {
            let Some(removed) = self.entries.pop_back() else { return };
            self.bytes -= memory_bytes(&removed);
        }
    }
}

fn memory_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => {
            proposal.encoded().len().saturating_add(ENTRY_OVERHEAD_BYTES)
        }
        EntryPayload::Blank | EntryPayload::Membership(_) => ENTRY_OVERHEAD_BYTES,
    }
}
