//! Pause of new elections after a slow sync of a vote.
//!
//! An election needs several syncs in a row: the vote of the candidate, the votes of the others, and then the elected
//! leader on each node. openraft's timers ignore the time of these syncs. With slow disks, each election would
//! therefore be replaced by the next one before it ends.
//!
//! **Invariants**
//! - During its pause, a node neither requests nor grants pre-votes. Each election that a timer or a crash causes
//!   begins with pre-votes, so only a majority without this node can begin one.
//! - The pause is proportional to the time of the sync, so it does not delay a failover with fast disks.
//! - Safety does not depend on the pause.

use std::sync::Arc;
use std::time::Duration;

use chronik_types::Monotonic;
use parking_lot::Mutex;

/// The length of the pause, in syncs. The next step of the election is one sync on another node, which can have to
/// wait for an earlier sync there.
const SYNCS: u32 = 2;
/// A much longer sync was a stall, which says nothing about the next sync.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The end of the pause on this node. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct ElectionPause(Arc<Mutex<Monotonic>>);

impl ElectionPause {
    /// Begins the pause after a sync. openraft handles no message during that sync, so no earlier pause is needed.
    pub fn on_vote_synced(&self, began: Monotonic, now: Monotonic) {
        let pause = now.since(began).saturating_mul(SYNCS).min(PAUSE_MAX);
        *self.0.lock() = now.after(pause);
    }

    pub fn is_active(&self, now: Monotonic) -> bool {
        now < *self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Monotonic {
        Monotonic(Duration::from_millis(millis))
    }

    #[test]
    fn the_pause_follows_the_last_sync_and_is_limited_after_a_stall() {
        let pause = ElectionPause::default();
        assert!(!pause.is_active(at(0)));

        for (began, synced, end) in
            [(0, 500, 1_500), (2_000, 62_000, 67_000), (63_000, 63_002, 63_006)]
        {
            pause.on_vote_synced(at(began), at(synced));
            assert!(pause.is_active(at(end - 1)), "{end}");
            assert!(!pause.is_active(at(end)), "{end}");
        }
    }
}
