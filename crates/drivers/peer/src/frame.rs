//! Encoding of a frame: a fixed header, the head, the payload. Format: `docs/formats/internal.md`.
//!
//! **Not here:** reading frames from a socket (`frame_reader`); writing them (`frame_writer`).

use bytes::{BufMut, Bytes, BytesMut};
use chronik_types::{crc32c, crc32c_of_parts};

use crate::Message;

/// Size of the header.
pub(crate) const HEADER_BYTES: usize = 24;
/// Offset of the first byte covered by the checksum.
const CRC_START: usize = 4;
/// Parts up to this size are copied into the buffer of the header, which is cheaper than writing
/// them as separate parts.
const COPIED_BYTES_MAX: usize = 1024;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum FrameType {
    /// Keepalive.
    Ping = 1,
    /// A request; ids are ascending.
    Request = 2,
    /// The response to the request with the same id.
    Response = 3,
    /// A message of a stream.
    StreamMessage = 4,
    /// The sender has no more messages for the stream.
    StreamEnd = 5,
    /// Requests with a higher id were not and will not be processed.
    GoAway = 6,
}

impl FrameType {
    const ALL: [Self; 6] = [
        Self::Ping,
        Self::Request,
        Self::Response,
        Self::StreamMessage,
        Self::StreamEnd,
        Self::GoAway,
    ];
}

/// Why a frame is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("invalid frame length {0}")]
    Length(u32),
    #[error("unknown frame type {0}")]
    Type(u8),
    #[error("unknown frame flags {0:#04x}")]
    Flags(u8),
    #[error("the frame head of {0} bytes exceeds the frame")]
    Head(u32),
    #[error("frame checksum mismatch")]
    Checksum,
}

/// The fixed part of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FrameHeader {
    crc: u32,
    /// Size of the whole frame: at least [`HEADER_BYTES`], at most the configured limit.
    pub length: usize,
    pub frame_type: FrameType,
    pub kind: u16,
    /// At most `length - HEADER_BYTES`.
    pub head_bytes: usize,
    pub id: u64,
}

impl FrameHeader {
    /// Decodes the header at the start of `bytes`; `None` if there are too few.
    pub(crate) fn read(bytes: &[u8], frame_bytes_max: usize) -> Result<Option<Self>, FrameError> {
        let Some(header) = bytes.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
        let &[a, b, c, d, e, f, g, h, frame_type, flags, i, j, k, l, m, n, ref id @ ..] = header;
        let length = u32::from_le_bytes([e, f, g, h]);
        let whole = usize::try_from(length)
            .ok()
            .filter(|whole| (HEADER_BYTES..=frame_bytes_max).contains(whole))
            .ok_or(FrameError::Length(length))?;
        let known = FrameType::ALL.into_iter().find(|known| *known as u8 == frame_type);
        let head = u32::from_le_bytes([k, l, m, n]);
        let head_bytes = usize::try_from(head)
            .ok()
            .filter(|head| *head <= whole - HEADER_BYTES)
            .ok_or(FrameError::Head(head))?;
        if flags != 0 {
            return Err(FrameError::Flags(flags));
        }
        Ok(Some(Self {
            crc: u32::from_le_bytes([a, b, c, d]),
            length: whole,
            frame_type: known.ok_or(FrameError::Type(frame_type))?,
            kind: u16::from_le_bytes([i, j]),
            head_bytes,
            id: u64::from_le_bytes(*id),
        }))
    }

    /// Verifies the checksum of `frame`, which has the length of this header.
    pub(crate) fn check(&self, frame: &[u8]) -> Result<(), FrameError> {
        let covered = frame.get(CRC_START..).unwrap_or_default();
        if crc32c(covered) == self.crc { Ok(()) } else { Err(FrameError::Checksum) }
    }
}

/// A received frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedFrame {
    pub frame_type: FrameType,
    pub id: u64,
    pub message: Message,
}

/// An encoded frame; no part is empty.
#[derive(Clone, Debug)]
pub(crate) struct EncodedFrame {
    first: Bytes,
    parts: Vec<Bytes>,
    bytes: usize,
}

/// A message exceeds the frame size limit. Contains its size in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("message of {0} bytes exceeds the frame size limit")]
pub(crate) struct MessageTooLarge(pub usize);

impl EncodedFrame {
    /// Encodes `message`. Small parts are copied, larger ones are not.
    pub(crate) fn new(
        frame_type: FrameType,
        id: u64,
        message: &Message,
        frame_bytes_max: usize,
    ) -> Result<Self, MessageTooLarge> {
        let too_large = MessageTooLarge(message.bytes());
        let bytes = message.bytes().checked_add(HEADER_BYTES).ok_or(too_large)?;
        if bytes > frame_bytes_max {
            return Err(too_large);
        }
        let length = u32::try_from(bytes).map_err(|_| too_large)?;
        let head_bytes = u32::try_from(message.head.len()).map_err(|_| too_large)?;

        let Message { kind, head, payload, .. } = message;
        let parts = || std::iter::once(head).chain(payload).filter(|part| !part.is_empty());
        let is_small = |part: &&Bytes| part.len() <= COPIED_BYTES_MAX;
        let small: usize = parts().take_while(is_small).map(Bytes::len).sum();
        let mut first = BytesMut::with_capacity(HEADER_BYTES + small);
        first.put_u32_le(0);
        first.put_u32_le(length);
        first.put_u8(frame_type as u8);
        first.put_u8(0);
        first.put_u16_le(*kind);
        first.put_u32_le(head_bytes);
        first.put_u64_le(id);

        parts().take_while(is_small).for_each(|part| first.extend_from_slice(part));
        let parts: Vec<Bytes> = parts().skip_while(is_small).cloned().collect();
        let crc = checksum(first.get(CRC_START..).unwrap_or_default(), &parts);
        if let Some(field) = first.first_chunk_mut() {
            *field = crc.to_le_bytes();
        }
        Ok(Self { first: first.freeze(), parts, bytes })
    }

    /// Encodes a frame without a message.
    pub(crate) fn without_message(frame_type: FrameType, id: u64) -> Self {
        match Self::new(frame_type, id, &Message::default(), HEADER_BYTES) {
            Ok(frame) => frame,
            Err(_) => unreachable!("a header alone fits"),
        }
    }

    /// Size of the encoded frame.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The encoded bytes, in order.
    pub(crate) fn parts(&self) -> impl Iterator<Item = &Bytes> {
        std::iter::once(&self.first).chain(&self.parts)
    }
}

fn checksum(first: &[u8], parts: &[Bytes]) -> u32 {
    if parts.is_empty() {
        return crc32c(first);
    }
    crc32c_of_parts(&mut std::iter::once(first).chain(parts.iter().map(|part| &part[..])))
}
