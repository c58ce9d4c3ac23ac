//! Request batcher: combines controller requests, so that they share an entry of the metadata log.
//!
//! Clients that wait for a response before their next request send these requests at the same time, when
//! an entry is committed. One entry per request would result in many small entries, each with its own
//! syncs and messages. So the batcher waits until as many requests have arrived as responses were sent:
//! most of them are from the same clients. A single client never waits, because its next request
//! completes the batch.
//!
//! **Invariants**
//! - No request waits longer than [`BATCH_WAIT_MAX`]. No request waits when the batch is full.
//! - With no entry in flight, a request waits only directly after responses were sent, for the next
//!   requests of the same clients.
//! - Before the first response, a request waits only if responses are sent after the sync on the leader:
//!   it would wait for the same disk anyway. If responses wait for the quorum, entries are pipelined.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_controller::REQUEST_BYTES_MAX;
use chronik_types::Monotonic;

/// The maximum number of requests in a batch.
const REQUESTS_MAX: usize = 256;
/// The size of the requested metadata at which a batch is full. Its last request can exceed this size.
const BATCH_BYTES_MAX: usize = REQUEST_BYTES_MAX / 2;
/// The maximum time that a request waits for others.
const BATCH_WAIT_MAX: Duration = Duration::from_millis(1);

/// Collects the requests of the next batch.
pub(super) struct RequestBatcher<T> {
    requests: VecDeque<T>,
    /// The size of the requested metadata.
    bytes: usize,
    /// The time at which the batch is ready at the latest.
    deadline: Monotonic,
    /// Whether the response to the last proposed change is sent after the sync on the leader.
    on_leader_sync: bool,
    /// The number of requests that complete the batch; `None` if no responses were sent since the last
    /// batch.
    expected: Option<usize>,
    /// The end of the wait for expected requests: clients send their next request immediately.
    expected_until: Monotonic,
}

impl<T> Default for RequestBatcher<T> {
    fn default() -> Self {
        Self {
            requests: VecDeque::new(),
            bytes: 0,
            deadline: Monotonic::default(),
            on_leader_sync: false,
            expected: None,
            expected_until: Monotonic::default(),
        }
    }
}

impl<T> RequestBatcher<T> {
    /// Adds a request for about `bytes` bytes of metadata.
    pub fn add(&mut self, request: T, bytes: usize, now: Monotonic) {
        if self.requests.is_empty() {
            let expected_until = self.expected.map(|_| self.expected_until);
            self.deadline = expected_until.unwrap_or_else(|| now.after(BATCH_WAIT_MAX));
        }
        self.requests.push_back(request);
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Whether no more requests can be added.
    pub fn is_full(&self) -> bool {
        self.requests.len() >= REQUESTS_MAX || self.bytes >= BATCH_BYTES_MAX
    }

    /// The time at which the batch is ready at the latest; `None` if it is empty.
    pub fn deadline(&self) -> Option<Monotonic> {
        (!self.requests.is_empty()).then_some(self.deadline)
    }

    /// Whether the batch can be handled now, with `in_flight` entries in flight.
    pub fn is_ready(&self, in_flight: usize, now: Monotonic) -> bool {
        let is_complete = match self.expected {
            Some(expected) => self.requests.len() >= expected,
            None => !self.on_leader_sync,
        };
        let expects_none = in_flight == 0 && self.expected.is_none();
        is_complete || expects_none || self.is_full() || now >= self.deadline
    }

    /// Takes all requests of the batch.
    pub fn take(&mut self) -> VecDeque<T> {
        self.expected = None;
        self.bytes = 0;
        std::mem::take(&mut self.requests)
    }

    /// A change was proposed, whose response is sent after the sync on the leader or after the commit.
    pub fn proposed(&mut self, on_leader_sync: bool) {
        self.on_leader_sync = on_leader_sync;
    }

    /// `count` responses were sent.
    pub fn responded(&mut self, count: usize, now: Monotonic) {
        if count > 0 {
            self.expected_until = now.after(BATCH_WAIT_MAX);
            let expected = self.expected.unwrap_or(self.requests.len());
            self.expected = Some(expected + count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Monotonic = Monotonic(Duration::from_secs(1));
    const LATER: Monotonic = Monotonic(Duration::from_millis(1_001));

    /// A batcher after a batch of two requests, which is in flight.
    fn after_two_requests(on_leader_sync: bool) -> RequestBatcher<u8> {
        let mut batcher = RequestBatcher::default();
        batcher.add(1, 0, NOW);
        batcher.add(2, 0, NOW);
        assert!(batcher.is_ready(0, NOW));
        assert_eq!(batcher.take(), [1, 2]);
        batcher.proposed(on_leader_sync);
        batcher
    }

    #[test]
    fn a_request_waits_for_the_clients_that_received_responses() {
        let mut batcher = after_two_requests(true);
        batcher.add(3, 0, NOW);
        assert!(!batcher.is_ready(1, NOW));
        batcher.responded(2, NOW);
        assert!(!batcher.is_ready(1, NOW));
        batcher.add(1, 0, NOW);
        assert!(!batcher.is_ready(1, NOW));
        batcher.add(2, 0, NOW);
        assert!(batcher.is_ready(1, NOW));
        assert_eq!(batcher.take(), [3, 1, 2]);
        assert_eq!(batcher.deadline(), None);
    }

    #[test]
    fn the_wait_is_short_and_only_directly_after_responses() {
        for on_leader_sync in [true, false] {
            let mut batcher = after_two_requests(on_leader_sync);
            batcher.responded(2, NOW);
            batcher.add(3, 0, NOW);
            assert_eq!(batcher.deadline(), Some(LATER));
            assert!(!batcher.is_ready(1, NOW) && batcher.is_ready(1, LATER));
            assert!(!batcher.is_ready(0, NOW) && batcher.is_ready(0, LATER));
            // Long after the responses no more requests are expected.
            batcher.take();
            batcher.responded(2, NOW);
            batcher.add(3, 0, LATER);
            assert!(batcher.is_ready(0, LATER) && batcher.is_ready(1, LATER));
        }
    }

    #[test]
    fn before_the_first_response_no_request_waits_without_an_entry_in_flight() {
        let mut batcher = after_two_requests(true);
        batcher.add(3, 0, NOW);
        assert!(!batcher.is_ready(1, NOW) && batcher.is_ready(0, NOW));
    }

    #[test]
    fn a_full_batch_is_ready() {
        for on_leader_sync in [true, false] {
            let mut batcher = after_two_requests(on_leader_sync);
            batcher.responded(2 * REQUESTS_MAX, NOW);
            (1..REQUESTS_MAX).for_each(|_| batcher.add(0, 0, NOW));
            assert!(!batcher.is_ready(1, NOW) && !batcher.is_full());
            batcher.add(0, 0, NOW);
            assert!(batcher.is_ready(1, NOW) && batcher.is_full());
        }
    }

    #[test]
    fn the_size_of_a_batch_is_limited() {
        let mut batcher = after_two_requests(true);
        batcher.add(3, BATCH_BYTES_MAX - 1, NOW);
        assert!(!batcher.is_full());
        batcher.add(4, REQUEST_BYTES_MAX, NOW);
        assert!(batcher.is_full() && batcher.is_ready(1, NOW));
        batcher.take();
        assert!(!batcher.is_full());
    }

    #[test]
    fn a_single_client_never_waits() {
        for on_leader_sync in [true, false] {
            let mut batcher = RequestBatcher::default();
            for _ in 0..3 {
                batcher.add(1, 0, NOW);
                assert!(batcher.is_ready(1, NOW));
                batcher.take();
                batcher.proposed(on_leader_sync);
                batcher.responded(1, NOW);
            }
        }
    }

    #[test]
    fn entries_are_pipelined_if_responses_wait_for_the_quorum() {
        let mut batcher = after_two_requests(false);
        batcher.add(3, 0, NOW);
        assert!(batcher.is_ready(1, NOW));
        batcher.take();
        // The responses to both entries are sent, so three requests are expected.
        batcher.responded(2, NOW);
        batcher.add(1, 0, NOW);
        batcher.responded(1, NOW);
        batcher.add(3, 0, NOW);
        assert!(!batcher.is_ready(1, NOW));
        batcher.add(2, 0, NOW);
        assert!(batcher.is_ready(1, NOW));
    }
}
