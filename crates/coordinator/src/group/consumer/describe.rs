//! ConsumerGroupDescribe: the epochs, members and assignments of a group.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{ConsumerGroupDescribeMember, ConsumerGroupDescribedGroup};
use chronik_types::ErrorCode;

use super::{Consumer, Member};
use crate::group::call::Call;
use crate::group::group_type::Membership as _;
use crate::group::modern::wire::described_assignment;
use crate::group::state::Groups;
use crate::group::{Effects, GroupError, GroupShard, modern, owned};
use crate::{CallContext, ClientInfo, Request, RequestId, Response};

/// One group of a ConsumerGroupDescribe request.
#[derive(Clone, Copy, Debug)]
pub struct DescribeConsumerGroup<'r>(pub &'r str);

impl Request<GroupShard> for DescribeConsumerGroup<'_> {
    type Response = ConsumerGroupDescribedGroup<'static>;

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

impl Response for ConsumerGroupDescribedGroup<'static> {}

impl DescribeConsumerGroup<'_> {
    fn describe(
        self,
        call: &Call<'_>,
        groups: &Groups,
    ) -> Result<ConsumerGroupDescribedGroup<'static>, GroupError> {
        let group = modern::find::<Consumer>(groups, self.0)?;
        let assignors = call.group_config(self.0).consumer_assignors();
        Ok(ConsumerGroupDescribedGroup {
            group_id: owned(self.0),
            group_state: group.state_name().into(),
            group_epoch: group.group_epoch(),
            assignment_epoch: group.target_epoch(),
            assignor_name: group.own.preferred_assignor(&assignors).name().into(),
            members: group.members().map(|member| describe_member(call.image, member)).collect(),
            ..ConsumerGroupDescribedGroup::default()
        })
    }

    fn failed(self, error: GroupError) -> ConsumerGroupDescribedGroup<'static> {
        ConsumerGroupDescribedGroup {
            group_id: owned(self.0),
            error_code: error.code.code(),
            error_message: error.message,
            ..ConsumerGroupDescribedGroup::default()
        }
    }
}

fn describe_member(image: &MetadataImage, member: &Member) -> ConsumerGroupDescribeMember<'static> {
    let (metadata, subscription) = (&member.metadata, &member.metadata.subscription);
    ConsumerGroupDescribeMember {
        member_id: owned(&member.id),
        instance_id: metadata.instance.as_deref().map(owned),
        rack_id: metadata.rack.as_deref().map(owned),
        member_epoch: member.current.epoch,
        client_id: owned(&metadata.client_id),
        client_host: owned(&metadata.client_host),
        subscribed_topic_names: subscription.topics.iter().map(|name| owned(name)).collect(),
        subscribed_topic_regex: Some(owned(subscription.pattern.as_deref().unwrap_or_default())),
        assignment: described_assignment(image, &member.current.assignment.iter().collect()),
        target_assignment: described_assignment(image, &member.target),
        member_type: i8::from(!member.uses_classic_protocol()),
    }
}
