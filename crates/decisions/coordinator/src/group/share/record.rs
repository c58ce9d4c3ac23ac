//! Values of the records of share groups, in Kafka's schemas.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_protocol::records::{
    DeletingTopicInfo, RecordKey, ShareGroupCurrentMemberAssignmentValue,
    ShareGroupMemberMetadataValue, ShareGroupMetadataValue, ShareGroupStatePartitionMetadataValue,
    ShareGroupTargetAssignmentMemberValue, TopicPartitionsInfo,
};
use chronik_types::TopicId;

use super::{Lists, Share, partitions};
use crate::ReplayError;
use crate::group::assignor::Assignment;
use crate::group::modern::wire::{loaded_assignment, partitions_of, stored_assignment};
use crate::group::modern::{
    Current, Decoded, MemberMetadata, MemberState, TopicNames, topic_names,
};
use crate::group::record::encode;
use crate::shard::decode_record_value;

/// The version of all values.
const VERSION: i16 = 0;
/// The number of the only state that members have.
const STABLE: i8 = 0;

pub(super) fn encode_group(epoch: i32, metadata_hash: i64) -> Bytes {
    encode(&ShareGroupMetadataValue { epoch, metadata_hash }, VERSION)
}

pub(super) fn encode_member(metadata: &MemberMetadata<TopicNames>) -> Bytes {
    let value = ShareGroupMemberMetadataValue {
        rack_id: metadata.rack.as_deref().map(Cow::Borrowed),
        client_id: Cow::Borrowed(&metadata.client_id),
        client_host: Cow::Borrowed(&metadata.client_host),
        subscribed_topic_names: metadata
            .subscription
            .iter()
            .map(|name| Cow::Borrowed(&**name))
            .collect(),
    };
    encode(&value, VERSION)
}

pub(super) fn encode_target(target: &Assignment) -> Bytes {
    let topic_partitions = stored_assignment(target);
    encode(&ShareGroupTargetAssignmentMemberValue { topic_partitions }, VERSION)
}

pub(super) fn encode_current(current: &Current<Assignment>) -> Bytes {
    let value = ShareGroupCurrentMemberAssignmentValue {
        member_epoch: current.epoch,
        previous_member_epoch: current.previous_epoch,
        state: STABLE,
        assigned_partitions: stored_assignment(&current.assignment),
    };
    encode(&value, VERSION)
}

/// Only tools read the names of the topics.
pub(super) fn encode_lists(lists: &Lists, image: &MetadataImage) -> Bytes {
    let name = |id| Cow::Borrowed(image.topic(id).map_or("", |topic| &*topic.name));
    let topics = |partitions: &Assignment| {
        let topics = partitions.topics().map(|(id, partitions)| TopicPartitionsInfo {
            topic_id: id.0,
            topic_name: name(id),
            partitions: partitions.to_vec(),
        });
        topics.collect()
    };
    let deleting =
        lists.deleting.iter().map(|id| DeletingTopicInfo { topic_id: id.0, topic_name: name(*id) });

    let value = ShareGroupStatePartitionMetadataValue {
        initializing_topics: topics(&lists.initializing),
        initialized_topics: topics(&lists.initialized),
        deleting_topics: deleting.collect(),
    };
    encode(&value, VERSION)
}

pub(super) fn decode(
    share: &mut Share,
    kind: i16,
    value: &[u8],
) -> Result<Decoded<Share>, ReplayError> {
    Ok(match kind {
        RecordKey::SHARE_GROUP_METADATA => {
            let ShareGroupMetadataValue { epoch, metadata_hash } =
                decode_record_value("the share group", value)?;
            Decoded::Group { epoch, metadata_hash }
        }
        RecordKey::SHARE_GROUP_MEMBER_METADATA => {
            let value: ShareGroupMemberMetadataValue<'_> =
                decode_record_value("the group member", value)?;
            Decoded::Member(MemberMetadata {
                rack: value.rack_id.as_deref().map(Into::into),
                client_id: (*value.client_id).into(),
                client_host: (*value.client_host).into(),
                subscription: topic_names(&value.subscribed_topic_names),
                ..MemberMetadata::default()
            })
        }
        RecordKey::SHARE_GROUP_TARGET_ASSIGNMENT_MEMBER => {
            let value: ShareGroupTargetAssignmentMemberValue =
                decode_record_value("the target assignment", value)?;
            Decoded::Target(loaded_assignment(&value.topic_partitions))
        }
        RecordKey::SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT => {
            let value: ShareGroupCurrentMemberAssignmentValue =
                decode_record_value("the current assignment", value)?;
            Decoded::Current(Current {
                epoch: value.member_epoch,
                previous_epoch: value.previous_member_epoch,
                state: MemberState::Stable,
                assignment: loaded_assignment(&value.assigned_partitions),
            })
        }
        partitions::KIND => {
            share.lists = lists(&decode_record_value("the list of share partitions", value)?);
            Decoded::Own
        }
        kind => return Err(ReplayError::UnknownType(kind)),
    })
}

fn lists(value: &ShareGroupStatePartitionMetadataValue<'_>) -> Lists {
    let partitions = |topics: &[TopicPartitionsInfo<'_>]| {
        topics.iter().flat_map(|topic| partitions_of(topic.topic_id, &topic.partitions)).collect()
    };
    Lists {
        initializing: partitions(&value.initializing_topics),
        initialized: partitions(&value.initialized_topics),
        deleting: value
            .deleting_topics
            .iter()
            .map(|topic| TopicId(topic.topic_id))
            .collect::<Arc<_>>(),
    }
}
