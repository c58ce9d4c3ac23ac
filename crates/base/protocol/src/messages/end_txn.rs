//! EndTxn API (key 26): commits or aborts a transaction.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api EndTxn: EndTxnRequest<'a> => EndTxnResponse;

    /// The transaction and its result.
    struct EndTxnRequest<'a> {
        transactional_id: Cow<'a, str>;
        producer_id: i64;
        producer_epoch: i16;
        committed: bool;
    }

    /// The producer id and epoch for the next transaction (KIP-890).
    struct EndTxnResponse {
        throttle_time_ms: i32;
        error_code: i16;
        producer_id: i64, 5+ ignorable, default -1;
        producer_epoch: i16, 5+ ignorable, default -1;
    }
}
