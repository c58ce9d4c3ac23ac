//! Pending responses: they wait until the changes they depend on have the required durability.
//!
//! **Invariants**
//! - Batches become durable in the order of their sequences. So each queue has that order, and responses
//!   are sent from its front.
//! - The leader gate is checked when the leader has synced a batch. If the gate is closed, the responses
//!   that could be sent then wait for the commit.
//! - If a response is dropped, the outcome of the request is unknown.

use std::collections::VecDeque;

use chronik_controller::{Durability, Response};
use chronik_types::Offset;
use tokio::sync::oneshot;

use crate::controller::forwarding::ForwardOutcome;

/// The responses that have not been sent yet.
#[derive(Default)]
pub(super) struct PendingResponses {
    /// Responses that wait for the sync on the leader.
    on_leader_sync: VecDeque<PendingResponse>,
    /// Responses that wait for the commit because the gate was closed when the leader had synced their
    /// batch.
    on_commit_fallback: VecDeque<PendingResponse>,
    /// Responses that wait for the commit.
    on_commit: VecDeque<PendingResponse>,
}

struct PendingResponse {
    /// The sequence of the batch.
    sequence: u64,
    response: Response,
    outcome: oneshot::Sender<ForwardOutcome>,
}

impl PendingResponses {
    /// Adds a response that waits until the batch with this sequence has the required durability.
    pub fn add(
        &mut self,
        sequence: u64,
        durability: Durability,
        response: Response,
        outcome: oneshot::Sender<ForwardOutcome>,
    ) {
        let pending = PendingResponse { sequence, response, outcome };
        match durability {
            Durability::LeaderSynced => self.on_leader_sync.push_back(pending),
            Durability::Committed => self.on_commit.push_back(pending),
        }
    }

    /// Whether a response waits for the sync of the batches up to `sequence` on the leader.
    pub fn waits_for_sync(&self, sequence: u64) -> bool {
        self.on_leader_sync.front().is_some_and(|first| first.sequence <= sequence)
    }

    /// The leader has synced the batches up to `sequence`, and the gate is open. Returns the number of
    /// responses sent.
    pub fn leader_synced(&mut self, sequence: u64) -> usize {
        // The change is not committed, so the other nodes have no offset to wait for.
        send_up_to(&mut self.on_leader_sync, sequence, Offset::ZERO)
    }

    /// The leader has synced the batches up to `sequence`, but the gate is closed. Returns the number of
    /// responses that now wait for the commit.
    pub fn fall_back_to_commit(&mut self, sequence: u64) -> usize {
        let count =
            self.on_leader_sync.iter().take_while(|first| first.sequence <= sequence).count();
        self.on_commit_fallback.extend(self.on_leader_sync.drain(..count));
        count
    }

    /// The batches up to `sequence` are committed and applied; the image up to `visible_at` includes
    /// them. Returns the number of responses sent.
    pub fn committed(&mut self, sequence: u64, visible_at: Offset) -> usize {
        let queues = [&mut self.on_commit_fallback, &mut self.on_commit, &mut self.on_leader_sync];
        queues.into_iter().map(|queue| send_up_to(queue, sequence, visible_at)).sum()
    }

    /// None of the pending requests was carried out; they can be retried on another node.
    pub fn reject_all(&mut self) {
        for queue in [&mut self.on_leader_sync, &mut self.on_commit_fallback, &mut self.on_commit] {
            for pending in queue.drain(..) {
                let _ = pending.outcome.send(ForwardOutcome::NotController);
            }
        }
    }
}

/// Sends the responses that wait for the batches up to `sequence`, and returns their number.
fn send_up_to(queue: &mut VecDeque<PendingResponse>, sequence: u64, visible_at: Offset) -> usize {
    let count = queue.iter().take_while(|first| first.sequence <= sequence).count();
    for PendingResponse { response, outcome, .. } in queue.drain(..count) {
        let _ = outcome.send(ForwardOutcome::Completed { response, visible_at });
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    const ON_SYNC: Durability = Durability::LeaderSynced;
    const ON_COMMIT: Durability = Durability::Committed;

    struct Receiver(oneshot::Receiver<ForwardOutcome>);

    fn add(pending: &mut PendingResponses, sequence: u64, durability: Durability) -> Receiver {
        let (outcome, receiver) = oneshot::channel();
        pending.add(sequence, durability, Response::Bootstrap, outcome);
        Receiver(receiver)
    }

    impl Receiver {
        /// `visible_at` of the response; `None` while it is pending.
        fn visible_at(&mut self) -> Option<i64> {
            match self.0.try_recv() {
                Ok(ForwardOutcome::Completed { visible_at, .. }) => Some(visible_at.0),
                Ok(other) => panic!("{other:?}"),
                Err(oneshot::error::TryRecvError::Empty) => None,
                Err(error) => panic!("{error}"),
            }
        }
    }

    #[test]
    fn each_response_is_sent_when_its_batch_has_the_required_durability() {
        let mut pending = PendingResponses::default();
        let mut on_commit = add(&mut pending, 1, ON_COMMIT);
        let mut on_sync = add(&mut pending, 1, ON_SYNC);
        let mut next = add(&mut pending, 2, ON_SYNC);
        assert!(pending.waits_for_sync(1));
        pending.leader_synced(1);
        assert!(!pending.waits_for_sync(1));
        let visible_at = (on_sync.visible_at(), next.visible_at(), on_commit.visible_at());
        assert_eq!(visible_at, (Some(0), None, None));
        pending.committed(1, Offset(7));
        assert_eq!((on_commit.visible_at(), next.visible_at()), (Some(7), None));
        // The quorum can commit a batch before the leader has synced it.
        pending.committed(2, Offset(8));
        assert_eq!(next.visible_at(), Some(8));
    }

    #[test]
    fn a_response_waits_for_the_commit_if_the_gate_is_closed() {
        let mut pending = PendingResponses::default();
        let mut first = add(&mut pending, 1, ON_SYNC);
        let mut second = add(&mut pending, 1, ON_SYNC);
        let mut third = add(&mut pending, 3, ON_SYNC);
        assert_eq!(pending.fall_back_to_commit(2), 2);
        pending.leader_synced(3);
        assert_eq!(third.visible_at(), Some(0));
        assert_eq!((first.visible_at(), second.visible_at()), (None, None));
        pending.committed(1, Offset(5));
        assert_eq!((first.visible_at(), second.visible_at()), (Some(5), Some(5)));
    }

    #[test]
    fn rejected_requests_can_be_retried_and_dropped_ones_are_unknown() {
        let mut pending = PendingResponses::default();
        let mut rejected = [ON_SYNC, ON_COMMIT].map(|durability| add(&mut pending, 1, durability));
        pending.reject_all();
        for receiver in &mut rejected {
            assert_eq!(receiver.0.try_recv(), Ok(ForwardOutcome::NotController));
        }
        let mut dropped = add(&mut pending, 2, ON_COMMIT);
        drop(pending);
        assert_eq!(dropped.0.try_recv(), Err(oneshot::error::TryRecvError::Closed));
    }
}
