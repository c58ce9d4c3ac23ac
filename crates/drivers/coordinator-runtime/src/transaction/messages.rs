//! Messages between partition leaders and transaction coordinators.
//!
//! **Not here:** the responses to clients (`api`); the encoding (`control`).

use chronik_types::{
    ErrorCode, LeaderEpoch, Offset, PartitionId, ProducerId, TopicId, TransactionProtocol,
};

/// A question of a partition leader about the partitions of one produce request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitions {
    pub transactional_id: String,
    pub producer_id: ProducerId,
    pub producer_epoch: i16,
    /// V1: verify that the partitions are part of the transaction. V2: add them.
    pub protocol: TransactionProtocol,
    pub partitions: Vec<(TopicId, PartitionId)>,
}

/// The answer of the transaction coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddedPartitions {
    /// The leader epoch of the coordinator's partition of `__transaction_state`.
    pub coordinator_epoch: i32,
    /// For each partition, in the order of the request.
    pub results: Vec<Result<(), ErrorCode>>,
}

/// A marker that ends the transaction of a producer in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionMarker {
    pub topic_id: TopicId,
    pub partition: PartitionId,
    /// The leader epoch of the partition.
    pub leader_epoch: LeaderEpoch,
    pub producer_id: ProducerId,
    pub producer_epoch: i16,
    pub is_commit: bool,
    pub protocol: TransactionProtocol,
    pub coordinator_epoch: i32,
    /// The offset of the Prepare record in `__transaction_state`; `None` for a manual abort.
    pub prepare_offset: Option<Offset>,
}

/// Markers for partitions that the receiver leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteMarkers {
    pub markers: Vec<TransactionMarker>,
    /// The maximum wait for the replication of the markers.
    pub timeout_ms: u64,
}

/// The outcome of each marker, in the order of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenMarkers {
    pub results: Vec<Result<(), ErrorCode>>,
}

chronik_core::messages! {
    struct AddPartitions {
        1 = transactional_id, 2 = producer_id, 3 = producer_epoch, 4 = protocol, 5 = partitions,
    }
    struct AddedPartitions { 1 = coordinator_epoch, 2 = results }
    struct TransactionMarker {
        1 = topic_id, 2 = partition, 3 = leader_epoch, 4 = producer_id, 5 = producer_epoch,
        6 = is_commit, 7 = protocol, 8 = coordinator_epoch, 9 = prepare_offset,
    }
    struct WriteMarkers { 1 = markers, 2 = timeout_ms }
    struct WrittenMarkers { 1 = results }
}
