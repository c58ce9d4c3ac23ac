//! Tickets: which submissions of a log to the journal are durable, and what follows from that. Pure.
//!
//! The journal gives each submission a higher ticket, and makes the submissions of one log durable in that order.

use std::cmp::Ordering;

use chronik_types::Offset;

/// The tickets of the last submission of each kind; 0 if there was none.
#[derive(Debug)]
pub(crate) struct Tickets {
    submitted: u64,
    durable: u64,
    /// Files are changed only when the truncation or the reset is durable.
    truncation: Truncation,
    /// `START_OFFSET`. Segments below the start are removed when it is durable.
    start: u64,
    /// A copy within the journal. Until it is durable, the LSN of the copied records is unknown, so a flush cannot
    /// cover them.
    copy: u64,
    /// `FLUSHED`. Files that the flush made obsolete are removed when it is durable.
    flush: u64,
    /// The submissions that are not durable yet and do not require a flush.
    unpinned: Vec<u64>,
}

#[derive(Debug)]
struct Truncation {
    ticket: u64,
    /// The log end offset directly afterwards.
    end: Offset,
    /// A reset is not durable yet. After a crash, the log would have its earlier state, so it has no durable end offset.
    is_reset_pending: bool,
}

impl Tickets {
    /// The tickets of a log that begins at `start`, and has submitted nothing.
    pub(crate) fn new(start: Offset) -> Self {
        let truncation = Truncation { ticket: 0, end: start, is_reset_pending: false };
        Self {
            submitted: 0,
            durable: 0,
            truncation,
            start: 0,
            copy: 0,
            flush: 0,
            unpinned: Vec::new(),
        }
    }

    pub(crate) fn submitted(&self) -> u64 {
        self.submitted
    }

    pub(crate) fn is_durable(&self, ticket: u64) -> bool {
        self.durable >= ticket
    }

    pub(crate) fn are_all_durable(&self) -> bool {
        self.is_durable(self.submitted)
    }

    pub(crate) fn truncation_is_durable(&self) -> bool {
        self.is_durable(self.truncation.ticket)
    }

    pub(crate) fn start_is_durable(&self) -> bool {
        self.is_durable(self.start)
    }

    pub(crate) fn copy_is_durable(&self) -> bool {
        self.is_durable(self.copy)
    }

    pub(crate) fn flush_is_durable(&self) -> bool {
        self.is_durable(self.flush)
    }

    pub(crate) fn is_reset_pending(&self) -> bool {
        self.truncation.is_reset_pending
    }

    /// Each submission passes here before the method of its kind.
    pub(crate) fn on_submitted(&mut self, ticket: u64) {
        self.submitted = ticket;
    }

    pub(crate) fn on_truncation(&mut self, ticket: u64, end: Offset) {
        assert_eq!(ticket, self.submitted, "a truncation is the last submission");
        self.truncation.ticket = ticket;
        self.truncation.end = end;
    }

    pub(crate) fn on_reset(&mut self, ticket: u64, start: Offset) {
        self.on_truncation(ticket, start);
        self.truncation.is_reset_pending = true;
        self.start = ticket;
    }

    pub(crate) fn on_start(&mut self, ticket: u64) {
        assert_eq!(ticket, self.submitted, "a new start is the last submission");
        self.start = ticket;
    }

    pub(crate) fn on_flush(&mut self, ticket: u64) {
        assert_eq!(ticket, self.submitted, "a flush is the last submission");
        self.unpinned.push(ticket);
        self.flush = ticket;
    }

    /// The submission begins with `FLUSHED`, which makes the originals obsolete.
    pub(crate) fn on_copy(&mut self, ticket: u64) {
        self.on_flush(ticket);
        self.copy = ticket;
    }

    /// Forgets the tickets of the former journal, which mean nothing in another one. The submission with `ticket` has
    /// the whole state of the log.
    pub(crate) fn on_handover(&mut self, ticket: u64, needs_flush: bool) {
        self.durable = 0;
        self.truncation.ticket = 0;
        self.start = ticket;
        self.copy = ticket;
        self.flush = ticket;
        self.unpinned = if needs_flush { Vec::new() } else { vec![ticket] };
    }

    /// Returns whether the submission requires a flush for another reason than its batches.
    pub(crate) fn on_durable(&mut self, ticket: u64) -> bool {
        self.durable = self.durable.max(ticket);
        self.unpinned.retain(|unpinned| *unpinned >= ticket);
        !self.unpinned.contains(&ticket)
    }

    /// The end offset that is durable with the submission `ticket`. `appended` is the end of its batches.
    pub(crate) fn durable_end(&self, ticket: u64, appended: Option<Offset>) -> Option<Offset> {
        match ticket.cmp(&self.truncation.ticket) {
            // The pending truncation can remove these batches.
            Ordering::Less => None,
            // All records that the truncation has left were submitted before it.
            Ordering::Equal => Some(self.truncation.end),
            Ordering::Greater => appended,
        }
    }

    /// Ends a pending reset, and returns whether there was one.
    pub(crate) fn complete_reset(&mut self) -> bool {
        assert!(self.truncation_is_durable(), "a reset ends when it is durable");
        std::mem::take(&mut self.truncation.is_reset_pending)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_append_before_a_pending_truncation_makes_nothing_durable() {
        let mut tickets = Tickets::new(Offset::ZERO);
        tickets.on_submitted(1);
        tickets.on_submitted(2);
        tickets.on_truncation(2, Offset(4));
        tickets.on_submitted(3);

        assert_eq!(tickets.durable_end(1, Some(Offset(10))), None);
        assert_eq!(tickets.durable_end(2, None), Some(Offset(4)));
        assert_eq!(tickets.durable_end(3, Some(Offset(6))), Some(Offset(6)));
    }

    #[test]
    fn a_flush_record_requires_no_further_flush() {
        let mut tickets = Tickets::new(Offset::ZERO);
        tickets.on_submitted(1);
        tickets.on_flush(1);
        tickets.on_submitted(2);
        tickets.on_start(2);

        assert!(!tickets.on_durable(1));
        assert!(tickets.flush_is_durable() && !tickets.start_is_durable());
        assert!(tickets.on_durable(2));
        assert!(tickets.are_all_durable());
    }
}
