//! Frame reader of a connection: splits the incoming bytes into frames.
//!
//! **Invariants**
//! - The allocated memory is bounded by the largest of: one step of 16 KiB; four times the part of
//!   the frame that has arrived; the size of the previous frame, which arrived completely. An
//!   announced length alone never causes an allocation.
//! - A frame that fills three quarters of its buffer is returned without a copy. A smaller one is copied, because
//!   its receiver counts only the frame, and can keep it for minutes.

use std::{
    io,
    pin::pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::{
    Message,
    frame::{FrameError, FrameHeader, HEADER_BYTES, ReceivedFrame},
};

/// Size of the buffer, unless a larger frame is expected.
pub(crate) const STEP_BYTES: usize = 16 * 1024;
/// Minimum free space of the buffer for a read, to avoid tiny reads.
const READ_BYTES_MIN: usize = 4 * 1024;

/// Why no further frame can be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error("disconnected in the middle of a frame")]
    Truncated,
    #[error("read failed: {0}")]
    Io(#[from] io::Error),
}

/// Splits the incoming bytes of a connection into frames, with bounded memory.
#[derive(Debug)]
pub(crate) struct FrameReader {
    buffer: BytesMut,
    /// The size of the allocation of `buffer`. That of a large frame is used again for the next ones.
    allocation_bytes: usize,
    frame_bytes_max: usize,
    /// Size of the last returned frame.
    last_frame: usize,
    /// Total number of bytes read; never decreases.
    received: u64,
}

impl FrameReader {
    /// Creates a reader that continues after `already_read`.
    pub(crate) fn new(already_read: BytesMut, frame_bytes_max: usize) -> Self {
        let allocation_bytes = already_read.capacity().max(STEP_BYTES);
        Self { buffer: already_read, allocation_bytes, frame_bytes_max, last_frame: 0, received: 0 }
    }

    /// Total number of bytes read.
    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Size of the buffer.
    #[cfg(test)]
    pub(crate) fn allocated(&self) -> usize {
        self.buffer.capacity()
    }

    /// The next frame; `None` when the peer has closed its side.
    pub(crate) fn poll_frame<Io: AsyncRead + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut Io,
    ) -> Poll<Result<Option<ReceivedFrame>, ReadError>> {
        loop {
            let header = FrameHeader::read(&self.buffer, self.frame_bytes_max)?;
            if let Some(header) = header
                && header.length <= self.buffer.len()
            {
                return Poll::Ready(self.take_frame(&header).map(Some).map_err(Into::into));
            }
            self.reserve(header.map(|header| header.length));
            let read = match ready!(pin!(io.read_buf(&mut self.buffer)).poll(cx)) {
                // A process that ends does not close its TLS sessions. Frames show whether data is missing.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
                read => read?,
            };
            if read == 0 {
                let ended =
                    if self.buffer.is_empty() { Ok(None) } else { Err(ReadError::Truncated) };
                return Poll::Ready(ended);
            }
            self.received += read as u64;
        }
    }

    fn take_frame(&mut self, header: &FrameHeader) -> Result<ReceivedFrame, FrameError> {
        let frame = self.buffer.get(..header.length).unwrap_or_default();
        header.check(frame)?;
        self.last_frame = header.length;
        let mut head = if header.length < self.allocation_bytes / 4 * 3 {
            let contents = Bytes::copy_from_slice(frame.get(HEADER_BYTES..).unwrap_or_default());
            self.buffer.advance(header.length);
            contents
        } else {
            self.buffer.split_to(header.length).freeze().split_off(HEADER_BYTES)
        };
        let payload = if header.head_bytes < head.len() {
            vec![head.split_off(header.head_bytes)]
        } else {
            Vec::new()
        };
        Ok(ReceivedFrame {
            frame_type: header.frame_type,
            id: header.id,
            message: Message::new(header.kind, head).with_payload(payload),
        })
    }

    /// Makes space for more of a frame; its length is `None` until the header has arrived.
    fn reserve(&mut self, length: Option<usize>) {
        let arrived = self.buffer.len();
        let capacity = self.buffer.capacity();
        let Some(length) = length else {
            if capacity - arrived < READ_BYTES_MIN && !self.buffer.try_reclaim(READ_BYTES_MIN) {
                self.reallocate(STEP_BYTES);
            }
            return;
        };
        let limit = arrived.saturating_mul(4).max(self.last_frame).max(STEP_BYTES);
        if length > capacity && (length <= limit || capacity - arrived < READ_BYTES_MIN) {
            self.reallocate(length.max(STEP_BYTES).min(limit));
        }
    }

    fn reallocate(&mut self, capacity: usize) {
        let mut larger = BytesMut::with_capacity(capacity);
        larger.extend_from_slice(&self.buffer);
        self.buffer = larger;
        self.allocation_bytes = capacity;
    }
}
