//! Frame writer of a connection: a queue of frames and the position in the first one.
//!
//! **Invariants**
//! - Only the first frame can be partially written; `written` is the number of its written bytes.
//!   So the writer knows whether the peer can have received a complete frame.
//! - No part is empty, so a write of zero bytes means a broken socket.

use std::{
    collections::VecDeque,
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::io::AsyncWrite;

use crate::frame::EncodedFrame;

/// Limit of the parts per write call.
const PARTS_PER_WRITE: usize = 64;

/// A queued frame and the tag that its owner gave it.
#[derive(Debug)]
pub(crate) struct OutgoingFrame<T> {
    pub tag: T,
    pub frame: EncodedFrame,
}

/// The outgoing frames of a connection, and the write position in the first one.
#[derive(Debug)]
pub(crate) struct FrameWriter<T> {
    frames: VecDeque<OutgoingFrame<T>>,
    written: usize,
    /// Number of bytes in `frames` that are not written.
    bytes: usize,
    /// Total number of bytes written; never decreases.
    total_written: u64,
    /// Whether an encrypted socket can still hold written bytes.
    unflushed: bool,
}

impl<T> FrameWriter<T> {
    pub(crate) fn new() -> Self {
        Self { frames: VecDeque::new(), written: 0, bytes: 0, total_written: 0, unflushed: false }
    }

    /// Number of queued bytes that are not written.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Total number of bytes written.
    pub(crate) fn total_written(&self) -> u64 {
        self.total_written
    }

    /// Queues a frame.
    pub(crate) fn push(&mut self, tag: T, frame: EncodedFrame) {
        self.bytes += frame.bytes();
        self.frames.push_back(OutgoingFrame { tag, frame });
    }

    /// Removes the last frame, if no byte of it is written.
    pub(crate) fn pop_unwritten(&mut self) -> Option<OutgoingFrame<T>> {
        if self.frames.len() == 1 && self.written > 0 {
            return None;
        }
        let last = self.frames.pop_back()?;
        self.bytes -= last.frame.bytes();
        Some(last)
    }

    /// The frame that is partially written, if there is one.
    pub(crate) fn partial(&self) -> Option<&OutgoingFrame<T>> {
        self.frames.front().filter(|_| self.written > 0)
    }

    /// Writes until the queue is empty or the socket is not writable.
    pub(crate) fn poll_flush<Io: AsyncWrite + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut Io,
    ) -> Poll<io::Result<()>> {
        while !self.frames.is_empty() {
            let mut slices = [IoSlice::new(&[]); PARTS_PER_WRITE];
            let mut skip = self.written;
            let mut count = 0;
            let parts = self.frames.iter().flat_map(|outgoing| outgoing.frame.parts());
            let unwritten = parts.filter_map(|part| {
                let now = skip.min(part.len());
                skip -= now;
                part.get(now..).filter(|rest| !rest.is_empty())
            });
            for (slice, part) in slices.iter_mut().zip(unwritten) {
                *slice = IoSlice::new(part);
                count += 1;
            }
            let slices = slices.get(..count).unwrap_or_default();
            let written = ready!(Pin::new(&mut *io).poll_write_vectored(cx, slices))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.consume(written);
            self.unflushed = true;
        }
        if self.unflushed {
            ready!(Pin::new(io).poll_flush(cx))?;
            self.unflushed = false;
        }
        Poll::Ready(Ok(()))
    }

    fn consume(&mut self, written: usize) {
        self.total_written += written as u64;
        self.bytes -= written;
        self.written += written;
        while let Some(first) = self.frames.front()
            && self.written >= first.frame.bytes()
        {
            self.written -= first.frame.bytes();
            self.frames.pop_front();
        }
    }
}
