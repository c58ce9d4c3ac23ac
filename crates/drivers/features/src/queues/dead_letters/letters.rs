//! Records of a dead-letter topic, with the headers of Kafka.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use chronik_protocol::batch::{BatchBuilder, Header, HeadersIter, RecordRef, batches, records};
use chronik_share::{DeadLetterCause, DeadLetters};
use chronik_types::{Offset, Timestamp};

/// The size up to which letters are added to a batch.
const BATCH_BYTES: usize = 1 << 20;
/// An upper bound for the lengths and other fields of a letter, besides its key, value and headers.
const FIELD_BYTES: usize = 48;
/// The same for the lengths of a further header.
const HEADER_FIELD_BYTES: usize = 10;
/// The start of the names of the headers that describe a letter.
const OWN_HEADERS: &[u8] = b"__dlq.errors.";

/// A record that needs a dead letter.
#[derive(Clone, Debug)]
pub(super) struct Letter {
    pub offset: Offset,
    delivery_count: i16,
    cause: DeadLetterCause,
    reason: Option<Arc<str>>,
}

impl Letter {
    pub fn each(ranges: impl Iterator<Item = DeadLetters>) -> impl Iterator<Item = Self> {
        ranges.flat_map(|DeadLetters { offsets, delivery_count, cause, reason }| {
            (offsets.start.0..offsets.end.0).map(move |at| Self {
                offset: Offset(at),
                delivery_count,
                cause,
                reason: reason.clone(),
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
    /// Whether letters get the headers of their records.
    pub copies_headers: bool,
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
            let needs_records =
                !of_batch.is_empty() && (has_gaps || self.copies_records || self.copies_headers);
            if needs_records {
                match records(bytes, decompressed_max) {
                    Ok(originals) => {
                        for original in originals.iter().flatten() {
                            built.without_record +=
                                take_below(&mut of_batch, original.offset).len();
                            for letter in take_below(&mut of_batch, original.offset.next()) {
                                self.add(builder, letter, Some(&original))?;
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

    /// Adds a letter, without the parts of its record if the topic would reject them. `None` if the batch is full.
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
        let own_bytes: usize = headers.iter().map(|(key, value)| key.len() + value.len()).sum();
        let reason = letter.reason.as_deref().map(|reason| ("__dlq.errors.reason", reason));
        let reason_bytes =
            reason.map_or(0, |(key, text)| HEADER_FIELD_BYTES + key.len() + text.len());
        let own_headers = headers.into_iter().chain(reason);
        let own_headers = own_headers
            .map(|(key, value)| Header { key: key.as_bytes(), value: Some(value.as_bytes()) });

        let copy = original.map(|record| self.copy_of(record)).unwrap_or_default();
        let bytes = builder.batch_bytes() + FIELD_BYTES + own_bytes + reason_bytes + copy.bytes();
        if builder.record_count() > 0 && bytes > self.max_bytes.min(BATCH_BYTES) {
            return None;
        }

        let copy = if bytes > self.max_bytes { RecordCopy::default() } else { copy };
        let headers = Vec::from_iter(copy.headers().chain(own_headers));
        builder.append(self.now, copy.key, copy.value, &headers).ok()
    }

    fn copy_of<'r>(&self, record: &RecordRef<'r>) -> RecordCopy<'r> {
        RecordCopy {
            key: record.key.filter(|_| self.copies_records),
            value: record.value.filter(|_| self.copies_records),
            headers: if self.copies_headers { record.headers } else { HeadersIter::default() },
        }
    }
}

/// The parts of a record that its letter gets.
#[derive(Default)]
struct RecordCopy<'r> {
    key: Option<&'r [u8]>,
    value: Option<&'r [u8]>,
    headers: HeadersIter<'r>,
}

impl<'r> RecordCopy<'r> {
    /// A replayed record has the headers of its earlier letter, which would contradict the new ones.
    fn headers(&self) -> impl Iterator<Item = Header<'r>> + use<'r> {
        self.headers.filter(|header| !header.key.starts_with(OWN_HEADERS))
    }

    fn bytes(&self) -> usize {
        let len = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
        let header_bytes =
            |header: Header<'_>| HEADER_FIELD_BYTES + header.key.len() + len(header.value);
        len(self.key) + len(self.value) + self.headers().map(header_bytes).sum::<usize>()
    }
}

/// Removes the letters with offsets below `end` from the front of `letters`.
fn take_below<'l>(letters: &mut &'l [Letter], end: Offset) -> &'l [Letter] {
    let count = letters.partition_point(|letter| letter.offset < end);
    letters.split_off(..count).unwrap_or_default()
}
