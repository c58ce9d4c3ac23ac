//! OpenQueue API (private): prepares a share group for ReceiveJobs, without a member. It goes to the group coordinator.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api OpenQueue: OpenQueueRequest<'a> => OpenQueueResponse<'r>;

    /// `first_offsets` are those of the partitions, in their order. Unless the group has `share.auto.offset.reset`, they
    /// become the start offsets of partitions that have none.
    struct OpenQueueRequest<'a> {
        group_id: Cow<'a, str>;
        topic_id: Uuid;
        first_offsets: Vec<i64>;
    }

    /// Without an error, each partition of the topic has its state.
    struct OpenQueueResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}
