//! Values of the records of share groups (KIP-932) in `__consumer_offsets`.

use std::borrow::Cow;

use chronik_types::Uuid;

use super::TopicIdPartitions;
use crate::codec::messages;

messages! {
    record ShareGroupMetadataValue, 0-0, Some(0);

    /// The group epoch, and the hash of the subscribed topics.
    struct ShareGroupMetadataValue {
        epoch: i32;
        metadata_hash: i64;
    }
}

messages! {
    record ShareGroupMemberMetadataValue<'a>, 0-0, Some(0);

    /// What a member has reported in its heartbeats.
    struct ShareGroupMemberMetadataValue<'a> {
        rack_id: Option<Cow<'a, str>>, default Some("".into());
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        subscribed_topic_names: Vec<Cow<'a, str>>;
    }
}

messages! {
    record ShareGroupTargetAssignmentMetadataValue, 0-0, Some(0);

    /// The epoch and the time of the target assignment.
    struct ShareGroupTargetAssignmentMetadataValue {
        assignment_epoch: i32;
        assignment_timestamp: i64, tag 0;
    }
}

messages! {
    record ShareGroupTargetAssignmentMemberValue, 0-0, Some(0);

    /// The partitions that a member is to get.
    struct ShareGroupTargetAssignmentMemberValue {
        topic_partitions: Vec<TopicIdPartitions>;
    }
}

messages! {
    record ShareGroupCurrentMemberAssignmentValue, 0-0, Some(0);

    /// The epoch of a member, and the partitions that it owns.
    struct ShareGroupCurrentMemberAssignmentValue {
        member_epoch: i32;
        previous_member_epoch: i32;
        state: i8;
        assigned_partitions: Vec<TopicIdPartitions>;
    }
}

messages! {
    record ShareGroupStatePartitionMetadataValue<'a>, 0-0, Some(0);

    /// The partitions for which a group has state in `__share_group_state`.
    struct ShareGroupStatePartitionMetadataValue<'a> {
        initializing_topics: Vec<TopicPartitionsInfo<'a>>;
        initialized_topics: Vec<TopicPartitionsInfo<'a>>;
        deleting_topics: Vec<DeletingTopicInfo<'a>>;
    }

    struct TopicPartitionsInfo<'a> {
        topic_id: Uuid;
        topic_name: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    struct DeletingTopicInfo<'a> {
        topic_id: Uuid;
        topic_name: Cow<'a, str>;
    }
}
