//! Admin requests for groups of all types: ListGroups, DeleteGroups and OffsetDelete.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_protocol::messages::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse, ListGroupsRequest,
    ListGroupsResponse, ListedGroup, OffsetDeleteRequest, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use chronik_types::ErrorCode;

use super::call::Call;
use super::state::{Group, Groups};
use super::{Effects, GroupShard, offset_expiry, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, the listing contains the state of a group.
const GROUP_STATE_FROM: i16 = 4;
/// From this version on, the listing contains the type of a group.
const GROUP_TYPE_FROM: i16 = 5;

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

fn list_groups(
    groups: &Groups,
    request: &ListGroupsRequest<'_>,
    version: i16,
) -> ListGroupsResponse<'static> {
    let matches = |filter: &[Cow<'_, str>], value: &str| {
        filter.is_empty() || filter.iter().any(|accepted| accepted.eq_ignore_ascii_case(value))
    };
    let selected = groups.values().filter(|group| {
        matches(&request.states_filter, group.membership.state_name())
            && matches(&request.types_filter, group.membership.group_type().name())
    });
    let listed = selected.map(|group| ListedGroup {
        group_id: owned(&group.id),
        protocol_type: owned(group.membership.protocol_type()),
        group_state: owned(if version >= GROUP_STATE_FROM {
            group.membership.state_name()
        } else {
            ""
        }),
        group_type: owned(if version >= GROUP_TYPE_FROM {
            group.membership.group_type().name()
        } else {
            ""
        }),
    });
    ListGroupsResponse { groups: listed.collect(), ..ListGroupsResponse::default() }
}

fn delete_group(call: &mut Call<'_>, groups: &mut Groups, name: &str) -> Result<(), ErrorCode> {
    let group = groups.get_mut(name).ok_or(ErrorCode::GroupIdNotFound)?;
    group.membership.validate_delete()?;
    let partitions = group.offsets.partitions();
    offset_expiry::remove_offsets(call, group, partitions);
    offset_expiry::remove_group(call, groups, name);
    Ok(())
}

fn deletion_result(group_id: &str, code: ErrorCode) -> DeletableGroupResult<'static> {
    DeletableGroupResult { group_id: owned(group_id), error_code: code.code(), error_message: None }
}

/// The group, if its offsets can be deleted.
fn validate_offset_delete<'g>(
    groups: &'g mut Groups,
    name: &str,
) -> Result<&'g mut Group, ErrorCode> {
    if name.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let group = groups.get_mut(name).ok_or(ErrorCode::GroupIdNotFound)?;
    group.membership.validate_offset_delete()?;
    Ok(group)
}

fn delete_offsets(
    call: &mut Call<'_>,
    group: &mut Group,
    request: &OffsetDeleteRequest<'_>,
) -> OffsetDeleteResponse<'static> {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let code = if group.membership.is_subscribed_to(&topic.name) {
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
