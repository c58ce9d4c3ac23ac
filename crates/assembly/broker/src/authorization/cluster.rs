//! Rights for the cluster, and for requests without a resource.

use chronik_core::controller::quorum_relay::QuorumResponse;
use chronik_protocol::messages::*;
use chronik_security::acl::{CLUSTER, Operation, ResourceType};
use chronik_types::ErrorCode;

use super::{Authorize, CLUSTER_DENIED, Restricted, unrestricted, whole_requests};
use crate::request::context::RequestContext;

unrestricted! {
    ApiVersionsResponse<'_>, SaslHandshakeResponse<'_>, SaslAuthenticateResponse<'_>,
    DescribeLogDirsResponse<'_>, ListPartitionReassignmentsResponse<'_>, DescribeQuorumResponse<'_>,
    AlterPartitionReassignmentsResponse<'_>, UpdateFeaturesResponse<'_>, UnregisterBrokerResponse<'_>,
    AddRaftVoterResponse<'_>, RemoveRaftVoterResponse<'_>, ListConfigResourcesResponse<'_>,
    InitProducerIdResponse, ElectLeadersResponse<'_>, DescribeUserScramCredentialsResponse<'_>,
    AlterUserScramCredentialsResponse<'_>, AlterReplicaLogDirsResponse<'_>,
}

whole_requests! {
    ApiVersionsRequest<'a>, ApiVersionsResponse: |_ctx, _request| true, else None;
    SaslHandshakeRequest<'a>, SaslHandshakeResponse: |_ctx, _request| true, else None;
    SaslAuthenticateRequest<'a>, SaslAuthenticateResponse: |_ctx, _request| true, else None;
    DescribeLogDirsRequest<'a>, DescribeLogDirsResponse:
        |ctx, request| allows_log_dirs(ctx, request), else ClusterAuthorizationFailed;
    ListPartitionReassignmentsRequest<'a>, ListPartitionReassignmentsResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Describe), else ClusterAuthorizationFailed, error_message;
    DescribeQuorumRequest<'a>, DescribeQuorumResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Describe), else ClusterAuthorizationFailed, error_message;
    DescribeUserScramCredentialsRequest<'a>, DescribeUserScramCredentialsResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Describe), else ClusterAuthorizationFailed, error_message;
    AlterPartitionReassignmentsRequest<'a>, AlterPartitionReassignmentsResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    UpdateFeaturesRequest<'a>, UpdateFeaturesResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    UnregisterBrokerRequest, UnregisterBrokerResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    AddRaftVoterRequest<'a>, AddRaftVoterResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    RemoveRaftVoterRequest<'a>, RemoveRaftVoterResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    ListConfigResourcesRequest, ListConfigResourcesResponse:
        |ctx, _request| ctx.allows_cluster(Operation::DescribeConfigs), else ClusterAuthorizationFailed;
}

/// A check causes load, and skipping deletes records.
fn allows_log_dirs(ctx: &RequestContext, request: &DescribeLogDirsRequest<'_>) -> bool {
    let mut topics = request.topics.iter().flatten();
    match request.damage_action {
        0 | DescribeLogDirsRequest::REPORT => ctx.allows_cluster(Operation::Describe),
        DescribeLogDirsRequest::VERIFY | DescribeLogDirsRequest::REPAIR => {
            ctx.allows_cluster(Operation::Alter)
        }
        _ => {
            ctx.allows_cluster(Operation::Alter)
                && topics.all(|topic| ctx.allows_topic(Operation::Delete, &topic.topic))
        }
    }
}

impl<'a> Authorize<'a> for ElectLeadersRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), ElectLeadersResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        // Version 0 has an error for each partition only.
        let topics = self.topic_partitions.iter().flatten();
        let partitions = |partitions: &[i32]| {
            let denied = partitions.iter().map(|partition_id| ElectLeadersPartitionResult {
                partition_id: *partition_id,
                error_code: CLUSTER_DENIED,
                error_message: None,
            });
            denied.collect()
        };
        let results = topics.map(|topic| ReplicaElectionResult {
            topic: topic.topic.to_string().into(),
            partition_result: partitions(&topic.partitions),
        });
        let error_code = if ctx.version > 0 { CLUSTER_DENIED } else { 0 };
        let replica_election_results = results.collect();
        Err(ElectLeadersResponse { error_code, replica_election_results, ..Default::default() })
    }
}

impl<'a> Authorize<'a> for AlterReplicaLogDirsRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), AlterReplicaLogDirsResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let denied = |partition_index: &i32| AlterReplicaLogDirPartitionResult {
            partition_index: *partition_index,
            error_code: CLUSTER_DENIED,
        };
        let results = self.dirs.iter().flat_map(|dir| &dir.topics).map(|topic| {
            AlterReplicaLogDirTopicResult {
                topic_name: topic.name.to_string().into(),
                partitions: topic.partitions.iter().map(denied).collect(),
            }
        });
        Err(AlterReplicaLogDirsResponse { results: results.collect(), ..Default::default() })
    }
}

impl<'a> Authorize<'a> for AlterUserScramCredentialsRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), AlterUserScramCredentialsResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let deletions = self.deletions.iter().map(|deletion| &deletion.name);
        let upsertions = self.upsertions.iter().map(|upsertion| &upsertion.name);
        let users: std::collections::BTreeSet<_> = deletions.chain(upsertions).collect();
        let denied = users.into_iter().map(|user| AlterUserScramCredentialsResult {
            user: user.to_string().into(),
            error_code: CLUSTER_DENIED,
            error_message: None,
        });
        Err(AlterUserScramCredentialsResponse { results: denied.collect(), ..Default::default() })
    }
}

impl<'a> Authorize<'a> for InitProducerIdRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), InitProducerIdResponse> {
        let error = match &self.transactional_id {
            Some(id) if ctx.allows_transaction(Operation::Write, id) => {
                return Ok(());
            }
            Some(_) => ErrorCode::TransactionalIdAuthorizationFailed,
            None if ctx.allows_cluster(Operation::IdempotentWrite)
                || ctx.allows_any_topic(Operation::Write) =>
            {
                return Ok(());
            }
            None => ErrorCode::ClusterAuthorizationFailed,
        };
        let (error_code, producer_epoch) = (error.code(), -1);
        Err(InitProducerIdResponse { error_code, producer_epoch, ..Default::default() })
    }
}

/// On controller listeners, only administrators can describe the cluster. The versions of the nodes, the problems and
/// the outages of a stop need the same right as the metadata quorum.
impl<'a> Authorize<'a> for DescribeClusterRequest {
    type Denied = Option<RequestContext>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Option<RequestContext>, DescribeClusterResponse<'static>> {
        let on_controllers = ctx.broker.is_controller_listener(&ctx.connection.listener.name);
        if (on_controllers && !ctx.allows_cluster(Operation::Alter))
            || ((self.include_node_versions || self.include_problems || self.stopping_node >= 0)
                && !ctx.allows_cluster(Operation::Describe))
        {
            let error_code = CLUSTER_DENIED;
            return Err(DescribeClusterResponse { error_code, ..Default::default() });
        }
        Ok(ctx.is_restricted().then(|| ctx.clone()))
    }
}

impl Restricted for DescribeClusterResponse<'_> {
    type Denied = Option<RequestContext>;

    fn restrict(&mut self, ctx: Option<RequestContext>) {
        if let Some(ctx) = ctx {
            restrict_cluster_operations(&ctx, &mut self.cluster_authorized_operations);
        }
    }
}

/// Removes the operations that the client may not perform; all of them if it may not describe the cluster.
pub(super) fn restrict_cluster_operations(ctx: &RequestContext, operations: &mut i32) {
    if *operations == i32::MIN {
        return;
    }
    *operations = if ctx.allows_cluster(Operation::Describe) {
        ctx.authorized_operations(*operations, ResourceType::Cluster, CLUSTER)
    } else {
        0
    };
}

/// The leader has all information of its response, and the sender was authorized by this node.
impl<M: Restricted<Denied = ()>> Restricted for QuorumResponse<M> {
    type Denied = ();

    fn restrict(&mut self, (): ()) {}
}
