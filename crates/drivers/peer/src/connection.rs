//! Connection after the handshake: frames in both directions, and keepalive.
//!
//! Each turn of a connection's task writes first and then reads at most [`READ_PER_TURN`]: tokio
//! limits the work of a task per turn, and with unlimited reads the later steps would never run.
//!
//! **Not here:** the use of the frames (`call_client`, `call_server`, `stream_driver`).

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::{
    Options,
    frame::{EncodedFrame, FrameType, MessageTooLarge, ReceivedFrame},
    frame_reader::{FrameReader, ReadError},
    frame_writer::{FrameWriter, OutgoingFrame},
    keepalive::{Keepalive, KeepaliveAction},
};

/// Limit of the bytes read per turn; well within tokio's budget for a task.
const READ_PER_TURN: u64 = 512 * 1024;

/// Why a connection has ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    #[error("the peer closed the connection")]
    Disconnected,
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("write failed: {0}")]
    Write(io::Error),
    #[error("timed out: no data from the peer for {0:?}")]
    TimedOut(Duration),
    #[error(transparent)]
    MessageTooLarge(#[from] MessageTooLarge),
    #[error("unexpected frame type {0:?}")]
    Unexpected(FrameType),
}

/// A connection. `T` is the tag by which the owner identifies its frames; pings have none.
pub(crate) struct FramedConnection<Io, T> {
    io: Io,
    /// The negotiated protocol version.
    version: u32,
    reader: FrameReader,
    writer: FrameWriter<Option<T>>,
    keepalive: Keepalive,
    /// This side sends no more data and no pings.
    ended: bool,
    /// The peer is informed that this side is closed.
    closed: bool,
    /// Total number of bytes at which reading stops in this turn.
    turn_ends_at: u64,
}

impl<Io: AsyncRead + AsyncWrite + Unpin, T> FramedConnection<Io, T> {
    /// Creates the connection after the handshake, during which `already_read` arrived.
    pub(crate) fn new(
        io: Io,
        already_read: BytesMut,
        version: u32,
        peer_keepalive_timeout: Duration,
        options: &Options,
    ) -> Self {
        Self {
            io,
            version,
            reader: FrameReader::new(already_read, options.frame_bytes_max),
            writer: FrameWriter::new(),
            keepalive: Keepalive::new(options.keepalive_timeout, peer_keepalive_timeout),
            ended: false,
            closed: false,
            turn_ends_at: READ_PER_TURN,
        }
    }

    /// Starts a turn of the task.
    pub(crate) fn begin_turn(&mut self) {
        self.turn_ends_at = self.reader.received() + READ_PER_TURN;
    }

    /// The next frame that is not a ping. When the limit of the turn is reached, returns pending
    /// and wakes the task again.
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Result<ReceivedFrame, ConnectionError>> {
        loop {
            if self.reader.received() >= self.turn_ends_at {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            let frame = ready!(self.reader.poll_frame(cx, &mut self.io))?;
            match frame {
                None => return Poll::Ready(Err(ConnectionError::Disconnected)),
                Some(frame) if frame.frame_type == FrameType::Ping => {}
                Some(mut frame) => {
                    frame.message.version = self.version;
                    return Poll::Ready(Ok(frame));
                }
            }
        }
    }

    /// Queues a frame.
    pub(crate) fn push(&mut self, tag: T, frame: EncodedFrame) {
        self.writer.push(Some(tag), frame);
    }

    /// Number of queued bytes that are not written.
    pub(crate) fn unwritten(&self) -> usize {
        self.writer.bytes()
    }

    /// Writes the queued frames; pending while the socket is not writable.
    pub(crate) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Result<Poll<()>, ConnectionError> {
        match self.writer.poll_flush(cx, &mut self.io) {
            Poll::Ready(Ok(())) => Ok(Poll::Ready(())),
            Poll::Ready(Err(error)) => Err(ConnectionError::Write(error)),
            Poll::Pending => Ok(Poll::Pending),
        }
    }

    /// Removes the last queued frame of which no byte is written.
    pub(crate) fn take_back(&mut self) -> Option<(T, EncodedFrame)> {
        loop {
            let OutgoingFrame { tag, frame } = self.writer.pop_unwritten()?;
            if let Some(tag) = tag {
                return Some((tag, frame));
            }
        }
    }

    /// The tag of the frame that is partially written.
    pub(crate) fn partially_written(&self) -> Option<&T> {
        self.writer.partial().and_then(|outgoing| outgoing.tag.as_ref())
    }

    /// Sends pings when due. Completes only when the peer has timed out. Must be polled last.
    pub(crate) fn poll_keepalive(
        &mut self,
        cx: &mut Context<'_>,
        reading: bool,
    ) -> Poll<ConnectionError> {
        loop {
            let (received, total_written) = (self.reader.received(), self.writer.total_written());
            match ready!(self.keepalive.poll_tick(cx, received, total_written, reading)) {
                KeepaliveAction::TimedOut(idle_time) => {
                    return Poll::Ready(ConnectionError::TimedOut(idle_time));
                }
                KeepaliveAction::SendPing if self.writer.bytes() == 0 && !self.ended => {
                    self.writer.push(None, EncodedFrame::without_message(FrameType::Ping, 0));
                    if let Err(error) = self.poll_flush(cx) {
                        return Poll::Ready(error);
                    }
                }
                KeepaliveAction::SendPing | KeepaliveAction::None => {}
            }
        }
    }

    /// Closes this side after the written data; best effort. Must be called again when the task wakes.
    pub(crate) fn end(&mut self, cx: &mut Context<'_>) {
        self.ended = true;
        if !self.closed {
            self.closed = Pin::new(&mut self.io).poll_shutdown(cx).is_ready();
        }
    }
}
