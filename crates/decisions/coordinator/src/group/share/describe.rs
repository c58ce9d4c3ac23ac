//! ShareGroupDescribe: the epochs, members and assignments of a group.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{ShareGroupDescribeMember, ShareGroupDescribedGroup};

use super::{Member, Share};
use crate::group::assignor::simple;
use crate::group::modern::describe::describe_request;
use crate::group::modern::wire::described_assignment;
use crate::group::owned;

describe_request! {
    /// One group of a ShareGroupDescribe request.
    DescribeShareGroup, Share, ShareGroupDescribedGroup,
    |group, call, _| ShareGroupDescribedGroup {
        assignor_name: simple::NAME.into(),
        members: group.members().map(|member| describe_member(call.image, member)).collect(),
        ..Default::default()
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
