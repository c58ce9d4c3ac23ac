//! Faults of the simulated cluster.

use rand::RngExt;

use super::Cluster;
use crate::SubscriptionIds;
use crate::tests::sim::broker::Role;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    BreakConnection,
    Crash,
    Restart,
    Pause,
    Fence,
    Unfence,
    MoveLeadership,
}

pub(super) const FAULTS: [(Fault, u32); 7] = [
    (Fault::BreakConnection, 3),
    (Fault::Crash, 2),
    (Fault::Restart, 3),
    (Fault::Pause, 1),
    (Fault::Fence, 1),
    (Fault::Unfence, 1),
    (Fault::MoveLeadership, 1),
];

/// For runs in which many brokers lose their disks.
pub(super) const LOST_DISK_FAULTS: [(Fault, u32); 7] = [
    (Fault::BreakConnection, 1),
    (Fault::Crash, 4),
    (Fault::Restart, 8),
    (Fault::Pause, 6),
    (Fault::Fence, 0),
    (Fault::Unfence, 2),
    (Fault::MoveLeadership, 0),
];

impl Cluster {
    pub(super) fn inject(&mut self, fault: Fault, at: usize) {
        let id = self.brokers[at].id;
        match fault {
            Fault::BreakConnection => {
                if let Some(connection) = self.random_connection() {
                    self.break_connection(connection);
                }
            }
            Fault::Crash if self.brokers[at].up => self.crash(at),
            Fault::Restart if !self.brokers[at].up => self.restart(at),
            Fault::Crash | Fault::Restart => {}
            Fault::Pause => self.brokers[at].paused = !self.brokers[at].paused,
            Fault::Fence => {
                self.controller.fence(id);
                self.count("fencings");
            }
            Fault::Unfence if self.brokers[at].up => self.controller.unfence(id),
            Fault::Unfence => {}
            Fault::MoveLeadership => self.controller.move_leadership(id),
        }
    }

    /// Crashes a broker. It loses its disk only if another active in-sync replica keeps the records.
    fn crash(&mut self, at: usize) {
        let id = self.brokers[at].id;
        self.count("crashes");
        self.break_connections_of(id);
        let has_other_replica = self.brokers.iter().any(|other| {
            other.id != id
                && !other.wiped
                && self.controller.state().isr.contains(&other.id)
                && self.controller.is_active(other.id)
        });
        let wipes = has_other_replica && self.chance(self.wipes);
        let unsynced = self.brokers[at].log.unsynced();
        let survivors = self.rng.random_range(0..=unsynced);
        let broker = &mut self.brokers[at];
        broker.up = false;
        broker.paused = false;
        broker.role = Role::None;
        broker.log.crash(survivors);
        broker.high_watermark =
            broker.stored_high_watermark.min(broker.log.end()).max(broker.log.start());
        if wipes {
            broker.log.wipe();
            broker.wiped = true;
            broker.high_watermark = 0;
            broker.stored_high_watermark = 0;
            self.controller.fence(id);
            self.count("wipes");
        }
        self.invariants.on_truncated(&self.brokers[at]);
    }

    pub(super) fn restart(&mut self, at: usize) {
        let broker = &mut self.brokers[at];
        broker.epoch = self.controller.register(broker.id, broker.wiped);
        broker.registered_at = self.controller.latest();
        broker.up = true;
        broker.wiped = false;
        // The stored image can be older than the one that the broker applied before.
        broker.committed = self.rng.random_range(0..=broker.committed);
        broker.subscription_ids = SubscriptionIds::starting_at(self.rng.random());
    }
}
