//! Comparison of a compacted partition: the last committed value of each key.
//!
//! Each cluster compacts by itself, so their batches differ. Keys and records are represented by hashes. If a
//! partition has too many keys, it is read once for each range of hashes.

use std::{
    collections::HashMap,
    hash::{DefaultHasher, Hash, Hasher},
    ops::{Range, RangeInclusive},
};

use chronik_client::{ConsumedRecord, Fetched, Isolation, PartitionName, ReadOptions, Reader};

use super::{Pair, STALL, Side};
use crate::Result;

/// Limit of the keys in memory, which then take about 100 MB.
const KEYS_MAX: usize = 1_800_000;
const FETCH_BYTES: i32 = 4 << 20;

/// The last record of a key in one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Last {
    offset: i64,
    /// The hash of the record; 0 for a tombstone.
    content: u64,
}

/// A cluster without the key has the same state as one with a tombstone.
const ABSENT: Last = Last { offset: -1, content: 0 };

/// The last records in the source and in this cluster, for the keys in a range of hashes.
struct Keys {
    hashes: RangeInclusive<u64>,
    limit: usize,
    last: HashMap<u64, (Last, Last)>,
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Keys {
    /// Halves the range of hashes when the limit is exceeded.
    fn add(&mut self, is_source: bool, ConsumedRecord { offset, record, .. }: &ConsumedRecord) {
        let key = hash(&record.key);
        if record.key.is_none() || !self.hashes.contains(&key) {
            return;
        }

        let headers: Vec<_> =
            record.headers.iter().map(|header| (&header.key, &header.value)).collect();
        // The lowest bit is set, so that no value has the hash 0 of a tombstone.
        let content = record
            .value
            .as_ref()
            .map_or(0, |value| hash((offset, record.timestamp.0, value, headers)) | 1);
        let (theirs, own) = self.last.entry(key).or_insert((ABSENT, ABSENT));
        let last = if is_source { theirs } else { own };
        *last = Last { offset: *offset, content };

        while self.last.len() > self.limit {
            let (first, last) = self.hashes.clone().into_inner();
            self.hashes = first..=first.midpoint(last);
            self.last.retain(|key, _| self.hashes.contains(key));
        }
    }

    /// Keeps the keys whose values differ.
    fn keep_different(&mut self) {
        self.last.retain(|_, (theirs, own)| theirs.content != own.content);
    }

    /// The difference at the lowest offset from `start` on.
    fn first_difference(&self, start: i64) -> Option<String> {
        let offsets = self
            .last
            .values()
            .map(|(theirs, own)| (theirs.offset.max(own.offset), theirs.offset, own.offset));
        Some(match offsets.filter(|(offset, ..)| *offset >= start).min()? {
            (offset, theirs, own) if theirs == own => {
                format!("the records at offset {offset} differ")
            }
            (offset, theirs, own) => {
                let side = if theirs > own { "the source" } else { "this cluster" };
                format!("only {side} has the record at offset {offset}, the last one of its key")
            }
        })
    }
}

/// A difference in these offsets, which contain no open transaction.
pub(super) async fn compare(pair: &Pair<'_>, range: Range<i64>) -> Result<Option<String>> {
    let mut next_hash = Some(0);
    while let Some(from) = next_hash {
        let mut keys = Keys { hashes: from..=u64::MAX, limit: KEYS_MAX, last: HashMap::new() };
        read(pair.source, &pair.name, range.clone(), |record| keys.add(true, record)).await?;
        read(pair.local, &pair.name, range.clone(), |record| keys.add(false, record)).await?;
        keys.keep_different();

        // A cluster can have removed the last record of the range because its key has a later one.
        for side in [pair.source, pair.local] {
            if !keys.last.is_empty() {
                let later =
                    range.end..side.offsets(&pair.name, Isolation::ReadCommitted).await?.end;
                read(side, &pair.name, later, |consumed| {
                    _ = keys.last.remove(&hash(&consumed.record.key))
                })
                .await?;
            }
        }

        if !keys.last.is_empty()
            && let Some(text) = keys.first_difference(pair.start().await?)
        {
            return Ok(Some(text));
        }
        next_hash = keys.hashes.end().checked_add(1);
    }
    Ok(None)
}

async fn read(
    side: Side<'_>,
    name: &PartitionName,
    offsets: Range<i64>,
    mut visit: impl FnMut(&ConsumedRecord),
) -> Result<()> {
    let range = chronik_client::Range {
        partition: name.clone(),
        from: offsets.start,
        end: Some(offsets.end),
    };
    let options = ReadOptions { isolation: Isolation::ReadCommitted, partition_bytes: FETCH_BYTES };
    let mut reader = Reader::with_connections_of(side.client.clone(), vec![range], options);
    loop {
        let next = tokio::time::timeout(STALL, reader.next()).await.map_err(|_| side.stalled())?;
        match next.map_err(|error| side.locate(error))? {
            Some(Fetched::Records { records, .. }) => records.iter().for_each(&mut visit),
            // Retention has deleted the first records.
            Some(Fetched::Reset { .. }) => {}
            None => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::Record;

    use super::*;

    /// Offset, key and value.
    type Log<'l> = &'l [(i64, &'l str, Option<&'l str>)];

    fn keys(from: u64, limit: usize, source: Log<'_>, local: Log<'_>) -> Keys {
        let mut keys = Keys { hashes: from..=u64::MAX, limit, last: HashMap::new() };
        for (is_source, log) in [(true, source), (false, local)] {
            for (offset, key, value) in log {
                let bytes = |text: &str| text.to_owned().into();
                let record =
                    Record { key: Some(bytes(key)), value: value.map(bytes), ..Record::default() };
                keys.add(
                    is_source,
                    &ConsumedRecord {
                        is_transactional: false,
                        partition: PartitionName::new("t", 0),
                        offset: *offset,
                        record,
                    },
                );
            }
        }
        keys
    }

    fn difference(source: Log<'_>, local: Log<'_>, start: i64) -> Option<String> {
        let mut keys = keys(0, 10, source, local);
        keys.keep_different();
        keys.first_difference(start)
    }

    #[test]
    fn compaction_and_retention_are_no_difference() {
        let all = [(0, "a", Some("1")), (1, "b", Some("2")), (2, "a", Some("3")), (3, "b", None)];
        assert_eq!(difference(&all, &all[2..3], 0), None);
        assert_eq!(difference(&all[2..], &all, 0), None);
        assert_eq!(difference(&all, &[], 3), None);
    }

    #[test]
    fn a_lost_tombstone_and_another_value_are_differences() {
        let value = (0, "a", Some("1"));
        let tombstone = (1, "a", None);
        assert!(
            difference(&[value, tombstone], &[value], 0)
                .unwrap()
                .contains("the source has the record at offset 1")
        );
        assert!(
            difference(&[], &[value], 0)
                .unwrap()
                .contains("this cluster has the record at offset 0")
        );
        assert_eq!(
            difference(&[value], &[(0, "a", Some("2"))], 0).unwrap(),
            "the records at offset 0 differ"
        );
    }

    #[test]
    fn each_key_is_in_one_pass_of_limited_size() {
        let names: Vec<_> = (0..100).map(|number| number.to_string()).collect();
        let log: Vec<_> =
            (0..).zip(&names).map(|(offset, key)| (offset, key.as_str(), Some("v"))).collect();
        let mut first = Some(0);
        let mut seen = 0;
        while let Some(from) = first {
            let mut pass = keys(from, 10, &log, &log);
            assert!(pass.last.len() <= 10);
            first = pass.hashes.end().checked_add(1);
            seen += pass.last.len();
            pass.keep_different();
            assert!(pass.last.is_empty());
        }
        assert_eq!(seen, 100);
    }
}
