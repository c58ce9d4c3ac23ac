//! A few records of a topic, which show how its producers write.

use std::time::Duration;

use chronik_admin::{Result, extent, lookup::Lookup, rights::Right};
use chronik_client::{
    Client, ConsumedRecord, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use chronik_security::acl::Operation;

const FETCH_BYTES: i32 = 64 << 10;

/// The size of a sample.
#[derive(Clone, Copy)]
pub(crate) struct Sample {
    partitions: usize,
    /// The offsets at the start of each partition.
    oldest: i64,
    /// The offsets at its end.
    newest: i64,
    timeout: Duration,
}

impl Sample {
    /// For decisions about the place and the bytes of a key.
    pub const BOTH_ENDS: Self =
        Self { partitions: 32, oldest: 100, newest: 100, timeout: Duration::from_secs(5) };
    /// For a warning, which must not delay a write for long.
    pub const NEWEST: Self =
        Self { partitions: 4, oldest: 0, newest: 20, timeout: Duration::from_secs(1) };

    /// Calls `visit` for each record that has a value. A tombstone can be an earlier attempt with wrong bytes, or in a wrong place.
    pub async fn read(
        self,
        client: &Client,
        partitions: &[PartitionName],
        visit: impl FnMut(&ConsumedRecord),
    ) -> Lookup<()> {
        let Some(first) = partitions.first() else { return Lookup::Known(()) };
        let right = Right::topic(Operation::Read, &first.topic);

        let lookup = right.look_up(client, self.visit(client, partitions, visit));
        let late = |_| Lookup::Unavailable("its records were not read in time".to_owned());
        tokio::time::timeout(self.timeout, lookup).await.unwrap_or_else(late)
    }

    async fn visit(
        self,
        client: &Client,
        partitions: &[PartitionName],
        mut visit: impl FnMut(&ConsumedRecord),
    ) -> Result<()> {
        let extents = extent::read(client, partitions, Isolation::ReadUncommitted).await?;
        let mut oldest = Vec::new();
        let mut newest = Vec::new();
        let filled = extents.iter().filter(|(_, extent)| extent.records() > 0);
        for (partition, extent) in filled.take(self.partitions) {
            let (Some(start), Some(end)) = (extent.start, extent.end) else { continue };
            let range = |from, end| Range { partition: partition.clone(), from, end: Some(end) };
            let middle = end.min(start.saturating_add(self.oldest));
            oldest.push(range(start, middle));
            newest.push(range(middle.max(end - self.newest), end));
        }

        let options = ReadOptions { partition_bytes: FETCH_BYTES, ..ReadOptions::default() };
        for ranges in [oldest, newest] {
            let mut reader = Reader::new(client, ranges, options);
            while let Some(fetched) = reader.next().await? {
                let Fetched::Records { records, .. } = fetched else { continue };
                records.iter().filter(|one| one.record.value.is_some()).for_each(&mut visit);
            }
        }
        Ok(())
    }
}
