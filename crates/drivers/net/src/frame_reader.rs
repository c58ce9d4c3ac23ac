//! Frame reader: assembles request frames from the bytes of a connection.
//!
//! ```text
//!  Length ──4 bytes──► Body ──complete──► frame
//!                      │ ▲
//!       buffer full,   ▼ │ memory reserved
//!       needs memory  WaitingForMemory
//! ```
//!
//! Reads go into a buffer that all connections of a thread share, and from there into the buffer of the
//! frame, so idle connections hold no buffer. The rest of a frame that is longer than one read goes
//! from the socket directly into the buffer of the frame.
//!
//! **Invariants**
//! - A buffer longer than [`SHORT_FRAME_BYTES`] has a reservation of request memory. The reservation of
//!   a returned frame covers its full length, and its buffer has exactly that length.
//! - `backlog` contains the bytes that were read beyond the last returned frame. The socket is not read
//!   while it is not empty.

use std::{
    cell::RefCell,
    future::Future,
    io, mem,
    ops::RangeInclusive,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tokio::{
    io::{AsyncRead, AsyncReadExt, ReadBuf},
    time::Instant,
};

use crate::{
    MemoryPermit, RequestFrame, RequestMemory,
    memory::{INITIAL_BUFFER_BYTES, SHORT_FRAME_BYTES},
};

/// Size of the shared read buffer.
const READ_BYTES: usize = 32 * 1024;
/// If at least this many bytes are missing, they are read directly into the buffer of the frame.
const DIRECT_READ_MIN: usize = 8 * 1024;
/// Frames up to this size get a buffer of their full length when the initial buffer is full. Buffers
/// of longer frames grow by a factor of four.
const FULL_BUFFER_BYTES_MAX: usize = 4 * 1024 * 1024;

thread_local! {
    static READ_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_BYTES]);
}

/// Reading from a connection failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    /// The length prefix is negative, or too short or too long for a request.
    #[error("invalid request length {0}")]
    InvalidLength(i32),
    /// The connection failed.
    #[error("read failed: {0}")]
    Io(#[from] io::Error),
}

/// Assembles the request frames of a connection.
pub(crate) struct FrameReader {
    /// The valid lengths of a frame.
    frame_bytes: RangeInclusive<usize>,
    memory: Arc<RequestMemory>,
    state: ReadState,
    backlog: BytesMut,
    /// Total bytes read from the socket.
    received: u64,
    /// Total frames returned.
    frames: u64,
}

type PermitFuture = Pin<Box<dyn Future<Output = MemoryPermit> + Send>>;

/// Receive state of the current frame.
enum ReadState {
    Length { bytes: [u8; 4], filled: usize },
    Body(PartialFrame),
    WaitingForMemory { body: PartialFrame, permit: PermitFuture },
}

/// A partially received frame.
struct PartialFrame {
    length: usize,
    bytes: BytesMut,
    permit: Option<MemoryPermit>,
    /// The time of the length prefix, if bytes or request memory were missing then.
    started: Option<Instant>,
}

impl PartialFrame {
    /// A frame without received bytes.
    fn new(length: usize, capacity: usize) -> Self {
        let bytes = BytesMut::with_capacity(length.min(capacity));
        Self { length, bytes, permit: None, started: None }
    }

    /// Free space in the buffer.
    fn free_bytes(&self) -> usize {
        self.bytes.capacity().min(self.length).saturating_sub(self.bytes.len())
    }

    /// Replaces a full buffer with a larger one that `permit` covers. The final length is exact, because
    /// the service can keep the buffer.
    fn grow(&mut self, permit: MemoryPermit) {
        let target = if self.length <= INITIAL_BUFFER_BYTES || !permit.covers_full_frame() {
            self.length.min(INITIAL_BUFFER_BYTES)
        } else {
            self.bytes.len().saturating_mul(4).max(FULL_BUFFER_BYTES_MAX).min(self.length)
        };
        self.permit = Some(permit);
        if target > self.bytes.len() {
            let mut larger = BytesMut::with_capacity(target);
            larger.extend_from_slice(&self.bytes);
            self.bytes = larger;
        }
    }

    /// The frame, if it is complete and its reservation covers the full length.
    fn into_frame(self) -> Result<RequestFrame, Self> {
        match self.permit {
            Some(permit) if self.bytes.len() == self.length => {
                let read_time = self.started.map_or(Duration::ZERO, |started| started.elapsed());
                Ok(RequestFrame { bytes: self.bytes, permit, read_time })
            }
            permit => Err(Self { permit, ..self }),
        }
    }
}

const START: ReadState = ReadState::Length { bytes: [0; 4], filled: 0 };

impl FrameReader {
    /// Creates a reader for frames of these lengths. `already_read` are the first bytes.
    pub(crate) fn new(
        frame_bytes: RangeInclusive<usize>,
        memory: Arc<RequestMemory>,
        already_read: Bytes,
    ) -> Self {
        Self {
            frame_bytes,
            memory,
            state: START,
            backlog: already_read.into(),
            received: 0,
            frames: 0,
        }
    }

    /// Total bytes read from the socket.
    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Total frames returned.
    pub(crate) fn frames(&self) -> u64 {
        self.frames
    }

    /// All received bytes, including the length prefix of the first frame. `first` is that frame and
    /// the only one returned.
    pub(crate) fn into_received(self, first: &RequestFrame) -> Bytes {
        let length = u32::try_from(first.bytes.len()).unwrap_or(u32::MAX);
        let mut all = BytesMut::with_capacity(4 + first.bytes.len() + self.backlog.len());
        all.put_u32(length);
        all.extend_from_slice(&first.bytes);
        all.extend_from_slice(&self.backlog);
        all.freeze()
    }

    /// The bytes after the last returned frame, if no frame is partially received.
    pub(crate) fn into_backlog(self) -> Bytes {
        self.backlog.freeze()
    }

    /// Whether a frame is partially received.
    pub(crate) fn is_mid_frame(&self) -> bool {
        !matches!(self.state, ReadState::Length { filled: 0, .. })
    }

    /// Whether the current frame waits for request memory.
    pub(crate) fn waits_for_memory(&self) -> bool {
        matches!(self.state, ReadState::WaitingForMemory { .. })
    }

    /// Whether a partially received frame holds a reservation of request memory.
    pub(crate) fn holds_memory(&self) -> bool {
        matches!(&self.state, ReadState::Body(body) if body.permit.is_some())
    }

    /// Reads the next frame; `None` if the peer closed the connection.
    pub(crate) fn poll_frame<Io: AsyncRead + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut Io,
    ) -> Poll<Result<Option<RequestFrame>, ReadError>> {
        loop {
            if let Some(frame) = ready!(self.poll_received(cx))? {
                return Poll::Ready(Ok(Some(frame)));
            }
            let (read, frame) = ready!(self.poll_read(cx, io))?;
            if let Some(frame) = frame {
                return Poll::Ready(Ok(Some(frame)));
            }
            if read == 0 {
                return Poll::Ready(Ok(None));
            }
        }
    }

    /// Returns the next frame from bytes already received; `None` if they contain no complete frame.
    pub(crate) fn poll_received(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Option<RequestFrame>, ReadError>> {
        let mut backlog = mem::take(&mut self.backlog);
        let mut input: &[u8] = &backlog;
        let result = self.poll_assemble(cx, &mut input);
        let rest = input.len();
        if rest > 0 {
            backlog.advance(backlog.len() - rest);
            self.backlog = backlog;
        }
        result
    }

    /// Reads once. Returns the number of bytes, and the frame if they completed one.
    fn poll_read<Io: AsyncRead + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut Io,
    ) -> Poll<Result<(usize, Option<RequestFrame>), ReadError>> {
        if let ReadState::Body(body) = &mut self.state {
            let free = body.free_bytes();
            if free >= DIRECT_READ_MIN {
                let mut target = (&mut body.bytes).limit(free);
                let read = ready!(pin!(io.read_buf(&mut target)).poll(cx))?;
                self.received += read as u64;
                return Poll::Ready(Ok((read, None)));
            }
        }
        READ_BUFFER.with_borrow_mut(|shared| {
            let mut target = ReadBuf::new(shared);
            ready!(Pin::new(io).poll_read(cx, &mut target))?;
            let mut input = target.filled();
            let read = input.len();
            self.received += read as u64;
            let result = self.poll_assemble(cx, &mut input);
            self.backlog.extend_from_slice(input);
            match result {
                Poll::Ready(Ok(frame)) => Poll::Ready(Ok((read, frame))),
                Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
                Poll::Pending => Poll::Pending,
            }
        })
    }

    /// Processes `input`. Pending only while a frame waits for request memory.
    fn poll_assemble(
        &mut self,
        cx: &mut Context<'_>,
        input: &mut &[u8],
    ) -> Poll<Result<Option<RequestFrame>, ReadError>> {
        loop {
            match mem::replace(&mut self.state, START) {
                ReadState::Length { mut bytes, mut filled } => {
                    filled += copy_bytes(bytes.get_mut(filled..).unwrap_or_default(), input);
                    if filled < bytes.len() {
                        self.state = ReadState::Length { bytes, filled };
                        return Poll::Ready(Ok(None));
                    }
                    self.state = self.start_frame(i32::from_be_bytes(bytes), input.len())?;
                }
                ReadState::Body(mut body) => {
                    let (now, rest) = input.split_at(body.free_bytes().min(input.len()));
                    body.bytes.extend_from_slice(now);
                    *input = rest;
                    match body.into_frame() {
                        Ok(frame) => {
                            self.frames += 1;
                            return Poll::Ready(Ok(Some(frame)));
                        }
                        Err(body) if body.free_bytes() > 0 => {
                            self.state = ReadState::Body(body);
                            return Poll::Ready(Ok(None));
                        }
                        Err(body) => self.state = self.grow_buffer(body),
                    }
                }
                ReadState::WaitingForMemory { mut body, mut permit } => {
                    match permit.as_mut().poll(cx) {
                        Poll::Ready(permit) => {
                            body.grow(permit);
                            self.state = ReadState::Body(body);
                        }
                        Poll::Pending => {
                            self.state = ReadState::WaitingForMemory { body, permit };
                            return Poll::Pending;
                        }
                    }
                }
            }
        }
    }

    /// The state after the length prefix, if `received` bytes of the body were already read.
    fn start_frame(&self, length: i32, received: usize) -> Result<ReadState, ReadError> {
        let length = usize::try_from(length)
            .ok()
            .filter(|length| self.frame_bytes.contains(length))
            .ok_or(ReadError::InvalidLength(length))?;
        let started = (received < length).then(Instant::now);
        if received < length.min(SHORT_FRAME_BYTES) {
            let body = PartialFrame::new(length, SHORT_FRAME_BYTES);
            return Ok(ReadState::Body(PartialFrame { started, ..body }));
        }
        // Enough bytes are received to reserve memory before the first copy.
        Ok(self.grow_buffer(PartialFrame { started, ..PartialFrame::new(length, 0) }))
    }

    /// The state after the buffer of a frame is full, but incomplete or without full reservation.
    fn grow_buffer(&self, mut body: PartialFrame) -> ReadState {
        let memory = &self.memory;
        let reserved = match body.permit.take() {
            None => memory.try_reserve_initial(body.length),
            Some(permit) if permit.covers_full_frame() => Some(permit),
            Some(initial) => {
                body.permit = Some(initial);
                memory.try_reserve_full(body.length)
            }
        };
        if let Some(permit) = reserved {
            body.grow(permit);
            return ReadState::Body(body);
        }
        body.started.get_or_insert_with(Instant::now);
        let memory = Arc::clone(memory);
        let permit: PermitFuture = match body.permit {
            None => Box::pin(memory.reserve_initial(body.length)),
            Some(_) => Box::pin(memory.reserve_full(body.length)),
        };
        ReadState::WaitingForMemory { body, permit }
    }
}

/// Moves bytes from `input` to `target` until one of them is exhausted. Returns their number.
fn copy_bytes(target: &mut [u8], input: &mut &[u8]) -> usize {
    let (now, rest) = input.split_at(target.len().min(input.len()));
    for (to, from) in target.iter_mut().zip(now) {
        *to = *from;
    }
    *input = rest;
    now.len()
}
