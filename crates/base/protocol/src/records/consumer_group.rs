//! Values of the records of consumer groups (KIP-848).

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    record ConsumerGroupMetadataValue, 0-0, Some(0);

    /// The group epoch, and the hash of the subscribed topics.
    struct ConsumerGroupMetadataValue {
        epoch: i32;
        metadata_hash: i64, tag 0;
    }
}

messages! {
    record ConsumerGroupMemberMetadataValue<'a>, 0-0, Some(0);

    /// What a member has reported in its heartbeats.
    struct ConsumerGroupMemberMetadataValue<'a> {
        instance_id: Option<Cow<'a, str>>, default Some("".into());
        rack_id: Option<Cow<'a, str>>, default Some("".into());
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        subscribed_topic_names: Vec<Cow<'a, str>>;
        subscribed_topic_regex: Option<Cow<'a, str>>, default Some("".into());
        rebalance_timeout_ms: i32, default -1;
        server_assignor: Option<Cow<'a, str>>, default Some("".into());
        // Null for a member of the consumer protocol. As in Kafka, null is not the default.
        classic_member_metadata: Option<ClassicMemberMetadata<'a>>, tag 0,
            default Some(ClassicMemberMetadata::default());
    }

    struct ClassicMemberMetadata<'a> {
        session_timeout_ms: i32;
        supported_protocols: Vec<ClassicProtocol<'a>>;
    }

    struct ClassicProtocol<'a> {
        name: Cow<'a, str>;
        metadata: Cow<'a, [u8]>;
    }
}

messages! {
    record ConsumerGroupTargetAssignmentMetadataValue, 0-0, Some(0);

    /// The epoch and the time of the target assignment.
    struct ConsumerGroupTargetAssignmentMetadataValue {
        assignment_epoch: i32;
        assignment_timestamp: i64, tag 0;
    }
}

messages! {
    record ConsumerGroupTargetAssignmentMemberValue, 0-0, Some(0);

    /// The partitions that a member is to get.
    struct ConsumerGroupTargetAssignmentMemberValue {
        topic_partitions: Vec<TopicIdPartitions>;
    }

    struct TopicIdPartitions {
        topic_id: Uuid;
        partitions: Vec<i32>;
    }
}

messages! {
    record ConsumerGroupCurrentMemberAssignmentValue, 0-0, Some(0);

    /// The epoch of a member, and the partitions that it owns.
    struct ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: i32;
        previous_member_epoch: i32;
        state: i8;
        assigned_partitions: Vec<AssignedTopicPartitions>;
        partitions_pending_revocation: Vec<AssignedTopicPartitions>;
    }

    struct AssignedTopicPartitions {
        topic_id: Uuid;
        partitions: Vec<i32>;
        assignment_epochs: Option<Vec<i32>>, tag 0, default Some(Vec::new());
    }
}

messages! {
    record ConsumerGroupRegularExpressionValue<'a>, 0-0, Some(0);

    /// The topics that match a subscription pattern.
    struct ConsumerGroupRegularExpressionValue<'a> {
        topics: Vec<Cow<'a, str>>;
        version: i64;
        timestamp: i64;
    }
}

messages! {
    record ConsumerGroupPartitionMetadataValue<'a>, 0-0, Some(0);

    /// The subscribed topics, as Kafka 4.0 writes them. Later versions store only their hash.
    struct ConsumerGroupPartitionMetadataValue<'a> {
        topics: Vec<SubscribedTopicMetadata<'a>>;
    }

    struct SubscribedTopicMetadata<'a> {
        topic_id: Uuid;
        topic_name: Cow<'a, str>;
        num_partitions: i32;
        partition_metadata: Vec<SubscribedPartitionMetadata<'a>>;
    }

    struct SubscribedPartitionMetadata<'a> {
        partition: i32;
        racks: Vec<Cow<'a, str>>;
    }
}
