//! Removal of old records: retention, and what it shares with compaction (`compaction`).

pub(crate) mod failures;
pub(crate) mod hold;
pub(crate) mod retention;
pub(crate) mod time;
