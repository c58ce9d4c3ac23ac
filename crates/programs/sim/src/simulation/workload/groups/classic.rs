//! Member with the classic protocol. It revokes all partitions before it joins again.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_protocol::records::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
    decode_consumer_protocol, encode_versioned,
};
use chronik_types::{ErrorCode, TopicPartition};

use super::member::Member;
use super::{REQUEST_TIMEOUT, commits, error};
use crate::simulation::history::Resource;
use crate::simulation::trace;

const PROTOCOL_TYPE: &str = "consumer";
const PROTOCOL_NAME: &str = "roundrobin";
const CONSUMER_PROTOCOL_VERSION: i16 = 3;

type Assignments = Vec<SyncGroupRequestAssignment<'static>>;

/// Runs a process until it leaves or crashes.
pub async fn run(member: &mut Member) {
    // The coordinator chooses the member ID.
    member.identity.id.clear();
    let mut revokes_at = None;
    while member.is_running() {
        if member.epoch == 0 {
            revokes_at = None;
            if let Some((generation, assignments)) = join(member).await {
                sync(member, generation, assignments).await;
            }
        } else if revokes_at.is_some_and(|at| at <= trace::now()) {
            commits::commit_owned(member).await;
            member.reset();
            continue;
        } else if heartbeat(member).await == Some(ErrorCode::RebalanceInProgress) {
            revokes_at.get_or_insert_with(|| member.revocation_end());
        } else if member.rng.chance(0.3) {
            commits::commit_owned(member).await;
        }
        member.wait().await;
    }
    member.reset();
    if member.identity.instance.is_some() || member.rng.chance(0.25) {
        return member.note("ends without leaving");
    }
    member.note("leaves");
    let member_id = member.identity.id.clone().into();
    let request = LeaveGroupRequest {
        group_id: member.identity.kind.name().into(),
        members: vec![MemberIdentity { member_id, group_instance_id: None, reason: None }],
        ..LeaveGroupRequest::default()
    };
    member.call(5, &request, REQUEST_TIMEOUT).await;
}

/// The time limit of a request that waits for other members.
fn rebalance_time_limit(member: &Member) -> Duration {
    REQUEST_TIMEOUT + Duration::from_millis(member.stage.plan.groups.rebalance_timeout)
}

/// Returns the generation, and for the group leader the assignments.
async fn join(member: &mut Member) -> Option<(i32, Assignments)> {
    const VERSION: i16 = 9;
    let topics = member.subscription.names().iter().map(|name| name.clone().into()).collect();
    let subscription = ConsumerProtocolSubscription { topics, ..Default::default() };
    let metadata = encode_versioned(&subscription, CONSUMER_PROTOCOL_VERSION).expect("is small");
    let request = JoinGroupRequest {
        group_id: member.identity.kind.name().into(),
        session_timeout_ms: member.stage.plan.groups.session_timeout as i32,
        rebalance_timeout_ms: member.stage.plan.groups.rebalance_timeout as i32,
        member_id: member.identity.id.clone().into(),
        group_instance_id: member.identity.instance.clone().map(Cow::from),
        protocol_type: PROTOCOL_TYPE.into(),
        protocols: vec![JoinGroupRequestProtocol {
            name: PROTOCOL_NAME.into(),
            metadata: metadata.to_vec().into(),
        }],
        reason: None,
    };
    let reply = member.call(VERSION, &request, rebalance_time_limit(member)).await?;
    let (_, response) = decode_response::<JoinGroupRequest<'_>>(&reply.frame, VERSION)
        .expect("the response to JoinGroup is valid");
    let code = error(response.error_code);
    if !matches!(code, ErrorCode::None | ErrorCode::MemberIdRequired) {
        fail(member, "JoinGroup", code);
        return None;
    }
    member.identity.id = response.member_id.to_string();
    let members = if response.skip_assignment { &[] } else { &response.members[..] };
    (code == ErrorCode::None).then(|| (response.generation_id, assign(member, members)))
}

/// Distributes the partitions of each topic among its subscribers, from a random one on.
fn assign(leader: &Member, members: &[JoinGroupResponseMember<'_>]) -> Assignments {
    let subscribes = |at: &usize, topic: &str| {
        let subscription: ConsumerProtocolSubscription<'_> =
            decode_consumer_protocol(&members[*at].metadata).expect("the subscription is valid");
        subscription.topics.iter().any(|name| name == topic)
    };
    let mut assignments = vec![ConsumerProtocolAssignment::default(); members.len()];
    for topic in &leader.stage.plan.topics {
        let subscribers: Vec<_> =
            (0..members.len()).filter(|at| subscribes(at, &topic.name)).collect();
        let count = subscribers.len() as i32;
        let first = leader.rng.below(4) as i32;
        for (rank, at) in (0..).zip(subscribers) {
            let partitions = (0..topic.partitions).filter(|it| (it + first) % count == rank);
            assignments[at].assigned_partitions.push(ConsumerProtocolTopicPartition {
                topic: topic.name.as_str().into(),
                partitions: partitions.collect(),
            });
        }
    }
    let encode = |(member, assignment): (&JoinGroupResponseMember<'_>, _)| {
        let bytes = encode_versioned(assignment, CONSUMER_PROTOCOL_VERSION).expect("is small");
        let member_id = member.member_id.to_string().into();
        SyncGroupRequestAssignment { member_id, assignment: bytes.to_vec().into() }
    };
    members.iter().zip(&assignments).map(encode).collect()
}

async fn sync(member: &mut Member, generation: i32, assignments: Assignments) {
    const VERSION: i16 = 5;
    let request = SyncGroupRequest {
        group_id: member.identity.kind.name().into(),
        generation_id: generation,
        member_id: member.identity.id.clone().into(),
        group_instance_id: member.identity.instance.clone().map(Cow::from),
        protocol_type: Some(PROTOCOL_TYPE.into()),
        protocol_name: Some(PROTOCOL_NAME.into()),
        assignments,
    };
    let Some(reply) = member.call(VERSION, &request, rebalance_time_limit(member)).await else {
        return;
    };
    let (_, response) = decode_response::<SyncGroupRequest<'_>>(&reply.frame, VERSION)
        .expect("the response to SyncGroup is valid");
    let code = error(response.error_code);
    if code != ErrorCode::None {
        return fail(member, "SyncGroup", code);
    }
    let assignment: ConsumerProtocolAssignment<'_> = match &*response.assignment {
        [] => ConsumerProtocolAssignment::default(),
        bytes => decode_consumer_protocol(bytes).expect("the assignment is valid"),
    };
    let mut resources = BTreeSet::new();
    for topic in &assignment.assigned_partitions {
        let topic_id = member.stage.history.topic_id(&topic.topic);
        let resource = |partition| Resource::Partition(TopicPartition { topic_id, partition });
        resources.extend(topic.partitions.iter().copied().map(resource));
    }
    trace::count("classic_assignments");
    member.accept(&reply, generation, &resources);
}

async fn heartbeat(member: &mut Member) -> Option<ErrorCode> {
    const VERSION: i16 = 4;
    let request = HeartbeatRequest {
        group_id: member.identity.kind.name().into(),
        generation_id: member.epoch,
        member_id: member.identity.id.clone().into(),
        group_instance_id: member.identity.instance.clone().map(Cow::from),
    };
    let reply = member.call(VERSION, &request, REQUEST_TIMEOUT).await?;
    let (_, response) = decode_response::<HeartbeatRequest<'_>>(&reply.frame, VERSION)
        .expect("the response to Heartbeat is valid");
    let code = error(response.error_code);
    match code {
        ErrorCode::RebalanceInProgress => member.confirm(&reply),
        // A coordinator that is loading accepts every heartbeat.
        ErrorCode::None => {}
        code => fail(member, "Heartbeat", code),
    }
    Some(code)
}

fn fail(member: &mut Member, request: &str, code: ErrorCode) {
    member.note(format_args!("{request}: {code}"));
    match code {
        // After a failover, the instance can have the member ID of an earlier process.
        ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId => {
            member.identity.id.clear();
            member.reset();
        }
        ErrorCode::IllegalGeneration | ErrorCode::RebalanceInProgress => member.reset(),
        code => member.fail(request, code),
    }
}
