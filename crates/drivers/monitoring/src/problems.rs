//! Problems: the one list of what is wrong in a cluster, which all tools show.
//!
//! ```text
//! local: faults of this node ─► report ─► other nodes
//!                                 │                        ┌─► DescribeCluster (command line, console)
//! reports of all nodes, image ────┴─► diagnosis ─► list ───┼─► metric
//!                                                          └─► announcement (log output, events)
//! ```
//!
//! **Invariants**
//! - The list is empty only with current evidence: a leader of the metadata quorum with a lease, and a response of
//!   each node. The committed image is no evidence, because it cannot change without a quorum.
//! - Each node computes the list itself, so it needs neither a quorum nor a working disk.
//! - A sentence does not depend on the node that computes it.

pub mod announcement;
mod balance;
pub mod blocked_journal;
mod clocks;
pub mod diagnosis;
pub mod durability;
pub mod kinds;
pub mod local;
pub mod partitions;
pub mod report;
mod slow_disk;
mod topic_case;
mod voters;
pub mod watch;
