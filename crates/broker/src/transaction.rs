//! Transactions on the side of the partition leaders: verification and markers.
//!
//! ```text
//! produce ─► verification ─► transaction coordinator ─► markers ─► partition ─► last stable offset ─► fetch
//! ```
//!
//! **Not here:** the states of transactions (`coordinator`); open transactions of a log and its last stable
//! offset (`chronik-log`).

pub(crate) mod markers;
pub(crate) mod messages;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod verification;
