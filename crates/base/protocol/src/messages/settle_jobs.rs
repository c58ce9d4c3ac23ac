//! SettleJobs API (private): ends or renews locks of ReceiveJobs, at the leader that has granted them.

use std::borrow::Cow;

use chronik_types::Uuid;

use crate::codec::messages;

messages! {
    api SettleJobs: SettleJobsRequest<'a> => SettleJobsResponse<'r>;

    /// One action for all receipts. With a negative `delay_ms`, a release has the retry delay of the group.
    struct SettleJobsRequest<'a> {
        group_id: Cow<'a, str>;
        action: i8;
        delay_ms: i32;
        reason: Option<Cow<'a, str>>;
        receipts: Vec<SettledReceipt>;
    }

    struct SettledReceipt {
        topic_id: Uuid;
        partition: i32;
        offset: i64;
        delivery_id: Uuid;
    }

    /// One result for each receipt, in their order. INVALID_RECORD_STATE means that the receipt has had no effect, and never will.
    struct SettleJobsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        results: Vec<SettledResult<'a>>;
    }

    struct SettledResult<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>;
    }
}

impl SettleJobsRequest<'_> {
    /// The record is done. The first four actions have the numbers of Kafka's acknowledgements.
    pub const ACCEPT: i8 = 1;
    /// The attempt has failed.
    pub const RELEASE: i8 = 2;
    /// The record is given up.
    pub const REJECT: i8 = 3;
    /// The lock starts again.
    pub const RENEW: i8 = 4;
    /// The record has not reached a worker.
    pub const WITHDRAW: i8 = 5;

    /// Limit of the receipts in one request.
    pub const RECEIPTS_MAX: usize = 1_000;
    /// A longer reason is cut. The leader keeps one for each failed record.
    pub const REASON_BYTES_MAX: usize = 1_024;
}
