//! ReceiveJobs API (private): locks records of a share group for a user, without a session. It goes to a partition leader.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::{Records, messages};

messages! {
    api ReceiveJobs: ReceiveJobsRequest<'a> => ReceiveJobsResponse<'r>;

    /// With `max_records` 0, the request locks nothing, and waits up to `max_wait_ms` until it could. Otherwise it waits only
    /// for the state of the partitions. The first record can exceed `max_bytes`, unless it `follows_other_records`.
    /// `first_max_bytes` limits that record, unless it is negative.
    struct ReceiveJobsRequest<'a> {
        group_id: Cow<'a, str>;
        topic_id: Uuid;
        partitions: Vec<i32>;
        max_records: i32;
        max_bytes: i32;
        max_wait_ms: i32;
        follows_other_records: bool;
        first_max_bytes: i32, 0+ ignorable, tag 0, default -1;
    }

    /// `error_code` can be that of one partition, beside jobs of others. `is_over_quota` means that jobs were withheld, and
    /// `is_complete` that the worker must get no others together with these. `next_job_bytes` is positive if no job was locked
    /// because the next one needs this `first_max_bytes`.
    struct ReceiveJobsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        is_over_quota: bool;
        is_complete: bool;
        lock_duration_ms: i32;
        delivery_id: Uuid;
        jobs: Vec<ReceivedJob<'a>>;
        next_job_bytes: i32, 0+ ignorable, tag 0;
    }

    /// `batch` has only this record.
    struct ReceivedJob<'a> {
        partition: i32;
        delivery_count: i16;
        batch: Records<'a>;
    }
}
