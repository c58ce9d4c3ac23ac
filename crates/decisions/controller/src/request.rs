//! Requests to the controller and their responses.
//!
//! The types of each request are in the file of its handler, in `handlers`. To add a request: write that
//! file, then add a variant to [`Request`] and [`Response`]; the compiler then reports the other places
//! to change, except the tags for forwarding: `control` in `chronik-core`, or `controller_requests` in
//! `chronik-features`.

use chronik_metadata::ProducerIdBlock;
use chronik_security::acl::Acl;
use chronik_types::{BrokerEpoch, BrokerId, Monotonic};

use crate::error::ApiError;
use crate::handlers::{
    AllocateProducerIds, AlterClientQuotas, AlterConfigs, AlterConfigsResult, AlterConsoleSession,
    AlterMirror, AlterOfflineReplicas, AlterPartition, AlterPartitionReassignments,
    AlterPartitionResult, AlterRole, AlterScramCredentials, AlterTable, AlterTier, Bootstrap,
    BrokerHeartbeat, BrokerHeartbeatReply, CreateAcls, CreatePartitions, CreateTopicResult,
    CreateTopics, DeleteAcls, DeleteTopicResult, DeleteTopics, ElectLeaderResult, ElectLeaders,
    IncrementalAlterConfigs, ReassignResult, Refusals, RegisterBroker, ReportIncompleteLeader,
    TierChange, TransferLeadership, UpdateFeatures,
};

/// The time and a random number, which the driver provides for each request.
#[derive(Clone, Copy, Debug)]
pub struct Context {
    /// The current time.
    pub now: Monotonic,
    /// Random; determines the broker at which the placement of new partitions starts, and the cluster range
    /// of producer IDs.
    pub seed: u64,
}

/// A request to the controller.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "each variant is documented at its type")]
pub enum Request {
    Bootstrap(Bootstrap),
    CreateTopics(CreateTopics),
    CreatePartitions(CreatePartitions),
    DeleteTopics(DeleteTopics),
    AlterConfigs(AlterConfigs),
    IncrementalAlterConfigs(IncrementalAlterConfigs),
    RegisterBroker(RegisterBroker),
    BrokerHeartbeat(BrokerHeartbeat),
    UnregisterBroker(BrokerId),
    AllocateProducerIds(AllocateProducerIds),
    AlterPartition(AlterPartition),
    TransferLeadership(TransferLeadership),
    ReportIncompleteLeader(ReportIncompleteLeader),
    AlterOfflineReplicas(AlterOfflineReplicas),
    ElectLeaders(ElectLeaders),
    AlterPartitionReassignments(AlterPartitionReassignments),
    UpdateFeatures(UpdateFeatures),
    AlterScramCredentials(AlterScramCredentials),
    CreateAcls(CreateAcls),
    DeleteAcls(DeleteAcls),
    AlterClientQuotas(AlterClientQuotas),
    AlterMirror(AlterMirror),
    AlterTier(AlterTier),
    AlterTable(AlterTable),
    AlterRole(AlterRole),
    AlterConsoleSession(AlterConsoleSession),
}

/// The response to the request of the same name. An `Err` of the whole response means that the whole
/// request was rejected.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "documented at the requests of the same name")]
pub enum Response {
    Bootstrap,
    CreateTopics(Result<Vec<CreateTopicResult>, ApiError>),
    CreatePartitions(Vec<(String, Result<(), ApiError>)>),
    DeleteTopics(Result<Vec<DeleteTopicResult>, ApiError>),
    AlterConfigs(Vec<AlterConfigsResult>),
    IncrementalAlterConfigs(Vec<AlterConfigsResult>),
    RegisterBroker(Result<BrokerEpoch, ApiError>),
    BrokerHeartbeat(Result<BrokerHeartbeatReply, ApiError>),
    UnregisterBroker(Result<(), ApiError>),
    AllocateProducerIds(Result<ProducerIdBlock, ApiError>),
    AlterPartition(Result<Vec<AlterPartitionResult>, ApiError>),
    TransferLeadership(Result<(), ApiError>),
    ReportIncompleteLeader(Result<(), ApiError>),
    AlterOfflineReplicas(Result<(), ApiError>),
    ElectLeaders(Vec<ElectLeaderResult>),
    AlterPartitionReassignments(Vec<ReassignResult>),
    UpdateFeatures(Result<(), ApiError>),
    AlterScramCredentials(Vec<(String, Result<(), ApiError>)>),
    CreateAcls(Vec<Result<(), ApiError>>),
    DeleteAcls(Vec<Vec<Acl>>),
    AlterClientQuotas(Vec<Result<(), ApiError>>),
    AlterMirror(Result<Refusals, ApiError>),
    AlterTier(Result<(), ApiError>),
    AlterTable(Result<(), ApiError>),
    AlterRole(Result<(), ApiError>),
    AlterConsoleSession(Result<(), ApiError>),
    /// A response to a client that has exceeded its mutation quota.
    Throttled {
        response: Box<Self>,
        /// The time that the client has to wait, in milliseconds.
        throttle_time_ms: i32,
    },
}

impl Request {
    /// The broker that sends the request about itself; `None` if every broker can send it.
    #[must_use]
    pub fn sender(&self) -> Option<BrokerId> {
        match self {
            Self::RegisterBroker(request) => Some(request.broker_id),
            Self::BrokerHeartbeat(request) => Some(request.broker_id),
            Self::AllocateProducerIds(request) => Some(request.broker_id),
            Self::AlterPartition(request) => Some(request.broker_id),
            Self::TransferLeadership(request) => Some(request.broker_id),
            Self::ReportIncompleteLeader(request) => Some(request.broker_id),
            Self::AlterOfflineReplicas(request) => Some(request.broker_id),
            Self::AlterTier(request) => Some(request.broker_id),
            Self::AlterTable(request) => Some(request.broker_id),
            _ => None,
        }
    }

    /// Whether the request is only validated.
    #[must_use]
    pub fn is_validate_only(&self) -> bool {
        match self {
            Self::CreateTopics(request) => request.validate_only,
            Self::CreatePartitions(request) => request.validate_only,
            Self::AlterConfigs(request) => request.validate_only,
            Self::IncrementalAlterConfigs(request) => request.validate_only,
            Self::UpdateFeatures(request) => request.validate_only,
            Self::AlterClientQuotas(request) => request.validate_only,
            Self::AlterTier(AlterTier { change: TierChange::RestoreTopic(request), .. }) => {
                request.validate_only
            }
            _ => false,
        }
    }

    /// Whether the request can be sent again when its outcome is unknown.
    #[must_use]
    pub fn is_idempotent(&self) -> bool {
        match self {
            // A retry is recognized by its topic ID or incarnation, or sets the same state again.
            Self::Bootstrap(_)
            | Self::CreateTopics(_)
            | Self::RegisterBroker(_)
            | Self::BrokerHeartbeat(_)
            | Self::AlterMirror(_)
            | Self::AlterTier(_)
            | Self::AlterTable(_)
            | Self::AlterConsoleSession(_)
            | Self::AlterOfflineReplicas(_)
            | Self::ReportIncompleteLeader(_)
            // An entry exists once.
            | Self::CreateAcls(_)
            // A lost block of producer IDs has no effect.
            | Self::AllocateProducerIds(_) => true,
            Self::CreatePartitions(_)
            | Self::DeleteTopics(_)
            | Self::AlterConfigs(_)
            | Self::IncrementalAlterConfigs(_)
            | Self::UnregisterBroker(_)
            | Self::AlterPartition(_)
            | Self::TransferLeadership(_)
            | Self::ElectLeaders(_)
            | Self::AlterPartitionReassignments(_)
            | Self::UpdateFeatures(_)
            | Self::AlterScramCredentials(_)
            | Self::DeleteAcls(_)
            | Self::AlterRole(_)
            | Self::AlterClientQuotas(_) => false,
        }
    }

    /// Whether clients expect to see the change in the metadata when they have received the response.
    #[must_use]
    pub fn changes_client_metadata(&self) -> bool {
        !matches!(
            self,
            Self::BrokerHeartbeat(_) | Self::AllocateProducerIds(_) | Self::AlterPartition(_)
        )
    }
}
