//! Limits the writes that wait for a long time: for a partition that does not answer, or for the end of a throttle.
//!
//! **Invariant:** a write is refused here only if it would be slow too. So a stuck partition or an exceeded quota takes
//! neither the turns nor the memory of other writes.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use chronik_client::PartitionName;
use chronik_security::Principal;
use parking_lot::Mutex;

use crate::error::{ApiError, Result, code};

/// The number of slow writes at a node from which on further ones are refused.
const WRITES_MAX: usize = 64;

/// The slow writes of all callers.
pub(crate) struct SlowWrites {
    totals: Arc<Mutex<Totals>>,
    bytes_max: usize,
}

#[derive(Default)]
struct Totals {
    writes: usize,
    bytes: usize,
    /// By user, because its quota can be the reason why a partition does not answer.
    writes_by_partition: HashMap<(Principal, PartitionName), usize>,
}

/// One of them, until it is dropped.
pub(super) struct SlowWrite {
    totals: Arc<Mutex<Totals>>,
    bytes: usize,
    partitions: Vec<(Principal, PartitionName)>,
}

impl SlowWrites {
    /// They get a quarter of the memory.
    pub fn new(memory_bytes: usize) -> Self {
        Self { totals: Arc::default(), bytes_max: memory_bytes / 4 }
    }

    pub(super) fn is_full(&self) -> bool {
        let totals = self.totals.lock();
        totals.writes >= WRITES_MAX || totals.bytes >= self.bytes_max
    }

    /// Refuses a write to a partition for which earlier ones still wait, if there is no room for it.
    pub(super) fn admit(&self, user: &Principal, records: &[super::Placed]) -> Result<()> {
        if !self.is_full() {
            return Ok(());
        }

        let partitions = BTreeSet::from_iter(records.iter().map(|(partition, _)| partition));
        let totals = self.totals.lock();
        for partition in partitions {
            if totals.writes_by_partition.contains_key(&(user.clone(), partition.clone())) {
                let text = format!(
                    "Earlier writes still wait for {partition}; no record was stored. Try again, and check the cluster with \
                     `chronik doctor`."
                );
                return Err(ApiError::new(code::BUSY, text));
            }
        }
        Ok(())
    }

    /// Counts a write that holds this memory, and waits for these partitions.
    pub(super) fn add(
        &self,
        user: &Principal,
        bytes: usize,
        partitions: BTreeSet<&PartitionName>,
    ) -> SlowWrite {
        let partitions =
            Vec::from_iter(partitions.into_iter().map(|name| (user.clone(), name.clone())));
        let mut totals = self.totals.lock();
        totals.writes += 1;
        totals.bytes += bytes;
        for key in &partitions {
            *totals.writes_by_partition.entry(key.clone()).or_default() += 1;
        }
        SlowWrite { totals: Arc::clone(&self.totals), bytes, partitions }
    }
}

impl Drop for SlowWrite {
    fn drop(&mut self) {
        let mut totals = self.totals.lock();
        totals.writes -= 1;
        totals.bytes -= self.bytes;
        for key in self.partitions.drain(..) {
            if let Some(writes @ 2..) = totals.writes_by_partition.remove(&key) {
                totals.writes_by_partition.insert(key, writes - 1);
            }
        }
    }
}
