//! Limits the writes that wait for a long time: for a partition that does not answer, or for the end of a throttle.
//!
//! **Invariant:** a write is refused here only if it would be slow too. So a stuck partition or an exceeded quota takes
//! neither the turns nor the memory of other writes.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use chronik_client::PartitionName;
use chronik_security::Principal;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::{
    error::{ApiError, Result, code},
    memory::Memory,
};

/// The number of slow writes at a node from which on further ones are refused.
const WRITES_MAX: usize = 64;
/// The time for which a partition counts as stuck, unless a write succeeds. It outlasts a slow write, whose client retries.
const STUCK_TIME: Duration = Duration::from_secs(30);

/// The slow writes of all callers.
pub(crate) struct SlowWrites {
    totals: Arc<Mutex<Totals>>,
    bytes_max: usize,
    /// Until when each partition counts as stuck. That depends on the user, whose quota can be the reason.
    stuck: Mutex<HashMap<Principal, HashMap<PartitionName, Monotonic>>>,
}

#[derive(Default)]
struct Totals {
    writes: usize,
    bytes: usize,
}

/// One of them, until it is dropped.
pub(super) struct SlowWrite {
    totals: Arc<Mutex<Totals>>,
    bytes: usize,
}

impl SlowWrites {
    /// They get a quarter of the memory.
    pub fn new(memory_bytes: usize) -> Self {
        Self { totals: Arc::default(), bytes_max: memory_bytes / 4, stuck: Mutex::default() }
    }

    /// Counts a write that holds this memory.
    pub(super) fn add(&self, bytes: usize) -> SlowWrite {
        let mut totals = self.totals.lock();
        totals.writes += 1;
        totals.bytes += bytes;
        SlowWrite { totals: Arc::clone(&self.totals), bytes }
    }

    /// The same, if there is room.
    pub(super) fn try_add(&self, bytes: usize) -> Option<SlowWrite> {
        let is_full =
            |totals: &Totals| totals.writes >= WRITES_MAX || totals.bytes >= self.bytes_max;
        let has_room = !is_full(&self.totals.lock());
        has_room.then(|| self.add(bytes))
    }

    /// A write to a stuck partition is slow from its start, and is refused if there is no room for it.
    pub(super) fn admit(
        &self,
        user: &Principal,
        records: &[super::Placed],
        bytes: usize,
        now: Monotonic,
    ) -> Result<Option<SlowWrite>> {
        let stuck = self.stuck.lock();
        let Some(of_user) = stuck.get(user) else { return Ok(None) };
        let is_stuck = |name: &&PartitionName| of_user.get(*name).is_some_and(|end| now < *end);
        let Some(partition) = records.iter().map(|(name, _)| name).find(is_stuck) else {
            return Ok(None);
        };

        let refusal = || {
            let text = format!(
                "Earlier writes still wait for {partition}; no record was stored. Try again, and check the cluster with \
                 `chronik doctor`."
            );
            ApiError::new(code::BUSY, text)
        };
        self.try_add(bytes).map(Some).ok_or_else(refusal)
    }

    pub(super) fn mark_stuck(
        &self,
        user: &Principal,
        names: BTreeSet<&PartitionName>,
        now: Monotonic,
    ) {
        let mut stuck = self.stuck.lock();
        stuck.retain(|_, of_user| {
            of_user.retain(|_, end| now < *end);
            !of_user.is_empty()
        });

        let marks = names.into_iter().map(|name| (name.clone(), now.after(STUCK_TIME)));
        stuck.entry(user.clone()).or_default().extend(marks);
    }

    pub(super) fn mark_working(&self, user: &Principal, partition: &PartitionName) {
        if let Some(of_user) = self.stuck.lock().get_mut(user) {
            of_user.remove(partition);
        }
    }

    /// Completes when this write must give up: another request lacks memory, and the slow writes exceed their part. That
    /// happens if many have begun before their partition was known to be stuck.
    pub(super) async fn displacement(&self, write: SlowWrite, memory: &Memory) {
        loop {
            memory.next_lack().await;
            let bytes_of_others = self.totals.lock().bytes - write.bytes;
            if bytes_of_others >= self.bytes_max {
                return;
            }
        }
    }
}

impl Drop for SlowWrite {
    fn drop(&mut self) {
        let mut totals = self.totals.lock();
        totals.writes -= 1;
        totals.bytes -= self.bytes;
    }
}
