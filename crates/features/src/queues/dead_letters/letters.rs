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
    /// The batches whose keys and values are copied.
    pub originals: Vec<Bytes>,
}

/// A batch of letters.
pub(super) struct LetterBatch {
    /// `None` if the first letter is too large.
    pub batch: Option<BytesMut>,
    /// The number of letters in it.
    pub letters: usize,
    /// Whether a letter lacks its key and value because of the limit of decompression.
    pub is_over_limit: bool,
}

impl LetterSource {
    /// A batch with as many of the first `letters` as fit.
    pub fn build(&self, letters: &[Letter], decompressed_max: usize) -> LetterBatch {
        let mut builder = BatchBuilder::new();
        let mut is_over_limit = false;
        let _ = self.add_all(&mut builder, letters, decompressed_max, &mut is_over_limit);
        let letters = usize::try_from(builder.record_count()).unwrap_or(0);
        LetterBatch { batch: builder.build().ok(), letters, is_over_limit }
    }

    /// `None` if the batch is full.
    fn add_all(
        &self,
        builder: &mut BatchBuilder,
        letters: &[Letter],
        decompressed_max: usize,
        is_over_limit: &mut bool,
    ) -> Option<()> {
        let mut rest = letters.iter().peekable();
        for (header, bytes) in self.originals.iter().flat_map(|chunk| batches(chunk)).flatten() {
            if rest.peek()?.offset > header.last_offset() {
                continue;
            }
            let originals = records(bytes, decompressed_max);
            *is_over_limit |= originals.as_ref().is_err_and(|error| error.is_over_limit());
            for original in originals.iter().flatten().flatten() {
                while let Some(letter) = rest.next_if(|letter| letter.offset <= original.offset) {
                    self.add(
                        builder,
                        letter,
                        (letter.offset == original.offset).then_some(&original),
                    )?;
                }
            }
        }
        rest.try_for_each(|letter| self.add(builder, letter, None))
    }

    /// Adds a letter, without key and value if the topic would reject them. `None` if the batch is full.
    fn add(
        &self,
        builder: &mut BatchBuilder,
        letter: &Letter,
        original: Option<&RecordRef<'_>>,
    ) -> Option<()> {
        let (partition, offset) = (self.partition.to_string(), letter.offset.to_string());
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
        let (mut key, mut value) =
            original.map_or((None, None), |record| (record.key, record.value));
        let content_bytes = key.map_or(0, <[u8]>::len) + value.map_or(0, <[u8]>::len);
        let bytes = builder.batch_bytes() + FIELD_BYTES + header_bytes + content_bytes;
        if builder.record_count() > 0 && bytes > self.max_bytes.min(BATCH_BYTES) {
            return None;
        }
        if bytes > self.max_bytes {
            (key, value) = (None, None);
        }
        builder.append(self.now, key, value, &headers).ok()
    }
}
