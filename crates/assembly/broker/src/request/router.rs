//! Request router: passes each request to the handler of its API.
//!
//! **Invariants**
//! - Only APIs and versions in [`ApiKey`]'s table reach a handler.
//! - A new API needs a row in the tables here and in `crates/base/protocol/src/api.rs`, a message file in
//!   `crates/base/protocol/src/messages`, its rights in `authorization/` and a handler file in `api/`.

use std::sync::{Arc, OnceLock};

use chronik_monitoring::unsupported;
use chronik_net::{Connection, RequestFrame, ServiceResponse};
use chronik_protocol::api::ApiKey;
use chronik_protocol::header::{RequestPrefix, parse_request_header};
use chronik_security::sasl::FrameKind;
use chronik_types::Monotonic;

use crate::api::authentication::{login_frames, sasl_authenticate};
use crate::authorization::LastDenial;
use crate::request::client_relay;
use crate::request::context::RequestContext;
use crate::request::handler::{HandlerOutput, accept, authorize, close, respond};
use crate::request::phase_timer::PhaseTimer;
use crate::{Broker, api};

pub(crate) use crate::api::cluster::relayed_requests::handle as route_relayed;

/// Defines `dispatch`, which calls the handler of the request's API.
macro_rules! handlers {
    ($($api:ident => $group:ident::$module:ident $(::$handler:ident)*;)+) => {
        async fn dispatch(mut ctx: RequestContext, frame: RequestFrame, body: usize) -> ServiceResponse {
            let body = frame.bytes.get(body..).unwrap_or_default();
            match ctx.api_key {
                // The handler owns the frame, because the log keeps its buffer instead of a copy.
                ApiKey::Produce => match accept(&ctx, body) {
                    Some(request) => {
                        let request = api::records::produce::read(&ctx, &frame.bytes, request);
                        let output = api::records::produce::handle(&ctx, frame, request).await;
                        output.into_service_response(ctx, ())
                    }
                    None => close(&ctx),
                },
                $(ApiKey::$api => loop {
                    ctx.acls = ctx.current_acls();
                    match authorize(&ctx, body) {
                        Ok((request, denied)) => {
                            // Without the box, every request would allocate the state of the largest handler.
                            let output = Box::pin(api::$group::$module $(::$handler)*(&ctx, request)).await;
                            if !ctx.must_authorize_again() {
                                break output.into_service_response(ctx, denied);
                            }
                        }
                        Err(response) => break response,
                    }
                },)+
            }
        }
    };
}

handlers! {
    Fetch => records::fetch::handle;
    ListOffsets => records::list_offsets::handle;
    Metadata => topics::metadata::handle;
    OffsetCommit => groups::offset_commit::handle;
    OffsetFetch => groups::offset_fetch::handle;
    FindCoordinator => groups::find_coordinator::handle;
    JoinGroup => groups::group_membership::join;
    Heartbeat => groups::group_membership::heartbeat;
    LeaveGroup => groups::group_membership::leave;
    SyncGroup => groups::group_membership::sync;
    DescribeGroups => groups::group_admin::describe;
    ListGroups => groups::group_admin::list;
    SaslHandshake => authentication::sasl_handshake::handle;
    ApiVersions => cluster::api_versions::handle;
    CreateTopics => topics::create_topics::handle;
    DeleteTopics => topics::delete_topics::handle;
    DeleteRecords => records::delete_records::handle;
    InitProducerId => producers::init_producer_id::handle;
    OffsetForLeaderEpoch => records::offset_for_leader_epoch::handle;
    AddPartitionsToTxn => transactions::add_to_transaction::partitions;
    AddOffsetsToTxn => transactions::add_to_transaction::offsets;
    EndTxn => transactions::end_txn::handle;
    WriteTxnMarkers => producers::write_txn_markers::handle;
    TxnOffsetCommit => transactions::txn_offset_commit::handle;
    DescribeAcls => acls::describe;
    CreateAcls => acls::create;
    DeleteAcls => acls::delete;
    DescribeConfigs => configs::describe_configs::handle;
    AlterConfigs => configs::alter_configs::replace;
    AlterReplicaLogDirs => cluster::alter_replica_log_dirs::handle;
    DescribeLogDirs => cluster::describe_log_dirs::handle;
    SaslAuthenticate => authentication::sasl_authenticate::handle;
    CreatePartitions => topics::create_partitions::handle;
    DeleteGroups => groups::group_admin::delete;
    ElectLeaders => topics::elect_leaders::handle;
    IncrementalAlterConfigs => configs::alter_configs::incremental;
    AlterPartitionReassignments => topics::partition_reassignments::alter;
    ListPartitionReassignments => topics::partition_reassignments::list;
    OffsetDelete => groups::group_admin::delete_offsets;
    DescribeClientQuotas => quotas::describe;
    AlterClientQuotas => quotas::alter;
    DescribeUserScramCredentials => authentication::scram_credentials::describe;
    AlterUserScramCredentials => authentication::scram_credentials::alter;
    DescribeQuorum => cluster::describe_quorum::handle;
    UpdateFeatures => cluster::update_features::handle;
    DescribeCluster => cluster::describe_cluster::handle;
    DescribeProducers => producers::describe_producers::handle;
    UnregisterBroker => cluster::unregister_broker::handle;
    DescribeTransactions => transactions::transaction_admin::describe;
    ListTransactions => transactions::transaction_admin::list;
    ConsumerGroupHeartbeat => groups::consumer_groups::heartbeat;
    ConsumerGroupDescribe => groups::consumer_groups::describe;
    ListConfigResources => configs::list_config_resources::handle;
    DescribeTopicPartitions => topics::describe_topic_partitions::handle;
    ShareFetch => records::share_fetch::handle;
    ShareAcknowledge => records::share_acknowledge::handle;
    ShareGroupHeartbeat => groups::share_group::heartbeat;
    ShareGroupDescribe => groups::share_group::describe;
    DescribeShareGroupOffsets => groups::share_group_offsets::describe;
    AlterShareGroupOffsets => groups::share_group_offsets::alter;
    DeleteShareGroupOffsets => groups::share_group_offsets::delete;
    AddRaftVoter => cluster::raft_voters::add;
    RemoveRaftVoter => cluster::raft_voters::remove;
    StreamsGroupHeartbeat => groups::streams_groups::heartbeat;
    StreamsGroupDescribe => groups::streams_groups::describe;
    StreamsGroupTopologyDescriptionUpdate => groups::streams_groups::update_description;
    AlterMirror => features::alter_mirror;
    DescribeMirrors => features::describe_mirrors;
    AlterTier => features::alter_tier;
    DescribeTier => features::describe_tier;
    DescribeDeletedTopics => features::describe_deleted_topics;
    RestoreTopic => features::restore_topic;
    AlterTable => features::alter_table;
    EraseRows => features::erase_rows;
    DescribeTables => features::describe_tables;
    AlterRole => roles::alter;
    DescribeRoles => roles::describe;
    DescribeOwnRights => rights::describe_own;
    DescribeDecision => rights::describe_decision;
    OpenQueue => records::jobs::open;
    ReceiveJobs => records::jobs::receive::handle;
    SettleJobs => records::jobs::settle::handle;
    CountJobs => records::jobs::count;
}

/// Processes one request.
pub(crate) async fn route(
    broker: &Arc<Broker>,
    conn: &Arc<Connection>,
    frame: RequestFrame,
) -> ServiceResponse {
    let received = broker.now();
    match login_frames::classify(conn, &frame.bytes, received) {
        FrameKind::Request => {}
        FrameKind::Token => {
            return Box::pin(sasl_authenticate::handle_token(broker, conn, &frame.bytes)).await;
        }
        FrameKind::Rejected => return ServiceResponse::CloseConnection,
    }
    match parse_header(broker, conn, &frame.bytes, received) {
        Some(Header::Supported(ctx, _))
            if broker.is_outdated() && !client_relay::is_local(ctx.api_key) =>
        {
            let relayed = Box::pin(client_relay::relay(&ctx, frame.bytes.freeze())).await;
            relayed.unwrap_or_else(|| close(&ctx))
        }
        Some(Header::Supported(mut ctx, body)) => {
            ctx.phase_timer = PhaseTimer::start(&ctx, &frame);
            ctx.count_usage(|usage| {
                usage.requests += 1;
                usage.received_bytes += frame.bytes.len() as u64;
            });
            dispatch(ctx, frame, body).await
        }
        Some(Header::UnsupportedApiVersions(ctx)) => {
            respond(&ctx, api::cluster::api_versions::unsupported())
                .map_or(ServiceResponse::CloseConnection, ServiceResponse::Ready)
        }
        None => ServiceResponse::CloseConnection,
    }
}

enum Header {
    /// A supported request, and the position of its body in the frame.
    Supported(RequestContext, usize),
    /// ApiVersions in an unsupported version. The response has version 0, which every client
    /// can read (KIP-511).
    UnsupportedApiVersions(RequestContext),
}

/// Parses the header. `None` closes the connection. As in Kafka, this includes unsupported APIs and versions,
/// because the client could not read a response.
fn parse_header(
    broker: &Arc<Broker>,
    conn: &Arc<Connection>,
    frame: &[u8],
    received: Monotonic,
) -> Option<Header> {
    let prefix = RequestPrefix::parse(frame).ok()?;
    let api_key = ApiKey::from_i16(prefix.api_key)?;
    if broker.is_controller_listener(&conn.listener.name) && !api_key.is_controller_api() {
        return None;
    }
    let finds_controllers = matches!(api_key, ApiKey::ApiVersions | ApiKey::DescribeCluster);
    if broker.options.node_listeners.contains(&conn.listener.name) && !finds_controllers {
        return None;
    }
    let context = |version, client_id| RequestContext {
        broker: Arc::clone(broker),
        api_key,
        version,
        correlation_id: prefix.correlation_id,
        client_id,
        connection: Arc::clone(conn),
        received,
        phase_timer: None,
        acls: None,
        rights_changed: OnceLock::new(),
        last_denial: LastDenial::default(),
    };
    if !api_key.api().supports(prefix.api_version) {
        if api_key == ApiKey::ApiVersions {
            return Some(Header::UnsupportedApiVersions(context(0, None)));
        }
        unsupported::refuse(&broker.monitoring, conn, (api_key, prefix), frame);
        return None;
    }
    let (header, body) = parse_request_header(frame).ok()?;
    let client_id = header.client_id.as_deref().map(Arc::from);
    Some(Header::Supported(context(prefix.api_version, client_id), body))
}
