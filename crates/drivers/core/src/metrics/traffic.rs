//! Traffic of applications: of the node since the last minute summary, and of each topic since the start.
//!
//! **Invariant:** internal topics and the reads of consoles are not traffic of the node. Otherwise each summary would cause
//! the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use chronik_controller::is_internal;
use chronik_metadata::MetadataImage;
use chronik_types::{CONSOLE_CLIENT_ID, TopicId};
use parking_lot::Mutex;
use serde::Serialize;

use crate::partition::Partition;

/// Bytes of record batches.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub struct Traffic {
    produced_bytes: u64,
    consumed_bytes: u64,
    /// Received as a follower.
    replicated_bytes: u64,
}

/// The traffic of one topic.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct TopicTraffic {
    pub produced_bytes: u64,
    pub produced_records: u64,
    pub consumed_bytes: u64,
}

impl TopicTraffic {
    pub fn bytes(self) -> u64 {
        self.produced_bytes + self.consumed_bytes
    }

    pub fn add(&mut self, other: Self) {
        self.produced_bytes += other.produced_bytes;
        self.produced_records += other.produced_records;
        self.consumed_bytes += other.consumed_bytes;
    }

    pub fn since(self, earlier: Self) -> Self {
        Self {
            produced_bytes: self.produced_bytes.saturating_sub(earlier.produced_bytes),
            produced_records: self.produced_records.saturating_sub(earlier.produced_records),
            consumed_bytes: self.consumed_bytes.saturating_sub(earlier.consumed_bytes),
        }
    }
}

/// The counters of a topic with traffic. Its partitions keep a reference, so that requests need no lookup.
#[derive(Debug, Default)]
pub struct TopicCounters {
    pub id: TopicId,
    pub name: Arc<str>,
    produced_bytes: AtomicU64,
    produced_records: AtomicU64,
    consumed_bytes: AtomicU64,
}

impl TopicCounters {
    pub fn totals(&self) -> TopicTraffic {
        TopicTraffic {
            produced_bytes: self.produced_bytes.load(Relaxed),
            produced_records: self.produced_records.load(Relaxed),
            consumed_bytes: self.consumed_bytes.load(Relaxed),
        }
    }
}

/// The bytes of this node since the last summary, and the totals of each topic.
#[derive(Default)]
pub struct TrafficCounters {
    produced: AtomicU64,
    consumed: AtomicU64,
    replicated: AtomicU64,
    topics: Mutex<BTreeMap<TopicId, Arc<TopicCounters>>>,
}

impl TrafficCounters {
    pub fn produced(&self, partition: &Partition, bytes: u64, records: u64) {
        self.produced.fetch_add(bytes, Relaxed);
        let topic = self.topic(partition);
        topic.produced_bytes.fetch_add(bytes, Relaxed);
        topic.produced_records.fetch_add(records, Relaxed);
    }

    pub fn consumed(&self, client_id: Option<&str>, partition: &Partition, bytes: u64) {
        if bytes == 0 || client_id == Some(CONSOLE_CLIENT_ID) {
            return;
        }
        self.topic(partition).consumed_bytes.fetch_add(bytes, Relaxed);
        if !is_internal(&partition.topic) {
            self.consumed.fetch_add(bytes, Relaxed);
        }
    }

    fn topic<'p>(&self, partition: &'p Partition) -> &'p TopicCounters {
        partition.traffic.get_or_init(|| {
            let id = partition.tp.topic_id;
            let name = Arc::clone(&partition.topic);
            let new = || Arc::new(TopicCounters { id, name, ..TopicCounters::default() });
            Arc::clone(self.topics.lock().entry(id).or_insert_with(new))
        })
    }

    /// Removes the counters of a deleted topic.
    pub fn forget(&self, topic: TopicId) {
        self.topics.lock().remove(&topic);
    }

    /// The topics of `image` that have had traffic. Forgets those that a request has added during their deletion.
    pub fn topics(&self, image: &MetadataImage) -> Vec<Arc<TopicCounters>> {
        let all: Vec<_> = self.topics.lock().values().cloned().collect();
        let (known, unknown): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|topic| image.topic(topic.id).is_some());

        for topic in unknown {
            let mut topics = self.topics.lock();
            // A topic that is newer than the image has a third reference, in a partition.
            if Arc::strong_count(&topic) == 2 {
                topics.remove(&topic.id);
            }
        }
        known
    }

    pub fn replicated(&self, topic: &str, bytes: u64) {
        if !is_internal(topic) {
            self.replicated.fetch_add(bytes, Relaxed);
        }
    }

    /// The traffic since the last call.
    pub fn take(&self) -> Traffic {
        Traffic {
            produced_bytes: self.produced.swap(0, Relaxed),
            consumed_bytes: self.consumed.swap(0, Relaxed),
            replicated_bytes: self.replicated.swap(0, Relaxed),
        }
    }
}
