//! Raft votes in the journal.
//!
//! **Invariants**: [`VoteStore::save`] returns after the vote is durable, and
//! [`VoteStore::durable_vote`] returns the last durable vote.

use std::collections::VecDeque;

use bytes::Bytes;
use chronik_journal::Journal;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::error::StorageStopped;

struct PendingVote {
    ticket: u64,
    vote: Bytes,
    saved: oneshot::Sender<()>,
}

#[derive(Default)]
struct VoteState {
    durable: Option<Bytes>,
    /// In order of their tickets, which is also the order in which they become durable.
    pending: VecDeque<PendingVote>,
    stopped: bool,
}

/// The durable vote and the votes that are being written.
pub(crate) struct VoteStore {
    state: Mutex<VoteState>,
}

impl VoteStore {
    pub(crate) fn new(durable: Option<Bytes>) -> Self {
        Self { state: Mutex::new(VoteState { durable, ..VoteState::default() }) }
    }

    pub(crate) fn durable_vote(&self) -> Option<Bytes> {
        self.state.lock().durable.clone()
    }

    pub(crate) async fn save(&self, journal: &Journal, vote: Bytes) -> Result<(), StorageStopped> {
        let durable = {
            let mut state = self.state.lock();
            if state.stopped {
                return Err(StorageStopped);
            }
            let (saved, durable) = oneshot::channel();
            // Submitted under the lock, so that `pending` is in ticket order and contains the vote
            // before its completion.
            let ticket = journal.save_vote(vote.clone());
            state.pending.push_back(PendingVote { ticket, vote, saved });
            durable
        };
        durable.await.map_err(|_| StorageStopped)
    }

    /// Records that all votes up to `ticket` are durable.
    pub(crate) fn durable(&self, ticket: u64) {
        let mut state = self.state.lock();
        while state.pending.front().is_some_and(|pending| pending.ticket <= ticket) {
            let Some(pending) = state.pending.pop_front() else { break };
            state.durable = Some(pending.vote);
            // The caller may have cancelled `save`.
            let _ = pending.saved.send(());
        }
    }

    pub(crate) fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        state.pending.clear();
    }
}
