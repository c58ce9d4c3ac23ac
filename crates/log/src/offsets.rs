//! The offsets of a log, and the rules by which they change.
//!
//! **Invariant:** `start ≤ high watermark ≤ end` and `durable ≤ end`. The start can be above the
//! durable end offset, because it can advance into records that are not synced yet.
//!
//! **Not here:** the flushed end offset (`segment`), the last stable offset (`transactions`).

use chronik_types::Offset;

/// The offsets of a log; [`LogOffsets`](crate::LogOffsets) describes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Offsets {
    start: Offset,
    end: Offset,
    durable: Offset,
    /// The end of the last append that `write.caching=all` has acknowledged.
    cached: Offset,
    high_watermark: Offset,
}

impl Offsets {
    /// An empty log that continues at `start`.
    pub(crate) fn empty(start: Offset) -> Self {
        Self::recovered(start, start, start)
    }

    /// A log whose records are all durable.
    pub(crate) fn recovered(start: Offset, end: Offset, high_watermark: Offset) -> Self {
        let offsets = Self { start, end, durable: end, cached: end, high_watermark };
        offsets.check();
        offsets
    }

    pub(crate) fn start(self) -> Offset {
        self.start
    }

    pub(crate) fn end(self) -> Offset {
        self.end
    }

    pub(crate) fn durable(self) -> Offset {
        self.durable
    }

    /// The end of the records that this replica confirms to the others.
    pub(crate) fn acknowledged(self) -> Offset {
        self.durable.max(self.cached)
    }

    /// Acknowledges all records without a sync.
    pub(crate) fn cache_all(&mut self) {
        self.cached = self.end;
    }

    pub(crate) fn high_watermark(self) -> Offset {
        self.high_watermark
    }

    /// Records an append that ends at `end`.
    pub(crate) fn advance_end(&mut self, end: Offset) {
        self.end = end;
        self.check();
    }

    pub(crate) fn advance_durable(&mut self, durable: Offset) {
        self.durable = durable;
        self.check();
    }

    /// Advances the high watermark to `to`, at most to the end. It never decreases.
    pub(crate) fn advance_high_watermark(&mut self, to: Offset) {
        self.high_watermark = self.high_watermark.max(to.min(self.end));
        self.check();
    }

    /// Advances the start, and with it the high watermark.
    pub(crate) fn advance_start(&mut self, start: Offset) {
        self.start = start;
        self.high_watermark = self.high_watermark.max(start);
        self.check();
    }

    /// Lowers all offsets to `end`. The start can be inside the removed batch.
    pub(crate) fn truncate(&mut self, end: Offset) {
        self.end = end;
        self.start = self.start.min(end);
        self.durable = self.durable.min(end);
        self.cached = self.cached.min(end);
        self.high_watermark = self.high_watermark.min(end);
        self.check();
    }

    fn check(self) {
        let Self { start, end, durable, cached, high_watermark } = self;
        let is_ordered =
            start <= high_watermark && high_watermark <= end && durable.max(cached) <= end;
        debug_assert!(is_ordered, "the offsets of a log are out of order: {self:?}");
    }
}
