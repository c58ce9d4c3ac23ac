//! Decisions of a mirror, which copies topics of another cluster (the *source*) at the same offsets. Pure: no I/O, no
//! clock, no randomness.
//!
//! **Invariants**
//! - A copied batch has the bytes of the source. Offsets that the source has removed become placeholders, and
//!   markers for the transactions that are open before them.
//! - No record is skipped without a [`Cause`], and no decision removes a record that the source still has.
//!
//! **Not here:** the definition and the states (`chronik-metadata`, `chronik-controller`); requests to the source and
//! appends (`chronik-features`); committed offsets (`chronik-coordinator`).

mod acl_patterns;
mod batches;
mod cause;
mod declarations;
mod gap;
mod kept_rights;
mod lag;
mod last_record;
mod mutations;
mod partition;
mod promotion;
mod rate;
mod selection;
mod settings;
#[cfg(test)]
mod tests;
pub mod wire;

pub use acl_patterns::{EVERY_USER, allows, matching_names, names_all};
pub use batches::{Appends, Limits};
pub use cause::{Cause, CauseKind};
pub use declarations::{Declarations, Exemptions, MovedPrincipals};
pub use gap::{OpenTransaction, is_gap_marker};
pub use kept_rights::{Application, KeptRights, LocalRights};
pub use lag::CatchUp;
pub use last_record::LastRecord;
pub use partition::{Action, EpochEnd, Fetched, LocalLog, PartitionCopy, Step};
pub use promotion::{CopyEnds, PartitionEnds, prevents_promotion};
pub use rate::rate_share;
pub use selection::{InvalidPattern, Selection, is_broker_topic, is_same_topic};
pub use settings::{
    COPIED_KEYS, SourceSetting, is_valid_setting, is_write_fence, settings_to_copy,
};
