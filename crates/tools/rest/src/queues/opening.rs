//! Prepares a group for a topic.
//!
//! **Invariant:** a node delivers no job before the group has its start in all partitions of the topic.

use std::{collections::HashSet, sync::Arc, time::Duration};

use chronik_client::{Client, Isolation, PartitionName, Position, Topic};
use chronik_types::Uuid;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::error::{ApiError, Result};

const KNOWN_MAX: usize = 10_000;
/// The time for the first offsets. A silent leader must not stop the partitions of the others.
const OFFSETS_TIMEOUT: Duration = Duration::from_secs(1);

/// A group, a topic and its number of partitions.
type QueueKey = (Arc<str>, Uuid, usize);

/// The queues that this node has prepared. Forgetting one only costs time.
#[derive(Default)]
pub(super) struct OpenQueues(Mutex<HashSet<QueueKey>>);

impl OpenQueues {
    pub async fn ensure(&self, client: &Client, group: &Arc<str>, topic: &Topic) -> Result<()> {
        if self.0.lock().contains(&key(group, topic)) {
            return Ok(());
        }

        // These requests can wait, and must not delay the others of the caller.
        let first_offsets = first_offsets(&client.with_own_connections(), topic).await;
        let client = client.with_own_connections();
        client.open_queue(group, topic.id, first_offsets).await.map_err(ApiError::of_group)?;

        let mut known = self.0.lock();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(key(group, topic));
        Ok(())
    }

    /// For a group whose state was deleted.
    pub fn forget(&self, group: &Arc<str>, topic: &Topic) {
        self.0.lock().remove(&key(group, topic));
    }
}

fn key(group: &Arc<str>, topic: &Topic) -> QueueKey {
    (Arc::clone(group), topic.id, topic.partitions.len())
}

/// 0 where the first offset is unknown. That delivers the same records, but counts deleted ones as lag until then.
async fn first_offsets(client: &Client, topic: &Topic) -> Vec<i64> {
    let led = topic.partitions.iter().filter(|partition| partition.leader.is_some());
    let name = |index| PartitionName::new(Arc::clone(&topic.name), index);
    let request = led.map(|partition| (name(partition.index), Position::Start)).collect();
    let listed = timeout(OFFSETS_TIMEOUT, client.list_offsets(request, Isolation::ReadUncommitted));
    let listed = listed.await.ok().and_then(Result::ok).unwrap_or_default();

    let mut offsets = vec![0; topic.partitions.len()];
    for (name, found) in listed {
        let entry = usize::try_from(name.partition).ok().and_then(|index| offsets.get_mut(index));
        if let (Some(entry), Ok(Some(found))) = (entry, found) {
            *entry = found.offset;
        }
    }
    offsets
}
