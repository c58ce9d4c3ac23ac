//! Numbers of the share partitions and sessions of this broker, for metrics, problems and the console.

use std::sync::Arc;

use chronik_share::{Counts, Summary};
use chronik_types::{Monotonic, TopicPartition};

use crate::queues::Queues;

/// A share partition that is loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharePartitionReport {
    pub group: Arc<str>,
    pub tp: TopicPartition,
    pub records: Summary,
    /// The records that were rejected or had no attempt left, since the load.
    pub dead: u64,
    /// The reason why dead letters are not written, until one is.
    pub dead_letter_error: Option<String>,
}

/// The share sessions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionReport {
    pub open: usize,
    /// `group.share.max.share.sessions`.
    pub limit: usize,
    /// The number of requests that got SHARE_SESSION_LIMIT_REACHED.
    pub refused: u64,
    pub last_refusal: Option<Monotonic>,
}

impl Queues {
    /// The share partitions of one group or of all, by group and partition.
    pub fn reports(&self, group: Option<&str>) -> Vec<SharePartitionReport> {
        let mut drivers: Vec<_> = self.drivers.read().values().cloned().collect();
        drivers.retain(|driver| group.is_none_or(|group| *driver.key.group == *group));
        drivers.iter().filter_map(|driver| driver.report()).collect()
    }

    /// The numbers of records since the start of this broker.
    pub fn totals(&self) -> Counts {
        *self.totals.lock()
    }

    pub fn session_report(&self) -> SessionReport {
        let (open, limit) = self.sessions.lock().usage();
        let refusals = *self.refusals.lock();
        SessionReport { open, limit, refused: refusals.count, last_refusal: refusals.last_at }
    }

    pub fn count(&self, counts: &Counts) {
        if *counts != Counts::default() {
            self.totals.lock().add(counts);
        }
    }

    pub fn count_refusal(&self, now: Monotonic) {
        let mut refusals = self.refusals.lock();
        refusals.count += 1;
        refusals.last_at = Some(now);
    }
}
