//! Rights for groups and their offsets.

use std::borrow::Cow;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::{ErrorCode, TopicId, Uuid};

use super::{
    Authorize, CLUSTER_DENIED, GROUP_DENIED, Restricted, TOPIC_DENIED, unrestricted, whole_requests,
};
use crate::request::context::RequestContext;

unrestricted! {
    JoinGroupResponse<'_>, HeartbeatResponse, LeaveGroupResponse<'_>, SyncGroupResponse<'_>,
}

whole_requests! {
    JoinGroupRequest<'a>, JoinGroupResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
    HeartbeatRequest<'a>, HeartbeatResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
    LeaveGroupRequest<'a>, LeaveGroupResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
    SyncGroupRequest<'a>, SyncGroupResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
}

fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}

impl<'a> Authorize<'a> for DescribeGroupsRequest<'a> {
    type Denied = DeniedGroups;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<DeniedGroups, DescribeGroupsResponse<'static>> {
        let denied = ctx
            .remove_denied(&mut self.groups, |group| ctx.allows_group(Operation::Describe, group));
        let denied = denied.iter().map(|group| DescribedGroup {
            error_code: GROUP_DENIED,
            group_id: owned(group),
            ..Default::default()
        });
        Ok(DeniedGroups { ctx: ctx.is_restricted().then(|| ctx.clone()), groups: denied.collect() })
    }
}

/// Groups that the client may not describe.
#[derive(Default)]
pub(crate) struct DeniedGroups {
    ctx: Option<RequestContext>,
    groups: Vec<DescribedGroup<'static>>,
}

impl Restricted for DescribeGroupsResponse<'_> {
    type Denied = DeniedGroups;

    fn restrict(&mut self, denied: DeniedGroups) {
        let Some(ctx) = denied.ctx else { return };
        for group in self.groups.iter_mut().filter(|group| group.authorized_operations != i32::MIN)
        {
            let (all, name) = (group.authorized_operations, &group.group_id);
            group.authorized_operations = ctx.authorized_operations(all, ResourceType::Group, name);
        }
        self.groups.extend(denied.groups);
    }
}

impl<'a> Authorize<'a> for ListGroupsRequest<'a> {
    type Denied = Option<RequestContext>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Option<RequestContext>, ListGroupsResponse<'static>> {
        Ok((!ctx.allows_cluster(Operation::Describe)).then(|| ctx.clone()))
    }
}

/// Omits groups that the client may not describe.
impl Restricted for ListGroupsResponse<'_> {
    type Denied = Option<RequestContext>;

    fn restrict(&mut self, ctx: Option<RequestContext>) {
        if let Some(ctx) = ctx {
            self.groups.retain(|group| ctx.allows_group(Operation::Describe, &group.group_id));
        }
    }
}

impl<'a> Authorize<'a> for DeleteGroupsRequest<'a> {
    type Denied = Vec<DeletableGroupResult<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, DeleteGroupsResponse<'static>> {
        let denied = ctx.remove_denied(&mut self.groups_names, |group| {
            ctx.allows_group(Operation::Delete, group)
        });
        let denied = denied.iter().map(|group| DeletableGroupResult {
            group_id: owned(group),
            error_code: GROUP_DENIED,
            ..Default::default()
        });
        Ok(denied.collect())
    }
}

impl Restricted for DeleteGroupsResponse<'_> {
    type Denied = Vec<DeletableGroupResult<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.results.extend(denied);
    }
}

/// The first version that finds several coordinators.
const FIND_SEVERAL: i16 = 4;

impl<'a> Authorize<'a> for FindCoordinatorRequest<'a> {
    type Denied = Vec<Coordinator<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, FindCoordinatorResponse<'static>> {
        let key_type = self.key_type;
        let error = match key_type {
            0 => GROUP_DENIED,
            1 => ErrorCode::TransactionalIdAuthorizationFailed.code(),
            _ => CLUSTER_DENIED,
        };
        let is_allowed = |key: &str| match key_type {
            0 => ctx.allows_group(Operation::Describe, key),
            1 => ctx.allows_transaction(Operation::Describe, key),
            _ => ctx.allows_cluster(Operation::ClusterAction),
        };
        if ctx.version < FIND_SEVERAL && !is_allowed(&self.key) {
            return Err(FindCoordinatorResponse {
                error_code: error,
                error_message: None,
                node_id: -1,
                port: -1,
                ..Default::default()
            });
        }
        let denied = ctx.remove_denied(&mut self.coordinator_keys, |key| is_allowed(key));
        let denied = denied.iter().map(|key| Coordinator {
            key: owned(key),
            node_id: -1,
            port: -1,
            error_code: error,
            ..Default::default()
        });
        Ok(denied.collect())
    }
}

impl Restricted for FindCoordinatorResponse<'_> {
    type Denied = Vec<Coordinator<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.coordinators.extend(denied);
    }
}

impl<'a> Authorize<'a> for OffsetCommitRequest<'a> {
    type Denied = Vec<OffsetCommitResponseTopic<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, OffsetCommitResponse<'static>> {
        let errors = |topics: &[OffsetCommitRequestTopic<'_>], error_code| {
            let topics = topics.iter().map(|topic| OffsetCommitResponseTopic {
                name: owned(&topic.name),
                topic_id: topic.topic_id,
                partitions: topic
                    .partitions
                    .iter()
                    .map(|partition| OffsetCommitResponsePartition {
                        partition_index: partition.partition_index,
                        error_code,
                    })
                    .collect(),
            });
            topics.collect()
        };
        if !ctx.allows_group(Operation::Read, &self.group_id) {
            let topics = errors(&self.topics, GROUP_DENIED);
            return Err(OffsetCommitResponse { topics, ..Default::default() });
        }
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            ctx.check_topic(Operation::Read, &topic.name, TopicId(topic.topic_id)).is_ok()
        });
        Ok(errors(&denied, TOPIC_DENIED))
    }
}

impl Restricted for OffsetCommitResponse<'_> {
    type Denied = Vec<OffsetCommitResponseTopic<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.topics.extend(denied);
    }
}

impl<'a> Authorize<'a> for OffsetDeleteRequest<'a> {
    type Denied = Vec<OffsetDeleteResponseTopic<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, OffsetDeleteResponse<'static>> {
        if !ctx.allows_group(Operation::Delete, &self.group_id) {
            return Err(OffsetDeleteResponse { error_code: GROUP_DENIED, ..Default::default() });
        }
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            ctx.allows_topic(Operation::Read, &topic.name)
        });
        let denied = denied.iter().map(|topic| OffsetDeleteResponseTopic {
            name: owned(&topic.name),
            partitions: topic
                .partitions
                .iter()
                .map(|partition| OffsetDeleteResponsePartition {
                    partition_index: partition.partition_index,
                    error_code: TOPIC_DENIED,
                })
                .collect(),
        });
        Ok(denied.collect())
    }
}

impl Restricted for OffsetDeleteResponse<'_> {
    type Denied = Vec<OffsetDeleteResponseTopic<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.topics.extend(denied);
    }
}

/// The first version that fetches the offsets of several groups.
const FETCH_SEVERAL: i16 = 8;
/// The first version with an error code for the whole response.
const FETCH_WITH_ERROR: i16 = 2;

/// The denied parts of an OffsetFetch request.
#[derive(Default)]
pub(crate) struct DeniedOffsets {
    /// `None` without an authorizer.
    ctx: Option<RequestContext>,
    groups: Vec<OffsetFetchResponseGroup<'static>>,
    /// The denied topics of each group; those of the only group before version 8 have the name "".
    topics: Vec<(String, Vec<OffsetFetchResponseTopics<'static>>)>,
}

fn denied_offsets(
    name: &str,
    topic_id: Uuid,
    partitions: &[i32],
    error_code: i16,
) -> OffsetFetchResponseTopics<'static> {
    let partitions = partitions.iter().map(|index| OffsetFetchResponsePartitions {
        partition_index: *index,
        committed_offset: -1,
        metadata: Some("".into()),
        error_code,
        ..Default::default()
    });
    OffsetFetchResponseTopics { name: owned(name), topic_id, partitions: partitions.collect() }
}

/// The form of the versions for one group.
fn single(topic: OffsetFetchResponseTopics<'_>) -> OffsetFetchResponseTopic<'_> {
    let partitions = topic.partitions.into_iter().map(|partition| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        metadata: partition.metadata,
        error_code: partition.error_code,
        ..Default::default()
    });
    OffsetFetchResponseTopic { name: topic.name, partitions: partitions.collect() }
}

impl<'a> Authorize<'a> for OffsetFetchRequest<'a> {
    type Denied = DeniedOffsets;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<DeniedOffsets, OffsetFetchResponse<'static>> {
        if !ctx.is_restricted() {
            return Ok(DeniedOffsets::default());
        }
        let mut denied = DeniedOffsets { ctx: Some(ctx.clone()), ..DeniedOffsets::default() };
        if ctx.version < FETCH_SEVERAL && !ctx.allows_group(Operation::Describe, &self.group_id) {
            if ctx.version >= FETCH_WITH_ERROR {
                return Err(OffsetFetchResponse { error_code: GROUP_DENIED, ..Default::default() });
            }
            let topics = self.topics.iter().flatten().map(|topic| {
                single(denied_offsets(
                    &topic.name,
                    Uuid::ZERO,
                    &topic.partition_indexes,
                    GROUP_DENIED,
                ))
            });
            return Err(OffsetFetchResponse { topics: topics.collect(), ..Default::default() });
        }
        if let Some(topics) = &mut self.topics {
            let removed = ctx
                .remove_denied(topics, |topic| ctx.allows_topic(Operation::Describe, &topic.name));
            let errors = removed.iter().map(|topic| {
                denied_offsets(&topic.name, Uuid::ZERO, &topic.partition_indexes, TOPIC_DENIED)
            });
            denied.topics.push((String::new(), errors.collect()));
        }
        let groups = ctx.remove_denied(&mut self.groups, |group| {
            ctx.allows_group(Operation::Describe, &group.group_id)
        });
        denied.groups.extend(groups.iter().map(|group| OffsetFetchResponseGroup {
            group_id: owned(&group.group_id),
            topics: Vec::new(),
            error_code: GROUP_DENIED,
        }));
        for group in &mut self.groups {
            let Some(topics) = &mut group.topics else { continue };
            let removed = ctx.remove_denied(topics, |topic| {
                ctx.check_topic(Operation::Describe, &topic.name, TopicId(topic.topic_id)).is_ok()
            });
            let errors = removed.iter().map(|topic| {
                let OffsetFetchRequestTopics { name, topic_id, partition_indexes } = topic;
                denied_offsets(name, *topic_id, partition_indexes, TOPIC_DENIED)
            });
            denied.topics.push((group.group_id.to_string(), errors.collect()));
        }
        Ok(denied)
    }
}

/// Omits topics that the client may not describe: a request for all topics of a group names none.
impl Restricted for OffsetFetchResponse<'_> {
    type Denied = DeniedOffsets;

    fn restrict(&mut self, denied: DeniedOffsets) {
        let Some(ctx) = denied.ctx else { return };
        let is_visible = |name: &str, id: Uuid| match id == Uuid::ZERO {
            true => ctx.allows_topic(Operation::Describe, name),
            false => ctx.allows_topic_id(Operation::Describe, TopicId(id)),
        };
        self.topics.retain(|topic| is_visible(&topic.name, Uuid::ZERO));
        for group in &mut self.groups {
            group.topics.retain(|topic| is_visible(&topic.name, topic.topic_id));
        }
        for (group, topics) in denied.topics {
            match self.groups.iter_mut().find(|known| *known.group_id == *group) {
                Some(known) => known.topics.extend(topics),
                None => self.topics.extend(topics.into_iter().map(single)),
            }
        }
        self.groups.extend(denied.groups);
    }
}
