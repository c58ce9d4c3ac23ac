//! A slow follower that should join the in-sync set.
//!
//! It joins when it has reached the high watermark. Under steady writes it never does, because the faster replicas
//! have synced further records by then. So the high watermark waits for it, once it is only a little behind.
//!
//! **Invariant:** this only delays the high watermark, and by at most [`WAIT_MAX`].

use std::time::Duration;

use chronik_types::{BrokerId, Monotonic, Offset};

use super::Leader;

/// The high watermark waits for a follower that reaches it within this time, and for no longer than this.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// A slow follower for which the high watermark waits, so that it can join the in-sync set.
#[derive(Debug)]
pub(super) struct AwaitedFollower {
    id: BrokerId,
    phase: Phase,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// Measures how long the follower takes to reach `target`, which was the high watermark at `since`.
    Measuring { target: Offset, since: Monotonic },
    /// The high watermark does not pass the follower.
    Waiting { until: Monotonic },
}

impl Leader {
    /// Sets the slow follower that should join the in-sync set. It takes effect with the next event.
    pub fn set_awaited(&mut self, now: Monotonic, follower: Option<BrokerId>) {
        if self.awaited.as_ref().map(|awaited| awaited.id) != follower {
            let phase = Phase::Measuring { target: self.high_watermark, since: now };
            self.awaited = follower.map(|id| Box::new(AwaitedFollower { id, phase }));
        }
    }

    /// The offset that the high watermark must not pass now. Otherwise it would advance to `replicated`.
    pub(super) fn awaited_end(&mut self, now: Monotonic, replicated: Offset) -> Option<Offset> {
        let awaited = self.awaited.as_mut()?;
        let follower = self.followers.iter().find(|follower| follower.id == awaited.id);
        let durable = follower.and_then(|follower| follower.durable());

        let measuring = Phase::Measuring { target: replicated, since: now };
        awaited.phase = match awaited.phase {
            Phase::Measuring { since, .. } if now.since(since) > WAIT_MAX => measuring,
            Phase::Measuring { target, .. } if durable >= Some(target) => {
                Phase::Waiting { until: now.after(WAIT_MAX) }
            }
            Phase::Waiting { until } if now >= until => measuring,
            unchanged => unchanged,
        };
        self.awaited_until().and(durable)
    }

    /// The end of the current wait.
    pub(super) fn awaited_until(&self) -> Option<Monotonic> {
        match self.awaited.as_ref()?.phase {
            Phase::Waiting { until } => Some(until),
            Phase::Measuring { .. } => None,
        }
    }
}
