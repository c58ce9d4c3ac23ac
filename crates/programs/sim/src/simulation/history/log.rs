//! A log, as a client has read it.

use std::collections::BTreeMap;

use chronik_protocol::batch::ControlRecordType;

use super::{History, Token};

/// The content of an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Record(Token),
    Marker(Option<ControlRecordType>),
}

/// A record or marker in a log.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub content: Content,
    pub producer: i64,
    /// The CRC and the leader epoch of its batch.
    pub batch: (u32, i32),
    /// Whether its batch has fewer records than offsets.
    pub is_batch_thinned: bool,
    /// Whether a `read_committed` consumer discards it.
    pub is_aborted: bool,
}

impl Entry {
    /// The erasure of trimmed records changes the CRC of the batch across the start. Other checks find missing records.
    pub fn has_batch_of(&self, other: &Self) -> bool {
        let is_rewritten = self.is_batch_thinned || other.is_batch_thinned;
        self.batch == other.batch || (is_rewritten && self.batch.1 == other.batch.1)
    }
}

/// A partition, as far as a `read_committed` consumer has read it.
#[derive(Debug, Default)]
pub struct Log {
    /// The log start offset.
    pub start: i64,
    /// The position of the consumer.
    pub next: i64,
    pub entries: BTreeMap<i64, Entry>,
}

impl Log {
    /// The offsets and tokens of the records.
    pub fn records(&self) -> impl Iterator<Item = (i64, Token, &Entry)> {
        self.entries.iter().filter_map(|(offset, entry)| match entry.content {
            Content::Record(token) => Some((*offset, token, entry)),
            Content::Marker(_) => None,
        })
    }

    /// The last committed record of each key that is not deleted.
    pub fn last_values(&self, history: &History) -> BTreeMap<u8, Token> {
        let sent = history.sent.borrow();
        let mut values = BTreeMap::new();
        for (_, token, _) in self.records().filter(|(.., entry)| !entry.is_aborted) {
            match sent.get(&token).and_then(|sent| sent.key) {
                Some(key) if key.is_tombstone => values.remove(&key.number),
                Some(key) => values.insert(key.number, token),
                None => None,
            };
        }
        values
    }
}

/// The offsets that DeleteRecords has made the log start offset of a partition.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trimmed {
    pub sent: i64,
    pub acked: i64,
}
