//! Record scan: reads only lengths, deltas and the presence of keys, for validation and lookup.
//!
//! **Invariants**: a scan holds at most [`WINDOW_BYTES`] of decompressed data. After each record, it
//! has consumed exactly the length of the record.

use chronik_types::varint::{Accumulator, zigzag_to_i32, zigzag_to_i64};

use super::{BatchError, RecordError};
use crate::compression::{CompressionType, Decompressor};
use crate::varint::{VarintError, read_varint, read_varlong};

/// The size of the buffer for decompressed data.
const WINDOW_BYTES: usize = 16 * 1024;

/// A source of encoded records.
pub(crate) trait RecordSource {
    /// Reads a 32-bit varint.
    fn varint(&mut self) -> Result<i32, BatchError>;
    /// Reads a 64-bit varint.
    fn varlong(&mut self) -> Result<i64, BatchError>;
    /// Skips `bytes`.
    fn skip(&mut self, bytes: u64) -> Result<(), BatchError>;
    /// The number of consumed bytes.
    fn consumed(&self) -> u64;
    /// Whether no bytes remain.
    fn at_end(&mut self) -> Result<bool, BatchError>;
}

/// The fields of a record that a scan returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ScannedRecord {
    /// The length of the record, without its length field.
    pub(crate) bytes: usize,
    pub(crate) timestamp_delta: i64,
    pub(crate) offset_delta: i32,
    pub(crate) has_key: bool,
}

/// Scans one record. Its fields must take exactly the length of the record.
pub(crate) fn scan_record(source: &mut impl RecordSource) -> Result<ScannedRecord, BatchError> {
    let length = source.varint()?;
    let size = u64::try_from(length).map_err(|_| RecordError::Length { length })?;
    let end = source.consumed() + size;
    // Record attributes are unused.
    source.skip(1)?;
    let timestamp_delta = source.varlong()?;
    let offset_delta = source.varint()?;
    let has_key = skip_bytes(source)?;
    skip_bytes(source)?;
    skip_headers(source)?;
    if source.consumed() != end {
        return Err(RecordError::Length { length }.into());
    }
    let bytes = usize::try_from(size).unwrap_or(usize::MAX);
    Ok(ScannedRecord { bytes, timestamp_delta, offset_delta, has_key })
}

fn skip_headers(source: &mut impl RecordSource) -> Result<(), BatchError> {
    let count = source.varint()?;
    if count < 0 {
        return Err(RecordError::HeaderCount(count).into());
    }
    for _ in 0..count {
        let key = source.varint()?;
        source.skip(u64::try_from(key).map_err(|_| RecordError::HeaderKey(key))?)?;
        skip_bytes(source)?;
    }
    Ok(())
}

/// Skips length-prefixed bytes. Returns whether they are not null.
fn skip_bytes(source: &mut impl RecordSource) -> Result<bool, BatchError> {
    match u64::try_from(source.varint()?) {
        Err(_) => Ok(false),
        Ok(bytes) => source.skip(bytes).map(|()| true),
    }
}

/// Uncompressed records.
#[derive(Debug)]
pub(crate) struct SliceSource<'a> {
    rest: &'a [u8],
    total: usize,
}

impl<'a> SliceSource<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, total: bytes.len() }
    }
}

impl RecordSource for SliceSource<'_> {
    #[inline]
    fn varint(&mut self) -> Result<i32, BatchError> {
        if self.rest.is_empty() {
            return Err(RecordError::Truncated.into());
        }
        Ok(read_varint(&mut self.rest).map_err(RecordError::from)?)
    }

    #[inline]
    fn varlong(&mut self) -> Result<i64, BatchError> {
        Ok(read_varlong(&mut self.rest).map_err(RecordError::from)?)
    }

    #[inline]
    fn skip(&mut self, bytes: u64) -> Result<(), BatchError> {
        let after = usize::try_from(bytes).ok().and_then(|bytes| self.rest.get(bytes..));
        self.rest = after.ok_or(RecordError::Truncated)?;
        Ok(())
    }

    #[inline]
    fn consumed(&self) -> u64 {
        (self.total - self.rest.len()) as u64
    }

    fn at_end(&mut self) -> Result<bool, BatchError> {
        Ok(self.rest.is_empty())
    }
}

/// Compressed records, decompressed into a window of fixed size.
#[derive(Debug)]
pub(crate) struct StreamSource<'a> {
    decompressor: Decompressor<'a>,
    window: Vec<u8>,
    /// The number of decompressed bytes in the window.
    filled: usize,
    /// The position of the next byte in the window.
    at: usize,
    /// The number of bytes consumed before this window.
    before: u64,
}

impl<'a> StreamSource<'a> {
    pub(crate) fn new(
        codec: CompressionType,
        bytes: &'a [u8],
        limit: usize,
    ) -> Result<Self, BatchError> {
        let decompressor = Decompressor::new(codec, bytes, limit)?;
        Ok(Self { decompressor, window: vec![0; WINDOW_BYTES], filled: 0, at: 0, before: 0 })
    }

    /// Refills the window if it is consumed. Returns false at the end.
    fn refill(&mut self) -> Result<bool, BatchError> {
        if self.at == self.filled {
            self.before += self.filled as u64;
            self.at = 0;
            self.filled = 0;
            self.filled = self.decompressor.read(&mut self.window)?;
        }
        Ok(self.at < self.filled)
    }

    fn unsigned_varint(&mut self) -> Result<u64, BatchError> {
        let mut number = Accumulator::default();
        loop {
            if self.at == self.filled && !self.refill()? {
                return Err(RecordError::Truncated.into());
            }
            let byte = *self.window.get(self.at).ok_or(RecordError::Truncated)?;
            self.at += 1;
            if let Some(raw) = number.push(byte).map_err(|_| RecordError::Varint(VarintError))? {
                return Ok(raw);
            }
        }
    }
}

impl RecordSource for StreamSource<'_> {
    fn varint(&mut self) -> Result<i32, BatchError> {
        // Unlike `read_varint`, this accepts a number that is padded to more than 5 bytes.
        let raw =
            u32::try_from(self.unsigned_varint()?).map_err(|_| RecordError::Varint(VarintError))?;
        Ok(zigzag_to_i32(raw))
    }

    fn varlong(&mut self) -> Result<i64, BatchError> {
        self.unsigned_varint().map(zigzag_to_i64)
    }

    fn skip(&mut self, bytes: u64) -> Result<(), BatchError> {
        let mut left = bytes;
        while left > 0 {
            if !self.refill()? {
                return Err(RecordError::Truncated.into());
            }
            let step = left.min((self.filled - self.at) as u64);
            self.at += step as usize;
            left -= step;
        }
        Ok(())
    }

    fn consumed(&self) -> u64 {
        self.before + self.at as u64
    }

    fn at_end(&mut self) -> Result<bool, BatchError> {
        self.refill().map(|more| !more)
    }
}
