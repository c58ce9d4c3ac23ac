//! Consumers of a benchmark.

use chronik_client::{Fetched, Isolation, PartitionName, Range, ReadOptions, Reader};
use tokio::time::timeout;

use super::{Load, producer};
use crate::{
    extent,
    failure::{Failure, Result},
};

/// Reads all partitions from the start, again and again, until the end of the measurement.
pub(super) async fn read_all(load: Load) -> Result<()> {
    let clock = &load.client.env().clock;
    while clock.monotonic() < load.end {
        let ranges = ranges(&load, |extent| (extent.start, extent.end)).await?;
        if ranges.iter().all(|range| Some(range.from) >= range.end) {
            return Err(Failure::other(format!("topic {} contains no records", load.topic)));
        }
        read(&load, ranges, false).await?;
    }
    Ok(())
}

/// The ends of all partitions, from which [`read_new`] reads.
pub(super) async fn ends(load: &Load) -> Result<Vec<Range>> {
    ranges(load, |extent| (extent.end, None)).await
}

/// Reads new records, and measures the time since they were planned.
pub(super) async fn read_new(load: Load, ranges: Vec<Range>) -> Result<()> {
    read(&load, ranges, true).await
}

async fn ranges(
    load: &Load,
    bounds: fn(&extent::Extent) -> (Option<i64>, Option<i64>),
) -> Result<Vec<Range>> {
    let partition = |index| PartitionName::new(load.topic.as_str(), index as i32);
    let partitions: Vec<_> = (0..load.partitions).map(partition).collect();
    let extents = extent::read(&load.client, &partitions, Isolation::ReadUncommitted).await?;
    let range = |(partition, extent)| {
        let (from, end) = bounds(&extent);
        Range { partition, from: from.unwrap_or(0), end }
    };
    Ok(extents.into_iter().map(range).collect())
}

async fn read(load: &Load, ranges: Vec<Range>, with_latency: bool) -> Result<()> {
    let clock = &load.client.env().clock;
    let mut reader = Reader::new(&load.client, ranges, ReadOptions::default());
    loop {
        let left = load.end.since(clock.monotonic());
        let Ok(fetched) = timeout(left, reader.next()).await else { return Ok(()) };
        let Some(fetched) = fetched? else { return Ok(()) };
        let Fetched::Records { records, .. } = fetched else { continue };
        let now = clock.monotonic();
        let value = |record: &chronik_client::ConsumedRecord| record.record.value.clone();
        let bytes = records.iter().filter_map(value).map(|value| value.len()).sum();
        let values = records.iter().filter(|_| with_latency).filter_map(value);
        let planned = values.filter_map(|value| producer::planned_time(&value));
        load.measurement.add(now, records.len(), bytes, planned);
    }
}
