//! Records of a batch: decoding without copying, and encoding.

use bytes::{BufMut, BytesMut};
use chronik_types::{Offset, Timestamp};

use super::{BatchHeader, TimestampType};
use crate::varint::{
    VarintError, read_varint, read_varlong, varint_bytes, varlong_bytes, write_varint,
    write_varlong,
};

/// A record is malformed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// A varint is malformed or truncated.
    #[error("truncated or too long varint in a record")]
    Varint(#[from] VarintError),
    /// The batch ends within a record.
    #[error("truncated record")]
    Truncated,
    /// The length of the record does not match its content.
    #[error("record length {length} does not match the content")]
    Length {
        /// The length field.
        length: i32,
    },
    /// The header count is negative.
    #[error("invalid header count {0} in a record")]
    HeaderCount(i32),
    /// The length of a header key is negative.
    #[error("invalid header key length {0} in a record")]
    HeaderKey(i32),
    /// The timestamp or offset is out of range.
    #[error("timestamp or offset of a record out of range")]
    OutOfRange,
}

/// A record that borrows from the bytes of its batch.
#[derive(Clone, Copy, Debug)]
pub struct RecordRef<'a> {
    /// The offset.
    pub offset: Offset,
    /// The timestamp of the producer, or the append time of the batch.
    pub timestamp: Timestamp,
    /// The key, if present.
    pub key: Option<&'a [u8]>,
    /// The value; `None` for a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers, in order. Keys can repeat.
    pub headers: HeadersIter<'a>,
}

/// A record header. Clients decode the key as UTF-8; the broker does not check it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header<'a> {
    /// The key.
    pub key: &'a [u8],
    /// The value, if present.
    pub value: Option<&'a [u8]>,
}

/// The headers of a record, in order.
#[derive(Clone, Copy, Debug, Default)]
pub struct HeadersIter<'a> {
    /// Invariant: exactly `left` valid headers.
    rest: &'a [u8],
    left: usize,
}

impl<'a> Iterator for HeadersIter<'a> {
    type Item = Header<'a>;

    fn next(&mut self) -> Option<Header<'a>> {
        self.left = self.left.checked_sub(1)?;
        read_header(&mut self.rest).ok()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for HeadersIter<'_> {}

/// Reads a record from the start of `bytes` and advances `bytes`.
pub(crate) fn read_record<'a>(
    bytes: &mut &'a [u8],
    header: &BatchHeader,
) -> Result<RecordRef<'a>, RecordError> {
    let mut rest = *bytes;
    let length = read_varint(&mut rest)?;
    let size = usize::try_from(length).map_err(|_| RecordError::Length { length })?;
    let (mut body, after) = rest.split_at_checked(size).ok_or(RecordError::Truncated)?;
    let (_attributes, tail) = body.split_first().ok_or(RecordError::Length { length })?;
    body = tail;
    let timestamp_delta = read_varlong(&mut body)?;
    let offset_delta = read_varint(&mut body)?;
    let key = read_bytes(&mut body).map_err(|e| as_length_error(length, e))?;
    let value = read_bytes(&mut body).map_err(|e| as_length_error(length, e))?;
    let headers = read_headers(&mut body).map_err(|e| as_length_error(length, e))?;
    if !body.is_empty() {
        return Err(RecordError::Length { length });
    }
    let timestamp = match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => header.max_timestamp,
        TimestampType::CreateTime => {
            header.base_timestamp.checked_add(timestamp_delta).ok_or(RecordError::OutOfRange)?
        }
    };
    let offset =
        header.base_offset.checked_add(i64::from(offset_delta)).ok_or(RecordError::OutOfRange)?;
    *bytes = after;
    Ok(RecordRef { offset, timestamp: Timestamp(timestamp), key, value, headers })
}

/// A field that exceeds the end of its record means that the record length is wrong.
fn as_length_error(length: i32, error: RecordError) -> RecordError {
    if error == RecordError::Truncated { RecordError::Length { length } } else { error }
}

fn read_headers<'a>(body: &mut &'a [u8]) -> Result<HeadersIter<'a>, RecordError> {
    let count = read_varint(body)?;
    let left = usize::try_from(count).map_err(|_| RecordError::HeaderCount(count))?;
    let all = *body;
    for _ in 0..left {
        read_header(body)?;
    }
    let rest = all.get(..all.len() - body.len()).unwrap_or_default();
    Ok(HeadersIter { rest, left })
}

fn read_header<'a>(body: &mut &'a [u8]) -> Result<Header<'a>, RecordError> {
    let mut rest = *body;
    let length = read_varint(&mut rest)?;
    let size = usize::try_from(length).map_err(|_| RecordError::HeaderKey(length))?;
    let (key, mut rest) = rest.split_at_checked(size).ok_or(RecordError::Truncated)?;
    let value = read_bytes(&mut rest)?;
    *body = rest;
    Ok(Header { key, value })
}

/// Reads length-prefixed bytes. All negative lengths mean `None`, as in Kafka.
fn read_bytes<'a>(body: &mut &'a [u8]) -> Result<Option<&'a [u8]>, RecordError> {
    let length = read_varint(body)?;
    let Ok(size) = usize::try_from(length) else { return Ok(None) };
    let (bytes, rest) = body.split_at_checked(size).ok_or(RecordError::Truncated)?;
    *body = rest;
    Ok(Some(bytes))
}

/// The fields of a record to write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordFields<'a> {
    pub(crate) timestamp_delta: i64,
    pub(crate) offset_delta: i32,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: &'a [Header<'a>],
}

/// Appends a record to `out`. Returns `None` without writing if a length exceeds 32 bits.
pub(crate) fn write_record(out: &mut BytesMut, record: &RecordFields<'_>) -> Option<()> {
    let mut size = 1 + varlong_bytes(record.timestamp_delta) + varint_bytes(record.offset_delta);
    size += encoded_length(record.key)? + encoded_length(record.value)?;
    size += varint_bytes(i32::try_from(record.headers.len()).ok()?);
    for header in record.headers {
        size += encoded_length(Some(header.key))? + encoded_length(header.value)?;
    }
    let length = i32::try_from(size).ok()?;
    // Otherwise a large value fills the buffer exactly, and the next byte doubles it.
    out.reserve(varint_bytes(length) + size);
    write_varint(out, length);
    out.put_i8(0);
    write_varlong(out, record.timestamp_delta);
    write_varint(out, record.offset_delta);
    write_bytes(out, record.key);
    write_bytes(out, record.value);
    write_varint(out, record.headers.len() as i32);
    for header in record.headers {
        write_bytes(out, Some(header.key));
        write_bytes(out, header.value);
    }
    Some(())
}

fn encoded_length(bytes: Option<&[u8]>) -> Option<usize> {
    let Some(bytes) = bytes else { return Some(varint_bytes(-1)) };
    Some(varint_bytes(i32::try_from(bytes.len()).ok()?) + bytes.len())
}

fn write_bytes(out: &mut impl BufMut, bytes: Option<&[u8]>) {
    match bytes {
        None => write_varint(out, -1),
        Some(bytes) => {
            write_varint(out, bytes.len() as i32);
            out.put_slice(bytes);
        }
    }
}
