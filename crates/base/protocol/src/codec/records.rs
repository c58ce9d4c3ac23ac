//! Record batches as a field of a message.

use bytes::Bytes;

use super::{DecodeError, EncodeError, ReadField, Reader, Version, WriteField, Writer};

/// The `records` field of Produce requests and Fetch responses: encoded record batches. Values with
/// equal bytes are equal.
#[derive(Clone, Debug, Default)]
pub enum Records<'a> {
    /// Null. Fetch responses use [`Records::EMPTY`] instead, because some clients do not support null.
    #[default]
    Null,
    /// Borrowed bytes.
    Borrowed(&'a [u8]),
    /// Shared chunks, which are sent without copying.
    Chunks(Vec<Bytes>),
}

impl Records<'_> {
    /// No records.
    pub const EMPTY: Self = Self::Borrowed(&[]);

    /// The length in bytes; 0 for null.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Null => 0,
            Self::Borrowed(bytes) => bytes.len(),
            Self::Chunks(chunks) => chunks.iter().map(Bytes::len).sum(),
        }
    }

    /// Whether the length is 0.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn bytes(&self) -> impl Iterator<Item = u8> {
        let (borrowed, chunks): (&[u8], &[Bytes]) = match self {
            Self::Null => (&[], &[]),
            Self::Borrowed(bytes) => (bytes, &[]),
            Self::Chunks(chunks) => (&[], chunks),
        };
        borrowed.iter().copied().chain(chunks.iter().flat_map(|chunk| chunk.iter().copied()))
    }
}

impl PartialEq for Records<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.is_null() == other.is_null()
            && self.len() == other.len()
            && self.bytes().eq(other.bytes())
    }
}

impl<'a> ReadField<'a> for Records<'a> {
    fn min_bytes(v: Version) -> usize {
        if v.flexible { 1 } else { 4 }
    }

    fn read(r: &mut Reader<'a>, v: Version) -> Result<Self, DecodeError> {
        Ok(match r.length(v.flexible)? {
            None => Self::Null,
            Some(length) => Self::Borrowed(r.take(length)?),
        })
    }
}

impl WriteField for Records<'_> {
    fn write(&self, w: &mut Writer, v: Version) -> Result<(), EncodeError> {
        w.length((!self.is_null()).then(|| self.len()), v.flexible)?;
        match self {
            Self::Null => {}
            Self::Borrowed(bytes) => w.put(bytes),
            Self::Chunks(chunks) => chunks.iter().for_each(|chunk| w.put_chunk(chunk.clone())),
        }
        Ok(())
    }

    fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }
}
