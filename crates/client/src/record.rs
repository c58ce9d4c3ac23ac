//! Records, and their extraction from fetched batches.

use std::collections::HashSet;

use bytes::Bytes;
use chronik_protocol::{
    batch::{BatchError, BatchHeader, ControlRecordType, Header, RecordRef, batches, records},
    compression::DecompressError,
    messages::AbortedTransaction,
};
use chronik_types::{ProducerId, Timestamp};

use crate::metadata::PartitionName;

/// Limit of a decompressed batch.
const DECOMPRESSED_BYTES_MAX: usize = 1 << 30;
/// Limit of the list of headers of a record, if less memory is left. An empty header grows from 2 to 64 bytes.
const HEADER_LIST_BYTES_MAX: usize = 64 << 20;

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
/// subtracted from `bytes_left`, and the extraction ends when that is 0.
pub(crate) fn extract(
    partition: &PartitionName,
    from: i64,
    bytes: &[u8],
    aborted: &[AbortedTransaction],
    bytes_left: &mut usize,
) -> Result<Extracted, BatchError> {
    let mut aborted: Vec<_> = aborted.iter().collect();
    aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
    let mut aborted_producers = HashSet::new();
    let mut extracted = Extracted { records: Vec::new(), next_offset: from };
    for batch in batches(bytes) {
        if *bytes_left == 0 {
            break;
        }
        let (header, batch) = batch?;
        while let Some(begun) = aborted.pop_if(|begun| begun.first_offset <= header.last_offset().0)
        {
            aborted_producers.insert(ProducerId(begun.producer_id));
        }
        if header.attributes.is_control() {
            if is_abort_marker(batch)? {
                aborted_producers.remove(&header.producer_id);
            }
        } else if !(header.attributes.is_transactional()
            && aborted_producers.contains(&header.producer_id))
            && let Some(rest) =
                append(&mut extracted.records, partition, from, &header, batch, bytes_left)?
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
) -> Result<Option<i64>, BatchError> {
    // A batch can begin before the fetch offset.
    let count = usize::try_from(header.record_count).unwrap_or(0).min(batch.len());
    all.reserve(count);
    for record in &records(batch, DECOMPRESSED_BYTES_MAX)? {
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
            let consumed =
                ConsumedRecord { partition, offset: record.offset.0, record: copy(&record) };
            *bytes_left = bytes_left.saturating_sub(consumed.memory_bytes());
            all.push(consumed);
        }
    }
    Ok(None)
}

fn is_abort_marker(batch: &[u8]) -> Result<bool, BatchError> {
    let markers = records(batch, DECOMPRESSED_BYTES_MAX)?;
    let key = markers.iter().next().transpose()?.and_then(|marker| marker.key);
    Ok(key.and_then(ControlRecordType::from_key) == Some(ControlRecordType::Abort))
}

fn copy(record: &RecordRef<'_>) -> Record {
    let headers = record.headers.map(|header| RecordHeader {
        key: Bytes::copy_from_slice(header.key),
        value: header.value.map(Bytes::copy_from_slice),
    });
    Record {
        timestamp: record.timestamp,
        key: record.key.map(Bytes::copy_from_slice),
        value: record.value.map(Bytes::copy_from_slice),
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
        let extracted = extract(&partition, 0, &bytes.concat(), &aborted, &mut 9_999).unwrap();
        let expected = ["committed", "without transaction", "committed later"];
        assert_eq!(values(&extracted), expected.map(str::as_bytes));
        assert_eq!(extracted.next_offset, 7);
    }

    #[test]
    fn records_before_the_fetch_offset_are_skipped() {
        let bytes = [batch(10, -1, false, &["a", "b", "c"]), batch(13, -1, false, &["d"])].concat();
        let partition = PartitionName::new("t", 0);
        let extracted = extract(&partition, 12, &bytes, &[], &mut 9_999).unwrap();
        assert_eq!(values(&extracted), [b"c", b"d"]);
        assert_eq!(extracted.next_offset, 14);
        let partial = extract(&partition, 12, &bytes[..bytes.len() - 1], &[], &mut 9_999).unwrap();
        assert_eq!((values(&partial), partial.next_offset), (vec![&b"c"[..]], 13));
        let nothing = extract(&partition, 12, &[], &[], &mut 9_999).unwrap();
        assert_eq!((nothing.records.len(), nothing.next_offset), (0, 12));
    }

    #[test]
    fn the_extraction_ends_at_the_memory_limit() {
        let bytes = [batch(0, -1, false, &["a", "b"]), batch(2, -1, false, &["c"])].concat();
        let partition = PartitionName::new("t", 0);
        for from in 0..2 {
            let mut left = 1;
            let one = extract(&partition, from, &bytes, &[], &mut left).unwrap();
            assert_eq!((one.records.len(), one.next_offset), (1, from + 1));
            let nothing = extract(&partition, from, &bytes, &[], &mut left).unwrap();
            assert_eq!((nothing.records.len(), nothing.next_offset), (0, from));
        }
    }
}
