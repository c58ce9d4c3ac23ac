//! StreamsGroupHeartbeat: joins a group, renews the session, takes a step towards the target, or leaves.

use std::sync::Arc;

use chronik_protocol::messages::{
    StreamsEndpoint, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, StreamsStatus,
    StreamsTopicInfo,
};
use chronik_protocol::records::RecordKey;
use chronik_types::ErrorCode;

use super::status::Status;
use super::target::{self, AssignorSettings};
use super::tasks::{Role, Tasks};
use super::topology::Topology;
use super::{
    Instance, Member, Streams, StreamsGroup, endpoints, reconciliation, record, validation,
};
use crate::group::call::Call;
use crate::group::modern::{self, Identity, JOIN_EPOCH, STATIC_LEAVE_EPOCH};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::to_millis;
use crate::group::state::Groups;
use crate::group::{Effects, GroupError, GroupShard, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, clients know [`Status::MissingClientTags`].
const MISSING_TAGS_FROM: i16 = 1;
/// The interval at which members report the offsets of their tasks: Kafka's default.
const TASK_OFFSET_INTERVAL_MS: i32 = 60_000;
/// Kafka's default. Clients use it only for warm-up tasks.
const ACCEPTABLE_RECOVERY_LAG: i64 = 10_000;

type HeartbeatRequest<'r> = StreamsGroupHeartbeatRequest<'r>;

/// The result of a StreamsGroupHeartbeat request.
#[derive(Debug, Default)]
pub struct StreamsHeartbeatOutcome {
    /// The response.
    pub response: StreamsGroupHeartbeatResponse<'static>,
    /// The internal topics that the broker should create with the rights of the client. A replication factor of
    /// 0 means the default.
    pub missing_topics: Arc<[StreamsTopicInfo<'static>]>,
}

impl StreamsHeartbeatOutcome {
    /// Adds to the status why the missing topics were not created.
    pub fn add_creation_failure(&mut self, reason: &str) {
        let missing = Status::MissingInternalTopics;
        let statuses = self.response.status.iter_mut().flatten();
        for status in statuses.filter(|status| status.status_code == missing as i8) {
            *status = missing.with(format!("{}; {reason}", status.status_detail));
        }
    }
}

impl From<GroupError> for StreamsHeartbeatOutcome {
    fn from(GroupError { code, message }: GroupError) -> Self {
        let response = StreamsGroupHeartbeatResponse {
            error_code: code.code(),
            error_message: message,
            ..Default::default()
        };
        Self { response, ..Self::default() }
    }
}

impl Response for StreamsHeartbeatOutcome {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = GroupError::from(failure.code()).into();
    }
}

/// Versions 0 and 1, only with valid names of topics.
impl Request<GroupShard> for HeartbeatRequest<'_> {
    type Response = StreamsHeartbeatOutcome;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        let decide = |call: &mut Call<'_>, groups: &mut Groups| {
            validation::check_fields(self)?;
            match self.member_epoch {
                ..JOIN_EPOCH => leave(call, groups, self),
                _ => heartbeat(call, groups, self, client),
            }
        };
        shard.try_call(ctx, id, decide, StreamsHeartbeatOutcome::from)
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        GroupError::from(code).into()
    }
}

fn sender<'r>(request: &'r HeartbeatRequest<'_>) -> Identity<'r> {
    Identity { member_id: &request.member_id, instance: request.instance_id.as_deref() }
}

fn invalid_topology(reason: impl Into<String>) -> GroupError {
    GroupError::new(ErrorCode::StreamsInvalidTopology, reason)
}

fn heartbeat(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &HeartbeatRequest<'_>,
    client: &ClientInfo<'_>,
) -> Result<StreamsHeartbeatOutcome, GroupError> {
    let offered = request.topology.as_ref().map(Topology::from_request);
    let offered = offered.transpose().map_err(invalid_topology)?;
    let config = call.group_config(&request.group_id);
    let epoch = request.member_epoch;
    let settings = config.streams();
    let reported = validation::owned_tasks(request);

    let group = modern::open::<Streams>(call, groups, &request.group_id, epoch)?;
    let is_new_group = group.own.topology.is_none();
    if group.member_count() == 0 {
        target::start_initial_delay(call, group, config.streams_initial_delay());
    }
    let before = group.admit(call, sender(request), epoch, settings.members_max, |member| {
        let assigned = &member.current.assignment.assigned;
        reported.as_ref().is_some_and(|all| all.iter().all(|task| assigned.contains(task)))
            && request.warmup_tasks.iter().all(Vec::is_empty)
    })?;

    let (member, mut cause) = update_metadata(call, group, &before, request, client);
    let topology = update_topology(call, group, offered)?;
    let assignor_settings = AssignorSettings::new(&config);
    if *group.own.settings != assignor_settings {
        group.own.settings = Arc::new(assignor_settings);
        cause.get_or_insert(RebalanceCause::ConfigChanged);
    }
    group.advance_epoch(call, cause);

    let layout = group.own.topics.as_ref().map(|topics| Arc::clone(&topics.layout));
    let layout = layout.as_deref().map(Result::as_ref).transpose().map_err(invalid_topology)?;
    validation::check_tasks(request, &group.own)?;
    store_reports(group, &member, request)?;

    let delay = target::update(call, group, settings.assignment_interval);
    let has_moved =
        before.metadata.subscription.process_id != member.metadata.subscription.process_id;
    reconciliation::reconcile(call, group, &member.id, reported.as_ref(), has_moved);
    group.finish_heartbeat(call, &member.id, settings.session_timeout);

    if std::mem::take(&mut group.own.has_new_endpoints) {
        group.own.endpoints_epoch = group.own.endpoints_epoch.wrapping_add(1);
    }

    let member = group.member(&member.id).unwrap_or(&member);
    let knows_missing_tags = client.api_version >= MISSING_TAGS_FROM;
    let statuses = [
        stale_topology(member, &topology),
        delay,
        layout.and_then(|layout| layout.obstacle.as_ref()).map(|(status, text)| status.with(text)),
        shutdown(&group.own),
        if knows_missing_tags { missing_tags(member, &group.own) } else { None },
    ];

    let tasks = tasks_to_send(epoch, &before, member, reported.as_ref());
    let knows_endpoints = request.endpoint_information_epoch == group.own.endpoints_epoch;
    let response = StreamsGroupHeartbeatResponse {
        member_id: owned(&member.id),
        member_epoch: member.current.epoch,
        heartbeat_interval_ms: to_millis(settings.heartbeat_interval),
        task_offset_interval_ms: TASK_OFFSET_INTERVAL_MS,
        acceptable_recovery_lag: ACCEPTABLE_RECOVERY_LAG,
        status: Some(statuses.into_iter().flatten().collect()),
        active_tasks: tasks.map(|tasks| tasks.to_wire(Role::Active)),
        standby_tasks: tasks.map(|tasks| tasks.to_wire(Role::Standby)),
        warmup_tasks: tasks.map(|_| Vec::new()),
        // As in Kafka, the first member gets the list again with its next heartbeat.
        endpoint_information_epoch: if is_new_group { 0 } else { group.own.endpoints_epoch },
        partitions_by_user_endpoint: (!knows_endpoints)
            .then(|| endpoints::list(group, &topology, call.image)),
        ..Default::default()
    };
    let missing_topics = layout.map(|layout| Arc::clone(&layout.missing)).unwrap_or_default();
    Ok(StreamsHeartbeatOutcome { response, missing_topics })
}

/// The assigned tasks, if the member may not know them. Other reported tasks can mean that a response was lost.
fn tasks_to_send<'m>(
    epoch: i32,
    before: &Member,
    member: &'m Member,
    reported: Option<&Tasks>,
) -> Option<&'m Tasks> {
    let assigned = &member.current.assignment.assigned;
    let is_needed = epoch == JOIN_EPOCH
        || *assigned != before.current.assignment.assigned
        || reported.is_some_and(|reported| !reported.has_same_tasks(assigned));
    is_needed.then_some(assigned)
}

/// Stores what the member reports. Returns the member, and the reason for a new target if there is one.
fn update_metadata(
    call: &mut Call<'_>,
    group: &mut StreamsGroup,
    before: &Member,
    request: &HeartbeatRequest<'_>,
    client: &ClientInfo<'_>,
) -> (Arc<Member>, Option<RebalanceCause>) {
    let old = &before.metadata;
    let is_joining = request.member_epoch == JOIN_EPOCH;
    let new = old.updated(
        client,
        request.instance_id.as_deref(),
        request.rack_id.as_deref(),
        request.rebalance_timeout_ms,
        updated_instance(&old.subscription, request),
    );

    // A static member can return from another host without a rebalance.
    let is_changed = if request.instance_id.is_some() {
        let endpoint = old.subscription.endpoint.clone();
        old.rack != new.rack
            || old.subscription != Instance { endpoint, ..new.subscription.clone() }
    } else {
        **old != new
    };

    let cause: Option<fn(String) -> RebalanceCause> = match group.member(&before.id) {
        None => Some(RebalanceCause::Joined),
        Some(_) if !is_changed => None,
        Some(_) if is_joining => Some(RebalanceCause::Restarted),
        Some(_) => Some(RebalanceCause::SubscriptionChanged),
    };
    let member = group.set_metadata(call, before, new);
    let cause = cause.map(|cause| cause(member.name()));
    (member, cause)
}

/// The instance after a heartbeat. Absent fields are unchanged, except that a member that joins
/// without an endpoint has none.
fn updated_instance(old: &Instance, request: &HeartbeatRequest<'_>) -> Instance {
    let mut new = old.clone();
    if let Some(topology) = &request.topology {
        new.topology_epoch = topology.epoch;
    }
    if let Some(process_id) = request.process_id.as_deref() {
        new.process_id = process_id.into();
    }
    if let Some(endpoint) = &request.user_endpoint {
        new.endpoint = Some(StreamsEndpoint { host: owned(&endpoint.host), port: endpoint.port });
    } else if request.member_epoch == JOIN_EPOCH {
        new.endpoint = None;
    }
    if let Some(tags) = &request.client_tags {
        let pairs = tags.iter().map(|tag| (tag.key.to_string(), tag.value.to_string()));
        new.tags = Arc::new(pairs.collect());
    }
    new
}

/// Stores the topology of the first member, and compares those of the others. Returns that of the group.
fn update_topology(
    call: &mut Call<'_>,
    group: &mut StreamsGroup,
    offered: Option<Topology>,
) -> Result<Arc<Topology>, GroupError> {
    match (group.own.topology.clone(), offered) {
        (Some(stored), Some(offered))
            if offered.epoch() >= stored.epoch() && offered != *stored =>
        {
            Err(GroupError::invalid(
                "The topology differs from that of the group, which cannot change. Use another \
                 application.id, or stop all instances and delete the group.",
            ))
        }
        (Some(stored), _) => Ok(stored),
        (None, Some(offered)) => {
            let value = record::encode_topology(&offered);
            group.append(call, RecordKey::STREAMS_GROUP_TOPOLOGY, None, Some(value));
            Ok(Arc::clone(group.own.topology.insert(Arc::new(offered))))
        }
        (None, None) => {
            let message = "The group has no topology. The member must rejoin.";
            Err(GroupError::new(ErrorCode::FencedMemberEpoch, message))
        }
    }
}

/// Keeps the parts of a heartbeat that have no records.
fn store_reports(
    group: &mut StreamsGroup,
    member: &Member,
    request: &HeartbeatRequest<'_>,
) -> Result<(), GroupError> {
    if request.shutdown_application {
        group.own.shutdown_requester.get_or_insert_with(|| member.id.clone());
    }

    if request.task_offsets.is_some() || request.task_end_offsets.is_some() {
        let mut offsets = group.own.offsets.get(&member.id).cloned().unwrap_or_default();
        if let Some(list) = &request.task_offsets {
            offsets.current = Arc::new(validation::task_offsets(list)?);
        }
        if let Some(list) = &request.task_end_offsets {
            offsets.end = Arc::new(validation::task_offsets(list)?);
        }
        group.own.offsets.insert(member.id.clone(), offsets);
    }
    Ok(())
}

fn stale_topology(member: &Member, topology: &Topology) -> Option<StreamsStatus<'static>> {
    let own = member.metadata.subscription.topology_epoch;
    let current = topology.epoch();
    (own < current).then(|| {
        Status::StaleTopology.with(format!(
            "The member's topology epoch {own} is behind the group's topology epoch {current}."
        ))
    })
}

fn shutdown(group: &Streams) -> Option<StreamsStatus<'static>> {
    let requester = group.shutdown_requester.as_ref()?;
    Some(Status::ShutdownApplication.with(format!(
        "Streams group member {requester} encountered a fatal error and requested a shutdown for \
         the entire application."
    )))
}

fn missing_tags(member: &Member, group: &Streams) -> Option<StreamsStatus<'static>> {
    let required = group.settings.tags.iter().map(String::as_str);
    let missing: Vec<_> =
        required.filter(|tag| !member.metadata.subscription.tags.contains_key(*tag)).collect();
    (!missing.is_empty()).then(|| {
        Status::MissingClientTags.with(format!(
            "Missing required client tags for rack-aware standby assignment: [{}]. Configure them \
             via 'client.tag.<tagKey>' in your Streams config.",
            missing.join(", ")
        ))
    })
}

fn leave(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &HeartbeatRequest<'_>,
) -> Result<StreamsHeartbeatOutcome, GroupError> {
    let group = modern::find_mut::<Streams>(groups, &request.group_id)?;
    let member = Arc::clone(group.validate_member(sender(request))?);
    store_reports(group, &member, request)?;

    if request.member_epoch == STATIC_LEAVE_EPOCH {
        group.leave_temporarily(call, &member);
    } else {
        let cause = RebalanceCause::Left(member.name());
        group.remove_members(call, std::slice::from_ref(&member.id), cause);
    }

    let response = StreamsGroupHeartbeatResponse {
        member_id: owned(&member.id),
        member_epoch: request.member_epoch,
        ..Default::default()
    };
    Ok(StreamsHeartbeatOutcome { response, ..Default::default() })
}
