//! Response writer: sends responses with vectored writes, without copying their chunks.
//!
//! **Invariants**
//! - No queued chunk is empty, so a write of zero bytes means that the socket failed.
//! - `bytes` is the total length of the queue; `offset` lies within the first chunk.

use std::{
    collections::VecDeque,
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use chronik_protocol::codec::Chunks;
use tokio::io::AsyncWrite;

/// Chunks per write. The system limit is 1024, but a socket buffer rarely holds more than this.
const CHUNKS_PER_WRITE: usize = 64;

/// The length of a response exceeds the range of the length prefix.
#[derive(Debug, thiserror::Error)]
#[error("response of {0} bytes exceeds the maximum frame length")]
pub(crate) struct ResponseTooLong(pub usize);

/// Queue of response chunks for a socket.
#[derive(Debug, Default)]
pub(crate) struct ResponseWriter {
    chunks: VecDeque<Chunk>,
    offset: usize,
    bytes: usize,
    /// Total bytes written to the socket.
    sent: u64,
    /// Whether the stream can hold written bytes that are not sent, as with TLS.
    unflushed: bool,
}

#[derive(Debug)]
enum Chunk {
    Length([u8; 4]),
    Bytes(Bytes),
}

impl Chunk {
    fn as_slice(&self) -> &[u8] {
        match self {
            Self::Length(bytes) => bytes,
            Self::Bytes(bytes) => bytes,
        }
    }
}

impl ResponseWriter {
    /// The queued bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether all responses are sent.
    pub(crate) fn is_empty(&self) -> bool {
        self.chunks.is_empty() && !self.unflushed
    }

    /// Total bytes written to the socket.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }

    /// Queues a response with its length prefix.
    pub(crate) fn push(&mut self, response: Chunks) -> Result<(), ResponseTooLong> {
        let bytes = response.total_bytes();
        let length = i32::try_from(bytes).map_err(|_| ResponseTooLong(bytes))?;
        self.chunks.push_back(Chunk::Length(length.to_be_bytes()));
        let chunks = response.into_iter().filter(|chunk| !chunk.is_empty());
        self.chunks.extend(chunks.map(Chunk::Bytes));
        self.bytes += size_of_val(&length) + bytes;
        Ok(())
    }

    /// Queues bytes without a length prefix.
    pub(crate) fn push_plain(&mut self, bytes: Bytes) {
        self.bytes += bytes.len();
        self.chunks.extend((!bytes.is_empty()).then_some(Chunk::Bytes(bytes)));
    }

    /// Drops all queued responses.
    pub(crate) fn clear(&mut self) {
        self.chunks.clear();
        self.offset = 0;
        self.bytes = 0;
        self.unflushed = false;
    }

    /// Writes until the queue is empty or the socket is not writable.
    pub(crate) fn poll_flush<Io: AsyncWrite + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut Io,
    ) -> Poll<io::Result<()>> {
        while !self.chunks.is_empty() {
            let mut slices = [IoSlice::new(&[]); CHUNKS_PER_WRITE];
            let mut skip = self.offset;
            let mut count = 0;
            for (slice, chunk) in slices.iter_mut().zip(&self.chunks) {
                *slice = IoSlice::new(chunk.as_slice().get(skip..).unwrap_or_default());
                skip = 0;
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
        self.sent += written as u64;
        self.bytes -= written;
        self.offset += written;
        while let Some(first) = self.chunks.front() {
            let length = first.as_slice().len();
            if self.offset < length {
                return;
            }
            self.offset -= length;
            self.chunks.pop_front();
        }
    }
}
