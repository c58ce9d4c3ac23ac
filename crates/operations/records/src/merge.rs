//! Merge of partitions by time. The order within each partition stays as it is.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque},
};

use chronik_client::{
    Client, ConsumedRecord, Error, Fetched, PartitionName, Range, ReadOptions, Reader,
};

/// Reads bounded ranges, ordered by time.
pub struct Merge {
    reader: Reader,
    /// Fetched records of each partition. It is not fetched further before they are consumed.
    queues: BTreeMap<PartitionName, VecDeque<ConsumedRecord>>,
    /// The timestamp and partition of the first record of each queue.
    heads: BinaryHeap<Reverse<(i64, PartitionName)>>,
    /// Partitions with an empty queue that are not completely read. Each could have the next record.
    awaited: BTreeSet<PartitionName>,
    /// Descriptions of the offsets that were deleted before the reader reached them.
    deleted: Vec<String>,
}

impl Merge {
    /// Begins to read with its own connections.
    #[must_use]
    pub fn new(client: &Client, ranges: Vec<Range>, options: ReadOptions) -> Self {
        let mut awaited: BTreeSet<_> = ranges.iter().map(|range| range.partition.clone()).collect();
        let reader = Reader::new(client, ranges, options);
        awaited.retain(|partition| reader.is_reading(partition));
        Self {
            reader,
            queues: BTreeMap::new(),
            heads: BinaryHeap::new(),
            awaited,
            deleted: Vec::new(),
        }
    }

    /// The next record; `None` at the end of all ranges.
    ///
    /// # Errors
    /// See [`Reader::next`].
    pub async fn next(&mut self) -> Result<Option<ConsumedRecord>, Error> {
        // A slow caller never waits for a fetch, and would not notice a signal.
        tokio::task::consume_budget().await;

        // While no record is queued, only the reader can decide that the ranges have ended.
        while !self.awaited.is_empty() || self.heads.is_empty() {
            match self.reader.next().await? {
                Some(Fetched::Records { partition, records, .. }) => self.add(partition, records),
                Some(Fetched::Reset { partition, from, to }) => {
                    if from < to {
                        self.deleted.push(format!("{partition}: offsets {from} to {}", to - 1));
                    }
                    self.add(partition, Vec::new());
                }
                None => break,
            }
        }

        let Some(Reverse((_, partition))) = self.heads.pop() else { return Ok(None) };
        let record = self.queues.get_mut(&partition).and_then(VecDeque::pop_front);
        debug_assert!(record.is_some(), "each head is the first record of a queue");
        self.schedule(partition);
        Ok(record)
    }

    /// A description of each range of offsets that was deleted before the reader reached it.
    #[must_use]
    pub fn deleted(&self) -> &[String] {
        &self.deleted
    }

    fn add(&mut self, partition: PartitionName, records: Vec<ConsumedRecord>) {
        let queue = self.queues.entry(partition.clone()).or_default();
        let has_head = !queue.is_empty();
        queue.extend(records);
        self.reader.set_paused(&partition, true);
        if !has_head {
            self.awaited.remove(&partition);
            self.schedule(partition);
        }
    }

    /// Makes the next record of a partition its head, or fetches more records if its queue is empty.
    fn schedule(&mut self, partition: PartitionName) {
        if let Some(next) = self.queues.get(&partition).and_then(VecDeque::front) {
            self.heads.push(Reverse((next.record.timestamp.0, partition)));
        } else if self.reader.is_reading(&partition) {
            self.reader.set_paused(&partition, false);
            self.awaited.insert(partition);
        }
    }
}
