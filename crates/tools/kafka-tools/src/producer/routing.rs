//! The partition of each record. As in Kafka, only a record without a key avoids partitions without a leader.

use chronik_client::{Partitioner, Record, Topic};

pub(super) struct Router {
    among_all: Partitioner,
    /// The partitions with a leader.
    available: Vec<i32>,
    /// Chooses an index into `available`.
    among_available: Partitioner,
}

impl Router {
    pub fn new(topic: &Topic, random: u64) -> Self {
        let with_leader = topic.partitions.iter().filter(|partition| partition.leader.is_some());
        let available = Vec::from_iter(with_leader.map(|partition| partition.index));
        Self {
            among_all: Partitioner::new(topic.partitions.len(), random),
            among_available: Partitioner::new(available.len(), random),
            available,
        }
    }

    pub fn choose(&mut self, Record { key, value, .. }: &Record) -> i32 {
        if key.is_some() || self.available.is_empty() {
            return self.among_all.choose(key.as_ref(), value.as_ref());
        }

        let index = self.among_available.choose(None, value.as_ref());
        self.available.get(index as usize).copied().unwrap_or(index)
    }
}
