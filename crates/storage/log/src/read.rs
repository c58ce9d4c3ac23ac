//! Reads by offset: complete batches, from memory if possible, otherwise from segments.
//!
//! **Invariants**
//! - A read returns complete batches. The first one contains the requested offset, and all end
//!   below the limit. A placeholder of compaction starts at the requested offset, because in another
//!   replica it can have other boundaries.
//! - A read from memory returns the appended buffers without a copy.
//! - One read sees one state of the log: its batches, their aborted transactions and the end of the
//!   visible records come from one hold of the lock, or from one generation.
//! - Only [`SegmentRead::run`] reads files, and it holds no lock. If the generation of the log has
//!   changed meanwhile, the result is discarded.
//!
//! **Not here:** the search for aborted transactions (`read::aborted`), lookups by timestamp (`read::lookup`).

pub(crate) mod aborted;
pub(crate) mod cache;
pub(crate) mod lookup;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use chronik_protocol::batch::{BatchHeader, batches, placeholder};
use chronik_types::Offset;

use crate::damage::StablePrefix;
use crate::error::ReadError;
use crate::log::{Log, LogState};
use crate::producers::transactions::AbortedTransaction;
use crate::volume::Volume;

/// The records that a read can return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// Those below the log end offset.
    Appended,
    /// Those below the high watermark.
    Replicated,
    /// Those below the last stable offset, with [`FetchedBatches::aborted`].
    Stable,
}

/// Limits of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimit {
    /// Maximum number of bytes.
    pub max_bytes: usize,
    /// Only batches that end below this offset are returned: the high watermark, the last stable
    /// offset or the log end offset.
    pub end: Offset,
    /// Return the first batch even if it is larger than `max_bytes`.
    pub at_least_one: bool,
}

/// The result of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedBatches {
    /// Complete batches in order. Each chunk contains one or more.
    pub chunks: Vec<Bytes>,
    /// Total size of the chunks.
    pub bytes: usize,
    /// Base offset of the first batch, which can be below the requested offset. The requested
    /// offset if the result is empty.
    pub first_offset: Offset,
    /// The offset for the next read. The requested offset if the result is empty.
    pub next_offset: Offset,
    /// With [`Visibility::Stable`], the aborted transactions in the batches, ordered by first offset.
    pub aborted: Vec<AbortedTransaction>,
}

impl FetchedBatches {
    pub(crate) fn empty(from: Offset) -> Self {
        Self {
            chunks: Vec::new(),
            bytes: 0,
            first_offset: from,
            next_offset: from,
            aborted: Vec::new(),
        }
    }

    /// Whether there is a batch with records. Compaction can leave empty ones.
    #[must_use]
    pub fn has_records(&self) -> bool {
        let headers = self.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
        headers.into_iter().any(|(header, _)| header.record_count > 0)
    }

    /// Whether there is a batch of a transaction, or a marker.
    pub(crate) fn has_transactions(&self) -> bool {
        let mut headers = self.chunks.iter().flat_map(|chunk| batches(chunk)).flatten();
        headers.any(|(header, _)| header.attributes.is_transactional())
    }

    pub(crate) fn fits(&self, bytes: usize, limit: &ReadLimit) -> bool {
        self.bytes.saturating_add(bytes) <= limit.max_bytes
            || (limit.at_least_one && self.chunks.is_empty())
    }

    pub(crate) fn push(&mut self, base: Offset, next: Offset, chunk: Bytes) {
        if self.chunks.is_empty() {
            self.first_offset = base;
        }
        self.bytes += chunk.len();
        self.next_offset = next;
        self.chunks.push(chunk);
    }
}

/// The part of a placeholder from `from` on, if `header` is a placeholder that starts earlier.
pub(crate) fn split_placeholder(header: &BatchHeader, from: Offset) -> Option<Bytes> {
    let is_split = header.is_placeholder() && header.base_offset < from;
    let delta = i32::try_from(header.last_offset().since(from)).ok().filter(|_| is_split)?;
    Some(placeholder(from, delta, header.leader_epoch).freeze())
}

/// A read from memory, or a pending read from segments.
#[derive(Debug)]
pub enum LogRead {
    /// The batches were in memory.
    Memory(FetchedBatches),
    /// The batches or their transactions are in segments. The read must run where blocking is allowed.
    Segment(SegmentRead),
}

/// A read from segments that has not run yet.
#[derive(Debug)]
pub struct SegmentRead {
    log: Arc<Log>,
    visibility: Visibility,
    from: Offset,
    limit: ReadLimit,
}

/// Maximum number of attempts that fail although the log has not changed.
const ATTEMPTS: usize = 4;

/// Repeats a read for as long as truncations, retention or compaction change the log during the read.
pub(crate) fn retry_changed<T>(
    log: &Log,
    mut read: impl FnMut() -> Result<T, ReadError>,
) -> Result<T, ReadError> {
    let generation = || log.lock().generation();
    let mut attempts = 0;
    loop {
        let before = generation();
        let result = read();
        log.rebuild_suspected();
        match result {
            Err(ReadError::Changed) if attempts < ATTEMPTS => {
                attempts += usize::from(generation() == before);
            }
            // The files have changed during the read.
            Err(ReadError::Disk(_)) if generation() != before => {}
            Err(ReadError::Disk(error)) => {
                log.suspect(&error);
                return Err(error.into());
            }
            done => return done,
        }
    }
}

impl SegmentRead {
    /// The volume whose disk the read needs.
    #[must_use]
    pub fn volume(&self) -> &Volume {
        self.log.volume()
    }

    /// The limit of the size, which one batch can exceed.
    #[must_use]
    pub fn max_bytes(&self) -> usize {
        self.limit.max_bytes
    }

    /// The same read with the size limits of `limit`.
    #[must_use]
    pub fn with_limit(&self, limit: ReadLimit) -> Self {
        Self {
            log: Arc::clone(&self.log),
            limit: ReadLimit { end: self.limit.end, ..limit },
            ..*self
        }
    }

    /// Reads the batches. Blocks.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn run(self) -> Result<FetchedBatches, ReadError> {
        retry_changed(&self.log, || self.attempt())
    }

    fn attempt(&self) -> Result<FetchedBatches, ReadError> {
        let Self { log, visibility, from, .. } = self;
        if *visibility != Visibility::Stable {
            return self.read_visible();
        }
        if let Some(prefix) = log.stable_prefix_with(*from) {
            return self.read_prefix(&prefix);
        }

        let read = self.read_visible();
        // Later damage can hide the transactions, although these records are intact.
        if let Err(ReadError::Disk(error)) = &read
            && let Some(segment) = error.damaged_segment()
        {
            log.suspect(error);
            log.find_stable_prefix(segment)?;
            return log.stable_prefix_with(*from).map_or(read, |prefix| self.read_prefix(&prefix));
        }
        read
    }

    /// Reads stable records without the producer state at the end of the log.
    fn read_prefix(&self, prefix: &StablePrefix) -> Result<FetchedBatches, ReadError> {
        let Self { log, from, limit, .. } = self;
        let state = log.lock_readable();
        let end = prefix.end(&state).ok_or(ReadError::Changed)?;
        let limit = ReadLimit { end: limit.end.min(end), ..*limit };
        let in_memory = state.read_tail(*from, &limit)?;
        drop(state);

        let mut fetched = in_memory.map_or_else(|| log.read_segments(*from, &limit), Ok)?;
        if fetched.has_transactions() {
            fetched.aborted = log.aborted_in_prefix(prefix, *from, fetched.next_offset)?;
        }
        if prefix.end(&log.lock()).is_some() { Ok(fetched) } else { Err(ReadError::Changed) }
    }

    fn read_visible(&self) -> Result<FetchedBatches, ReadError> {
        let Self { log, visibility, from, limit } = self;
        if *visibility == Visibility::Stable {
            drop(log.lock_with_producers()?);
        }
        // A replacement changes the generation when it begins, so it must have ended here.
        let state = log.lock_readable();
        let generation = state.generation();
        let limit = state.visible(*visibility, *limit).ok_or(ReadError::Changed)?;
        let in_memory = state.read_tail(*from, &limit)?;
        drop(state);
        let mut fetched = in_memory.map_or_else(|| log.read_segments(*from, &limit), Ok)?;
        if *visibility == Visibility::Stable && !log.lock().add_aborted(*from, &mut fetched) {
            fetched.aborted = log.aborted_transactions(*from, fetched.next_offset)?;
        }
        if log.lock().generation() == generation { Ok(fetched) } else { Err(ReadError::Changed) }
    }
}

impl LogState {
    pub(crate) fn generation(&self) -> Option<u64> {
        self.written.as_ref().map(|written| written.generation.load(Ordering::Acquire))
    }

    /// `limit` with an end that no invisible record is below. `None` if the producer state is on disk.
    fn visible(&self, visibility: Visibility, limit: ReadLimit) -> Option<ReadLimit> {
        let end = match visibility {
            Visibility::Appended => self.offsets.end(),
            Visibility::Replicated => self.offsets.high_watermark(),
            Visibility::Stable => self.last_stable()?,
        };
        Some(ReadLimit { end: limit.end.min(end), ..limit })
    }

    /// Reads from memory. `None` if the batches are in segments.
    fn read_tail(
        &self,
        from: Offset,
        limit: &ReadLimit,
    ) -> Result<Option<FetchedBatches>, ReadError> {
        let (start, end) = (self.offsets.start(), self.offsets.end());
        if self.closed {
            return Err(ReadError::Closed);
        }
        if from < start || from > end {
            return Err(ReadError::OutOfRange { offset: from, start, end });
        }
        let Some(written) = self.written.as_ref().filter(|_| from < limit.end) else {
            return Ok(Some(FetchedBatches::empty(from)));
        };
        // The tail can still have batches that a running replacement removes.
        let is_replaced = written.compaction.is_replacing && from < written.segments.end();
        let is_in_tail = written.tail.first().is_some_and(|first| first <= from);
        Ok((is_in_tail && !is_replaced).then(|| written.tail.read(from, limit)))
    }

    /// Adds the aborted transactions to the batches that were read at `from`. Returns `false` if files have to be read.
    fn add_aborted(&mut self, from: Offset, fetched: &mut FetchedBatches) -> bool {
        if fetched.chunks.is_empty() {
            return true;
        }
        let Some(aborted) = self.aborted_in_memory(from, fetched.next_offset) else {
            // The first use of a transaction index reads its segment.
            return !fetched.has_transactions();
        };
        fetched.aborted = aborted;
        true
    }
}

impl Log {
    /// [`Log::read_visible`] with [`Visibility::Appended`].
    ///
    /// # Errors
    /// The same as those of [`Log::read_visible`].
    pub fn read(self: &Arc<Self>, from: Offset, limit: ReadLimit) -> Result<LogRead, ReadError> {
        self.read_visible(Visibility::Appended, from, limit)
    }

    /// Reads complete, visible batches from the one that contains `from`, within the limit. The result is
    /// empty if `from` is at or above the end of these, but not above the log end offset.
    ///
    /// # Errors
    /// [`ReadError::OutOfRange`] below the log start offset or above the log end offset;
    /// [`ReadError::Closed`].
    pub fn read_visible(
        self: &Arc<Self>,
        visibility: Visibility,
        from: Offset,
        limit: ReadLimit,
    ) -> Result<LogRead, ReadError> {
        let mut state = self.lock();
        if let Some(limit) = state.visible(visibility, limit)
            && let Some(mut fetched) = state.read_tail(from, &limit)?
            && (visibility != Visibility::Stable || state.add_aborted(from, &mut fetched))
        {
            return Ok(LogRead::Memory(fetched));
        }
        Ok(LogRead::Segment(SegmentRead { log: Arc::clone(self), visibility, from, limit }))
    }

    /// Makes one attempt to read from segments, or from the tail if the segments end before `from`.
    fn read_segments(
        self: &Arc<Self>,
        from: Offset,
        limit: &ReadLimit,
    ) -> Result<FetchedBatches, ReadError> {
        let view = self.segment_view(from)?;
        view.check_start(from)?;
        for segment in view.segments() {
            let fetched = match view.read(segment, from, limit) {
                Ok(fetched) => fetched,
                Err(_) if view.has_changed() => return Err(ReadError::Changed),
                Err(error) => return Err(error.into()),
            };
            if view.has_changed() {
                return Err(ReadError::Changed);
            }
            if let Some(fetched) = fetched {
                return Ok(fetched);
            }
        }
        let state = self.lock();
        let written = state.written.as_ref().ok_or(ReadError::Changed)?;
        if written.tail.first() != Some(view.end()) && state.offsets.end() != view.end() {
            return Err(ReadError::Changed);
        }
        Ok(written.tail.read(from, limit))
    }
}
