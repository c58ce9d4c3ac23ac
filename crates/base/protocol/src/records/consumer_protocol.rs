//! Consumer protocol: subscriptions and assignments in JoinGroup and SyncGroup.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    record ConsumerProtocolSubscription<'a>, 0-3, None;

    /// The subscribed topics of a member, and the partitions that it owns.
    struct ConsumerProtocolSubscription<'a> {
        topics: Vec<Cow<'a, str>>;
        user_data: Option<Cow<'a, [u8]>>;
        owned_partitions: Vec<ConsumerProtocolTopicPartition<'a>>, 1+ ignorable;
        generation_id: i32, 2+ ignorable, default -1;
        rack_id: Option<Cow<'a, str>>, 3+ ignorable;
    }

    struct ConsumerProtocolTopicPartition<'a> {
        topic: Cow<'a, str>;
        partitions: Vec<i32>;
    }
}

messages! {
    record ConsumerProtocolAssignment<'a>, 0-3, None;

    /// The partitions assigned to a member.
    struct ConsumerProtocolAssignment<'a> {
        assigned_partitions: Vec<ConsumerProtocolTopicPartition<'a>>;
        user_data: Option<Cow<'a, [u8]>>;
    }
}
