//! DescribeQuorum: leader, voters and observers of the metadata log. Only the leader tracks the
//! progress of the others.

use std::borrow::Cow;
use std::time::Duration;

use chronik_core::controller::quorum_relay::QuorumResponse;
use chronik_protocol::messages::{
    DescribeQuorumReplicaState, DescribeQuorumRequest, DescribeQuorumResponse,
    DescribeQuorumResponsePartitionData, DescribeQuorumResponseTopicData, Listener, Node,
};
use chronik_raft::{FollowerLag, QuorumMember};
use chronik_types::internal_topics::KAFKA_METADATA_TOPIC;
use chronik_types::{BrokerId, ErrorCode, HostPort, Uuid};

use crate::Broker;
use crate::request::context::RequestContext;

/// The first version with directory IDs and endpoints.
const WITH_NODES: i16 = 2;

/// Kafka sends an empty string here, not null.
const NO_MESSAGE: Option<Cow<'_, str>> = Some(Cow::Borrowed(""));
const UNKNOWN_PARTITION: &str = "This server does not host this topic-partition.";
/// Timeout for the response of the quorum leader. After it, this node responds from its own state.
const RELAY_TIMEOUT: Duration = Duration::from_secs(3);

/// Handles DescribeQuorum.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: DescribeQuorumRequest<'_>,
) -> QuorumResponse<DescribeQuorumResponse<'static>> {
    let broker = &ctx.broker;
    if !broker.leads_quorum() {
        let deadline = broker.after(RELAY_TIMEOUT);
        if let Some(response) = broker
            .controller
            .relay_to_quorum_leader((ctx.api_key, ctx.version), &request, deadline)
            .await
        {
            return QuorumResponse::Relayed(response);
        }
    }
    QuorumResponse::Local(describe_local(broker, ctx.version, request))
}

/// Builds the response from the state of this node.
pub(crate) fn describe_local(
    broker: &Broker,
    version: i16,
    request: DescribeQuorumRequest<'_>,
) -> DescribeQuorumResponse<'static> {
    let single = match request.topics.as_slice() {
        [topic] => match topic.partitions.as_slice() {
            [part] => topic.topic_name == KAFKA_METADATA_TOPIC && part.partition_index == 0,
            _ => false,
        },
        _ => false,
    };
    if !single {
        return unknown(request);
    }
    let members = broker.metadata.members();
    let followers = broker.metadata.followers();
    let leadership = broker.metadata.leadership();
    let states = |voter: bool| {
        let members = members.iter().filter(|member| member.voter == voter);
        members.map(|member| state(broker, version, member, &followers)).collect()
    };
    let partition = DescribeQuorumResponsePartitionData {
        partition_index: 0,
        error_code: ErrorCode::None.code(),
        error_message: NO_MESSAGE,
        leader_id: leadership.leader.unwrap_or(BrokerId::NONE).0,
        leader_epoch: leadership.epoch.0,
        high_watermark: broker.committed.borrow().end().0,
        current_voters: states(true),
        observers: states(false),
    };
    let topic = DescribeQuorumResponseTopicData {
        topic_name: KAFKA_METADATA_TOPIC.into(),
        partitions: vec![partition],
    };
    let nodes = if version >= WITH_NODES {
        let voters = members.iter().filter(|member| member.voter);
        voters.map(|member| node(broker, member)).collect()
    } else {
        Vec::new()
    };
    DescribeQuorumResponse {
        error_message: NO_MESSAGE,
        topics: vec![topic],
        nodes,
        ..Default::default()
    }
}

fn state(
    broker: &Broker,
    version: i16,
    member: &QuorumMember,
    followers: &[FollowerLag],
) -> DescribeQuorumReplicaState {
    let now = broker.env.clock.wall().0;
    let before_now =
        |ago: Duration| now.saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX));
    let follower = followers.iter().find(|follower| follower.node_id == member.node_id);
    let (fetched, caught_up) = match follower {
        Some(follower) => {
            let contact = follower.last_contact.map(before_now);
            let caught_up = contact.map(|_| before_now(follower.lag));
            (contact.unwrap_or(-1), caught_up.unwrap_or(-1))
        }
        // This node is caught up with its own log. Only the leader tracks the progress of other nodes.
        None if member.node_id == broker.options.node_id => (now, now),
        None => (-1, -1),
    };
    DescribeQuorumReplicaState {
        replica_id: member.node_id.0,
        replica_directory_id: if version >= WITH_NODES {
            member.member.directory.0
        } else {
            Uuid::ZERO
        },
        log_end_offset: member.log_end.map_or(-1, |end| end.0),
        last_fetch_timestamp: fetched,
        last_caught_up_timestamp: caught_up,
    }
}

/// A voter with its listeners: the controller listener if the cluster has one, otherwise all
/// advertised listeners.
fn node(broker: &Broker, member: &QuorumMember) -> Node<'static> {
    let committed = broker.committed.borrow();
    let registration = committed.image.broker(member.node_id);
    let listener = |name: &str, host: &str, port| Listener {
        name: name.to_owned().into(),
        host: host.to_owned().into(),
        port,
    };
    let controller = broker.options.controller_listeners.first();
    let listeners = registration.map(|registration| match (&registration.internal, controller) {
        (Some(internal), Some(name)) => vec![listener(name, &internal.host, internal.port)],
        _ => registration.listeners.iter().map(|l| listener(&l.name, &l.host, l.port)).collect(),
    });
    // A voter can be only a controller, or its broker can have been unregistered.
    let in_quorum = || {
        let address = HostPort::parse(&member.member.endpoint)?;
        Some(vec![listener(controller?, &address.host, address.port)])
    };
    Node { node_id: member.node_id.0, listeners: listeners.or_else(in_quorum).unwrap_or_default() }
}

fn unknown(request: DescribeQuorumRequest<'_>) -> DescribeQuorumResponse<'static> {
    let topics = request
        .topics
        .into_iter()
        .map(|topic| DescribeQuorumResponseTopicData {
            topic_name: topic.topic_name.into_owned().into(),
            partitions: topic
                .partitions
                .into_iter()
                .map(|part| DescribeQuorumResponsePartitionData {
                    partition_index: part.partition_index,
                    error_code: ErrorCode::UnknownTopicOrPartition.code(),
                    error_message: Some(UNKNOWN_PARTITION.into()),
                    ..Default::default()
                })
                .collect(),
        })
        .collect();
    DescribeQuorumResponse { error_message: NO_MESSAGE, topics, ..Default::default() }
}
