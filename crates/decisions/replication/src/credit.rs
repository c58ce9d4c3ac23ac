//! Flow control of a replication stream: the bytes of records that may be in flight.
//!
//! **Invariants**: the leader sends only while it has credit. A message may be larger than the remaining
//! credit, so that a batch of any size can be sent; the bytes in flight exceed the window by one message
//! at most.

/// The credit of a leader on one stream.
#[derive(Debug)]
pub struct Credit {
    /// Negative after a message that was larger than the remaining credit.
    available: i64,
}

impl Credit {
    /// The credit of a new stream: the window that the follower offers when it opens the stream.
    #[must_use]
    pub fn new(window: u64) -> Self {
        Self { available: i64::try_from(window).unwrap_or(i64::MAX) }
    }

    /// Whether the leader may send.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.available > 0
    }

    /// The size limit in bytes of the next message.
    #[must_use]
    pub fn available(&self) -> u64 {
        u64::try_from(self.available).unwrap_or(0)
    }

    /// Subtracts the bytes of a message that was sent.
    pub fn spend(&mut self, bytes: u64) {
        self.available = self.available.saturating_sub(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    /// Adds the bytes that the follower granted. Returns whether this allows the leader to send again.
    pub fn grant(&mut self, bytes: u64) -> bool {
        let was_open = self.is_open();
        self.available = self.available.saturating_add(i64::try_from(bytes).unwrap_or(i64::MAX));
        !was_open && self.is_open()
    }
}

/// The receive window of a follower on one stream.
#[derive(Debug)]
pub struct CreditWindow {
    window: u64,
    /// Bytes that were processed and are not granted again yet.
    consumed: u64,
}

impl CreditWindow {
    /// The window of a new stream, in bytes.
    #[must_use]
    pub fn new(window: u64) -> Self {
        Self { window, consumed: 0 }
    }

    /// Counts `bytes` that were appended or dropped. Returns the credit to grant now, which is at least
    /// a quarter of the window, so that few grants are sent.
    pub fn on_consumed(&mut self, bytes: u64) -> Option<u64> {
        self.consumed = self.consumed.saturating_add(bytes);
        if self.consumed < self.window / 4 {
            return None;
        }
        Some(std::mem::take(&mut self.consumed))
    }
}
