//! Writer for encoded messages. Copies fields into a buffer and references record batches.

use bytes::{BufMut, Bytes, BytesMut};

use super::EncodeError;

/// Collects an encoded message. Fields are copied into a buffer; shared record batches become separate
/// chunks and are not copied.
#[derive(Debug, Default)]
pub struct Writer {
    chunks: Vec<Bytes>,
    buffer: BytesMut,
    /// The different error codes in the message, except 0.
    error_codes: Vec<i16>,
}

/// The start of a tagged field, returned by [`Writer::begin_tag`].
#[derive(Debug)]
pub(crate) struct TagMark {
    start: usize,
    chunks: usize,
}

impl Writer {
    /// An empty writer.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty writer with a buffer of this capacity.
    #[must_use]
    pub fn with_capacity(bytes: usize) -> Self {
        Self { buffer: BytesMut::with_capacity(bytes), ..Self::default() }
    }

    /// Appends a copy of `bytes`.
    pub fn put(&mut self, bytes: &[u8]) {
        self.buffer.put_slice(bytes);
    }

    /// Appends shared bytes without copying.
    pub fn put_chunk(&mut self, chunk: Bytes) {
        if chunk.is_empty() {
            return;
        }
        if !self.buffer.is_empty() {
            self.chunks.push(self.buffer.split().freeze());
        }
        self.chunks.push(chunk);
    }

    /// Appends an unsigned varint.
    pub fn unsigned_varint(&mut self, mut n: u32) {
        while n >= 0x80 {
            self.buffer.put_u8((n & 0x7F) as u8 | 0x80);
            n >>= 7;
        }
        self.buffer.put_u8(n as u8);
    }

    /// Appends the length of a string, at most 32767 as in Kafka; `None` for null.
    pub(crate) fn string_length(
        &mut self,
        length: Option<usize>,
        flexible: bool,
    ) -> Result<(), EncodeError> {
        let wire = match length {
            None => -1,
            Some(n) => i16::try_from(n).map_err(|_| EncodeError::TooLong(n))?,
        };
        if flexible {
            self.unsigned_varint((i32::from(wire) + 1).cast_unsigned());
        } else {
            self.put(&wire.to_be_bytes());
        }
        Ok(())
    }

    /// Appends the length of a byte array, records or an array; `None` for null.
    pub(crate) fn length(
        &mut self,
        length: Option<usize>,
        flexible: bool,
    ) -> Result<(), EncodeError> {
        let wire = match length {
            None => -1,
            Some(n) => i32::try_from(n).map_err(|_| EncodeError::TooLong(n))?,
        };
        if flexible {
            self.unsigned_varint(wire.cast_unsigned().wrapping_add(1));
        } else {
            self.put(&wire.to_be_bytes());
        }
        Ok(())
    }

    /// Starts a tagged field. The caller then writes the value and calls [`Writer::end_tag`].
    pub(crate) fn begin_tag(&mut self, tag: u32) -> TagMark {
        self.unsigned_varint(tag);
        TagMark { start: self.buffer.len(), chunks: self.chunks.len() }
    }

    /// Ends a tagged field: inserts the size of the value before it.
    pub(crate) fn end_tag(&mut self, mark: &TagMark) -> Result<(), EncodeError> {
        assert!(mark.chunks == self.chunks.len(), "tagged fields cannot have records");
        let end = self.buffer.len();
        let size = end - mark.start;
        self.unsigned_varint(u32::try_from(size).map_err(|_| EncodeError::TooLong(size))?);
        // The size is appended after the value and then moved before it.
        let size_bytes = self.buffer.len() - end;
        if let Some(field) = self.buffer.get_mut(mark.start..) {
            field.rotate_right(size_bytes);
        }
        Ok(())
    }

    pub(crate) fn add_error_code(&mut self, code: i16) {
        if code != 0 && !self.error_codes.contains(&code) {
            self.error_codes.push(code);
        }
    }

    /// Removes the different error codes that were written at any depth of the message, except 0.
    pub(crate) fn take_error_codes(&mut self) -> Vec<i16> {
        std::mem::take(&mut self.error_codes)
    }

    /// Returns the encoded message.
    #[must_use]
    pub fn finish(mut self) -> Chunks {
        if !self.buffer.is_empty() {
            self.chunks.push(self.buffer.freeze());
        }
        Chunks(self.chunks)
    }
}

/// An encoded message as a list of chunks. No chunk is empty.
#[derive(Clone, Debug, Default)]
pub struct Chunks(Vec<Bytes>);

impl Chunks {
    /// The total length in bytes.
    #[must_use]
    pub fn total_bytes(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    /// The chunks, in order.
    pub fn iter(&self) -> std::slice::Iter<'_, Bytes> {
        self.0.iter()
    }

    /// The list of chunks.
    #[must_use]
    pub fn into_inner(self) -> Vec<Bytes> {
        self.0
    }

    /// Copies all chunks into one buffer.
    #[must_use]
    pub fn concat(&self) -> BytesMut {
        let mut bytes = BytesMut::with_capacity(self.total_bytes());
        for chunk in &self.0 {
            bytes.extend_from_slice(chunk);
        }
        bytes
    }
}

impl<'c> IntoIterator for &'c Chunks {
    type Item = &'c Bytes;
    type IntoIter = std::slice::Iter<'c, Bytes>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

impl IntoIterator for Chunks {
    type Item = Bytes;
    type IntoIter = std::vec::IntoIter<Bytes>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl From<Vec<Bytes>> for Chunks {
    fn from(mut chunks: Vec<Bytes>) -> Self {
        chunks.retain(|chunk| !chunk.is_empty());
        Self(chunks)
    }
}
