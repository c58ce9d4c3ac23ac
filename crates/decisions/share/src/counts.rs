//! Counters of what happened to records.

/// Numbers of records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Sent to a member, repeated deliveries included.
    pub acquired: u64,
    /// Accepted by a member.
    pub accepted: u64,
    /// Released by a member, or by the end of its session.
    pub released: u64,
    /// Rejected by a member.
    pub rejected: u64,
    /// Their lock was renewed.
    pub renewed: u64,
    /// Their lock expired.
    pub expired: u64,
    /// Released or expired in their last attempt.
    pub out_of_attempts: u64,
    /// Written to a dead-letter topic.
    pub dead_letters_written: u64,
    /// Archived without their dead letter, because its topic cannot be used.
    pub dead_letters_dropped: u64,
}

impl Counts {
    /// Adds other counts to these.
    pub fn add(&mut self, other: &Self) {
        self.acquired += other.acquired;
        self.accepted += other.accepted;
        self.released += other.released;
        self.rejected += other.rejected;
        self.renewed += other.renewed;
        self.expired += other.expired;
        self.out_of_attempts += other.out_of_attempts;
        self.dead_letters_written += other.dead_letters_written;
        self.dead_letters_dropped += other.dead_letters_dropped;
    }
}
