//! AddRaftVoter and RemoveRaftVoter: changes to the voters of the metadata quorum (KIP-853). The
//! quorum leader handles them; other nodes relay them to the leader (`quorum_relay`).

use std::time::Duration;

use chronik_core::audit::{self, Change};
use chronik_core::controller::quorum_relay::QuorumResponse;
use chronik_protocol::codec::{Decode, Reader};
use chronik_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
};
use chronik_raft::{Member, MembershipError};
use chronik_types::{BrokerId, DirectoryId, ErrorCode, Uuid};

use crate::Broker;
use crate::request::context::RequestContext;

/// Time limit of RemoveRaftVoter, which has no timeout field: the default `request.timeout.ms` of Kafka's
/// clients.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Error code and message.
type Outcome = (ErrorCode, Option<String>);

/// Handles AddRaftVoter. The response always waits for the commit; `ack_when_committed: false` only permits an earlier
/// one.
pub(crate) async fn add(
    ctx: &RequestContext,
    request: AddRaftVoterRequest<'_>,
) -> QuorumResponse<AddRaftVoterResponse<'static>> {
    let change = Change::new("add voter", [request.voter_id]).about("node", request.voter_id);
    let response = add_at_leader(ctx, request).await;

    let code = match &response {
        QuorumResponse::Local(response) => response.error_code,
        QuorumResponse::Relayed(body) => {
            AddRaftVoterResponse::decode(&mut Reader::new(body), ctx.version)
                .map_or(ErrorCode::UnknownServerError.code(), |response| response.error_code)
        }
    };
    ctx.record_change(&change, audit::Outcome::of([code]));
    response
}

async fn add_at_leader(
    ctx: &RequestContext,
    request: AddRaftVoterRequest<'_>,
) -> QuorumResponse<AddRaftVoterResponse<'static>> {
    let broker = &ctx.broker;
    if broker.leads_quorum() {
        return QuorumResponse::Local(add_as_leader(broker, request).await);
    }
    let deadline = broker.deadline(request.timeout_ms);
    match broker
        .controller
        .relay_to_quorum_leader((ctx.api_key, ctx.version), &request, deadline)
        .await
    {
        Some(response) => QuorumResponse::Relayed(response),
        None => QuorumResponse::Local(AddRaftVoterResponse {
            error_code: ErrorCode::RequestTimedOut.code(),
            error_message: None,
            ..Default::default()
        }),
    }
}

/// Handles RemoveRaftVoter.
pub(crate) async fn remove(
    ctx: &RequestContext,
    request: RemoveRaftVoterRequest<'_>,
) -> QuorumResponse<RemoveRaftVoterResponse<'static>> {
    let change = Change::new("remove voter", [request.voter_id]).about("node", request.voter_id);
    let response = remove_at_leader(ctx, request).await;

    let code = match &response {
        QuorumResponse::Local(response) => response.error_code,
        QuorumResponse::Relayed(body) => {
            RemoveRaftVoterResponse::decode(&mut Reader::new(body), ctx.version)
                .map_or(ErrorCode::UnknownServerError.code(), |response| response.error_code)
        }
    };
    ctx.record_change(&change, audit::Outcome::of([code]));
    response
}

async fn remove_at_leader(
    ctx: &RequestContext,
    request: RemoveRaftVoterRequest<'_>,
) -> QuorumResponse<RemoveRaftVoterResponse<'static>> {
    let broker = &ctx.broker;
    if broker.leads_quorum() {
        return QuorumResponse::Local(remove_as_leader(broker, request).await);
    }
    let deadline = broker.after(TIMEOUT);
    match broker
        .controller
        .relay_to_quorum_leader((ctx.api_key, ctx.version), &request, deadline)
        .await
    {
        Some(response) => QuorumResponse::Relayed(response),
        None => QuorumResponse::Local(RemoveRaftVoterResponse {
            error_code: ErrorCode::RequestTimedOut.code(),
            error_message: None,
            ..Default::default()
        }),
    }
}

/// Handles AddRaftVoter on the leader of the quorum.
pub(crate) async fn add_as_leader(
    broker: &Broker,
    request: AddRaftVoterRequest<'_>,
) -> AddRaftVoterResponse<'static> {
    let (code, message) = match check_cluster(broker, request.cluster_id.as_deref()) {
        Some(mismatch) => mismatch,
        None => add_voter(broker, request).await,
    };
    AddRaftVoterResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    }
}

async fn add_voter(broker: &Broker, request: AddRaftVoterRequest<'_>) -> Outcome {
    let invalid = |reason: &str| (ErrorCode::InvalidRequest, Some(reason.to_owned()));
    let directory = DirectoryId(request.voter_directory_id);
    if request.voter_id < 0 || request.voter_directory_id == Uuid::ZERO {
        return invalid("Add voter request didn't include a valid voter");
    }
    let required = broker.options.internal.as_ref().map(|internal| internal.listener.as_str());
    let named = request.listeners.iter().find(|listener| Some(&*listener.name) == required);
    let Some(listener) = named else {
        return invalid("Add voter request didn't include the endpoint for the default listener");
    };
    let host = if listener.host.contains(':') {
        format!("[{}]", listener.host)
    } else {
        listener.host.to_string()
    };
    let endpoint = format!("{host}:{}", listener.port);
    let member = Member { directory, endpoint, promotable: true };
    let deadline = broker.deadline(request.timeout_ms);
    outcome_of(broker.metadata.add_voter(BrokerId(request.voter_id), member, deadline).await)
}

/// Handles RemoveRaftVoter on the leader of the quorum.
pub(crate) async fn remove_as_leader(
    broker: &Broker,
    request: RemoveRaftVoterRequest<'_>,
) -> RemoveRaftVoterResponse<'static> {
    let (code, message) = match check_cluster(broker, request.cluster_id.as_deref()) {
        Some(mismatch) => mismatch,
        None if request.voter_id < 0 || request.voter_directory_id == Uuid::ZERO => {
            let reason = "Remove voter request didn't include a valid voter";
            (ErrorCode::InvalidRequest, Some(reason.to_owned()))
        }
        None => {
            let deadline = broker.after(TIMEOUT);
            let voter = BrokerId(request.voter_id);
            let directory = DirectoryId(request.voter_directory_id);
            outcome_of(broker.metadata.remove_voter(voter, directory, deadline).await)
        }
    };
    RemoveRaftVoterResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    }
}

fn check_cluster(broker: &Broker, cluster_id: Option<&str>) -> Option<Outcome> {
    let own = broker.cluster_id.to_string();
    let given = cluster_id.filter(|given| *given != own)?;
    let reason = format!("The given id \"{given}\" doesn't match the cluster id \"{own}\"");
    Some((ErrorCode::InconsistentClusterId, Some(reason)))
}

fn outcome_of(result: Result<(), MembershipError>) -> Outcome {
    let Err(error) = result else { return (ErrorCode::None, None) };
    let code = match error {
        MembershipError::NotLeader(_) => ErrorCode::NotLeaderOrFollower,
        MembershipError::DuplicateVoter(_) | MembershipError::NodeIdInUse(_) => {
            ErrorCode::DuplicateVoter
        }
        MembershipError::NoSuchVoter(_) => ErrorCode::VoterNotFound,
        MembershipError::LastVoter(_)
        | MembershipError::NoMajority { .. }
        | MembershipError::NotResponding(_) => ErrorCode::InvalidRequest,
        MembershipError::TimedOut => ErrorCode::RequestTimedOut,
        MembershipError::Stopped(_) => ErrorCode::BrokerNotAvailable,
    };
    (code, Some(error.to_string()))
}
