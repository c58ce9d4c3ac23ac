//! Share groups (KIP-932) at the leader of a partition: the delivery state of its records, and the sessions of the
//! members. Pure: the time and the configuration are arguments.
//!
//! ```text
//!               acquire                accept
//!  available ───────────► acquired ───────────► acknowledged
//!      ▲                   │    │
//!   [delayed] ◄────────────┘    └─► [archiving] ─► archived
//!      release, expired lock         reject, or no attempt left
//! ```
//!
//! **Invariants**
//! - A record has at most one owner.
//! - The result of an acknowledgement counts only when it is written. Until then, its records can be neither acquired
//!   nor acknowledged.
//! - The start offset passes only records whose completion is written.
//!
//! **Not here:** reading records, timers, waiting requests and dead-letter topics (the driver in `chronik-features`);
//! members, assignments and the stored state (`chronik-coordinator`).

mod config;
mod counts;
mod mutations;
mod partition;
mod ranges;
mod sessions;

pub use config::ShareConfig;
pub use counts::Counts;
pub use partition::acknowledge::{AcknowledgeError, Acknowledgement, Acknowledgements};
pub use partition::acquire::{AcquireLimits, AcquiredRange, Selection};
pub use partition::receipts::{Delay, ReceiptHolder, Settlement};
pub use partition::{DeadLetters, SharePartition, Summary};
pub use ranges::DeadLetterCause;
pub use sessions::{
    ClosedSession, FINAL_EPOCH, SessionHandle, SessionPartition, SessionRequest, SessionUpdate,
    ShareSessions,
};
