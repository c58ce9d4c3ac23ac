//! Reader of the metadata log for openraft: reads entries by index, recent ones from memory.
//!
//! **Invariants**
//! - Entries read from disk are decoded once per cached range, not once per call: at start openraft
//!   reads the log backwards in small steps.
//! - A stream of entries to apply reads the log in parts of bounded size.
//! - A failed read for a follower fails only its replication. openraft would stop after an error.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use chronik_log::{LogRead, ReadLimit};
use chronik_types::Offset;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use openraft::{EntryPayload, OptionalSend, RaftLogReader};

use crate::entry_codec::{self, StoredEntry};
use crate::log_store::SharedStore;
use crate::proposal::Proposal;
use crate::type_config::{Entry, TypeConfig, Vote, log_id, offset_of};

/// Limit of one read of the log.
const READ_BYTES_MAX: usize = 4 << 20;
/// Expected size of an entry. Larger entries require another read.
const EXPECTED_ENTRY_BYTES: usize = 1 << 10;
/// Limit of entries per limited read, and size of the cached range.
const CACHED_ENTRIES: i64 = 1_024;

/// Whether `entry` stands for entries that could not be read. It must not be sent. A real batch is never empty.
pub(crate) fn is_unreadable(entry: &Entry) -> bool {
    matches!(&entry.payload, EntryPayload::Normal(proposal) if proposal.encoded().is_empty())
}

/// The range of entries that was last read from disk.
#[derive(Default)]
pub(crate) struct ReadCache {
    from: Offset,
    entries: Vec<Entry>,
    /// Incremented by every truncation, so that entries read before one are not cached after it.
    generation: u64,
}

impl ReadCache {
    /// Removes all entries; called before and after a truncation.
    pub fn clear(&mut self) {
        self.entries.clear();
        self.generation += 1;
    }

    fn fill(&mut self, generation: u64, from: Offset, entries: Vec<Entry>) {
        if self.generation == generation {
            self.from = from;
            self.entries = entries;
        }
    }

    fn range(&self, from: Offset, end: Offset) -> Option<Vec<Entry>> {
        let skip = usize::try_from(from.since(self.from)).ok()?;
        let until = usize::try_from(end.since(self.from)).ok()?;
        self.entries.get(skip..until).map(<[Entry]>::to_vec)
    }
}

/// Reader of the metadata log. Clones share the store.
#[derive(Clone)]
pub(crate) struct LogReader {
    shared: Arc<SharedStore>,
}

impl LogReader {
    pub fn new(shared: Arc<SharedStore>) -> Self {
        Self { shared }
    }

    /// Reads the entries of `[from, end)`, as far as the log contains them.
    pub async fn read(&self, from: Offset, end: Offset) -> io::Result<Vec<Entry>> {
        let (from, end) = (from.max(self.first_readable()), end.min(self.shared.log.end()));
        if from >= end {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.shared.recent_entries.lock().range(from, end) {
            return Ok(entries);
        }
        if let Some(entries) = self.shared.read_cache.lock().range(from, end) {
            return Ok(entries);
        }
        if end.since(from) >= CACHED_ENTRIES {
            let read = self.read_disk(from, end).await?;
            return Ok(read.into_iter().map(|read| read.entry).collect());
        }
        self.read_and_cache(from, end).await
    }

    /// The offset after the purged entry.
    fn first_readable(&self) -> Offset {
        let purged = self.shared.purged.lock().map(|purged| offset_of(purged.index).next());
        purged.unwrap_or(Offset::ZERO).max(self.shared.log.start())
    }

    /// Reads an aligned range around `[from, end)` and caches it.
    async fn read_and_cache(&self, from: Offset, end: Offset) -> io::Result<Vec<Entry>> {
        let log = &self.shared.log;
        let generation = self.shared.read_cache.lock().generation;
        let aligned = Offset(from.0 - from.0.rem_euclid(CACHED_ENTRIES)).max(self.first_readable());
        let until = Offset(end.0.max(aligned.0.saturating_add(CACHED_ENTRIES))).min(log.end());
        let read = match self.read_disk(aligned, until).await {
            Ok(read) => read,
            // The surrounding entries can be purged concurrently; the requested ones cannot.
            Err(_) => self.read_disk(from, end).await?,
        };
        let entries: Vec<Entry> = read.into_iter().map(|read| read.entry).collect();
        let in_range = |e: &&Entry| (from..end).contains(&offset_of(e.log_id.index));
        let result = entries.iter().filter(in_range).cloned().collect();
        if let Some(first) = entries.first() {
            let first = offset_of(first.log_id.index);
            self.shared.read_cache.lock().fill(generation, first, entries);
        }
        Ok(result)
    }

    /// Reads the entries of `[from, end)` from the log, bypassing the caches.
    pub async fn read_disk(&self, from: Offset, end: Offset) -> io::Result<Vec<StoredEntry>> {
        let mut entries = Vec::new();
        let mut at = from;
        while at < end {
            let expected =
                usize::try_from(end.since(at)).unwrap_or(0).saturating_mul(EXPECTED_ENTRY_BYTES);
            let max_bytes = expected.min(READ_BYTES_MAX);
            let limit = ReadLimit { max_bytes, end, at_least_one: true };
            let fetched = match self.shared.log.read(at, limit).map_err(io::Error::other)? {
                LogRead::Memory(fetched) => fetched,
                LogRead::Segment(job) => {
                    chronik_env::blocking(move || job.run()).await.map_err(io::Error::other)?
                }
            };
            if fetched.next_offset <= at {
                return Err(io::Error::other(format!(
                    "the metadata log ends at offset {at}; expected entries up to {end}"
                )));
            }
            for chunk in &fetched.chunks {
                let read = entry_codec::decode(chunk).map_err(io::Error::other)?;
                let in_range =
                    |e: &StoredEntry| (at..end).contains(&offset_of(e.entry.log_id.index));
                entries.extend(read.into_iter().filter(in_range));
            }
            at = fetched.next_offset;
        }
        Ok(entries)
    }

    fn bounds(&self, range: &impl RangeBounds<u64>) -> (Offset, Offset) {
        let from = match range.start_bound() {
            Bound::Included(&i) => offset_of(i),
            Bound::Excluded(&i) => offset_of(i).next(),
            Bound::Unbounded => Offset::ZERO,
        };
        let end = match range.end_bound() {
            Bound::Included(&i) => offset_of(i).next(),
            Bound::Excluded(&i) => offset_of(i),
            Bound::Unbounded => self.shared.log.end(),
        };
        (from, end)
    }
}

impl RaftLogReader<TypeConfig> for LogReader {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (from, end) = self.bounds(&range);
        self.read(from, end).await
    }

    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, end) = self.bounds(&range);
        let end = end.min(self.shared.log.end());
        let reader = self.clone();
        let parts = stream::try_unfold(from, move |at| {
            let reader = reader.clone();
            async move {
                if at >= end {
                    return Ok::<_, io::Error>(None);
                }
                let until = Offset(at.0.saturating_add(CACHED_ENTRIES)).min(end);
                let entries = reader.read(at, until).await?;
                let short = io::Error::other(format!(
                    "the metadata log has no entries from offset {at} on"
                ));
                let next = entries.last().map(|last| offset_of(last.log_id.index).next());
                let next = next.ok_or(short)?;
                Ok(Some((stream::iter(entries).map(Ok::<_, io::Error>), next)))
            }
        });
        Box::pin(parts.try_flatten())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(*self.shared.vote.lock())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let (from, end) = (offset_of(start), offset_of(end));
        let limited = Offset(from.0.saturating_add(CACHED_ENTRIES));
        self.read(from, end.min(limited)).await.or_else(|error| {
            // The storage reports damage. After its repair, the follower gets a snapshot.
            if self.shared.read_error_log.allows(&*self.shared.env.clock) {
                tracing::warn!(%from, %error, "cannot read the metadata log for a follower; retrying");
            }
            let payload = EntryPayload::Normal(Proposal::from_encoded(Bytes::new()));
            Ok(vec![Entry { log_id: log_id(self.shared.log.leader_epoch(), from), payload }])
        })
    }
}
