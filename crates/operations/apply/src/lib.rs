//! Setup files: change a cluster so that it matches a file, for `chronik apply` and for the start of a node.
//!
//! ```text
//!  file ─► Setup ─► Planner: one module for each section ─► Plan ─► validation, execution
//! ```
//!
//! **Invariants**
//! - Nothing is changed before the whole file is read and compared.
//! - Only [`Mode::Prune`] deletes or resets, only what a section of the file could name, and only after all other changes have succeeded.
//! - A run judges the result, and not only its own changes. A connector of the file that has failed, and replicas of the file that
//!   are still being copied, stop a removal in the second run as in the first.
//! - The new values of a topic or group are set together. A policy without its retention could delete records.
//! - No step permits what neither the old nor the new rights permit. Roles have two exceptions, because no request changes
//!   more than one role: a role whose members and entries both change, which causes a warning, and a member of several roles that each
//!   allow and deny. The change that ends the right to alter the cluster is a third one, because no step can follow it.
//! - The user who runs the command keeps its rights and its password until all other changes have succeeded.
//!
//! **Not here:** output and confirmations (`cli`), the repetition of a setup that has failed at the start (`server`).

mod access;
mod change;
mod connectors;
mod execution;
mod file;
mod limits;
mod line;
mod own_rights;
mod plan;
mod planned_change;
mod roles;
mod schemas;
mod setup;
mod topics;
mod values;

use self::plan::Planner;
pub use self::{
    line::{Kind, Line},
    plan::{Mode, Plan, Services},
    setup::{Setup, StartReport},
};
