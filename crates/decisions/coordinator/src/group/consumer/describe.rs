//! ConsumerGroupDescribe: the epochs, members and assignments of a group.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{ConsumerGroupDescribeMember, ConsumerGroupDescribedGroup};

use super::{Consumer, Member};
use crate::group::modern::describe::describe_request;
use crate::group::modern::wire::described_assignment;
use crate::group::owned;

describe_request! {
    /// One group of a ConsumerGroupDescribe request.
    DescribeConsumerGroup, Consumer, ConsumerGroupDescribedGroup,
    |group, call, id| {
        let assignor = group.own.preferred_assignor(&call.group_config(id).consumer_assignors());
        ConsumerGroupDescribedGroup {
            assignor_name: assignor.name().into(),
            members: group.members().map(|member| describe_member(call.image, member)).collect(),
            ..Default::default()
        }
    }
}

fn describe_member(image: &MetadataImage, member: &Member) -> ConsumerGroupDescribeMember<'static> {
    let metadata = &member.metadata;
    let subscription = &member.metadata.subscription;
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
