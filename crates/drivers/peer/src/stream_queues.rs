//! Send and receive queue of a stream, shared by its two halves and the task of its connection.
//!
//! **Invariants**
//! - Each queue holds at most its limit in bytes, or one message.
//! - No message is queued for the peer after `closed` or `sender_closed` is set, and none for the
//!   receiver after `closed` or `receiver_closed` is set.

use std::{
    collections::VecDeque,
    task::{Context, Poll, Waker},
};

use parking_lot::Mutex;

use crate::{
    Message, Options, TrySendError,
    frame::{EncodedFrame, FrameType, HEADER_BYTES},
};

/// The queues of one stream.
#[derive(Debug)]
pub(crate) struct StreamQueues {
    state: Mutex<QueuesState>,
    send_bytes_max: usize,
    receive_bytes_max: usize,
    frame_bytes_max: usize,
}

#[derive(Debug, Default)]
struct QueuesState {
    outgoing: VecDeque<EncodedFrame>,
    outgoing_bytes: usize,
    incoming: VecDeque<Message>,
    incoming_bytes: usize,
    /// The sender is dropped; queued messages are still sent.
    sender_closed: bool,
    /// The receiver is dropped.
    receiver_closed: bool,
    /// The peer has sent its last message.
    peer_ended: bool,
    /// The connection is lost or closed.
    closed: bool,
    task: Option<Waker>,
    sender: Option<Waker>,
    receiver: Option<Waker>,
}

/// State of the sending side for the connection's task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendState {
    /// More messages can follow.
    Open,
    /// The last message was taken.
    Finished,
    /// The stream was aborted.
    Closed,
}

impl StreamQueues {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            state: Mutex::default(),
            send_bytes_max: options.send_queue_bytes_max,
            receive_bytes_max: options.receive_queue_bytes_max.max(1),
            frame_bytes_max: options.frame_bytes_max,
        }
    }

    /// Queues a message for the peer.
    pub(crate) fn send(&self, message: Message) -> Result<(), TrySendError> {
        match self.state.lock().send_capacity(&message, self.send_bytes_max) {
            QueueCapacity::Available => {}
            QueueCapacity::Full => return Err(TrySendError::Full(message)),
            QueueCapacity::Closed => return Err(TrySendError::Closed(message)),
        }
        // Only this sender adds to the queue, so the capacity cannot be used up meanwhile.
        let frame = match EncodedFrame::new(
            FrameType::StreamMessage,
            0,
            &message,
            self.frame_bytes_max,
        ) {
            Ok(frame) => frame,
            Err(error) => {
                tracing::error!(%error, "closing stream to another node: message cannot be sent");
                self.close();
                return Err(TrySendError::Closed(message));
            }
        };
        let mut state = self.state.lock();
        if !state.closed {
            state.outgoing_bytes += frame.bytes();
            state.outgoing.push_back(frame);
        }
        let task = state.task.take();
        drop(state);
        wake(task);
        Ok(())
    }

    /// Completes when `message` can be queued or the stream is closed.
    pub(crate) fn poll_capacity(&self, cx: &Context<'_>, message: &Message) -> Poll<()> {
        let mut state = self.state.lock();
        if state.send_capacity(message, self.send_bytes_max) == QueueCapacity::Full {
            state.sender = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(())
    }

    /// The next message from the peer; `None` after the last one.
    pub(crate) fn poll_next(&self, cx: &Context<'_>) -> Poll<Option<Message>> {
        let mut state = self.state.lock();
        let Some(message) = state.incoming.pop_front() else {
            if state.closed || state.peer_ended {
                return Poll::Ready(None);
            }
            state.receiver = Some(cx.waker().clone());
            return Poll::Pending;
        };
        let was_full = state.incoming_bytes >= self.receive_bytes_max;
        state.incoming_bytes -= frame_bytes(&message);
        let has_receive_capacity = state.incoming_bytes < self.receive_bytes_max;
        let task = if was_full && has_receive_capacity { state.task.take() } else { None };
        drop(state);
        wake(task);
        Poll::Ready(Some(message))
    }

    /// Called when the sender is dropped.
    pub(crate) fn close_sender(&self) {
        let mut state = self.state.lock();
        state.sender_closed = true;
        let task = state.task.take();
        drop(state);
        wake(task);
    }

    /// Called when the receiver is dropped.
    pub(crate) fn close_receiver(&self) {
        let mut state = self.state.lock();
        state.receiver_closed = true;
        state.incoming_bytes = 0;
        let unread = std::mem::take(&mut state.incoming);
        let task = state.task.take();
        drop((state, unread));
        wake(task);
    }

    /// Passes queued frames to `write` until it has received `bytes`. Called by the connection's
    /// task, which is woken when the queues change.
    pub(crate) fn take(
        &self,
        cx: &Context<'_>,
        bytes: usize,
        write: impl FnMut(EncodedFrame),
    ) -> SendState {
        let mut write = write;
        let mut state = self.state.lock();
        match &mut state.task {
            Some(task) => task.clone_from(cx.waker()),
            None => state.task = Some(cx.waker().clone()),
        }
        let mut taken = 0;
        while taken < bytes
            && let Some(frame) = state.outgoing.pop_front()
        {
            taken += frame.bytes();
            write(frame);
        }
        state.outgoing_bytes -= taken;
        let sending = match state.sender_closed && state.outgoing.is_empty() {
            _ if state.closed => SendState::Closed,
            true => SendState::Finished,
            false => SendState::Open,
        };
        let sender = if taken > 0 { state.sender.take() } else { None };
        drop(state);
        wake(sender);
        sending
    }

    /// Whether more data can be read from the connection.
    pub(crate) fn has_receive_capacity(&self) -> bool {
        let state = self.state.lock();
        state.incoming.is_empty() || state.incoming_bytes < self.receive_bytes_max
    }

    /// Whether the receiver is dropped.
    pub(crate) fn is_receiver_closed(&self) -> bool {
        self.state.lock().receiver_closed
    }

    /// Queues a received message.
    pub(crate) fn push_received(&self, message: Message) {
        let mut state = self.state.lock();
        if state.receiver_closed {
            return;
        }
        state.incoming_bytes += frame_bytes(&message);
        state.incoming.push_back(message);
        let receiver = state.receiver.take();
        drop(state);
        wake(receiver);
    }

    /// Records that the peer has sent its last message.
    pub(crate) fn end_received(&self) {
        let mut state = self.state.lock();
        state.peer_ended = true;
        let receiver = state.receiver.take();
        drop(state);
        wake(receiver);
    }

    /// Closes the stream. Received messages can still be read.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.closed = true;
        state.outgoing_bytes = 0;
        let unsent = std::mem::take(&mut state.outgoing);
        let wakers = [state.task.take(), state.sender.take(), state.receiver.take()];
        drop((state, unsent));
        wakers.into_iter().for_each(wake);
    }
}

impl QueuesState {
    fn send_capacity(&self, message: &Message, max: usize) -> QueueCapacity {
        let after = self.outgoing_bytes.saturating_add(frame_bytes(message));
        match self.outgoing.is_empty() || after <= max {
            _ if self.closed => QueueCapacity::Closed,
            true => QueueCapacity::Available,
            false => QueueCapacity::Full,
        }
    }
}

/// Whether a message can be queued for sending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum QueueCapacity {
    Available,
    Full,
    Closed,
}

/// Size of a message in a queue, including its frame header.
fn frame_bytes(message: &Message) -> usize {
    message.bytes().saturating_add(HEADER_BYTES)
}

fn wake(waker: Option<Waker>) {
    if let Some(waker) = waker {
        waker.wake();
    }
}
