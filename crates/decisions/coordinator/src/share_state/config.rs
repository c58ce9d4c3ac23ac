//! Share state settings.

/// Settings of the share state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareStateConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`: the number of updates after which a share partition
    /// writes a snapshot.
    pub updates_per_snapshot: usize,
}
