//! APIs that read and write records and their offsets.

pub(crate) mod delete_records;
pub(crate) mod fetch;
pub(crate) mod jobs;
mod leader_check;
pub(crate) mod leader_hint;
pub(crate) mod list_offsets;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod preferred_read_replica;
pub(crate) mod produce;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;

/// The replica ID of tools that ask a follower about its own log.
const DEBUGGING_REPLICA: i32 = -2;
