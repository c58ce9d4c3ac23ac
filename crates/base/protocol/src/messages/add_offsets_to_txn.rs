//! AddOffsetsToTxn API (key 25): adds the offsets of a consumer group to a transaction.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AddOffsetsToTxn: AddOffsetsToTxnRequest<'a> => AddOffsetsToTxnResponse;

    /// The transaction and the group.
    struct AddOffsetsToTxnRequest<'a> {
        transactional_id: Cow<'a, str>;
        producer_id: i64;
        producer_epoch: i16;
        group_id: Cow<'a, str>;
    }

    /// The error code.
    struct AddOffsetsToTxnResponse {
        throttle_time_ms: i32;
        error_code: i16;
    }
}
