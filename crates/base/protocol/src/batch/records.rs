//! Iterator over the records of a batch.

use std::borrow::Cow;

use super::record::read_record;
use super::{BatchError, BatchHeader, HEADER_BYTES, RecordRef};
use crate::compression::{CompressionType, decompress};

/// The decompressed records of a batch.
#[derive(Clone, Debug)]
pub struct BatchRecords<'b> {
    header: BatchHeader,
    bytes: Cow<'b, [u8]>,
}

/// Decompresses the records of `batch`, which must be exactly one batch. `max_decompressed_bytes`
/// limits compressed batches only. Does not verify the CRC.
///
/// # Errors
/// Those of [`BatchHeader::of`]; [`BatchError::UnknownCompressionType`], [`BatchError::Decompress`],
/// [`BatchError::BadRecordCount`].
pub fn records(
    batch: &[u8],
    max_decompressed_bytes: usize,
) -> Result<BatchRecords<'_>, BatchError> {
    let header = BatchHeader::of(batch)?;
    if header.record_count < 0 {
        return Err(BatchError::BadRecordCount(header.record_count));
    }
    let stored = batch.get(HEADER_BYTES..).unwrap_or_default();
    let bytes = match header.attributes.compression_type()? {
        CompressionType::None => Cow::Borrowed(stored),
        // Empty batches after compaction can have a compression type without compressed data.
        _ if header.record_count == 0 && stored.is_empty() => Cow::Borrowed(stored),
        codec => Cow::Owned(decompress(codec, stored, max_decompressed_bytes)?),
    };
    Ok(BatchRecords { header, bytes })
}

impl BatchRecords<'_> {
    /// The encoded records, without compression.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The same records, independent of the batch. Copies only records that were not compressed.
    #[must_use]
    pub fn into_owned(self) -> BatchRecords<'static> {
        BatchRecords { header: self.header, bytes: Cow::Owned(self.bytes.into_owned()) }
    }

    /// The header of the batch.
    #[must_use]
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Iterates over the records. The iterator ends after an error. Bytes after the last record are an
    /// error.
    #[must_use]
    pub fn iter(&self) -> RecordsIter<'_> {
        RecordsIter {
            header: self.header,
            rest: &self.bytes,
            left: self.header.record_count,
            ended: false,
        }
    }
}

impl<'r> IntoIterator for &'r BatchRecords<'_> {
    type Item = Result<RecordRef<'r>, BatchError>;
    type IntoIter = RecordsIter<'r>;

    fn into_iter(self) -> RecordsIter<'r> {
        self.iter()
    }
}

/// See [`BatchRecords::iter`].
#[derive(Clone, Debug)]
pub struct RecordsIter<'r> {
    header: BatchHeader,
    rest: &'r [u8],
    left: i32,
    ended: bool,
}

impl<'r> Iterator for RecordsIter<'r> {
    type Item = Result<RecordRef<'r>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        if self.left == 0 {
            self.ended = true;
            let count = self.header.record_count;
            return (!self.rest.is_empty()).then_some(Err(BatchError::TrailingBytes(count)));
        }
        self.left -= 1;
        let record = read_record(&mut self.rest, &self.header).map_err(BatchError::from);
        self.ended = record.is_err();
        Some(record)
    }
}
