//! Search for the newest records that are selected, from the end of the partitions backwards.

use std::collections::VecDeque;

use chronik_client::{Client, ConsumedRecord, Range, ReadOptions, partition_of_key};

use super::{merge::Merge, sink::Sink};
use crate::failure::Result;

/// Growth of the searched part of a partition from step to step.
const GROWTH: i64 = 8;

/// The newest selected records, ordered by time.
pub(super) async fn find(
    client: &Client,
    ranges: Vec<Range>,
    wanted: usize,
    options: ReadOptions,
    sink: &mut Sink,
) -> Result<Vec<ConsumedRecord>> {
    let mut found = VecDeque::new();
    for part in by_key(ranges, sink.selector.key.as_deref()) {
        search(client, part, wanted, options, sink, &mut found).await?;
        if found.len() >= wanted {
            break;
        }
    }
    Ok(found.into())
}

/// The partition that Kafka's producers choose for the key, and then the others.
fn by_key(ranges: Vec<Range>, key: Option<&str>) -> Vec<Vec<Range>> {
    let Some(key) = key else { return vec![ranges] };
    let partitions = u32::try_from(ranges.len()).unwrap_or(u32::MAX);
    let chosen = partition_of_key(key.as_bytes(), partitions);
    let (first, others) = ranges.into_iter().partition(|range| range.partition.partition == chosen);
    vec![first, others]
}

/// Searches growing parts of the ranges until enough records are found. `found` keeps the newest ones.
async fn search(
    client: &Client,
    ranges: Vec<Range>,
    wanted: usize,
    options: ReadOptions,
    sink: &mut Sink,
    found: &mut VecDeque<ConsumedRecord>,
) -> Result<()> {
    let mut step = i64::try_from(wanted).unwrap_or(i64::MAX);
    let mut left = ranges;
    while found.len() < wanted && left.iter().any(|range| Some(range.from) < range.end) {
        let mut part = left.clone();
        for (range, whole) in part.iter_mut().zip(&mut left) {
            let end = whole.end.unwrap_or(whole.from);
            range.from = end.saturating_sub(step).max(whole.from);
            whole.end = Some(range.from);
        }
        let mut merge = Merge::new(client, part, options);
        let mut newest = VecDeque::new();
        while let Some(record) = merge.next().await? {
            if sink.selects(&record).await? {
                newest.push_back(record);
            }
            if newest.len() > wanted {
                newest.pop_front();
            }
        }
        // Other partitions can have older records in the part that was searched before.
        newest.extend(found.drain(..));
        let mut all: Vec<ConsumedRecord> = newest.into();
        all.sort_by_key(|record| record.record.timestamp);
        let surplus = all.len().saturating_sub(wanted);
        found.extend(all.into_iter().skip(surplus));
        step = step.saturating_mul(GROWTH);
    }
    Ok(())
}
