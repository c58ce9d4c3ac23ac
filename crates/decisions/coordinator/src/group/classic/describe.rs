//! DescribeGroups: the state and the members of classic groups.

use std::borrow::Cow;

use chronik_protocol::messages::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use chronik_types::ErrorCode;

use super::group::{ClassicGroup, GroupState};
use super::member::Member;
use crate::group::{Effects, GroupError, GroupShard, GroupType, owned};
use crate::{CallContext, ClientInfo, Request, RequestId, Response};

/// From this version on, the description of an unknown group is an error.
const GROUP_ID_NOT_FOUND_FROM: i16 = 6;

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
            let described = self.groups.iter().map(|name| {
                let Some(group) = groups.get(&**name) else {
                    return unknown_group(name, GroupError::not_found(name), client.api_version);
                };
                match group.get::<ClassicGroup>() {
                    Some(classic) => describe(classic),
                    None => {
                        unknown_group(name, GroupType::Classic.mismatch(name), client.api_version)
                    }
                }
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

fn describe(group: &ClassicGroup) -> DescribedGroup<'static> {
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
    group: &ClassicGroup,
    member: &Member,
    protocol: &str,
) -> DescribedGroupMember<'static> {
    let is_stable = group.state() == GroupState::Stable;
    let metadata = if is_stable { member.metadata(protocol) } else { None };
    DescribedGroupMember {
        member_id: owned(&member.id),
        group_instance_id: member.instance.as_deref().map(owned),
        client_id: owned(&member.client_id),
        client_host: owned(&member.client_host),
        member_metadata: Cow::Owned(metadata.map(|m| m.to_vec()).unwrap_or_default()),
        member_assignment: Cow::Owned(member.assignment.to_vec()),
    }
}

fn unknown_group(group_id: &str, error: GroupError, version: i16) -> DescribedGroup<'static> {
    let mut described = DescribedGroup {
        group_id: owned(group_id),
        group_state: Cow::Borrowed("Dead"),
        ..DescribedGroup::default()
    };
    if version >= GROUP_ID_NOT_FOUND_FROM {
        described.error_code = error.code.code();
        described.error_message = error.message;
    }
    described
}
