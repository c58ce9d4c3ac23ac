//! Previous leader of the metadata quorum and the time of its last contact. A new controller uses
//! it to judge broker sessions.
//!
//! **Invariants**
//! - A contact counts only if its term is higher than the last term in which this node was leader,
//!   and not lower than the highest term seen.
//! - The time of a contact is its arrival time on this node, so it is never earlier than the send
//!   time.

use std::sync::Arc;

use chronik_types::{BrokerId, Monotonic};
use parking_lot::Mutex;

/// The leader of the metadata quorum before this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PreviousLeader {
    /// The leader's node id.
    pub leader: BrokerId,
    /// Arrival time of the last request that it sent as leader.
    pub last_contact: Monotonic,
}

/// Tracks the leaders that contact this node. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct PreviousLeaderTracker(Arc<Mutex<TrackerState>>);

#[derive(Default)]
struct TrackerState {
    /// The last term in which this node was the leader.
    own_term: u64,
    /// The highest term in which another leader has contacted this node.
    leader_term: u64,
    leader: Option<PreviousLeader>,
}

impl PreviousLeaderTracker {
    /// Records a request from the leader of `term`.
    pub fn record_contact(&self, leader: BrokerId, term: u64, at: Monotonic) {
        let mut state = self.0.lock();
        if term > state.own_term && term >= state.leader_term {
            state.leader_term = term;
            state.leader = Some(PreviousLeader { leader, last_contact: at });
        }
    }

    /// The arrival time of the last request from a leader.
    pub fn last_contact(&self) -> Option<Monotonic> {
        self.0.lock().leader.map(|leader| leader.last_contact)
    }

    /// Whether a request from a leader has arrived after `since`.
    pub fn has_contact_after(&self, since: Monotonic) -> bool {
        self.last_contact() > Some(since)
    }

    /// Returns the previous leader when this node becomes leader in `term`; `None` on later calls
    /// in that term.
    pub fn take_previous_leader(&self, term: u64) -> Option<PreviousLeader> {
        let mut state = self.0.lock();
        state.own_term = state.own_term.max(term);
        state.leader.take()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn contact(leader: i32, seconds: u64) -> Option<PreviousLeader> {
        Some(PreviousLeader { leader: BrokerId(leader), last_contact: at(seconds) })
    }

    #[test]
    fn the_previous_leader_is_returned_once_and_only_from_a_higher_term() {
        let last = PreviousLeaderTracker::default();
        assert_eq!(last.take_previous_leader(1), None);
        last.record_contact(BrokerId(2), 2, at(1));
        last.record_contact(BrokerId(3), 3, at(2));
        last.record_contact(BrokerId(3), 3, at(4));
        // A late request from the leader of a lower term.
        last.record_contact(BrokerId(2), 2, at(5));
        assert_eq!(last.take_previous_leader(5), contact(3, 4));
        // The controller restarts on this node in the same term.
        assert_eq!(last.take_previous_leader(5), None);
        // A late request from the leader that this node replaced.
        last.record_contact(BrokerId(3), 3, at(6));
        assert_eq!(last.take_previous_leader(7), None);
        last.record_contact(BrokerId(2), 8, at(7));
        assert_eq!(last.take_previous_leader(9), contact(2, 7));
    }
}
