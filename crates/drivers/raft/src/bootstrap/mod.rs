//! Cluster bootstrap: discovers the cluster of a node, or forms a new one. Runs before the storage
//! is opened, because journal files contain the cluster id.
//!
//! ```text
//!                        all other voters are empty     all other voters are formatted
//!  lowest voter   Empty ─────────────► Formatted ─────────────────► initializes the quorum
//!  other voters   Empty ─────────────► Formatted ─► waits for a leader
//!                        the lowest voter is formatted
//!  any node       Empty ─────────────► Formatted ─► observer: requests to join
//!                        a voter is a member
//! ```
//!
//! **Invariants**
//! - The voter with the lowest id forms the cluster, once, and only when every other voter has
//!   reported that its directory belongs to no cluster. An operator can exclude a voter that is
//!   permanently lost.
//! - A voter with an empty directory in an existing cluster starts as an observer, until the leader
//!   has replaced its old directory in the membership. (A voter with a wiped disk could elect a
//!   leader without the committed entries.)
//! - A node responds to probes from the time its listener is open.
//!
//! **Not here:** `meta.properties` (written by the caller's `format` function); joining the quorum
//! later (`join`).

mod decision;
mod discovery;
pub(crate) mod probe_codec;

pub use decision::{BootstrapDecision, DirectoryState, QuorumRole, Voter};
pub use discovery::{
    BootstrapError, BootstrapOptions, ProbeResponder, directory_state, discover_cluster,
};
pub(crate) use probe_codec::probe_response;

#[cfg(test)]
pub(crate) mod tests;
