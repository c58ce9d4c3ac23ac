//! High watermark of a partition replica, and the requests that wait for it.
//!
//! **Invariants**
//! - Only [`Partition::update`] advances the high watermark. It also wakes the requests that wait for the
//!   new offset.
//! - A leader's high watermark never exceeds its durable end offset and never decreases.
//!
//! **Not here:** the high watermark of a leader with followers (`chronik-replication` computes it).

use std::sync::Arc;
use std::time::Duration;

use chronik_log::LogListener;
use chronik_types::Offset;

use crate::partition::latch::Latch;
use crate::partition::offset_waiters::AckCondition;
use crate::partition::{Partition, RoleState, State};
use crate::replication::follower::link_inbox::LinkInbox;
use crate::replication::leader::leader_partition::LeaderPartition;

/// The maximum wait of compaction for the state of a partition. After it, tombstones are kept until the
/// next compaction.
const PURGE_TIMEOUT: Duration = Duration::from_millis(50);

impl Partition {
    /// Counts `latch` down when the condition is met, or immediately if it is met already. Returns
    /// `false`, without a change of the latch, if the term has ended.
    pub fn notify(&self, when: AckCondition, latch: &Arc<Latch>) -> bool {
        self.state.lock().waiters.add(when, latch)
    }

    /// Whether the condition was met in this term.
    pub fn is_released(&self, when: AckCondition) -> bool {
        self.state.lock().waiters.is_released(when)
    }

    /// The last high watermark of this term. That of the log continues with the records of the next leader.
    pub fn replicated_end(&self) -> Offset {
        self.state.lock().waiters.replicated_end()
    }

    /// Passes an event to the leader state, which returns the high watermark if it advanced. Returns
    /// `false` if this is not a leader with followers, or the term has ended.
    pub fn update_leader(
        &self,
        event: impl FnOnce(&mut LeaderPartition) -> Option<Offset>,
    ) -> bool {
        let mut is_leader = false;
        self.update(|state, _| {
            let RoleState::Leader(leader) = &mut state.role else { return None };
            is_leader = true;
            event(leader)
        });
        is_leader
    }

    /// Reads the leader state; `None` if this is not a leader with followers.
    pub fn read_leader<T>(&self, read: impl FnOnce(&LeaderPartition) -> T) -> Option<T> {
        match &self.state.lock().role {
            RoleState::Leader(leader) => Some(read(leader)),
            RoleState::SoleReplica | RoleState::Follower(_) => None,
        }
    }

    /// Registers `link`, which is notified when this follower's durable end offset advances.
    pub fn notify_durable(&self, link: &Arc<LinkInbox>) {
        if let RoleState::Follower(notified) = &mut self.state.lock().role {
            *notified = Some(Arc::clone(link));
        }
    }

    /// Advances a follower's high watermark.
    pub fn advance_follower(&self, high_watermark: Offset) {
        self.update(|state, _| {
            matches!(state.role, RoleState::Follower(_)).then_some(high_watermark)
        });
    }

    /// Applies an event, advances the high watermark to the offset that the event returns, and wakes the
    /// waiters for this offset. Does nothing after the end of the term, because the log may already
    /// belong to the next term.
    pub(super) fn update(
        &self,
        event: impl FnOnce(&mut State, &mut Vec<Arc<Latch>>) -> Option<Offset>,
    ) {
        let mut woken = Vec::new();
        let mut state = self.state.lock();
        if state.waiters.is_closed() {
            return;
        }
        if let Some(high_watermark) = event(&mut state, &mut woken) {
            // Advanced before the waiters are woken, because a woken fetch reads it from the log.
            let offsets = self.log.advance_high_watermark(high_watermark);
            assert!(
                !self.is_leader() || high_watermark <= offsets.end,
                "the leader of {} acknowledges {high_watermark} beyond its log: {offsets:?}",
                self.tp
            );
            // The only replica finds its high watermark again at the end of its log.
            if !matches!(state.role, RoleState::SoleReplica) {
                self.log.store_high_watermark_later();
            }
            state.waiters.release(AckCondition::Replicated(high_watermark), &mut woken);
            // While it is unknown, no fetch waits for it: the next one reads it from disk.
            if let Some(last_stable) = offsets.last_stable {
                state.waiters.release(AckCondition::Stable(last_stable), &mut woken);
            }
        }
        drop(state);
        woken.iter().for_each(|latch| latch.count_down());
    }
}

impl LogListener for Partition {
    fn on_durable(&self, durable_end: Offset) {
        self.update(|state, woken| {
            state.waiters.release(AckCondition::Durable(durable_end), woken);
            match &mut state.role {
                RoleState::SoleReplica => Some(durable_end),
                RoleState::Leader(leader) => leader.on_durable(durable_end),
                RoleState::Follower(link) => {
                    if let Some(link) = link {
                        link.on_durable(self.tp);
                    }
                    None
                }
            }
        });
    }

    /// A follower takes the log start offset of its leader. With a wrong clock it would otherwise delete records unnoticed,
    /// and remove them from all replicas after its next election.
    fn applies_retention(&self) -> bool {
        self.is_leader()
    }

    fn on_start_moved(&self, start: Offset) {
        self.update_leader(|leader| leader.on_log_start_moved(start));
    }

    fn on_purge(&self, end: Offset) -> bool {
        // The thread that locks the state can be waiting for this compaction.
        let Some(mut state) = self.state.try_lock_for(PURGE_TIMEOUT) else { return false };
        match &mut state.role {
            RoleState::Leader(leader) => leader.on_purge(end),
            RoleState::SoleReplica | RoleState::Follower(_) => true,
        }
    }
}
