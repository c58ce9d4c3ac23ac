//! DescribeCluster: the cluster, its controller and its brokers.

use std::borrow::Cow;

use chronik_controller::{StopOutage, outages_of_stop};
use chronik_core::node::releases::{self, NodeRelease};
use chronik_core::problem::Problem;
use chronik_monitoring::problems;
use chronik_peer::FeatureLevels;
use chronik_protocol::messages::{
    DescribeClusterBroker, DescribeClusterFeature, DescribeClusterNodeVersion,
    DescribeClusterProblem, DescribeClusterRequest, DescribeClusterResponse,
    DescribeClusterStopOutage,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::Broker;
use crate::api::topics::metadata::{CLUSTER_OPERATIONS, controller};
use crate::authorization::problems::of_own_topics;
use crate::request::context::RequestContext;

/// Endpoint types.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

/// Handles DescribeCluster.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DescribeClusterRequest,
) -> DescribeClusterResponse<'static> {
    let broker = &ctx.broker;
    let on_controllers = broker.is_controller_listener(&ctx.connection.listener.name);
    match request.endpoint_type {
        CONTROLLERS if on_controllers => return controllers(broker),
        BROKERS if !on_controllers => {}
        other => return wrong_endpoint_type(other, on_controllers),
    }
    let node_versions =
        if request.include_node_versions { node_versions(broker).await } else { Vec::new() };
    let problems = if request.include_problems {
        problems::watch::current(&broker.monitoring).await
    } else if request.include_topic_problems {
        of_own_topics(ctx, &problems::watch::current(&broker.monitoring).await)
    } else {
        Vec::new()
    };
    let stop_outages = stop_outages(broker, &request).await;
    let image = broker.image();
    let included = image.brokers().filter(|b| request.include_fenced_brokers || !b.fenced);
    let brokers = included
        .filter_map(|registration| {
            let node = broker.endpoint_of(registration.id, ctx)?;
            Some(DescribeClusterBroker {
                broker_id: node.id.0,
                host: node.host.into(),
                port: i32::from(node.port),
                rack: node.rack.map(Cow::Owned),
                is_fenced: registration.fenced,
            })
        })
        .collect();
    let operations = request.include_cluster_authorized_operations;
    DescribeClusterResponse {
        error_message: None,
        endpoint_type: BROKERS,
        cluster_id: broker.cluster_id.to_string().into(),
        controller_id: controller(broker, &image),
        brokers,
        cluster_authorized_operations: if operations { CLUSTER_OPERATIONS } else { i32::MIN },
        node_versions,
        has_problem_list: request.include_problems || request.include_topic_problems,
        problems: problems.into_iter().map(problem).collect(),
        has_stop_outages: stop_outages.is_some(),
        stop_outages: stop_outages.unwrap_or_default(),
        ..Default::default()
    }
}

/// `None` unless the request names a node.
async fn stop_outages(
    broker: &Broker,
    request: &DescribeClusterRequest,
) -> Option<Vec<DescribeClusterStopOutage<'static>>> {
    let node = (request.stopping_node >= 0).then_some(BrokerId(request.stopping_node))?;
    let impaired = request.impaired_nodes.iter().copied().map(BrokerId).collect();
    let options = broker.options.controller();
    let image = broker.image();
    // It visits all partitions.
    let outages = chronik_env::blocking(move || outages_of_stop(&options, &image, node, &impaired));

    let describe = |outage: StopOutage| DescribeClusterStopOutage {
        topic: outage.topic.to_string().into(),
        is_offline: outage.is_offline,
        partitions: i32::try_from(outage.partitions).unwrap_or(i32::MAX),
        awaited_nodes: outage.awaited.iter().map(|id| id.0).collect(),
    };
    Some(outages.await.into_iter().map(describe).collect())
}

fn problem(problem: Problem) -> DescribeClusterProblem<'static> {
    DescribeClusterProblem {
        severity: problem.severity().name().into(),
        id: problem.id.into(),
        kind: problem.kind.into(),
        text: problem.text.into(),
        since_ms: problem.since_ms.unwrap_or(-1),
        objects: problem.objects.into_iter().map(Cow::Owned).collect(),
        topic_count: i32::try_from(problem.topic_count).unwrap_or(i32::MAX),
        remedy: problem.remedy.into(),
        command: problem.command.map(Cow::Owned),
        cause: problem.cause.map(Cow::Owned),
    }
}

async fn node_versions(broker: &Broker) -> Vec<DescribeClusterNodeVersion<'static>> {
    let level = |level: i32| i16::try_from(level).unwrap_or(i16::MAX);
    let feature = |levels: FeatureLevels| DescribeClusterFeature {
        name: levels.name.into(),
        min_version: level(levels.min),
        max_version: level(levels.max),
    };
    let nodes = releases::of_all(&broker.env, &broker.metadata, broker.controller.peers()).await;
    let version = |NodeRelease { node, version, features }| DescribeClusterNodeVersion {
        node_id: node.0,
        version: version.map(Cow::Owned),
        features: features.into_iter().map(feature).collect(),
    };
    nodes.into_iter().map(version).collect()
}

/// The voters of the metadata quorum, with their endpoints for other nodes.
fn controllers(broker: &Broker) -> DescribeClusterResponse<'static> {
    let members = broker.metadata.members();
    // The stored endpoints of a copy are those of its original, until its leader has replaced them.
    let has_moved = broker.metadata.has_moved();
    let voters = members.iter().filter(|member| member.voter && !has_moved);
    let brokers = voters.filter_map(|voter| {
        let (host, port) = voter.member.endpoint.rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        Some(DescribeClusterBroker {
            broker_id: voter.node_id.0,
            host: host.to_owned().into(),
            port: port.parse().ok()?,
            rack: None,
            is_fenced: false,
        })
    });
    DescribeClusterResponse {
        error_message: None,
        endpoint_type: CONTROLLERS,
        cluster_id: broker.cluster_id.to_string().into(),
        controller_id: broker.controller_id().0,
        brokers: brokers.collect(),
        cluster_authorized_operations: i32::MIN,
        ..Default::default()
    }
}

fn wrong_endpoint_type(
    endpoint_type: i8,
    on_controllers: bool,
) -> DescribeClusterResponse<'static> {
    let (code, message) = match endpoint_type {
        CONTROLLERS | BROKERS if on_controllers => (
            ErrorCode::MismatchedEndpointType,
            "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER",
        ),
        CONTROLLERS => (
            ErrorCode::MismatchedEndpointType,
            "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER",
        ),
        _ => (ErrorCode::UnsupportedEndpointType, "Unsupported endpoint type."),
    };
    DescribeClusterResponse {
        error_code: code.code(),
        error_message: Some(message.into()),
        endpoint_type: BROKERS,
        ..Default::default()
    }
}
