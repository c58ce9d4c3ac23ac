//! Records, and their extraction from fetched batches.

use std::{collections::HashSet, sync::Arc};

use bytes::Bytes;
use chronik_protocol::{
    batch::{
        BatchError, BatchHeader, BatchRecords, ControlRecordType, Header, RecordRef, batches,
        records,
    },
    compression::DecompressError,
    messages::AbortedTransaction,
};
use chronik_types::{ProducerId, Timestamp};

use crate::metadata::PartitionName;

/// Limit of a decompressed batch.
pub(crate) const DECOMPRESSED_BYTES_MAX: usize = 1 << 30;
/// Limit of the list of headers of a record, if less memory is left. An empty header grows from 2 to 64 bytes.
const HEADER_LIST_BYTES_MAX: usize = 64 << 20;
/// The decompressed size of a batch from which a content that fills most of it is not copied.
const SHARED_BYTES_MIN: usize = 4 << 20;

/// A record that is produced or consumed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The timestamp of the producer, or the append time.
    pub timestamp: Timestamp,
    /// The key, if present.
    pub key: Option<Bytes>,
    /// The value; `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers in order. Keys can repeat.
    pub headers: Vec<RecordHeader>,
}

/// A header of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordHeader {
    /// The key, which clients decode as UTF-8.
    pub key: Bytes,
    /// The value, if present.
    pub value: Option<Bytes>,
}

impl RecordHeader {
    pub(crate) fn borrow(&self) -> Header<'_> {
        Header { key: &self.key, value: self.value.as_deref() }
    }
}

/// A record with its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    /// The partition.
    pub partition: PartitionName,
    /// The offset.
    pub offset: i64,
    /// The record.
    pub record: Record,
    /// Whether it was written in a transaction.
    pub is_transactional: bool,
}

impl ConsumedRecord {
    /// The memory that the record occupies.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let Record { key, value, headers, .. } = &self.record;
        let headers = headers
            .iter()
            .map(|header| size_of::<RecordHeader>() + header.key.len() + length(&header.value));
        size_of::<Self>() + length(key) + length(value) + headers.sum::<usize>()
    }
}

/// The records of one fetched partition.
pub(crate) struct Extracted {
    pub records: Vec<ConsumedRecord>,
    /// The first offset that is not extracted.
    pub next_offset: i64,
}

/// Extracts the records from `from` on. Control records are skipped, and also the records of aborted
/// transactions, which the broker lists for readers of committed records. The memory of the records is
/// subtracted from `bytes_left`, and the extraction ends when that is 0. No further batch begins when only `bytes_spared` are left.
/// `batch_bytes_max` limits the decompression of each batch.
pub(crate) fn extract(
    partition: &PartitionName,
    from: i64,
    bytes: &[u8],
    aborted: &[AbortedTransaction],
    bytes_left: &mut usize,
    bytes_spared: usize,
    batch_bytes_max: usize,
) -> Result<Extracted, BatchError> {
    let mut aborted: Vec<_> = aborted.iter().collect();
    aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
    let mut aborted_producers = HashSet::new();
    let mut extracted = Extracted { records: Vec::new(), next_offset: from };
    for batch in batches(bytes) {
        if *bytes_left <= bytes_spared {
            break;
        }
        let (header, batch) = batch?;
        while let Some(begun) = aborted.pop_if(|begun| begun.first_offset <= header.last_offset().0)
        {
            aborted_producers.insert(ProducerId(begun.producer_id));
        }
        if header.attributes.is_control() {
            if is_abort_marker(batch, batch_bytes_max)? {
                aborted_producers.remove(&header.producer_id);
            }
        } else if !(header.attributes.is_transactional()
            && aborted_producers.contains(&header.producer_id))
            && let Some(rest) = append(
                &mut extracted.records,
                partition,
                from,
                &header,
                batch,
                bytes_left,
                batch_bytes_max,
            )?
        {
            extracted.next_offset = rest;
            break;
        }
        extracted.next_offset = header.next_offset().0;
    }
    Ok(extracted)
}

/// Returns the offset of the first record that does not fit.
fn append(
    all: &mut Vec<ConsumedRecord>,
    partition: &PartitionName,
    from: i64,
    header: &BatchHeader,
    batch: &[u8],
    bytes_left: &mut usize,
    batch_bytes_max: usize,
) -> Result<Option<i64>, BatchError> {
    // A batch can begin before the fetch offset.
    let count = usize::try_from(header.record_count).unwrap_or(0).min(batch.len());
    all.reserve(count);
    let decoded = records(batch, batch_bytes_max)?;
    let large;
    let (records, shared) = if header.is_compressed() && decoded.bytes().len() >= SHARED_BYTES_MIN {
        large = Arc::new(decoded.into_owned());
        (&*large, Some(Bytes::from_owner(SharedRecords(Arc::clone(&large)))))
    } else {
        (&decoded, None)
    };
    for record in records {
        let record = record?;
        if record.offset.0 >= from {
            if *bytes_left == 0 {
                return Ok(Some(record.offset.0));
            }
            let limit = HEADER_LIST_BYTES_MAX.max(*bytes_left);
            if record.headers.len() > limit / size_of::<RecordHeader>() {
                return Err(DecompressError::TooLarge { limit }.into());
            }
            let partition = partition.clone();
            let consumed = ConsumedRecord {
                partition,
                offset: record.offset.0,
                record: copy(&record, shared.as_ref()),
                is_transactional: header.attributes.is_transactional(),
            };
            *bytes_left = bytes_left.saturating_sub(consumed.memory_bytes());
            all.push(consumed);
        }
    }
    Ok(None)
}

fn is_abort_marker(batch: &[u8], batch_bytes_max: usize) -> Result<bool, BatchError> {
    let markers = records(batch, batch_bytes_max)?;
    let key = markers.iter().next().transpose()?.and_then(|marker| marker.key);
    Ok(key.and_then(ControlRecordType::from_key) == Some(ControlRecordType::Abort))
}

struct SharedRecords(Arc<BatchRecords<'static>>);

impl AsRef<[u8]> for SharedRecords {
    fn as_ref(&self) -> &[u8] {
        self.0.bytes()
    }
}

/// `shared` contains the record, if its batch is large.
fn copy(record: &RecordRef<'_>, shared: Option<&Bytes>) -> Record {
    let content = |part: &[u8]| match shared {
        Some(shared) if part.len() > shared.len() / 2 => shared.slice_ref(part),
        _ => Bytes::copy_from_slice(part),
    };
    let headers = record
        .headers
        .map(|header| RecordHeader { key: content(header.key), value: header.value.map(content) });
    Record {
        timestamp: record.timestamp,
        key: record.key.map(content),
        value: record.value.map(content),
        headers: headers.collect(),
    }
}

#[cfg(test)]
mod tests {
    use chronik_protocol::batch::{
        BatchBuilder, EndTransactionMarker, TransactionResult, assign_base_offset,
        end_transaction_marker,
    };
    use chronik_types::{LeaderEpoch, Offset, ProducerEpoch};

    use super::*;

    fn batch(offset: i64, producer: i64, transactional: bool, values: &[&str]) -> Vec<u8> {
        let mut builder = BatchBuilder::new().base_offset(Offset(offset));
        builder = builder.producer(ProducerId(producer), ProducerEpoch(0), 0);
        if transactional {
            builder = builder.transactional();
        }
        for value in values {
            builder.append(Timestamp(5), None, Some(value.as_bytes()), &[]).unwrap();
        }
        builder.build().unwrap().to_vec()
    }

    fn marker(offset: i64, producer: i64, result: TransactionResult) -> Vec<u8> {
        let marker = EndTransactionMarker { result, coordinator_epoch: 0 };
        let (id, epoch) = (ProducerId(producer), ProducerEpoch(0));
        let mut batch = end_transaction_marker(marker, id, epoch, Timestamp(5)).unwrap();
        assign_base_offset(&mut batch, Offset(offset), LeaderEpoch(0));
        batch.to_vec()
    }

    fn values(extracted: &Extracted) -> Vec<&[u8]> {
        extracted.records.iter().map(|found| found.record.value.as_deref().unwrap()).collect()
    }

    #[test]
    fn records_of_aborted_transactions_are_skipped() {
        let bytes = [
            batch(0, 1, true, &["aborted"]),
            batch(1, 2, true, &["committed"]),
            batch(2, 1, false, &["without transaction"]),
            marker(3, 1, TransactionResult::Abort),
            batch(4, 1, true, &["committed later"]),
            marker(5, 2, TransactionResult::Commit),
            marker(6, 1, TransactionResult::Commit),
        ];
        let aborted = [AbortedTransaction { producer_id: 1, first_offset: 0 }];
        let partition = PartitionName::new("t", 0);
        let extracted =
            extract(&partition, 0, &bytes.concat(), &aborted, &mut 9_999, 0, usize::MAX).unwrap();
        let expected = ["committed", "without transaction", "committed later"];
        assert_eq!(values(&extracted), expected.map(str::as_bytes));
        assert_eq!(extracted.next_offset, 7);
    }

    #[test]
    fn records_before_the_fetch_offset_are_skipped() {
        let bytes = [batch(10, -1, false, &["a", "b", "c"]), batch(13, -1, false, &["d"])].concat();
        let partition = PartitionName::new("t", 0);
        let extracted = extract(&partition, 12, &bytes, &[], &mut 9_999, 0, usize::MAX).unwrap();
        assert_eq!(values(&extracted), [b"c", b"d"]);
        assert_eq!(extracted.next_offset, 14);
        let partial =
            extract(&partition, 12, &bytes[..bytes.len() - 1], &[], &mut 9_999, 0, usize::MAX)
                .unwrap();
        assert_eq!((values(&partial), partial.next_offset), (vec![&b"c"[..]], 13));
        let nothing = extract(&partition, 12, &[], &[], &mut 9_999, 0, usize::MAX).unwrap();
        assert_eq!((nothing.records.len(), nothing.next_offset), (0, 12));
    }

    #[test]
    fn the_extraction_ends_at_the_memory_limit() {
        let bytes = [batch(0, -1, false, &["a", "b"]), batch(2, -1, false, &["c"])].concat();
        let partition = PartitionName::new("t", 0);
        for from in 0..2 {
            let mut left = 1;
            let one = extract(&partition, from, &bytes, &[], &mut left, 0, usize::MAX).unwrap();
            assert_eq!((one.records.len(), one.next_offset), (1, from + 1));
            let nothing = extract(&partition, from, &bytes, &[], &mut left, 0, usize::MAX).unwrap();
            assert_eq!((nothing.records.len(), nothing.next_offset), (0, from));
        }
    }
}
