//! Stream of messages in both directions, on its own connection.

use std::{future::poll_fn, sync::Arc};

use crate::{Identity, Message, StreamClosed, TrySendError, stream_queues::StreamQueues};

/// A stream to or from another node.
#[derive(Debug)]
pub struct PeerStream {
    /// The other node.
    pub peer: Identity,
    /// Sends messages to the peer.
    pub sender: StreamSender,
    /// Receives messages from the peer.
    pub receiver: StreamReceiver,
}

impl PeerStream {
    pub(crate) fn new(peer: Identity, queues: &Arc<StreamQueues>) -> Self {
        Self {
            peer,
            sender: StreamSender { queues: Arc::clone(queues) },
            receiver: StreamReceiver { queues: Arc::clone(queues) },
        }
    }
}

/// The sending half. When it is dropped, the peer receives the queued messages and then the end of
/// the stream.
#[derive(Debug)]
pub struct StreamSender {
    queues: Arc<StreamQueues>,
}

impl StreamSender {
    /// Queues `message`, once there is capacity. A queued message can still be lost with the
    /// connection. If the future is dropped before it completes, the message is not queued.
    ///
    /// # Errors
    /// When the stream has ended, or when the message exceeds the frame size, which ends the
    /// stream.
    pub async fn send(&mut self, message: Message) -> Result<(), StreamClosed> {
        let mut message = message;
        loop {
            poll_fn(|cx| self.queues.poll_capacity(cx, &message)).await;
            match self.try_send(message) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Full(returned)) => message = returned,
                Err(TrySendError::Closed(_)) => return Err(StreamClosed),
            }
        }
    }

    /// Queues `message` if there is capacity.
    ///
    /// # Errors
    /// Returns the message when the queue is full or the stream has ended.
    pub fn try_send(&mut self, message: Message) -> Result<(), TrySendError> {
        self.queues.send(message)
    }
}

impl Drop for StreamSender {
    fn drop(&mut self) {
        self.queues.close_sender();
    }
}

/// The receiving half. After it is dropped, incoming messages are discarded.
#[derive(Debug)]
pub struct StreamReceiver {
    queues: Arc<StreamQueues>,
}

impl StreamReceiver {
    /// The next message; `None` when the stream has ended or the connection is lost. Cancel safe.
    pub async fn next(&mut self) -> Option<Message> {
        poll_fn(|cx| self.queues.poll_next(cx)).await
    }
}

impl Drop for StreamReceiver {
    fn drop(&mut self) {
        self.queues.close_receiver();
    }
}
