//! Requests of partition leaders to the transaction coordinator.

use std::sync::Arc;
use std::time::Duration;

use chronik_coordinator::transaction::{
    AbortTransactionsOf, AddPartitions, ProducerIdentity, Rejection, TransactionMarkers,
    TransactionShard,
};
use chronik_types::{ErrorCode, PartitionId, ProducerEpoch, TopicId, TransactionProtocol};

use crate::Coordinators;
use crate::coordinator::{Coordinator, ExecuteActions, MarkerSender, ShardTerm, internal_client};
use crate::transaction::messages::{self, AddedPartitions};

/// The maximum wait for a metadata image that contains the partitions of a request.
const IMAGE_TIMEOUT: Duration = Duration::from_secs(1);

/// The coordinator of transactions.
pub(crate) type TransactionCoordinator = Coordinator<TransactionShard>;

impl ExecuteActions for TransactionShard {
    fn execute(runtime: &Arc<Coordinators>, shard: ShardTerm, markers: Vec<TransactionMarkers>) {
        MarkerSender::send(runtime, shard, markers);
    }
}

impl TransactionCoordinator {
    /// Aborts the transactions of this broker's shards that have written to a topic. A shard that is not available is
    /// left out, so the caller repeats this.
    pub async fn abort_transactions_of(&self, runtime: &Arc<Coordinators>, topic: &str) {
        let request = AbortTransactionsOf(topic.into());
        for shard in self.loaded_shards() {
            let partition = shard.partition.tp.partition;
            // The markers follow by themselves, so the response is not needed.
            let _ = self.submit_to(runtime, internal_client(), partition, &request).await;
        }
    }

    /// Adds partitions to a transaction, or verifies that they are part of it, for their leader.
    ///
    /// # Errors
    /// When this broker is not the coordinator, or the shard cannot be loaded.
    pub async fn add_partitions(
        &self,
        runtime: &Arc<Coordinators>,
        request: messages::AddPartitions,
    ) -> Result<AddedPartitions, ErrorCode> {
        let names = topic_names(runtime, &request.partitions).await;
        let epoch = ProducerEpoch(request.producer_epoch);
        let add = AddPartitions {
            transactional_id: request.transactional_id.into(),
            producer: ProducerIdentity { id: request.producer_id, epoch },
            protocol: request.protocol,
            verify_only: request.protocol == TransactionProtocol::V1,
            partitions: names.iter().flatten().cloned().collect(),
        };
        let pending = self.submit(runtime, internal_client(), &add.transactional_id, &add).await?;
        let coordinator_epoch = pending.coordinator_epoch.0;
        let mut added = match pending.response().await? {
            Ok(results) => results,
            Err(Rejection::Code(code)) => vec![Err(code); add.partitions.len()],
            Err(Rejection::SupersededConnection) => return Err(ErrorCode::CoordinatorNotAvailable),
        }
        .into_iter();
        let unknown = Err(ErrorCode::UnknownTopicOrPartition);
        let result = |name: &Option<_>| name.as_ref().and_then(|_| added.next()).unwrap_or(unknown);
        Ok(AddedPartitions { coordinator_epoch, results: names.iter().map(result).collect() })
    }
}

/// The topic names of partitions; `None` if the metadata image does not contain a partition in time.
async fn topic_names(
    runtime: &Coordinators,
    partitions: &[(TopicId, PartitionId)],
) -> Vec<Option<(Arc<str>, PartitionId)>> {
    let mut names = Vec::new();
    let mut committed = runtime.core.committed.clone();
    let all_known = async {
        let resolved = committed.wait_for(|committed| {
            let name = |(topic, partition): &(TopicId, PartitionId)| {
                let topic = committed.image.topic(*topic)?;
                topic.partitions.get(*partition)?;
                Some((Arc::clone(&topic.name), *partition))
            };
            names = partitions.iter().map(name).collect();
            names.iter().all(Option::is_some)
        });
        // Fails only when this node stops.
        let _ = resolved.await;
    };
    runtime.core.until(runtime.core.after(IMAGE_TIMEOUT), all_known).await;
    names
}
