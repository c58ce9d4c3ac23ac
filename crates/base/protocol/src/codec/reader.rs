//! Reader for the primitive types of a message.

use std::borrow::Cow;

use chronik_types::Uuid;
use chronik_types::varint::{self, InvalidVarint};

use super::DecodeError;

/// The maximum length of a string, as in Kafka.
const STRING_BYTES_MAX: i64 = 0x7FFF;

/// A cursor over the bytes of a message. All reads are bounds-checked. Returned values borrow from the
/// bytes, not from the reader.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    /// The remaining memory for array elements. Limits the decoded size of elements that have an
    /// encoding of one or two bytes.
    memory_left: usize,
}

impl<'a> Reader<'a> {
    /// The memory limit for array elements, per byte of the message, in addition to
    /// [`Reader::MEMORY_FREE`]. Regular messages need less than half of it.
    pub const MEMORY_PER_BYTE: usize = 16;
    /// The part of the memory limit for array elements that does not depend on the length of the
    /// message.
    pub const MEMORY_FREE: usize = 64 * 1024;

    /// A reader at the start of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        let memory_left =
            bytes.len().saturating_mul(Self::MEMORY_PER_BYTE).saturating_add(Self::MEMORY_FREE);
        Self { bytes, memory_left }
    }

    /// The number of remaining bytes.
    #[must_use]
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    /// The remaining bytes, without reading them.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.bytes
    }

    /// Reads `length` bytes.
    ///
    /// # Errors
    /// Fewer bytes remain.
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self
            .bytes
            .split_at_checked(length)
            .ok_or(DecodeError::UnexpectedEnd { expected: length, left: self.bytes.len() })?;
        self.bytes = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (taken, rest) = self
            .bytes
            .split_first_chunk::<N>()
            .ok_or(DecodeError::UnexpectedEnd { expected: N, left: self.bytes.len() })?;
        self.bytes = rest;
        Ok(*taken)
    }

    /// Reads a signed byte.
    ///
    /// # Errors
    /// Fewer bytes remain. Applies to all reads of fixed width.
    pub fn i8(&mut self) -> Result<i8, DecodeError> {
        self.array().map(i8::from_be_bytes)
    }

    /// Reads a boolean; all values except 0 are true.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        Ok(self.i8()? != 0)
    }

    /// Reads a big-endian 16-bit integer.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        self.array().map(i16::from_be_bytes)
    }

    /// Reads a big-endian unsigned 16-bit integer.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn u16(&mut self) -> Result<u16, DecodeError> {
        self.array().map(u16::from_be_bytes)
    }

    /// Reads a big-endian 32-bit integer.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads a big-endian unsigned 32-bit integer.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_be_bytes)
    }

    /// Reads a big-endian 64-bit integer.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads a big-endian IEEE 754 double.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn f64(&mut self) -> Result<f64, DecodeError> {
        self.array().map(f64::from_be_bytes)
    }

    /// Reads a UUID.
    #[allow(clippy::missing_errors_doc, reason = "see i8")]
    pub fn uuid(&mut self) -> Result<Uuid, DecodeError> {
        self.array().map(Uuid)
    }

    /// Reads an unsigned varint of up to 32 bits.
    ///
    /// # Errors
    /// Fewer bytes remain, or the number exceeds 32 bits.
    pub fn unsigned_varint(&mut self) -> Result<u32, DecodeError> {
        varint::read_u32(&mut self.bytes).map_err(|error| match error {
            InvalidVarint::Truncated => DecodeError::UnexpectedEnd { expected: 1, left: 0 },
            InvalidVarint::TooLong => DecodeError::VarintTooLong,
        })
    }

    /// Reads the length of a string; `None` for null. All negative lengths mean null, as in Kafka.
    pub(crate) fn string_length(&mut self, flexible: bool) -> Result<Option<usize>, DecodeError> {
        let length = if flexible { self.compact_length()? } else { i64::from(self.i16()?) };
        match length {
            ..0 => Ok(None),
            // The limit of Kafka, although compact lengths could be greater.
            0..=STRING_BYTES_MAX => Ok(usize::try_from(length).ok()),
            _ => Err(DecodeError::InvalidLength(length)),
        }
    }

    /// Reads the length of a byte array, records or an array; `None` for null. All negative lengths
    /// mean null, as in Kafka.
    pub(crate) fn length(&mut self, flexible: bool) -> Result<Option<usize>, DecodeError> {
        let length = if flexible { self.compact_length()? } else { i64::from(self.i32()?) };
        Ok(usize::try_from(length).ok())
    }

    /// Reads a compact length, which is a signed 32-bit number in Kafka.
    fn compact_length(&mut self) -> Result<i64, DecodeError> {
        self.unsigned_varint().map(|n| i64::from(n.cast_signed().wrapping_sub(1)))
    }

    /// Reads a string of `length` bytes. Invalid UTF-8 is replaced by U+FFFD, as in Kafka, because some
    /// clients send group ids and client ids in other encodings. A string that exceeds the length limit
    /// after the replacement is an error, so that every decoded string can be encoded.
    pub(crate) fn text(&mut self, length: usize) -> Result<Cow<'a, str>, DecodeError> {
        let text = String::from_utf8_lossy(self.take(length)?);
        if let Cow::Owned(owned) = &text {
            let bytes = i64::try_from(owned.len()).unwrap_or(i64::MAX);
            if bytes > STRING_BYTES_MAX {
                return Err(DecodeError::InvalidLength(bytes));
            }
            self.memory_left =
                self.memory_left.checked_sub(owned.len()).ok_or(DecodeError::TooManyElements)?;
        }
        Ok(text)
    }

    /// Checks the length of an array against the remaining bytes and the memory limit. Returns the
    /// initial capacity of the array.
    pub(crate) fn check_elements(
        &mut self,
        count: usize,
        wire_bytes: usize,
        memory_bytes: usize,
    ) -> Result<usize, DecodeError> {
        let left = self.remaining();
        if count > left / wire_bytes.max(1) {
            return Err(DecodeError::CountTooLarge { count, left });
        }
        self.memory_left = count
            .checked_mul(memory_bytes)
            .and_then(|bytes| self.memory_left.checked_sub(bytes))
            .ok_or(DecodeError::TooManyElements)?;
        // The initial capacity takes at most as much memory as bytes remain; the array then grows with
        // the decoded elements.
        Ok(count.min(left / memory_bytes.max(1) + 1))
    }

    /// Reads the tagged fields at the end of a struct. `read_known` reads the value of a known tag and
    /// returns true, or returns false for unknown tags, which are skipped.
    ///
    /// # Errors
    /// The tags are not in ascending order, a value does not have the size of its field, or
    /// `read_known` fails.
    pub fn tagged_fields(
        &mut self,
        read_known: &mut dyn FnMut(u32, &mut Self) -> Result<bool, DecodeError>,
    ) -> Result<(), DecodeError> {
        let mut last = None;
        for _ in 0..self.unsigned_varint()? {
            let tag = self.unsigned_varint()?;
            if last.is_some_and(|last| last >= tag) {
                return Err(DecodeError::TagOrder(tag));
            }
            last = Some(tag);
            let size = self.unsigned_varint()?;
            let value = self.take(usize::try_from(size).unwrap_or(usize::MAX))?;
            let after = std::mem::replace(&mut self.bytes, value);
            if read_known(tag, self)? && self.remaining() > 0 {
                return Err(DecodeError::TagSize { tag, left: self.remaining() });
            }
            self.bytes = after;
        }
        Ok(())
    }
}
