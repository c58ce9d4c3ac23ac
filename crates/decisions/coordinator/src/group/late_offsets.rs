//! Offsets of an aborted transaction that arrive during the next one.
//!
//! With the first protocol, both transactions have the same epoch. If the late offsets come first, nothing distinguishes them
//! from valid ones. But their client has given up the connection, so its next offsets come on another one. Unless these
//! replace all earlier ones, the transaction must fail: it could commit the position after records that were not processed.
//!
//! **Not here:** late offsets that come second (`late_requests` of the broker).

use std::collections::{BTreeMap, BTreeSet};

use chronik_protocol::messages::OffsetCommitRequest;
use chronik_types::{PartitionId, ProducerId};

use super::GroupShard;

/// The number of producers that are remembered. Many never continue after an abort.
const PRODUCERS_MAX: usize = 1_000;

/// The producers whose last transaction in this shard was aborted. Only they can have an unanswered request.
#[derive(Debug, Default)]
pub(super) struct AbortedProducers {
    by_id: BTreeMap<ProducerId, AfterAbort>,
    aborts: u64,
}

#[derive(Debug)]
struct AfterAbort {
    /// A later abort has a higher number.
    number: u64,
    /// The connection of the offsets in the next transaction. `None` if it has none, or they were loaded from the log.
    connection: Option<u64>,
}

impl AbortedProducers {
    pub(super) fn end_transaction(&mut self, producer: ProducerId, is_committed: bool) {
        if is_committed {
            self.by_id.remove(&producer);
            return;
        }

        self.aborts += 1;
        self.by_id.insert(producer, AfterAbort { number: self.aborts, connection: None });
        if self.by_id.len() > PRODUCERS_MAX
            && let Some((&oldest, _)) = self.by_id.iter().min_by_key(|(_, abort)| abort.number)
        {
            self.by_id.remove(&oldest);
        }
    }

    /// Notes that the open transaction has only offsets from this connection.
    pub(super) fn accept(&mut self, producer: ProducerId, connection: u64) {
        if let Some(abort) = self.by_id.get_mut(&producer) {
            abort.connection = Some(connection);
        }
    }
}

impl GroupShard {
    /// Whether the open transaction can have late offsets that `request` does not replace.
    pub(super) fn can_keep_late_offsets(
        &self,
        producer: ProducerId,
        connection: u64,
        request: &OffsetCommitRequest<'_>,
    ) -> bool {
        let abort = self.aborted_producers.by_id.get(&producer);
        if abort.is_none_or(|abort| abort.connection == Some(connection)) {
            return false;
        }

        let mut replaced: BTreeSet<(&str, &str, PartitionId)> = BTreeSet::new();
        for topic in &request.topics {
            for partition in &topic.partitions {
                replaced.insert((&request.group_id, &topic.name, partition.partition_index));
            }
        }

        let ids = self.transactions.get(&producer).into_iter().flatten();
        ids.filter_map(|id| self.groups.get(&**id)).any(|group| {
            let mut pending = group.offsets.pending_of(producer);
            pending.any(|(topic, partition)| !replaced.contains(&(&*group.id, topic, partition)))
        })
    }
}
