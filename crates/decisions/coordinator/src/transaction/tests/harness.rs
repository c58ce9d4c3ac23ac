//! Additions to the test driver for transaction shards.

use std::sync::Arc;

use chronik_types::{Offset, PartitionId};

use crate::tests::harness::{self, Logged, replay};
use crate::transaction::state::{State, StoredTransaction};
use crate::transaction::{
    MarkersWritten, TransactionCoordinatorConfig, TransactionMarkers, TransactionShard,
    TransactionalId, WrittenMarker,
};
use crate::{Phase, Shard as _};

/// Its actions are the markers that no partition leader has written yet.
pub(super) type Harness = harness::Harness<TransactionShard>;
pub(super) type Event = harness::Event<TransactionMarkers>;

impl Harness {
    pub(super) fn new() -> Self {
        Self::with_config(TransactionCoordinatorConfig::default())
    }

    /// Reports the markers of these partitions as written; of all partitions if there are none.
    pub(super) fn write_markers(&mut self, partitions: &[(&str, PartitionId)]) -> Vec<Event> {
        let mut written = Vec::new();
        for markers in &mut self.actions {
            let is_written = |(topic, partition): &(Arc<str>, PartitionId)| {
                partitions.is_empty() || partitions.contains(&(&**topic, *partition))
            };
            for (topic, partition) in markers.partitions.extract_if(.., |p| is_written(p)) {
                written.push(WrittenMarker {
                    transactional_id: TransactionalId::clone(&markers.transactional_id),
                    prepare_offset: markers.prepare_offset,
                    topic,
                    partition,
                });
            }
        }
        self.actions.retain(|markers| !markers.partitions.is_empty());
        self.send_on("sender", 0, &MarkersWritten(&written))
    }

    /// The state of a transactional ID.
    pub(super) fn state(&self, id: &str) -> Option<State> {
        self.shard.transactions.get(id).map(|transaction| transaction.stored.state)
    }

    /// Asserts that a load of the log restores the state.
    pub(super) fn check_log(&self) {
        if self.shard.phase() == Phase::Active {
            assert_eq!(stored(&self.shard), stored(&self.replayed()), "the log contains the state");
        }
    }
}

fn stored(shard: &TransactionShard) -> Vec<(&TransactionalId, &StoredTransaction, Offset)> {
    shard.transactions.iter().map(|(id, t)| (id, &t.stored, t.offset)).collect()
}

/// A shard in the loading phase that has replayed a log from offset 0.
pub(super) fn replayed(log: &[Logged]) -> TransactionShard {
    let mut shard = TransactionShard::new(TransactionCoordinatorConfig::default());
    replay(&mut shard, log);
    shard
}
