//! Batches after compaction: with fewer records, without records, or replaced by a placeholder.
//!
//! **Invariants**
//! - Offsets, leader epoch, producer and sequence numbers of a batch do not change.
//! - A placeholder is an empty batch without a producer. It stands for offsets whose batches were
//!   removed, so that a log has no gap.

use bytes::{BufMut, BytesMut};
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::record::read_record;
use super::{
    Attributes, BatchError, BatchHeader, BatchRecords, BuildError, HEADER_BYTES, RecordError,
};
use crate::compression::{CompressionType, compress};
use crate::varint::{read_varint, read_varlong, varlong_bytes, write_varint, write_varlong};

/// A batch cannot be rebuilt.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RebuildError {
    /// The batch is malformed.
    #[error(transparent)]
    Malformed(#[from] BatchError),
    /// The new batch cannot be built.
    #[error(transparent)]
    Build(#[from] BuildError),
}

impl BatchHeader {
    /// Whether the batch is a placeholder for removed offsets.
    #[must_use]
    pub fn is_placeholder(&self) -> bool {
        self.record_count == 0 && !self.is_idempotent()
    }

    /// The greatest timestamp of the records; -1 if there are none. The header of an empty batch keeps
    /// the timestamp of its removed records.
    #[must_use]
    pub fn max_record_timestamp(&self) -> i64 {
        if self.record_count == 0 { -1 } else { self.max_timestamp }
    }
}

/// Builds a placeholder for the offsets from `first` to `first + last_offset_delta`.
#[must_use]
pub fn placeholder(first: Offset, last_offset_delta: i32, epoch: LeaderEpoch) -> BytesMut {
    header_only(BatchHeader {
        base_offset: first,
        batch_bytes: HEADER_BYTES as u32,
        leader_epoch: epoch,
        crc: 0,
        attributes: Attributes::default(),
        last_offset_delta,
        base_timestamp: -1,
        max_timestamp: -1,
        producer_id: ProducerId::NONE,
        producer_epoch: ProducerEpoch::NONE,
        base_sequence: -1,
        record_count: 0,
    })
}

/// Builds the batch of `header` without its records. It keeps the sequence numbers of its producer.
#[must_use]
pub fn without_records(header: &BatchHeader) -> BytesMut {
    let attributes = header.attributes.with_compression_type(CompressionType::None);
    header_only(BatchHeader {
        batch_bytes: HEADER_BYTES as u32,
        attributes: attributes.with_delete_horizon(false),
        base_timestamp: -1,
        record_count: 0,
        ..*header
    })
}

fn header_only(mut header: BatchHeader) -> BytesMut {
    let mut batch = BytesMut::zeroed(HEADER_BYTES);
    header.write_with_crc(&mut batch);
    batch
}

/// Builds a batch from some records of another one. `retained` has an entry for each record, of which at
/// least one is true. `delete_horizon` sets the time from which compaction can remove the tombstones or
/// the transaction marker of the batch (KIP-534); `None` leaves it unchanged.
///
/// # Errors
/// See [`RebuildError`].
pub fn with_records(
    records: &BatchRecords<'_>,
    retained: &[bool],
    delete_horizon: Option<i64>,
) -> Result<BytesMut, RebuildError> {
    let mut header = *records.header();
    let base_timestamp = delete_horizon.unwrap_or(header.base_timestamp);
    let out_of_range = || BatchError::from(RecordError::OutOfRange);
    let shift = header.base_timestamp.checked_sub(base_timestamp).ok_or_else(out_of_range)?;
    let mut batch = BytesMut::zeroed(HEADER_BYTES);
    let (mut count, mut max_timestamp) = (0, i64::MIN);
    let mut rest = records.bytes();
    for retained in retained {
        let from = rest;
        let record = read_record(&mut rest, &header).map_err(BatchError::from)?;
        if *retained {
            let encoded = from.get(..from.len() - rest.len()).unwrap_or_default();
            put_shifted(&mut batch, encoded, shift).map_err(BatchError::from)?;
            max_timestamp = max_timestamp.max(record.timestamp.0);
            count += 1;
        }
    }
    if count == 0 {
        return Err(BuildError::Empty.into());
    }
    let codec = header.attributes.compression_type().map_err(BatchError::from)?;
    if codec != CompressionType::None {
        let plain = batch.split_off(HEADER_BYTES);
        batch.extend_from_slice(&compress(codec, None, &plain).map_err(BuildError::from)?);
    }
    header.batch_bytes =
        i32::try_from(batch.len()).map_err(|_| BuildError::TooLarge)?.unsigned_abs();
    let has_horizon = delete_horizon.is_some() || header.attributes.has_delete_horizon();
    header.attributes = header.attributes.with_delete_horizon(has_horizon);
    header.base_timestamp = base_timestamp;
    header.max_timestamp = max_timestamp;
    header.record_count = count;
    header.write_with_crc(&mut batch);
    Ok(batch)
}

/// Builds a batch without the records before `start`; `None` if it has none of these.
///
/// # Errors
/// See [`RebuildError`].
pub fn without_records_before(
    batch: &[u8],
    start: Offset,
    decompressed_bytes_max: usize,
) -> Result<Option<BytesMut>, RebuildError> {
    let header = BatchHeader::of(batch)?;
    if header.base_offset >= start || header.record_count == 0 {
        return Ok(None);
    }

    if header.next_offset() <= start {
        return Ok(Some(without_records(&header)));
    }

    let records = super::records(batch, decompressed_bytes_max)?;
    let retained = records.iter().map(|record| Ok(record?.offset >= start));
    let retained: Vec<bool> = retained.collect::<Result<_, BatchError>>()?;
    match (retained.contains(&false), retained.contains(&true)) {
        (false, _) => Ok(None),
        (true, false) => Ok(Some(without_records(&header))),
        (true, true) => with_records(&records, &retained, None).map(Some),
    }
}

/// Appends an encoded record whose timestamp delta increases by `shift`.
fn put_shifted(out: &mut BytesMut, encoded: &[u8], shift: i64) -> Result<(), RecordError> {
    if shift == 0 {
        out.put_slice(encoded);
        return Ok(());
    }
    let mut body = encoded;
    read_varint(&mut body)?;
    let (attributes, mut body) = body.split_first().ok_or(RecordError::Truncated)?;
    let delta = read_varlong(&mut body)?.checked_add(shift).ok_or(RecordError::OutOfRange)?;
    let size = 1 + varlong_bytes(delta) + body.len();
    write_varint(out, i32::try_from(size).map_err(|_| RecordError::OutOfRange)?);
    out.put_u8(*attributes);
    write_varlong(out, delta);
    out.put_slice(body);
    Ok(())
}

#[cfg(test)]
mod tests {
    use chronik_types::Timestamp;

    use super::*;
    use crate::batch::{BatchBuilder, Header, batches, records, verify_crc};

    const LIMIT: usize = 1 << 20;

    /// Offset, timestamp, key and value of a record.
    type ReadRecord = (i64, i64, Option<Vec<u8>>, Option<Vec<u8>>);

    fn read(batch: &[u8]) -> Vec<ReadRecord> {
        verify_crc(batch).unwrap();
        let records = records(batch, LIMIT).unwrap();
        let owned = |bytes: Option<&[u8]>| bytes.map(<[u8]>::to_vec);
        let all = records.iter().map(Result::unwrap);
        all.map(|r| (r.offset.0, r.timestamp.0, owned(r.key), owned(r.value))).collect()
    }

    fn batch(codec: CompressionType) -> BytesMut {
        let mut builder = BatchBuilder::new()
            .base_offset(Offset(100))
            .leader_epoch(LeaderEpoch(4))
            .compression(codec, None)
            .producer(ProducerId(7), ProducerEpoch(1), 30);
        let headers = [Header { key: b"h", value: Some(b"x") }];
        for (timestamp, value) in [(5_000, Some(b"a")), (9_000, None), (4_000, Some(b"c"))] {
            let value = value.map(|value| value.as_slice());
            builder.append(Timestamp(timestamp), Some(b"key"), value, &headers).unwrap();
        }
        builder.build().unwrap()
    }

    #[test]
    fn retained_records_are_unchanged_in_every_compression_type() {
        for codec in CompressionType::ALL {
            let original = batch(codec);
            let parsed = records(&original, LIMIT).unwrap();
            for horizon in [None, Some(1), Some(1_700_000_000_000)] {
                let rebuilt = with_records(&parsed, &[true, false, true], horizon).unwrap();
                let mut expected = read(&original);
                expected.remove(1);
                assert_eq!(read(&rebuilt), expected);
                let (before, after) = (parsed.header(), BatchHeader::of(&rebuilt).unwrap());
                assert_eq!(after.last_offset(), before.last_offset());
                assert_eq!(after.last_sequence(), before.last_sequence());
                assert_eq!((after.max_timestamp, after.record_count), (5_000, 2));
                assert_eq!(after.attributes.has_delete_horizon(), horizon.is_some());
                assert_eq!(after.base_timestamp, horizon.unwrap_or(before.base_timestamp));
            }
        }
    }

    #[test]
    fn delete_horizon_survives_a_second_rebuild() {
        let first = with_records(
            &records(&batch(CompressionType::None), LIMIT).unwrap(),
            &[true; 3],
            Some(77),
        );
        let first = first.unwrap();
        let second =
            with_records(&records(&first, LIMIT).unwrap(), &[false, true, false], None).unwrap();
        let header = BatchHeader::of(&second).unwrap();
        assert!(header.attributes.has_delete_horizon());
        assert_eq!((header.base_timestamp, header.max_timestamp), (77, 9_000));
        assert_eq!(read(&second), [(101, 9_000, Some(b"key".to_vec()), None)]);
    }

    #[test]
    fn empty_batches_keep_their_offsets() {
        let original = batch(CompressionType::Zstd);
        let header = BatchHeader::of(&original).unwrap();
        let empty = without_records(&header);
        let kept = BatchHeader::of(&empty).unwrap();
        assert_eq!(read(&empty), []);
        assert!(!kept.is_placeholder());
        assert_eq!((kept.base_offset, kept.last_offset()), (Offset(100), Offset(102)));
        assert_eq!((kept.producer_id, kept.base_sequence), (ProducerId(7), 30));
        assert_eq!((kept.max_timestamp, kept.max_record_timestamp()), (9_000, -1));

        let removed = placeholder(Offset(5), i32::MAX, LeaderEpoch(3));
        let (header, bytes) = batches(&removed).next().unwrap().unwrap();
        assert_eq!(read(bytes), []);
        assert!(header.is_placeholder());
        assert_eq!((header.next_offset().0, header.leader_epoch.0), (6 + i64::from(i32::MAX), 3));
    }
}
