//! ConsumerGroupDescribe API (key 69): describes consumer groups (KIP-848).

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api ConsumerGroupDescribe: ConsumerGroupDescribeRequest<'a>
        => ConsumerGroupDescribeResponse<'r>;

    /// The groups to describe.
    struct ConsumerGroupDescribeRequest<'a> {
        group_ids: Vec<Cow<'a, str>>;
        include_authorized_operations: bool;
    }

    /// The epochs and the members of each group.
    struct ConsumerGroupDescribeResponse<'a> {
        throttle_time_ms: i32;
        groups: Vec<ConsumerGroupDescribedGroup<'a>>;
    }

    struct ConsumerGroupDescribedGroup<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        group_id: Cow<'a, str>;
        group_state: Cow<'a, str>;
        group_epoch: i32;
        assignment_epoch: i32;
        assignor_name: Cow<'a, str>;
        members: Vec<ConsumerGroupDescribeMember<'a>>;
        authorized_operations: i32, default -2147483648;
    }

    struct ConsumerGroupDescribeMember<'a> {
        member_id: Cow<'a, str>;
        instance_id: Option<Cow<'a, str>>;
        rack_id: Option<Cow<'a, str>>;
        member_epoch: i32;
        client_id: Cow<'a, str>;
        client_host: Cow<'a, str>;
        subscribed_topic_names: Vec<Cow<'a, str>>;
        subscribed_topic_regex: Option<Cow<'a, str>>;
        assignment: DescribedAssignment<'a>;
        target_assignment: DescribedAssignment<'a>;
        member_type: i8, 1+ ignorable, default -1;
    }

    struct DescribedAssignment<'a> {
        topic_partitions: Vec<DescribedTopicPartitions<'a>>;
    }

    struct DescribedTopicPartitions<'a> {
        topic_id: Uuid;
        topic_name: Cow<'a, str>;
        partitions: Vec<i32>;
    }
}
