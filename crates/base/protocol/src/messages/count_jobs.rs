//! CountJobs API (private): the records of a share group that are not done. It goes to a partition leader.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api CountJobs: CountJobsRequest<'a> => CountJobsResponse;

    /// The group need not exist.
    struct CountJobsRequest<'a> {
        group_id: Cow<'a, str>;
        topic_id: Uuid;
        partitions: Vec<i32>;
    }

    /// The sums of all these partitions, or the error of one.
    struct CountJobsResponse {
        throttle_time_ms: i32;
        error_code: i16;
        waiting: i64;
        in_flight: i64;
        delayed: i64;
    }
}
