//! Batch of a producer: the records of one partition that are sent together.

use bytes::Bytes;
use chronik_protocol::{
    batch::{BatchBuilder, BuildError, Header},
    compression::CompressionType,
};
use chronik_types::{Monotonic, ProducerEpoch, ProducerId};

use crate::{
    metadata::PartitionName,
    record::{Record, RecordHeader, extract},
};

/// Bytes of a record in addition to key, value and headers, at most.
const RECORD_OVERHEAD: usize = 32;

/// A batch, and the value that the caller has assigned to each record.
pub(crate) struct Batch<T> {
    content: Content,
    pub tags: Vec<T>,
    /// The size of the records before compression.
    pub bytes: usize,
    /// The time limit of the delivery; `None` before the first attempt.
    pub deadline: Option<Monotonic>,
}

enum Content {
    Open(BatchBuilder),
    Built(Bytes),
}

impl<T> Batch<T> {
    pub fn new(compression: CompressionType) -> Self {
        let builder = BatchBuilder::new().compression(compression, None);
        Self { content: Content::Open(builder), tags: Vec::new(), bytes: 0, deadline: None }
    }

    /// Whether a record of this size can be appended. A batch has at least one record.
    pub fn has_room(&self, size: usize, limit: usize) -> bool {
        matches!(self.content, Content::Open(_))
            && (self.tags.is_empty() || self.bytes + size <= limit)
    }

    pub fn append(&mut self, record: &Record, tag: T) -> Result<(), BuildError> {
        let Content::Open(builder) = &mut self.content else { return Err(BuildError::TooLarge) };
        let headers: Vec<Header<'_>> = record.headers.iter().map(RecordHeader::borrow).collect();
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        builder.append(record.timestamp, key, value, &headers)?;
        self.tags.push(tag);
        self.bytes += size(record);
        Ok(())
    }

    /// The encoded batch. Later calls return the same bytes.
    pub fn build(
        &mut self,
        (id, epoch): (ProducerId, ProducerEpoch),
        sequence: i32,
    ) -> Result<Bytes, BuildError> {
        let bytes = match &mut self.content {
            Content::Built(bytes) => return Ok(bytes.clone()),
            Content::Open(builder) => {
                let builder = std::mem::take(builder);
                let sequence = if id == ProducerId::NONE { -1 } else { sequence };
                builder.producer(id, epoch, sequence).build()?.freeze()
            }
        };
        self.content = Content::Built(bytes.clone());
        Ok(bytes)
    }

    /// Divides the records into two batches, which are then built again.
    pub fn split(mut self, compression: CompressionType) -> [Self; 2] {
        let [mut first, mut second] = [Self::new(compression), Self::new(compression)];
        let middle = self.tags.len() / 2;
        for (index, record) in self.records().into_iter().enumerate() {
            let half = if index < middle { &mut first } else { &mut second };
            let Content::Open(builder) = &mut half.content else { continue };
            let headers: Vec<Header<'_>> =
                record.headers.iter().map(RecordHeader::borrow).collect();
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            let appended = builder.append(record.timestamp, key, value, &headers);
            assert!(appended.is_ok(), "a record of a built batch is valid");
        }
        second.tags = self.tags.split_off(middle);
        first.tags = self.tags;
        first.bytes = self.bytes / 2;
        second.bytes = self.bytes - first.bytes;
        first.deadline = self.deadline;
        second.deadline = self.deadline;
        [first, second]
    }

    fn records(&self) -> Vec<Record> {
        let Content::Built(bytes) = &self.content else { return Vec::new() };
        let partition = PartitionName::new("", 0);
        let mut unlimited = usize::MAX;
        let extracted = extract(&partition, 0, bytes, &[], &mut unlimited, 0, usize::MAX)
            .map(|extracted| extracted.records);
        let records: Vec<Record> =
            extracted.unwrap_or_default().into_iter().map(|found| found.record).collect();
        assert_eq!(records.len(), self.tags.len(), "a built batch contains its records");
        records
    }
}

/// The size of a record in a batch, approximately.
pub(crate) fn size(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|header| header.key.len() + length(&header.value) + 10);
    RECORD_OVERHEAD + length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use chronik_protocol::batch::{BatchHeader, records};
    use chronik_types::Timestamp;

    use super::*;

    fn record(value: &'static str) -> Record {
        Record { timestamp: Timestamp(7), value: Some(value.into()), ..Record::default() }
    }

    #[test]
    fn a_batch_has_at_least_one_record() {
        let mut batch = Batch::new(CompressionType::None);
        assert!(batch.has_room(1000, 100));
        batch.append(&record("a"), ()).unwrap();
        assert!(!batch.has_room(1000, 100) && batch.has_room(10, 100));
        batch.build((ProducerId(3), ProducerEpoch(0)), 5).unwrap();
        assert!(!batch.has_room(10, 100));
    }

    #[test]
    fn halves_contain_all_records_in_order() {
        let mut batch = Batch::new(CompressionType::Zstd);
        for (tag, value) in ["a", "b", "c"].into_iter().enumerate() {
            batch.append(&record(value), tag).unwrap();
        }
        batch.build((ProducerId(3), ProducerEpoch(0)), 5).unwrap();
        let [mut first, mut second] = batch.split(CompressionType::Zstd);
        assert_eq!((&first.tags[..], &second.tags[..]), (&[0][..], &[1, 2][..]));
        let bytes = first.build((ProducerId(3), ProducerEpoch(0)), 5).unwrap();
        assert_eq!(BatchHeader::of(&bytes).unwrap().record_count, 1);
        let bytes = second.build((ProducerId(3), ProducerEpoch(0)), 6).unwrap();
        let header = BatchHeader::of(&bytes).unwrap();
        assert_eq!((header.record_count, header.base_sequence), (2, 6));
        let values: Vec<_> = records(&bytes, usize::MAX)
            .unwrap()
            .iter()
            .map(|record| record.unwrap().value.unwrap().to_vec())
            .collect();
        assert_eq!(values, [b"b", b"c"]);
    }
}
