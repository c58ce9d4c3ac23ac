//! Records of a dead-letter topic, with the headers of Kafka.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use chronik_protocol::batch::{BatchBuilder, Header, RecordRef, batches, records};
use chronik_share::{DeadLetterCause, DeadLetters};
use chronik_types::{Offset, Timestamp};

/// The size up to which letters are added to a batch.
const BATCH_BYTES: usize = 1 << 20;
/// An upper bound for the lengths and other fields of a letter, besides its key, value and headers.
const FIELD_BYTES: usize = 48;

/// A record that needs a dead letter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Letter {
    pub offset: Offset,
    delivery_count: i16,
    cause: DeadLetterCause,
}

impl Letter {
    pub fn each(ranges: impl Iterator<Item = DeadLetters>) -> impl Iterator<Item = Self> {
        ranges.flat_map(|DeadLetters { offsets, delivery_count, cause }| {
            (offsets.start.0..offsets.end.0).map(move |at| Self {
                offset: Offset(at),
                delivery_count,
                cause,
            })
        })
    }
}

/// The share partition that letters come from.
pub(super) struct LetterSource {
    pub group: Arc<str>,
    pub topic: Arc<str>,
    pub partition: i32,
    pub now: Timestamp,
    /// The size limit of a batch in the dead-letter topic.
    pub max_bytes: usize,
    /// The batches with the records of the letters, as far as they can be read.
    pub originals: Vec<Bytes>,
    /// Whether letters get the keys and values of their records.
    pub copies_records: bool,
}

/// A batch of letters.
#[derive(Default)]
pub(super) struct LetterBatch {
    /// `None` if it has no letter.
    pub batch: Option<BytesMut>,
    /// The number of letters in it.
    pub letters: usize,
    /// The number of letters that were left out, because their offsets have no record.
    pub without_record: usize,
    /// Whether a batch of the originals was not read because of the limit of decompression.
    pub is_over_limit: bool,
}

impl LetterSource {
    /// A batch with as many of the first `letters` as fit.
    pub fn build(&self, letters: &[Letter], decompressed_max: usize) -> LetterBatch {
        let mut builder = BatchBuilder::new();
        let mut built = LetterBatch::default();
        let _ = self.add_all(&mut builder, letters, decompressed_max, &mut built);

        built.letters = usize::try_from(builder.record_count()).unwrap_or(0);
        if built.letters > 0 {
            built.batch = builder.build().ok();
        }
        built
    }

    /// `None` if the batch is full.
    ///
    /// A group acquires the offsets of a batch without reading its records, so it also counts attempts for those that
    /// compaction has removed. They get no letter. A record that cannot be read gets one, because it may exist.
    fn add_all(
        &self,
        builder: &mut BatchBuilder,
        letters: &[Letter],
        decompressed_max: usize,
        built: &mut LetterBatch,
    ) -> Option<()> {
        let mut rest = letters;
        for (header, bytes) in self.originals.iter().flat_map(|chunk| batches(chunk)).flatten() {
            built.without_record += take_below(&mut rest, header.base_offset).len();
            let mut of_batch = take_below(&mut rest, header.next_offset());

            let has_gaps = header.record_count <= header.last_offset_delta;
            let needs_records = !of_batch.is_empty() && (has_gaps || self.copies_records);
            if needs_records {
                match records(bytes, decompressed_max) {
                    Ok(originals) => {
                        for original in originals.iter().flatten() {
                            built.without_record +=
                                take_below(&mut of_batch, original.offset).len();
                            for letter in take_below(&mut of_batch, original.offset.next()) {
                                let content = self.copies_records.then_some(&original);
                                self.add(builder, letter, content)?;
                            }
                        }
                        built.without_record += of_batch.len();
                        continue;
                    }
                    Err(error) => built.is_over_limit |= error.is_over_limit(),
                }
            }
            of_batch.iter().try_for_each(|letter| self.add(builder, letter, None))?;
        }
        rest.iter().try_for_each(|letter| self.add(builder, letter, None))
    }

    /// Adds a letter, without key and value if the topic would reject them. `None` if the batch is full.
    fn add(
        &self,
        builder: &mut BatchBuilder,
        letter: &Letter,
        original: Option<&RecordRef<'_>>,
    ) -> Option<()> {
        let partition = self.partition.to_string();
        let offset = letter.offset.to_string();
        let delivery_count = letter.delivery_count.to_string();
        // Applications compare these texts with those of Kafka.
        let message = match letter.cause {
            DeadLetterCause::Rejected => "Offset rejected by client.",
            DeadLetterCause::OutOfAttempts => "Offset delivery count exceeded the threshold.",
        };
        let headers = [
            ("__dlq.errors.topic", &*self.topic),
            ("__dlq.errors.partition", &partition),
            ("__dlq.errors.offset", &offset),
            ("__dlq.errors.group", &*self.group),
            ("__dlq.errors.delivery.count", &delivery_count),
            ("__dlq.errors.message", message),
        ];
        let header_bytes: usize = headers.iter().map(|(key, value)| key.len() + value.len()).sum();
        let headers = headers
            .map(|(key, value)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) });

        let mut key = original.and_then(|record| record.key);
        let mut value = original.and_then(|record| record.value);
        let content_bytes = key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len);
        let bytes = builder.batch_bytes() + FIELD_BYTES + header_bytes + content_bytes;
        if builder.record_count() > 0 && bytes > self.max_bytes.min(BATCH_BYTES) {
            return None;
        }
        if bytes > self.max_bytes {
            key = None;
            value = None;
        }
        builder.append(self.now, key, value, &headers).ok()
    }
}

/// Removes the letters with offsets below `end` from the front of `letters`.
fn take_below<'l>(letters: &mut &'l [Letter], end: Offset) -> &'l [Letter] {
    let count = letters.partition_point(|letter| letter.offset < end);
    letters.split_off(..count).unwrap_or_default()
}
