//! Stream driver: the task of a stream's connection, which moves messages between the stream's
//! queues and the socket.
//!
//! ```text
//!  open ──sender dropped: send queue, then StreamEnd──► half open ──StreamEnd received──► closed
//!                                                        └──receiver dropped: waits for the peer──► closed
//! ```
//! While it waits for the peer, the driver reads and discards data: closing a socket with unread
//! data would also discard the data sent last. The peer sees that this side is closed, and ends the
//! stream.

use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite};

use crate::{
    connection::{ConnectionError, FramedConnection},
    frame::{EncodedFrame, FrameType},
    stream_queues::{SendState, StreamQueues},
};

/// Limit of the bytes taken from the queue for one write.
const WRITE_BYTES: usize = 256 * 1024;

/// Runs the stream until it ends or the connection is lost.
pub(crate) async fn run<Io: AsyncRead + AsyncWrite + Unpin>(
    connection: FramedConnection<Io, ()>,
    queues: &StreamQueues,
) -> Result<(), ConnectionError> {
    let _close_guard = CloseOnDrop(queues);
    let mut driver = StreamDriver { connection, queues, end_sent: false, end_received: false };
    std::future::poll_fn(|cx| driver.poll(cx)).await
}

/// Closes the queues when the task ends, so that no sender or receiver waits for it.
struct CloseOnDrop<'p>(&'p StreamQueues);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

struct StreamDriver<'p, Io> {
    connection: FramedConnection<Io, ()>,
    queues: &'p StreamQueues,
    end_sent: bool,
    end_received: bool,
}

impl<Io: AsyncRead + AsyncWrite + Unpin> StreamDriver<'_, Io> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        self.connection.begin_turn();
        loop {
            let (sending, more) = self.write(cx)?;
            let was_full = !self.queues.has_receive_capacity();
            if let Err(error) = self.read(cx) {
                let is_regular_end =
                    self.end_sent && matches!(error, ConnectionError::Disconnected);
                return Poll::Ready(if is_regular_end { Ok(()) } else { Err(error) });
            }
            if sending == SendState::Closed || self.is_finished() {
                self.connection.end(cx);
                return Poll::Ready(Ok(()));
            }
            // Poll again if more can be read or written now: nothing else would wake this task.
            let poll_again = more || (was_full && self.queues.has_receive_capacity());
            if !poll_again {
                break;
            }
        }
        let reading = self.queues.has_receive_capacity();
        self.connection.poll_keepalive(cx, reading).map(Err)
    }

    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), ConnectionError> {
        while self.queues.has_receive_capacity()
            && let Poll::Ready(frame) = self.connection.poll_frame(cx)
        {
            let frame = frame?;
            match frame.frame_type {
                FrameType::StreamMessage if !self.end_received => {
                    self.queues.push_received(frame.message)
                }
                FrameType::StreamEnd if !self.end_received => {
                    self.end_received = true;
                    self.queues.end_received();
                }
                other => return Err(ConnectionError::Unexpected(other)),
            }
        }
        Ok(())
    }

    /// Writes queued messages. Returns whether more can be written at once.
    fn write(&mut self, cx: &mut Context<'_>) -> Result<(SendState, bool), ConnectionError> {
        let bytes = WRITE_BYTES.saturating_sub(self.connection.unwritten());
        let connection = &mut self.connection;
        let sending = self.queues.take(cx, bytes, |frame| connection.push((), frame));
        if sending == SendState::Finished && !self.end_sent {
            self.end_sent = true;
            self.connection.push((), EncodedFrame::without_message(FrameType::StreamEnd, 0));
        }
        let had_data = self.connection.unwritten() > 0;
        let flushed = self.connection.poll_flush(cx)?;
        if flushed.is_ready() && self.end_sent && self.queues.is_receiver_closed() {
            self.connection.end(cx);
        }
        Ok((sending, had_data && flushed.is_ready()))
    }

    /// Whether both sides have sent everything.
    fn is_finished(&self) -> bool {
        self.end_sent && self.end_received && self.connection.unwritten() == 0
    }
}
