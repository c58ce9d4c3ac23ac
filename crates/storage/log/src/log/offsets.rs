//! The offsets of a log, and the rules by which they change.
//!
//! **Invariant:** `start ≤ high watermark ≤ end` and `durable ≤ end`. The start can be above the
//! durable end offset, because it can advance into records that are not synced yet. Only a truncation or
//! a reset lowers an offset. Each change asserts this, so callers first check what they have read or received.
//!
//! **Not here:** the flushed end offset (`segment`), the last stable offset (`producers::transactions`).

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
        assert!(end > self.end, "an append that ends at {end} reuses offsets: {self:?}");
        self.end = end;
        self.check();
    }

    pub(crate) fn advance_durable(&mut self, durable: Offset) {
        assert!(durable >= self.durable, "the durable end decreases to {durable}: {self:?}");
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
        assert!(start >= self.start, "the log start decreases to {start}: {self:?}");
        self.start = start;
        self.high_watermark = self.high_watermark.max(start);
        self.check();
    }

    /// Lowers all offsets to `end`. The start can be inside the removed batch.
    pub(crate) fn truncate(&mut self, end: Offset) {
        assert!(end <= self.end, "a truncation extends the log to {end}: {self:?}");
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
        assert!(is_ordered, "the offsets of a log are out of order: {self:?}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_accepts_only_offsets_that_keep_the_order() {
        let accepted = |change: fn(&mut Offsets, Offset)| {
            let mut offsets = Offsets::recovered(Offset(2), Offset(4), Offset(3));
            offsets.advance_end(Offset(6));
            let attempt = |to| std::panic::catch_unwind(|| change(&mut { offsets }, Offset(to)));
            Vec::from_iter((1..=7).filter(|to| attempt(*to).is_ok()))
        };

        assert_eq!(accepted(Offsets::advance_end), [7]);
        assert_eq!(accepted(Offsets::advance_durable), [4, 5, 6]);
        assert_eq!(accepted(Offsets::advance_start), [2, 3, 4, 5, 6]);
        assert_eq!(accepted(Offsets::truncate), [1, 2, 3, 4, 5, 6]);
    }
}
