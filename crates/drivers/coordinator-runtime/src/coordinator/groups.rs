//! Group coordinator: its actions, transaction markers in `__consumer_offsets`, and the positions of all groups.

use std::sync::Arc;

use chronik_coordinator::Request;
use chronik_coordinator::group::ListCopies;
use chronik_coordinator::group::MirroredOffset;
use chronik_coordinator::group::{
    GroupAction, GroupPosition, GroupShard, GroupType, ListPositions, OffsetsChanged, TopicReaders,
};
use chronik_coordinator::share_state::SharePartitionKey;
use chronik_metadata::MetadataImage;
use chronik_protocol::validate::ValidBatch;

use chronik_types::{ErrorCode, Offset, PartitionId, TopicId};

use crate::Coordinators;
use crate::coordinator::{Coordinator, ExecuteActions, ShardTerm, internal_client};
use crate::transaction::messages::TransactionMarker;

/// The coordinator of consumer groups.
pub type GroupCoordinator = Coordinator<GroupShard>;

impl ExecuteActions for GroupShard {
    fn execute(runtime: &Arc<Coordinators>, _: ShardTerm, actions: Vec<GroupAction>) {
        for action in actions {
            match action {
                GroupAction::Report(rebalance) => runtime.add_rebalance(&rebalance),
                GroupAction::SettleSharePartitions(group) => {
                    crate::share_groups::resume(runtime, group)
                }
            }
        }
    }
}

impl GroupCoordinator {
    /// The committed offsets in the loaded shards. Those of one group follow each other, by topic.
    pub async fn positions(&self, image: &MetadataImage) -> Vec<GroupPosition> {
        let mut positions = Vec::new();
        for shard in self.loaded_shards() {
            positions.extend(shard.state.lock().await.shard.positions(image));
        }
        positions
    }

    /// Passes the type and the state of each group in the loaded shards.
    pub async fn for_each_state(&self, mut visit: impl FnMut(GroupType, &'static str)) {
        for shard in self.loaded_shards() {
            shard.state.lock().await.shard.states().for_each(|(kind, state)| visit(kind, state));
        }
    }

    /// The initialized share partitions of the groups in the loaded shards, sorted.
    pub async fn share_partitions(&self, image: &MetadataImage) -> Vec<SharePartitionKey> {
        let mut keys = Vec::new();
        for shard in self.loaded_shards() {
            keys.extend(shard.state.lock().await.shard.share_partitions(image));
        }
        keys.sort();
        keys
    }

    /// The offsets in a shard that belong to mirrored topics.
    pub async fn copies(
        &self,
        runtime: &Arc<Coordinators>,
        shard: PartitionId,
        request: ListCopies<'_>,
    ) -> Result<Vec<MirroredOffset>, ErrorCode> {
        self.submit_to(runtime, internal_client(), shard, &request).await?.response().await?.0
    }

    /// The groups of a shard that read a closing topic.
    pub async fn readers(
        &self,
        runtime: &Arc<Coordinators>,
        shard: PartitionId,
        topic: TopicId,
    ) -> Result<TopicReaders, ErrorCode> {
        self.submit_to(runtime, internal_client(), shard, &ListPositions(topic))
            .await?
            .response()
            .await?
    }

    /// Repeats a request of a mirror or a restore until the shard has handled and replicated all of it.
    pub async fn change_offsets(
        &self,
        runtime: &Arc<Coordinators>,
        shard: PartitionId,
        request: impl Request<GroupShard, Response = OffsetsChanged>,
    ) -> OffsetsChanged {
        let mut total = OffsetsChanged::default();
        loop {
            let response = match self.submit_to(runtime, internal_client(), shard, &request).await {
                Ok(pending) => pending.response().await,
                Err(code) => Err(code),
            };
            let changed = response.unwrap_or_else(|code| request.error_response(code, 0));

            total.error = changed.error;
            total.has_more = changed.has_more;
            for (topic, count) in changed.lowered {
                *total.lowered.entry(topic).or_default() += count;
            }
            if !total.has_more {
                return total;
            }
        }
    }

    /// Appends a marker to a partition of `__consumer_offsets`, and applies it to the offsets of the loaded
    /// groups. Returns the offset after the marker.
    ///
    /// # Errors
    /// When the marker is not appended.
    pub async fn append_marker(
        &self,
        runtime: &Arc<Coordinators>,
        marker: &TransactionMarker,
        batch: ValidBatch,
    ) -> Result<Offset, ErrorCode> {
        let shard = self.shard(runtime, marker.partition)?;
        match shard.wait_for_load(runtime).await {
            true => shard.end_transaction(runtime, marker, batch).await,
            false => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}
