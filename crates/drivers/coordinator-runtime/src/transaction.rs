//! Transactions on the side of the partition leaders: verification and markers.
//!
//! ```text
//! produce ─► verification ─► transaction coordinator ─► markers ─► partition ─► last stable offset ─► fetch
//! ```
//!
//! **Not here:** the states of transactions (`coordinator`); open transactions of a log and its last stable
//! offset (`chronik-log`).

pub mod markers;
pub mod messages;
pub mod verification;
