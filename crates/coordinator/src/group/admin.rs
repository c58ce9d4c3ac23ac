//! Admin requests: DescribeGroups, ListGroups, DeleteGroups and OffsetDelete.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_protocol::messages::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse, DescribeGroupsRequest,
    DescribeGroupsResponse, DescribedGroup, DescribedGroupMember, ListGroupsRequest,
    ListGroupsResponse, ListedGroup, OffsetDeleteRequest, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use chronik_types::ErrorCode;

use super::call::Call;
use super::classic_group::{Group, GroupState};
use super::member::Member;
use super::shard::Groups;
use super::{Effects, GroupShard, offset_expiry, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, the description of an unknown group is an error.
const GROUP_ID_NOT_FOUND_FROM: i16 = 6;
/// From this version on, the listing contains the state of a group.
const GROUP_STATE_FROM: i16 = 4;
/// From this version on, the listing contains the type of a group.
const GROUP_TYPE_FROM: i16 = 5;
/// The only supported group type.
const GROUP_TYPE: &str = "classic";

/// Versions 0 to 6, only with groups of this shard.
impl Request<GroupShard> for DescribeGroupsRequest<'_> {
    type Response = DescribeGroupsResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let described = self.groups.iter().map(|name| match groups.get(&**name) {
                Some(group) => describe(group),
                None => unknown_group(name, client.api_version),
            });
            let groups = described.collect();
            call.respond(id, DescribeGroupsResponse { groups, ..Default::default() });
        })
    }

    fn error_response(&self, code: ErrorCode, version: i16) -> Self::Response {
        let groups = self.groups.iter().map(|group_id| DescribedGroup {
            error_code: code.code(),
            error_message: (version >= GROUP_ID_NOT_FOUND_FROM).then(|| code.name().into()),
            group_id: owned(group_id),
            ..DescribedGroup::default()
        });
        DescribeGroupsResponse { groups: groups.collect(), ..DescribeGroupsResponse::default() }
    }
}

impl Response for DescribeGroupsResponse<'static> {}

/// Versions 0 to 5. Each shard lists its own groups.
impl Request<GroupShard> for ListGroupsRequest<'_> {
    type Response = ListGroupsResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        client: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            call.respond(id, list_groups(groups, self, client.api_version));
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        ListGroupsResponse { error_code: code.code(), ..ListGroupsResponse::default() }
    }
}

impl Response for ListGroupsResponse<'static> {}

/// Versions 0 to 2, only with groups of this shard.
impl Request<GroupShard> for DeleteGroupsRequest<'_> {
    type Response = DeleteGroupsResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let mut results = Vec::with_capacity(self.groups_names.len());
            for name in &self.groups_names {
                let code = delete_group(call, groups, name).err().unwrap_or(ErrorCode::None);
                results.push(deletion_result(name, code));
            }
            call.respond(id, DeleteGroupsResponse { results, ..Default::default() });
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        let results = self.groups_names.iter().map(|name| deletion_result(name, code));
        DeleteGroupsResponse { results: results.collect(), ..DeleteGroupsResponse::default() }
    }
}

impl Response for DeleteGroupsResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        for result in self.results.iter_mut().filter(|result| result.error_code == 0) {
            result.error_code = failure.code().code();
        }
    }
}

/// Version 0.
impl Request<GroupShard> for OffsetDeleteRequest<'_> {
    type Response = OffsetDeleteResponse<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let response = match validate_offset_delete(groups, &self.group_id) {
                Err(code) => offset_delete_error(code),
                Ok(group) => delete_offsets(call, group, self),
            };
            call.respond(id, response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        offset_delete_error(code)
    }
}

impl Response for OffsetDeleteResponse<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = offset_delete_error(failure.code());
    }
}

fn describe(group: &Group) -> DescribedGroup<'static> {
    // During a rebalance the group has no protocol.
    let protocol = match group.state() {
        GroupState::Stable => group.protocol.as_deref().unwrap_or_default(),
        _ => "",
    };
    DescribedGroup {
        group_id: owned(&group.id),
        group_state: owned(group.state().name()),
        protocol_type: owned(group.protocol_type.as_deref().unwrap_or_default()),
        protocol_data: owned(protocol),
        members: group.members().map(|member| describe_member(group, member, protocol)).collect(),
        ..DescribedGroup::default()
    }
}

fn describe_member(
    group: &Group,
    member: &Member,
    protocol: &str,
) -> DescribedGroupMember<'static> {
    let is_stable = group.state() == GroupState::Stable;
    let metadata = member.metadata(protocol).filter(|_| is_stable);
    DescribedGroupMember {
        member_id: owned(&member.id),
        group_instance_id: member.instance.as_deref().map(owned),
        client_id: owned(&member.client_id),
        client_host: owned(&member.client_host),
        member_metadata: Cow::Owned(metadata.map(|m| m.to_vec()).unwrap_or_default()),
        member_assignment: Cow::Owned(member.assignment.to_vec()),
    }
}

fn unknown_group(group_id: &str, version: i16) -> DescribedGroup<'static> {
    let mut described = DescribedGroup {
        group_id: owned(group_id),
        group_state: Cow::Borrowed("Dead"),
        ..DescribedGroup::default()
    };
    if version >= GROUP_ID_NOT_FOUND_FROM {
        described.error_code = ErrorCode::GroupIdNotFound.code();
        described.error_message = Some(Cow::Owned(format!("Group {group_id} not found.")));
    }
    described
}

fn list_groups(
    groups: &Groups,
    request: &ListGroupsRequest<'_>,
    version: i16,
) -> ListGroupsResponse<'static> {
    let matches = |filter: &[Cow<'_, str>], value: &str| {
        filter.is_empty() || filter.iter().any(|accepted| accepted.eq_ignore_ascii_case(value))
    };
    let selected = groups.values().filter(|group| {
        matches(&request.states_filter, group.state().name())
            && matches(&request.types_filter, GROUP_TYPE)
    });
    let listed = selected.map(|group| ListedGroup {
        group_id: owned(&group.id),
        protocol_type: owned(group.protocol_type.as_deref().unwrap_or_default()),
        group_state: owned(if version >= GROUP_STATE_FROM { group.state().name() } else { "" }),
        group_type: owned(if version >= GROUP_TYPE_FROM { GROUP_TYPE } else { "" }),
    });
    ListGroupsResponse { groups: listed.collect(), ..ListGroupsResponse::default() }
}

fn delete_group(call: &mut Call<'_>, groups: &mut Groups, name: &str) -> Result<(), ErrorCode> {
    let group = groups.get_mut(name).ok_or(ErrorCode::GroupIdNotFound)?;
    if !group.is_empty() {
        return Err(ErrorCode::NonEmptyGroup);
    }
    let partitions = group.offsets.partitions();
    offset_expiry::remove_offsets(call, group, partitions);
    offset_expiry::remove_group(call, groups, name);
    Ok(())
}

fn deletion_result(group_id: &str, code: ErrorCode) -> DeletableGroupResult<'static> {
    DeletableGroupResult { group_id: owned(group_id), error_code: code.code(), error_message: None }
}

/// The group, if its offsets can be deleted: it is empty, or the subscriptions of its members are known.
fn validate_offset_delete<'g>(
    groups: &'g mut Groups,
    name: &str,
) -> Result<&'g mut Group, ErrorCode> {
    if name.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let group = groups.get_mut(name).ok_or(ErrorCode::GroupIdNotFound)?;
    if group.is_empty() || group.uses_consumer_protocol() {
        Ok(group)
    } else {
        Err(ErrorCode::NonEmptyGroup)
    }
}

fn delete_offsets(
    call: &mut Call<'_>,
    group: &mut Group,
    request: &OffsetDeleteRequest<'_>,
) -> OffsetDeleteResponse<'static> {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let code = if group.is_subscribed_to(&topic.name) {
            ErrorCode::GroupSubscribedToTopic
        } else {
            let offsets = &group.offsets;
            let has_offset = |partition: &i32| {
                offsets.get(&topic.name, *partition).is_some()
                    || offsets.is_unstable(&topic.name, *partition)
            };
            let partitions = topic.partitions.iter().map(|partition| partition.partition_index);
            let name: Arc<str> = topic.name.as_ref().into();
            let partitions: Vec<_> =
                partitions.filter(has_offset).map(|p| (Arc::clone(&name), p)).collect();
            offset_expiry::remove_offsets(call, group, partitions);
            ErrorCode::None
        };
        let partitions = topic.partitions.iter().map(|partition| OffsetDeleteResponsePartition {
            partition_index: partition.partition_index,
            error_code: code.code(),
        });
        let partitions = partitions.collect();
        topics.push(OffsetDeleteResponseTopic { name: owned(&topic.name), partitions });
    }
    OffsetDeleteResponse { topics, ..OffsetDeleteResponse::default() }
}

fn offset_delete_error(code: ErrorCode) -> OffsetDeleteResponse<'static> {
    OffsetDeleteResponse { error_code: code.code(), ..OffsetDeleteResponse::default() }
}
