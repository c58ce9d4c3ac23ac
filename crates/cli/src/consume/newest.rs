//! Search for the newest records that are selected, from the end of the partitions backwards.

use std::collections::{BTreeMap, VecDeque};

use chronik_client::{Client, ConsumedRecord, Range, ReadOptions};

use super::{merge::Merge, sink::Sink};
use crate::failure::Result;

/// Growth of the searched part of a partition from step to step.
const GROWTH: i64 = 8;

/// The newest selected records, ordered by time. Searches growing parts of the ranges, until none can have newer
/// ones. A key is searched in all partitions, because Java and librdkafka choose different ones for it.
pub(super) async fn find(
    client: &Client,
    ranges: Vec<Range>,
    wanted: usize,
    options: ReadOptions,
    sink: &mut Sink,
) -> Result<Vec<ConsumedRecord>> {
    let mut found: VecDeque<ConsumedRecord> = VecDeque::new();
    let mut step = i64::try_from(wanted).unwrap_or(i64::MAX);
    let mut searched_since = BTreeMap::new();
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
        while let Some(record) = merge.next().await? {
            let time = record.record.timestamp;
            let since = searched_since.entry(record.partition.clone()).or_insert(time);
            *since = time.min(*since);

            if sink.selects(&record).await? {
                newest.push_back(record);
            }
            if newest.len() > wanted {
                newest.pop_front();
            }
        }
        // Other partitions can have older records in the part that was searched before.
        newest.extend(found.drain(..));
        let mut all = last_of_each_partition(newest.into(), wanted);
        all.sort_by_key(|record| record.record.timestamp);
        let surplus = all.len().saturating_sub(wanted);
        found.extend(all.into_iter().skip(surplus));

        // The same number of offsets covers a shorter time in a busy partition, and can contain only
        // transaction markers. So each partition is searched back to the oldest record of the result.
        if let Some(oldest) = found.front().filter(|_| found.len() == wanted) {
            left.retain(|range| {
                let since = searched_since.get(&range.partition);
                since.is_none_or(|since| *since > oldest.record.timestamp)
            });
        }
        step = step.saturating_mul(GROWTH);
    }
    Ok(found.into())
}

/// Within a partition, the offset decides which records are the newest, because a producer can set any timestamp.
fn last_of_each_partition(mut records: Vec<ConsumedRecord>, wanted: usize) -> Vec<ConsumedRecord> {
    records.sort_by(|a, b| (&a.partition, a.offset).cmp(&(&b.partition, b.offset)));
    let partitions = records.chunk_by(|a, b| a.partition == b.partition);
    partitions.flat_map(|all| all.iter().skip(all.len().saturating_sub(wanted))).cloned().collect()
}
