//! Content of the records of the workload: a unique token in a header, and a key in compacted topics.

use chronik_env::Rng;
use chronik_protocol::batch::{BatchBuilder, Header, RecordRef};
use chronik_types::{Timestamp, TopicPartition};

use crate::simulation::history::{DeadLetter, History, Key, Token};
use crate::simulation::trace;

/// Number of keys in a partition of a compacted topic.
const KEYS: u64 = 24;

/// A random key, or none if the topic is not compacted.
pub fn key(rng: &Rng, history: &History, tp: TopicPartition) -> Option<Key> {
    let key = || Key { number: rng.below(KEYS) as u8, is_tombstone: rng.chance(0.2) };
    history.is_compacted(tp).then(key)
}

/// Appends the record with this token. `value_bytes` is the size of its value, unless it is a tombstone.
pub fn append(builder: &mut BatchBuilder, token: Token, key: Option<Key>, value_bytes: usize) {
    let value = vec![token as u8; value_bytes];
    let value = key.is_none_or(|key| !key.is_tombstone).then_some(&value[..]);
    let number = key.map(|key| [key.number]);
    let header = Header { key: b"token", value: Some(&token.to_be_bytes()) };
    let now = Timestamp(trace::wall());
    let key = number.as_ref().map(|number| &number[..]);
    builder.append(now, key, value, &[header]).expect("is small");
}

pub fn token(record: &RecordRef<'_>) -> Token {
    let header = record.headers.clone().next();
    let value = header.and_then(|header| header.value?.try_into().ok());
    value.map(u64::from_be_bytes).expect("every record has a token")
}

/// The headers of a record that a broker has written as a dead letter.
pub fn dead_letter(record: &RecordRef<'_>) -> Option<DeadLetter> {
    let text = |name: &str| {
        let is_named = |key: &[u8]| key.strip_prefix(b"__dlq.errors.") == Some(name.as_bytes());
        str::from_utf8(record.headers.clone().find(|header| is_named(header.key))?.value?).ok()
    };
    let number = |name| -> i64 {
        text(name).and_then(|text| text.parse().ok()).expect("a dead letter has all headers")
    };
    Some(DeadLetter {
        topic: text("topic")?.to_owned(),
        partition: number("partition") as i32,
        offset: number("offset"),
        delivery_count: number("delivery.count") as i16,
    })
}
