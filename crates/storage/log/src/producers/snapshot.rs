//! Producer snapshots: the producer state of a log at an offset, in files next to the segments.
//!
//! An empty file `<offset>.noproducers` states that no producer existed up to this offset. It is
//! valid even if the flush that wrote it was aborted. Otherwise there are two files, which are
//! synced before the flush is journaled:
//! - `<offset>.producers` contains the complete state, so that duplicates of the last five batches
//!   are detected after a restart. Big-endian: version 1 (i16), CRC-32C of the rest (u32), count
//!   (i32). For each producer: ID (i64), epoch (i16), last timestamp (i64), last seen (i64),
//!   coordinator epoch (i32), first offset of the open transaction or -1 (i64), number of batches
//!   (u8). For each batch, oldest first: first and last sequence number (i32), last offset (i64),
//!   offset delta (i32), timestamp (i64).
//! - `<offset>.snapshot` is in Kafka's format, for Kafka's tools. The broker never reads it.

use std::path::Path;

use chronik_env::{DirEntry, Env};
use chronik_types::{NewerFormat, Offset, ProducerEpoch};

use crate::error::DiskError;
use crate::mutations;
use crate::producers::{BATCHES_KEPT, BatchMetadata, ProducerEntry, Producers};
use crate::segment::{parse_file_name, path_of};

const VERSION: i16 = 1;
/// Limit for reading a snapshot.
const BYTES_MAX: u64 = 1 << 30;

/// Encodes a `.producers` file.
pub(crate) fn encode(producers: &Producers) -> Vec<u8> {
    let mut body = Vec::new();
    put_i32(&mut body, producers.iter().len());
    for (id, producer) in producers.iter() {
        body.extend_from_slice(&id.to_be_bytes());
        body.extend_from_slice(&producer.epoch.0.to_be_bytes());
        body.extend_from_slice(&producer.last_timestamp.to_be_bytes());
        body.extend_from_slice(&producer.last_seen.to_be_bytes());
        body.extend_from_slice(&producer.coordinator_epoch.to_be_bytes());
        body.extend_from_slice(&transaction_start(producer).to_be_bytes());
        let keep = if mutations::one_batch_producer_snapshot() { 1 } else { BATCHES_KEPT };
        let skip = producer.batches.len().saturating_sub(keep);
        body.push(producer.batches.len().saturating_sub(skip) as u8);
        for batch in producer.batches.iter().skip(skip) {
            body.extend_from_slice(&batch.first_sequence.to_be_bytes());
            body.extend_from_slice(&batch.last_sequence.to_be_bytes());
            body.extend_from_slice(&batch.last_offset.0.to_be_bytes());
            body.extend_from_slice(&batch.offset_delta.to_be_bytes());
            body.extend_from_slice(&batch.timestamp.to_be_bytes());
        }
    }
    framed(&body)
}

/// Encodes Kafka's `.snapshot` file, which contains one batch per producer.
pub(crate) fn encode_kafka(producers: &Producers) -> Vec<u8> {
    let mut body = Vec::new();
    put_i32(&mut body, producers.iter().len());
    for (id, producer) in producers.iter() {
        let last = producer.batches.last();
        body.extend_from_slice(&id.to_be_bytes());
        body.extend_from_slice(&producer.epoch.0.to_be_bytes());
        body.extend_from_slice(&last.map_or(-1, |b| b.last_sequence).to_be_bytes());
        body.extend_from_slice(&last.map_or(-1, |b| b.last_offset.0).to_be_bytes());
        body.extend_from_slice(&last.map_or(0, |b| b.offset_delta).to_be_bytes());
        body.extend_from_slice(&producer.last_timestamp.to_be_bytes());
        body.extend_from_slice(&producer.coordinator_epoch.to_be_bytes());
        body.extend_from_slice(&transaction_start(producer).to_be_bytes());
    }
    framed(&body)
}

fn framed(body: &[u8]) -> Vec<u8> {
    let mut bytes = VERSION.to_be_bytes().to_vec();
    bytes.extend_from_slice(&chronik_types::crc32c(body).to_be_bytes());
    bytes.extend_from_slice(body);
    bytes
}

fn put_i32(bytes: &mut Vec<u8>, count: usize) {
    bytes.extend_from_slice(&i32::try_from(count).unwrap_or(i32::MAX).to_be_bytes());
}

fn transaction_start(producer: &ProducerEntry) -> i64 {
    producer.transaction_start.map_or(-1, |offset| offset.0)
}

/// Fails if the last `.producers` file in the `listing` of `dir` has a newer format. An unreadable file is
/// accepted: it is reported when it is needed.
pub(crate) fn check_format(env: &Env, dir: &Path, listing: &[DirEntry]) -> Result<(), DiskError> {
    let files = listing.iter().filter_map(|entry| parse_file_name(&entry.name));
    let Some((at, suffix)) = files.filter(|(_, suffix)| *suffix == "producers").max() else {
        return Ok(());
    };
    let path = path_of(dir, at, suffix);
    let bytes = env.disk.read(&path, BYTES_MAX).unwrap_or_default();
    check_version(&bytes).map_err(DiskError::newer(&path))
}

/// Fails if a `.producers` file has a higher version and a valid checksum, unless the rest has the format
/// of this version: the checksum does not cover the version.
fn check_version(bytes: &[u8]) -> Result<(), NewerFormat> {
    let Some((&[high, low, ref crc @ ..], body)) = bytes.split_first_chunk::<6>() else {
        return Ok(());
    };
    let version = u32::try_from(i16::from_be_bytes([high, low])).unwrap_or(0);
    match NewerFormat::check("the producer snapshot", version, VERSION as u32) {
        Err(newer)
            if *crc == chronik_types::crc32c(body).to_be_bytes()
                && decode(&framed(body)).is_err() =>
        {
            Err(newer)
        }
        _ => Ok(()),
    }
}

/// Decodes a `.producers` file.
pub(crate) fn decode(bytes: &[u8]) -> Result<Producers, &'static str> {
    let mut fields = FieldReader { rest: bytes };
    if fields.i16()? != VERSION {
        return Err("unsupported version of the producer snapshot");
    }
    let crc = u32::from_be_bytes(fields.take()?);
    if crc != chronik_types::crc32c(fields.rest) {
        return Err("the checksum of the producer snapshot is wrong");
    }
    let count = fields.i32()?;
    let mut producers = Producers::default();
    for _ in 0..count {
        let (id, producer) = fields.producer()?;
        producers.insert(id, producer);
    }
    if fields.rest.is_empty() {
        Ok(producers)
    } else {
        Err("unexpected data after the last producer")
    }
}

struct FieldReader<'a> {
    rest: &'a [u8],
}

impl FieldReader<'_> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], &'static str> {
        let (field, rest) =
            self.rest.split_first_chunk().ok_or("the producer snapshot is incomplete")?;
        self.rest = rest;
        Ok(*field)
    }

    fn i16(&mut self) -> Result<i16, &'static str> {
        self.take().map(i16::from_be_bytes)
    }

    fn i32(&mut self) -> Result<i32, &'static str> {
        self.take().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> Result<i64, &'static str> {
        self.take().map(i64::from_be_bytes)
    }

    fn producer(&mut self) -> Result<(i64, ProducerEntry), &'static str> {
        let id = self.i64()?;
        let mut producer = ProducerEntry {
            epoch: ProducerEpoch(self.i16()?),
            last_timestamp: self.i64()?,
            last_seen: self.i64()?,
            coordinator_epoch: self.i32()?,
            transaction_start: Some(self.i64()?).filter(|start| *start >= 0).map(Offset),
            last_marker: None,
            can_follow_abort: true,
            batches: Vec::new(),
        };
        let [count] = self.take::<1>()?;
        if usize::from(count) > BATCHES_KEPT {
            return Err("too many batches for a producer");
        }
        for _ in 0..count {
            producer.batches.push(BatchMetadata {
                first_sequence: self.i32()?,
                last_sequence: self.i32()?,
                last_offset: Offset(self.i64()?),
                offset_delta: self.i32()?,
                timestamp: self.i64()?,
            });
        }
        Ok((id, producer))
    }
}

/// Reads the snapshot at `at`; `None` if it is damaged or missing.
pub(crate) fn read(env: &Env, dir: &Path, at: Offset) -> Result<Option<Producers>, DiskError> {
    let read = |path: &Path| match env.disk.read(path, BYTES_MAX) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(DiskError::io(path)),
    };
    let path = path_of(dir, at, "producers");
    let Some(bytes) = read(&path)? else {
        return Ok(read(&path_of(dir, at, "noproducers"))?.map(|_| Producers::default()));
    };
    check_version(&bytes).map_err(DiskError::newer(&path))?;
    Ok(decode(&bytes).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> Producers {
        let batch = |n: i32| BatchMetadata {
            first_sequence: n * 10,
            last_sequence: n * 10 + 9,
            last_offset: Offset(i64::from(n) * 10 + 9),
            offset_delta: 9,
            timestamp: 1_000 + i64::from(n),
        };
        let mut producers = Producers::default();
        let batches = (0..5).map(batch).collect();
        let producer = ProducerEntry {
            epoch: ProducerEpoch(2),
            batches,
            last_timestamp: 1_004,
            last_seen: 2_000,
            coordinator_epoch: -1,
            transaction_start: Some(Offset(30)),
            last_marker: None,
            can_follow_abort: true,
        };
        producers.insert(77, producer);
        producers
    }

    #[test]
    fn snapshot_preserves_five_batches_per_producer() {
        let producers = sample();
        let bytes = encode(&producers);
        assert_eq!(bytes.len(), 10 + 39 + 5 * 28);
        assert_eq!(decode(&bytes), Ok(producers));
    }

    #[test]
    fn decode_rejects_changed_and_missing_bytes() {
        let bytes = encode(&sample());
        for at in 0..bytes.len() {
            let mut corrupt = bytes.clone();
            corrupt[at] ^= 1;
            assert!(decode(&corrupt).is_err(), "byte {at}");
            assert!(decode(&bytes[..at]).is_err(), "truncated at {at}");
        }
    }
}
