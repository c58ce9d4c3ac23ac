//! Records of `__transaction_state`.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    record TransactionLogKey<'a>, 0-0, None;

    /// The key of a transactional id.
    struct TransactionLogKey<'a> {
        transactional_id: Cow<'a, str>;
    }
}

messages! {
    record TransactionLogValue<'a>, 0-1, Some(1);

    /// The state of a transactional id.
    struct TransactionLogValue<'a> {
        producer_id: i64;
        previous_producer_id: i64, 1+, tag 0, default -1;
        next_producer_id: i64, 1+, tag 1, default -1;
        client_transaction_version: i16, 1+, tag 2;
        next_producer_epoch: i16, 1+, tag 3, default -1;
        // Kafka keeps this field in memory only. The high tag leaves room for its new fields.
        last_producer_epoch: i16, 1+, tag 1000, default -1;
        producer_epoch: i16;
        transaction_timeout_ms: i32;
        transaction_status: i8;
        transaction_partitions: Option<Vec<PartitionsSchema<'a>>>, default Some(Vec::new());
        transaction_last_update_timestamp_ms: i64;
        transaction_start_timestamp_ms: i64;
    }

    struct PartitionsSchema<'a> {
        topic: Cow<'a, str>;
        partition_ids: Vec<i32>;
    }
}
