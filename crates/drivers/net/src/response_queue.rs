//! Response queue: restores request order for responses that complete in any order.
//!
//! **Invariants**
//! - `slots[i]` belongs to request number `first + i`.
//! - A slot is `Pending` exactly while its future is in `single` or `pending`.

use std::{
    collections::VecDeque,
    future::Future,
    pin::Pin,
    task::{Context, Poll},
};

use chronik_protocol::codec::Chunks;
use futures_util::stream::{FuturesUnordered, StreamExt};

use crate::DeferredResponse;

/// The responses of a connection that are not yet passed to the response writer.
#[derive(Default)]
pub(crate) struct ResponseQueue {
    first: u64,
    slots: VecDeque<Slot>,
    /// Most connections have one deferred response. `FuturesUnordered` would yield after polling it, which wakes
    /// another worker thread.
    single: Option<PendingResponse>,
    pending: FuturesUnordered<PendingResponse>,
}

enum Slot {
    Pending,
    Ready(Option<Chunks>),
}

struct PendingResponse {
    number: u64,
    response: DeferredResponse,
}

impl Future for PendingResponse {
    type Output = (u64, Option<Chunks>);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let number = self.number;
        self.response.as_mut().poll(cx).map(|response| (number, response))
    }
}

impl ResponseQueue {
    /// The number of queued responses.
    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether the queue is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Queues a response that is available.
    pub(crate) fn push_ready(&mut self, response: Chunks) {
        self.slots.push_back(Slot::Ready(Some(response)));
    }

    /// Queues a deferred response.
    pub(crate) fn push_deferred(&mut self, response: DeferredResponse) {
        let number = self.first + self.slots.len() as u64;
        self.slots.push_back(Slot::Pending);
        let response = PendingResponse { number, response };
        if self.single.is_none() && self.pending.is_empty() {
            self.single = Some(response);
        } else {
            self.pending.push(response);
        }
    }

    /// Polls the deferred responses, to register for wake-ups.
    pub(crate) fn poll_deferred(&mut self, cx: &mut Context<'_>) {
        if let Some(single) = &mut self.single
            && let Poll::Ready((number, response)) = Pin::new(single).poll(cx)
        {
            self.single = None;
            self.complete(number, response);
        }
        while let Poll::Ready(Some((number, response))) = self.pending.poll_next_unpin(cx) {
            self.complete(number, response);
        }
    }

    fn complete(&mut self, number: u64, response: Option<Chunks>) {
        let index = number.checked_sub(self.first).and_then(|index| usize::try_from(index).ok());
        let slot = index.and_then(|index| self.slots.get_mut(index));
        assert!(matches!(slot, Some(Slot::Pending)), "response {number} has no pending slot");
        if let Some(slot) = slot {
            *slot = Slot::Ready(response);
        }
    }

    /// Removes the next response in request order, if it is available.
    pub(crate) fn pop(&mut self) -> Option<Chunks> {
        while let Some(Slot::Ready(response)) = self.slots.front_mut() {
            let response = response.take();
            self.slots.pop_front();
            self.first += 1;
            if response.is_some() {
                return response;
            }
        }
        None
    }

    /// Drops all responses.
    pub(crate) fn clear(&mut self) {
        self.single = None;
        self.pending.clear();
        self.first += self.slots.len() as u64;
        self.slots.clear();
    }
}
