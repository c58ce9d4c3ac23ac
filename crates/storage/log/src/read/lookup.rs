//! Lookups by timestamp.
//!
//! **Not here:** the special timestamps of ListOffsets, the offsets that a client may see
//! (`broker`).

use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::{BatchError, BatchHeader, find_max_timestamp, find_timestamp};
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use crate::error::ReadError;
use crate::log::Log;
use crate::log::tail::TailBatch;
use crate::read::retry_changed;
use crate::segment::view::SegmentView;

/// A record that a lookup has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampAndOffset {
    /// The offset of the record.
    pub offset: Offset,
    /// The timestamp of the record.
    pub timestamp: Timestamp,
    /// The leader epoch of its batch.
    pub epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug)]
enum TimestampQuery {
    AtOrAfter(i64),
    Max,
}

/// A lookup by timestamp. It can read files and decompress a batch, so the caller must run it where
/// blocking is allowed.
#[derive(Clone, Debug)]
pub struct TimestampLookup {
    log: Arc<Log>,
    matches: TimestampQuery,
    end: Offset,
}

impl TimestampLookup {
    /// Searches the log. Blocks if the log has segments.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn run(self) -> Result<Option<TimestampAndOffset>, ReadError> {
        self.run_within(usize::MAX)
    }

    /// The same, but decompresses at most `bytes_max` of a batch.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn run_within(&self, bytes_max: usize) -> Result<Option<TimestampAndOffset>, ReadError> {
        loop {
            let found = retry_changed(&self.log, || match self.matches {
                TimestampQuery::AtOrAfter(target) => {
                    self.log.find_time(target, self.end, bytes_max)
                }
                TimestampQuery::Max => self.log.find_max_record(self.end, bytes_max),
            });
            // The search begins at the log start offset, which can have advanced.
            if !matches!(found, Err(ReadError::OutOfRange { .. })) {
                return found;
            }
        }
    }
}

impl Log {
    /// The first record with a timestamp of at least `timestamp`, below `end`.
    #[must_use]
    pub fn offset_for_timestamp(
        self: &Arc<Self>,
        timestamp: Timestamp,
        end: Offset,
    ) -> TimestampLookup {
        TimestampLookup {
            log: Arc::clone(self),
            matches: TimestampQuery::AtOrAfter(timestamp.0),
            end,
        }
    }

    /// The first record with the maximum timestamp, below `end`.
    #[must_use]
    pub fn offset_of_max_timestamp(self: &Arc<Self>, end: Offset) -> TimestampLookup {
        TimestampLookup { log: Arc::clone(self), matches: TimestampQuery::Max, end }
    }

    fn find_time(
        self: &Arc<Self>,
        target: i64,
        end: Offset,
        bytes_max: usize,
    ) -> Result<Option<TimestampAndOffset>, ReadError> {
        let start = self.start();
        let mut tail_from = start;
        let can_match =
            |header: &BatchHeader| header.max_timestamp >= target && header.base_offset < end;
        if let Some(view) = self.segment_view_if_flushed(start)? {
            for viewed in view.segments() {
                let damage = match self.max_timestamp(&view, viewed) {
                    Ok(max_timestamp) if max_timestamp < target => continue,
                    Ok(_) => None,
                    // The record can be before the damage.
                    Err(ReadError::Disk(error)) if error.damaged_segment().is_some() => Some(error),
                    Err(error) => return Err(error),
                };
                let mut from = view.offset_before_time(viewed, target)?.max(start);
                while let Some((header, batch)) = view.find(viewed, from, can_match)? {
                    if let Some(found) = first_record_at(&batch, start, target, &header, bytes_max)?
                    {
                        return self.check_unchanged(&view, Some(found).filter(|r| r.offset < end));
                    }
                    from = header.next_offset();
                }
                if let Some(error) = damage {
                    return Err(error.into());
                }
            }
            self.check_unchanged(&view, None)?;
            tail_from = view.end();
        }
        let matches = |batch: &TailBatch| batch.max_timestamp >= target;
        let batches = self.tail_batches(tail_from, end, matches)?;
        for bytes in batches {
            let header = BatchHeader::parse(&bytes).map_err(|_| ReadError::Changed)?;
            if let Some(found) = first_record_at(&bytes, start, target, &header, bytes_max)? {
                return Ok(Some(found).filter(|record| record.offset < end));
            }
        }
        Ok(None)
    }

    fn find_max_record(
        self: &Arc<Self>,
        end: Offset,
        bytes_max: usize,
    ) -> Result<Option<TimestampAndOffset>, ReadError> {
        let start = self.start();
        let mut tail_from = start;
        let mut best: Option<(i64, Vec<u8>)> = None;
        if let Some(view) = self.segment_view_if_flushed(start)? {
            for viewed in view.segments() {
                let best_timestamp = best.as_ref().map_or(-1, |(timestamp, _)| *timestamp);
                // If a segment extends beyond `end`, its maximum timestamp can belong to a record
                // above `end`.
                let bound =
                    if viewed.end <= end { self.max_timestamp(&view, viewed)? } else { i64::MAX };
                let mut from = start.max(viewed.segment.base);
                let mut above = best_timestamp;
                if bound <= best_timestamp {
                    continue;
                }
                loop {
                    let newer = |header: &BatchHeader| {
                        header.max_record_timestamp() > above && header.last_offset() < end
                    };
                    let Some((header, batch)) = view.find(viewed, from, newer)? else { break };
                    above = header.max_timestamp;
                    from = header.next_offset();
                    best = Some((header.max_timestamp, batch));
                    if above >= bound {
                        break;
                    }
                }
            }
            self.check_unchanged(&view, None)?;
            tail_from = view.end();
        }
        let best_timestamp = best.as_ref().map_or(-1, |(timestamp, _)| *timestamp);
        let mut best = best.map(|(timestamp, batch)| (timestamp, Bytes::from(batch)));
        let newer = |batch: &TailBatch| batch.max_timestamp > best_timestamp && batch.last < end;
        for bytes in self.tail_batches(tail_from, end, newer)? {
            let header = BatchHeader::parse(&bytes).map_err(|_| ReadError::Changed)?;
            if best.as_ref().is_none_or(|(timestamp, _)| header.max_timestamp > *timestamp) {
                best = Some((header.max_timestamp, bytes));
            }
        }
        let Some((_, batch)) = best else { return Ok(None) };
        let header = BatchHeader::parse(&batch).map_err(|_| ReadError::Changed)?;
        let found =
            find_max_timestamp(&batch, bytes_max).map_err(unreadable(header.base_offset))?;
        let epoch = header.leader_epoch;
        Ok(found.map(|(offset, timestamp)| TimestampAndOffset { offset, timestamp, epoch }))
    }

    /// The segments from `from` on; `None` if no segment has records there.
    fn segment_view_if_flushed(
        self: &Arc<Self>,
        from: Offset,
    ) -> Result<Option<SegmentView>, ReadError> {
        let state = self.lock();
        let flushed = state.written.as_ref().is_some_and(|written| {
            !written.segments.list().is_empty() && written.segments.end() > from
        });
        drop(state);
        if !flushed {
            return Ok(None);
        }
        let view = self.segment_view(from)?;
        view.check_start(from)?;
        Ok(Some(view))
    }

    fn check_unchanged(
        &self,
        view: &SegmentView,
        found: Option<TimestampAndOffset>,
    ) -> Result<Option<TimestampAndOffset>, ReadError> {
        if view.has_changed() { Err(ReadError::Changed) } else { Ok(found) }
    }

    /// The matching batches in `[from, end)` from memory. Fails if one of them was flushed and
    /// dropped.
    fn tail_batches(
        &self,
        from: Offset,
        end: Offset,
        matches: impl Fn(&TailBatch) -> bool,
    ) -> Result<Vec<Bytes>, ReadError> {
        let state = self.lock();
        if state.closed {
            return Err(ReadError::Closed);
        }
        let Some(written) = &state.written else { return Ok(Vec::new()) };
        if from < written.segments.end() && written.tail.first().is_none_or(|first| first > from) {
            return Err(ReadError::Changed);
        }
        let reachable =
            written.tail.range(from, state.offsets.end()).take_while(|batch| batch.base < end);
        Ok(reachable.filter(|batch| matches(batch)).map(|batch| batch.bytes.clone()).collect())
    }
}

fn first_record_at(
    batch: &[u8],
    start: Offset,
    target: i64,
    header: &BatchHeader,
    bytes_max: usize,
) -> Result<Option<TimestampAndOffset>, ReadError> {
    let found = find_timestamp(batch, Timestamp(target), start, bytes_max)
        .map_err(unreadable(header.base_offset))?;
    let epoch = header.leader_epoch;
    Ok(found.map(|(offset, timestamp)| TimestampAndOffset { offset, timestamp, epoch }))
}

fn unreadable(offset: Offset) -> impl FnOnce(BatchError) -> ReadError {
    move |error| ReadError::UnreadableBatch { offset, error }
}
