//! Matches of a search, merged by time.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use chronik_client::ConsumedRecord;
use chronik_records::envelope;

use super::{CONTENT_BYTES_MAX, content_bytes};

/// A matching record. Of a long key or value it has one byte more than a list shows.
pub(crate) struct Match {
    pub consumed: ConsumedRecord,
    /// The missing bytes of key and value.
    pub removed_bytes: [usize; 2],
    /// The payloads of key and value, if those are envelopes of Kafka Connect. The schema before one often fills the shortened content.
    pub payloads: [Option<String>; 2],
}

impl Match {
    pub fn memory_bytes(&self) -> usize {
        self.consumed.memory_bytes()
            + self.payloads.iter().flatten().map(String::len).sum::<usize>()
    }
}

/// At most `max` bytes of the payload in an envelope of Kafka Connect.
pub(crate) fn payload_of(bytes: &[u8], max: usize) -> Option<String> {
    let payload = envelope::payload(bytes)?;
    payload.get(..payload.floor_char_boundary(max)).map(str::to_owned)
}

impl From<ConsumedRecord> for Match {
    fn from(mut consumed: ConsumedRecord) -> Self {
        let payloads = [&consumed.record.key, &consumed.record.value]
            .map(|content| payload_of(content.as_deref()?, CONTENT_BYTES_MAX));

        let shorten = |content: &mut Option<Bytes>| {
            let bytes = content.as_mut()?;
            let kept = Bytes::copy_from_slice(bytes.get(..=CONTENT_BYTES_MAX)?);
            Some(std::mem::replace(bytes, kept).len() - bytes.len())
        };
        let contents = [&mut consumed.record.key, &mut consumed.record.value];
        let removed_bytes = contents.map(|content| shorten(content).unwrap_or(0));
        Self { consumed, removed_bytes, payloads }
    }
}

/// The matching records of each partition, in the order of the search.
pub(super) struct Matches {
    is_newest_first: bool,
    limit: usize,
    partitions: BTreeMap<i32, VecDeque<Match>>,
    /// The first offset that did not fit, by partition.
    surplus: BTreeMap<i32, i64>,
}

impl Matches {
    pub fn new(is_newest_first: bool, limit: usize) -> Self {
        Self { is_newest_first, limit, partitions: BTreeMap::new(), surplus: BTreeMap::new() }
    }

    pub fn len(&self) -> usize {
        self.partitions.values().map(VecDeque::len).sum()
    }

    /// Adds matches of the next part of a partition, ordered by offset.
    pub fn add(&mut self, partition: i32, mut records: Vec<Match>) {
        if self.is_newest_first {
            records.reverse();
        }
        let kept = self.partitions.entry(partition).or_default();
        let mut records = records.into_iter();
        while kept.len() < self.limit
            && let Some(record) = records.next()
        {
            kept.push_back(record);
        }
        if let Some(record) = records.next() {
            self.surplus.entry(partition).or_insert(record.consumed.offset);
        }
    }

    /// The first records by time, until their number or their size reaches the limit. Also returns the first offset
    /// that is left in each partition.
    pub fn merge(mut self, bytes_max: usize) -> (Vec<Match>, BTreeMap<i32, i64>) {
        let mut merged: Vec<Match> = Vec::new();
        let mut bytes = 0;
        while merged.len() < self.limit && bytes < bytes_max {
            let first =
                |records: &VecDeque<Match>| Some(records.front()?.consumed.record.timestamp);
            let firsts =
                self.partitions.iter().filter_map(|(id, records)| Some((first(records)?, *id)));
            let next = if self.is_newest_first { firsts.max() } else { firsts.min() };
            let Some((_, partition)) = next else { break };
            let Some(record) = self.partitions.get_mut(&partition).and_then(VecDeque::pop_front)
            else {
                break;
            };
            bytes += content_bytes(&record.consumed.record).min(CONTENT_BYTES_MAX);
            merged.push(record);
        }
        let mut left = self.surplus;
        for (partition, records) in self.partitions {
            if let Some(record) = records.front() {
                left.insert(partition, record.consumed.offset);
            }
        }
        (merged, left)
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::{PartitionName, Record};
    use chronik_types::Timestamp;

    use super::*;

    fn records(partition: i32, all: &[(i64, i64)]) -> Vec<Match> {
        let record = |(offset, time): &(i64, i64)| ConsumedRecord {
            partition: PartitionName::new("t", partition),
            offset: *offset,
            is_transactional: false,
            record: Record { timestamp: Timestamp(*time), ..Record::default() },
        };
        all.iter().map(record).map(Match::from).collect()
    }

    fn offsets(records: &[Match]) -> Vec<(i32, i64)> {
        records
            .iter()
            .map(|record| (record.consumed.partition.partition, record.consumed.offset))
            .collect()
    }

    #[test]
    fn the_newest_records_of_all_partitions_are_first() {
        let mut matches = Matches::new(true, 3);
        matches.add(0, records(0, &[(5, 50), (6, 60), (7, 70), (8, 80)]));
        matches.add(1, records(1, &[(1, 65)]));
        let (merged, left) = matches.merge(usize::MAX);
        assert_eq!(offsets(&merged), [(0, 8), (0, 7), (1, 1)]);
        assert_eq!(left, BTreeMap::from([(0, 6)]));
    }

    #[test]
    fn surplus_records_are_returned_later() {
        let mut matches = Matches::new(false, 2);
        matches.add(0, records(0, &[(0, 1), (1, 2), (4, 3), (5, 4)]));
        matches.add(0, records(0, &[(9, 9)]));
        let (merged, left) = matches.merge(usize::MAX);
        assert_eq!((offsets(&merged), left), (vec![(0, 0), (0, 1)], BTreeMap::from([(0, 4)])));
    }
}
