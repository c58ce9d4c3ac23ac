//! ConsumerGroupHeartbeat: joins a group, renews the session, takes a step towards the target, or leaves.

use std::sync::Arc;

use chronik_config_keys::GroupConfig;
use chronik_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use chronik_types::{ErrorCode, Uuid};

use super::patterns::{self, PatternMatches, PatternQuery};
use super::{Consumer, ConsumerGroup, Member, Subscription, conversion, reconciliation};
use crate::group::assignor::Assignor;
use crate::group::call::Call;
use crate::group::modern::wire::{heartbeat_assignment, require_text};
use crate::group::modern::{
    self, Identity, JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH, topic_names,
};
use crate::group::rebalance_report::RebalanceCause;
use crate::group::record::{non_empty, to_millis};
use crate::group::state::Groups;
use crate::group::{Effects, GroupError, GroupShard, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, a new member chooses its ID (KIP-1082).
const CLIENT_MEMBER_ID_FROM: i16 = 1;

/// A ConsumerGroupHeartbeat request, versions 0 and 1.
#[derive(Clone, Copy, Debug)]
pub struct ConsumerGroupHeartbeat<'r> {
    /// The decoded request.
    pub request: &'r ConsumerGroupHeartbeatRequest<'r>,
    /// A random UUID, for the ID of a new member that has none.
    pub member_uuid: Uuid,
    /// The matches of the request's pattern, after [`HeartbeatOutcome::NewPattern`].
    pub matches: Option<&'r PatternMatches>,
}

/// The result of a [`ConsumerGroupHeartbeat`].
#[derive(Debug)]
pub enum HeartbeatOutcome {
    /// The response. A query is for the background; its result is a request of its own.
    Response(ConsumerGroupHeartbeatResponse<'static>, Option<PatternQuery>),
    /// Nothing has changed. The heartbeat must be sent again with the result of the query.
    NewPattern(PatternQuery),
}

impl From<GroupError> for HeartbeatOutcome {
    fn from(error: GroupError) -> Self {
        Self::Response(error.into(), None)
    }
}

impl From<GroupError> for ConsumerGroupHeartbeatResponse<'static> {
    fn from(GroupError { code, message }: GroupError) -> Self {
        Self { error_code: code.code(), error_message: message, ..Self::default() }
    }
}

impl Response for HeartbeatOutcome {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = GroupError::from(failure.code()).into();
    }
}

impl Request<GroupShard> for ConsumerGroupHeartbeat<'_> {
    type Response = HeartbeatOutcome;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<HeartbeatOutcome>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        let decide = |call: &mut Call<'_>, groups: &mut Groups| {
            let config = call.group_config(&self.request.group_id);
            validate(self.request, client.api_version, &config)?;
            if self.request.member_epoch < 0 {
                return leave(call, groups, self.request);
            }
            match self.new_pattern(groups) {
                Some(query) => Ok(HeartbeatOutcome::NewPattern(query)),
                None => self.heartbeat(call, groups, client, &config),
            }
        };
        shard.try_call(ctx, id, decide, HeartbeatOutcome::from)
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> HeartbeatOutcome {
        GroupError::from(code).into()
    }
}

impl ConsumerGroupHeartbeat<'_> {
    /// The query for the pattern of the request, if its matches are unknown.
    fn new_pattern(&self, groups: &Groups) -> Option<PatternQuery> {
        let ConsumerGroupHeartbeatRequest { group_id, subscribed_topic_regex, .. } = self.request;
        let text = subscribed_topic_regex.as_deref().filter(|text| !text.is_empty())?;
        let group = groups.get(&**group_id).and_then(|group| group.get::<ConsumerGroup>());
        let is_known = group.is_some_and(|group| group.own.patterns.topics(text).is_some());
        if is_known || self.matches.is_some() {
            return None;
        }
        Some(PatternQuery::new(group_id, text))
    }

    fn heartbeat(
        &self,
        call: &mut Call<'_>,
        groups: &mut Groups,
        client: &ClientInfo<'_>,
        config: &GroupConfig,
    ) -> Result<HeartbeatOutcome, GroupError> {
        let request = self.request;
        let settings = config.consumer();
        let epoch = request.member_epoch;
        let reported = request.topic_partitions.as_deref();

        if epoch == JOIN_EPOCH {
            conversion::upgrade(call, groups, &request.group_id, config)?;
        }
        let group = modern::open::<Consumer>(call, groups, &request.group_id, epoch)?;

        let generated = request.member_id.is_empty().then(|| self.member_uuid.to_string());
        let member_id = generated.as_deref().unwrap_or(&request.member_id);
        let sender = Identity { member_id, instance: request.instance_id.as_deref() };
        let before = group.admit(call, sender, epoch, settings.members_max, |member| {
            let assigned = &member.current.assignment.assigned.partitions;
            reported
                .is_some_and(|all| reconciliation::partitions(all).all(|tp| assigned.contains(tp)))
        })?;

        let (member, mut cause) = self.update_metadata(call, group, &before, client, config);
        let has_new_topics =
            self.matches.is_some_and(|matches| patterns::apply(group, call, matches));
        if has_new_topics {
            cause.get_or_insert(RebalanceCause::TopicsChanged);
        }

        let subscription = &member.metadata.subscription;
        let has_new_subscription = !subscription.has_same_topics(&before.metadata.subscription);
        group.advance_epoch(call, cause);
        reconciliation::update_target(call, group, config, settings.assignment_interval);
        reconciliation::reconcile(call, group, member_id, reported, has_new_subscription);
        group.finish_heartbeat(call, &member.id, settings.session_timeout);

        let current = &group.member(member_id).unwrap_or(&member).current;
        let assigned = &current.assignment.assigned;
        // Clients send all fields after an error or a lost response.
        let has_all_fields = request.rebalance_timeout_ms != -1
            && (request.subscribed_topic_names.is_some()
                || request.subscribed_topic_regex.is_some())
            && reported.is_some();
        let needs_assignment = has_all_fields || *assigned != before.current.assignment.assigned;
        let response = ConsumerGroupHeartbeatResponse {
            member_id: Some(owned(member_id)),
            member_epoch: current.epoch,
            heartbeat_interval_ms: to_millis(settings.heartbeat_interval),
            assignment: needs_assignment.then(|| heartbeat_assignment(&assigned.partitions)),
            ..ConsumerGroupHeartbeatResponse::default()
        };

        let pattern = subscription.pattern.as_ref();
        let query = pattern.and_then(|text| group.own.patterns.query(call, &group.id, text));
        Ok(HeartbeatOutcome::Response(response, query))
    }

    /// Stores what the member reports. Returns the member, and the reason for a new target if there is one.
    fn update_metadata(
        &self,
        call: &mut Call<'_>,
        group: &mut ConsumerGroup,
        before: &Member,
        client: &ClientInfo<'_>,
        config: &GroupConfig,
    ) -> (Arc<Member>, Option<RebalanceCause>) {
        let request = self.request;
        let old = &before.metadata.subscription;
        let pattern = request.subscribed_topic_regex.as_deref();
        let new = Subscription {
            topics: request
                .subscribed_topic_names
                .as_ref()
                .map_or_else(|| old.topics.clone(), topic_names),
            pattern: pattern.map_or_else(|| old.pattern.clone(), non_empty),
            assignor: request
                .server_assignor
                .as_deref()
                .and_then(Assignor::from_name)
                .or(old.assignor),
            classic: None,
        };

        let preferred =
            |group: &ConsumerGroup| group.own.preferred_assignor(&config.consumer_assignors());
        let preferred_before =
            if new.assignor == old.assignor { None } else { Some(preferred(group)) };
        let mut cause = subscription_cause(group, before, &new);

        let metadata = before.metadata.updated(
            client,
            request.instance_id.as_deref(),
            request.rack_id.as_deref(),
            request.rebalance_timeout_ms,
            new,
        );
        let member = group.set_metadata(call, before, metadata);

        // The member's request for another assignor matters only if it changes the choice of the
        // group.
        if cause.is_none() && preferred_before.is_some_and(|assignor| assignor != preferred(group))
        {
            cause = Some(RebalanceCause::AssignorChanged);
        }
        let cause = cause.map(|cause| cause(member.name()));
        (member, cause)
    }
}

/// The reason for a new target, if the next subscription of a member has other topics.
pub(super) fn subscription_cause(
    group: &ConsumerGroup,
    before: &Member,
    next: &Subscription,
) -> Option<fn(String) -> RebalanceCause> {
    if next.has_same_topics(&before.metadata.subscription) {
        return None;
    }
    match group.member(&before.id) {
        Some(_) => Some(RebalanceCause::SubscriptionChanged),
        None => Some(RebalanceCause::Joined),
    }
}

fn leave(
    call: &mut Call<'_>,
    groups: &mut Groups,
    request: &ConsumerGroupHeartbeatRequest<'_>,
) -> Result<HeartbeatOutcome, GroupError> {
    let sender =
        Identity { member_id: &request.member_id, instance: request.instance_id.as_deref() };
    let consumers = modern::find_mut::<Consumer>(groups, &request.group_id)?;
    let member = Arc::clone(consumers.validate_member(sender)?);

    if request.member_epoch == STATIC_LEAVE_EPOCH {
        consumers.leave_temporarily(call, &member);
    } else if let Some(group) = groups.get_mut(&*request.group_id) {
        let cause = RebalanceCause::Left(member.name());
        conversion::remove_members(call, group, std::slice::from_ref(&member.id), cause);
    }

    let response = ConsumerGroupHeartbeatResponse {
        member_id: Some(owned(&member.id)),
        member_epoch: request.member_epoch,
        ..ConsumerGroupHeartbeatResponse::default()
    };
    Ok(HeartbeatOutcome::Response(response, None))
}

fn validate(
    request: &ConsumerGroupHeartbeatRequest<'_>,
    version: i16,
    config: &GroupConfig,
) -> Result<(), GroupError> {
    let epoch = request.member_epoch;
    if version >= CLIENT_MEMBER_ID_FROM || epoch > JOIN_EPOCH || epoch == LEAVE_EPOCH {
        require_text("MemberId", Some(&request.member_id))?;
    }
    require_text("GroupId", Some(&request.group_id))?;
    require_text("InstanceId", request.instance_id.as_deref())?;
    require_text("RackId", request.rack_id.as_deref())?;

    let has_subscription =
        request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
    let flaw = match epoch {
        JOIN_EPOCH if request.rebalance_timeout_ms == -1 => {
            Some("A joining member must send RebalanceTimeoutMs.")
        }
        JOIN_EPOCH if !request.topic_partitions.as_ref().is_some_and(Vec::is_empty) => {
            Some("A joining member must send an empty list of TopicPartitions.")
        }
        JOIN_EPOCH if !has_subscription => {
            Some("A joining member must send SubscribedTopicNames or SubscribedTopicRegex.")
        }
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => {
            Some("Only a member with an InstanceId can leave temporarily.")
        }
        ..STATIC_LEAVE_EPOCH => Some("MemberEpoch must be at least -2."),
        _ => None,
    };
    if let Some(flaw) = flaw {
        return Err(GroupError::invalid(flaw));
    }

    let Some(assignor) = request.server_assignor.as_deref() else { return Ok(()) };
    let permitted = config.consumer_assignors();
    if permitted.contains(&assignor) {
        return Ok(());
    }
    let message = format!(
        "ServerAssignor {assignor} is not supported. Supported assignors: {}.",
        permitted.join(", ")
    );
    Err(GroupError::new(ErrorCode::UnsupportedAssignor, message))
}
