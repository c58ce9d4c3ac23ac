//! Search for the newest records that are selected, from the end of the partitions backwards.

use std::collections::{BTreeMap, VecDeque};

use chronik_client::{Client, ConsumedRecord, PartitionName, Range, ReadOptions};
use chronik_records::merge::Merge;
use chronik_types::Timestamp;

use super::sink::Sink;
use crate::failure::Result;

/// Growth of the searched part of a partition from step to step.
const GROWTH: i64 = 8;
/// The number of consecutive records, all older than the result, at which the search of a partition ends.
/// A single one proves nothing, because a producer can set any timestamp.
const OLDER_RECORDS: usize = 64;

/// The progress of the search in one partition.
#[derive(Default)]
struct Searched {
    selected: usize,
    /// The timestamps of the first records of the last step.
    first_times: Vec<Timestamp>,
}

impl Searched {
    /// Whether earlier offsets cannot belong to the result. `oldest` is its first timestamp, once it is full.
    fn is_done(&self, wanted: usize, oldest: Option<Timestamp>) -> bool {
        let older = self.first_times.iter().filter(|time| Some(**time) <= oldest);
        self.selected >= wanted || older.count() == OLDER_RECORDS
    }
}

/// The newest selected records, ordered by time. Searches growing parts of the ranges, until none can have newer
/// ones. A key is searched in all partitions, because Java and librdkafka choose different ones for it.
pub(super) async fn find(
    client: &Client,
    ranges: Vec<Range>,
    wanted: usize,
    options: ReadOptions,
    sink: &mut Sink,
) -> Result<Vec<ConsumedRecord>> {
    let mut found = Vec::new();
    let mut searched: BTreeMap<PartitionName, Searched> = BTreeMap::new();
    let mut step = i64::try_from(wanted).unwrap_or(i64::MAX);
    let mut left = ranges;
    while wanted > 0 && left.iter().any(|range| Some(range.from) < range.end) {
        let mut part = left.clone();
        for (range, whole) in part.iter_mut().zip(&mut left) {
            let end = whole.end.unwrap_or(whole.from);
            range.from = end.saturating_sub(step).max(whole.from);
            whole.end = Some(range.from);
        }

        let mut merge = Merge::new(client, part, options);
        let mut newest = VecDeque::new();
        searched.values_mut().for_each(|progress| progress.first_times.clear());
        while let Some(record) = merge.next().await? {
            let progress = searched.entry(record.partition.clone()).or_default();
            if progress.first_times.len() < OLDER_RECORDS {
                progress.first_times.push(record.record.timestamp);
            }
            if sink.selects(&record).await? {
                progress.selected += 1;
                newest.push_back(record);
            }
            if newest.len() > wanted {
                newest.pop_front();
            }
        }
        found.extend(newest);
        found = last_by_time(found, wanted);

        // The same number of offsets covers a shorter time in a busy partition, and can contain only
        // transaction markers. So a full result does not end the search of every partition.
        let oldest = found.first().filter(|_| found.len() == wanted);
        let oldest = oldest.map(|first| first.record.timestamp);
        left.retain(|range| {
            !searched.get(&range.partition).is_some_and(|progress| progress.is_done(wanted, oldest))
        });
        step = step.saturating_mul(GROWTH);
    }
    Ok(found)
}

/// The last records in the order of a [`Merge`]: by offset within a partition, and by time between partitions.
fn last_by_time(mut records: Vec<ConsumedRecord>, wanted: usize) -> Vec<ConsumedRecord> {
    records.sort_by(|a, b| (&a.partition, a.offset).cmp(&(&b.partition, b.offset)));

    // A record with an older timestamp than its predecessor stays behind that one.
    let mut timed = Vec::with_capacity(records.len());
    for partition in records.chunk_by(|a, b| a.partition == b.partition) {
        let mut latest = i64::MIN;
        for consumed in partition {
            latest = latest.max(consumed.record.timestamp.0);
            timed.push((latest, consumed));
        }
    }
    timed.sort_by_key(|(time, _)| *time);

    let surplus = timed.len().saturating_sub(wanted);
    timed.into_iter().skip(surplus).map(|(_, consumed)| consumed.clone()).collect()
}
