//! DescribeDeletedTopics API (private): the deleted topics that a restore can bring back.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api DescribeDeletedTopics: DescribeDeletedTopicsRequest<'a> => DescribeDeletedTopicsResponse<'r>;

    /// Null asks for all names.
    struct DescribeDeletedTopicsRequest<'a> {
        names: Option<Vec<Cow<'a, str>>>;
    }

    /// The deleted topics whose names the client may describe. `saved_names` has the requested topics that exist, and whose
    /// deletion a restore could undo. `protected_names` has those whose deletion is refused.
    struct DescribeDeletedTopicsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
        delete_delay_ms: i64;
        topics: Vec<DescribedDeletedTopic<'a>>;
        saved_names: Vec<Cow<'a, str>>;
        protected_names: Vec<Cow<'a, str>>;
    }

    /// One deletion. `restored_as` names the topics that have its records now.
    struct DescribedDeletedTopic<'a> {
        name: Cow<'a, str>;
        topic_id: Uuid;
        principal: Cow<'a, str>;
        deleted_ms: i64;
        partitions: i32;
        offsets: i64;
        missing: Vec<UnsavedOffsets>;
        restored_as: Vec<Cow<'a, str>>;
    }

    /// Offsets that cannot return. `end` is -1 if it is unknown.
    struct UnsavedOffsets {
        partition: i32;
        first: i64;
        end: i64;
    }
}
