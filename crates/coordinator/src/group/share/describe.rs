//! ShareGroupDescribe: the epochs, members and assignments of a group.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{ShareGroupDescribeMember, ShareGroupDescribedGroup};
use chronik_types::ErrorCode;

use super::{Member, Share};
use crate::group::assignor::simple;
use crate::group::call::Call;
use crate::group::group_type::Membership as _;
use crate::group::modern::wire::described_assignment;
use crate::group::state::Groups;
use crate::group::{Effects, GroupError, GroupShard, modern, owned};
use crate::{CallContext, ClientInfo, Request, RequestId, Response};

/// One group of a ShareGroupDescribe request.
#[derive(Clone, Copy, Debug)]
pub struct DescribeShareGroup<'r>(pub &'r str);

impl Request<GroupShard> for DescribeShareGroup<'_> {
    type Response = ShareGroupDescribedGroup<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.try_call(
            ctx,
            id,
            |call, groups| self.describe(call, groups),
            |error| self.failed(error),
        )
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        self.failed(code.into())
    }
}

impl Response for ShareGroupDescribedGroup<'static> {}

impl DescribeShareGroup<'_> {
    fn describe(
        self,
        call: &Call<'_>,
        groups: &Groups,
    ) -> Result<ShareGroupDescribedGroup<'static>, GroupError> {
        let group = modern::find::<Share>(groups, self.0)?;
        Ok(ShareGroupDescribedGroup {
            group_id: owned(self.0),
            group_state: group.state_name().into(),
            group_epoch: group.group_epoch(),
            assignment_epoch: group.target_epoch(),
            assignor_name: simple::NAME.into(),
            members: group.members().map(|member| describe_member(call.image, member)).collect(),
            ..ShareGroupDescribedGroup::default()
        })
    }

    fn failed(self, error: GroupError) -> ShareGroupDescribedGroup<'static> {
        ShareGroupDescribedGroup {
            group_id: owned(self.0),
            error_code: error.code.code(),
            error_message: error.message,
            ..ShareGroupDescribedGroup::default()
        }
    }
}

fn describe_member(image: &MetadataImage, member: &Member) -> ShareGroupDescribeMember<'static> {
    let metadata = &member.metadata;
    ShareGroupDescribeMember {
        member_id: owned(&member.id),
        rack_id: metadata.rack.as_deref().map(owned),
        member_epoch: member.current.epoch,
        client_id: owned(&metadata.client_id),
        client_host: owned(&metadata.client_host),
        subscribed_topic_names: metadata.subscription.iter().map(|name| owned(name)).collect(),
        assignment: described_assignment(image, &member.current.assignment),
    }
}
