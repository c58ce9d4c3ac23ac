//! DeleteShareGroupOffsets API (key 92): deletes the state of an empty share group for topics.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api DeleteShareGroupOffsets: DeleteShareGroupOffsetsRequest<'a>
        => DeleteShareGroupOffsetsResponse<'r>;

    /// The group and the topics.
    struct DeleteShareGroupOffsetsRequest<'a> {
        group_id: Cow<'a, str>;
        topics: Vec<DeleteShareGroupOffsetsRequestTopic<'a>>;
    }

    struct DeleteShareGroupOffsetsRequestTopic<'a> {
        topic_name: Cow<'a, str>;
    }

    /// The result for each topic.
    struct DeleteShareGroupOffsetsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        responses: Vec<DeleteShareGroupOffsetsResponseTopic<'a>>;
    }

    struct DeleteShareGroupOffsetsResponseTopic<'a> {
        topic_name: Cow<'a, str>;
        topic_id: Uuid;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}
