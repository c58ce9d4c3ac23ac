//! DescribeTransactions API (key 65): describes the transactions of transactional ids.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeTransactions: DescribeTransactionsRequest<'a> => DescribeTransactionsResponse<'r>;

    /// The transactional ids to describe.
    struct DescribeTransactionsRequest<'a> {
        transactional_ids: Vec<Cow<'a, str>>;
    }

    /// The state of each transactional id.
    struct DescribeTransactionsResponse<'a> {
        throttle_time_ms: i32;
        transaction_states: Vec<DescribeTransactionsTransactionState<'a>>;
    }

    struct DescribeTransactionsTransactionState<'a> {
        error_code: i16;
        transactional_id: Cow<'a, str>;
        transaction_state: Cow<'a, str>;
        transaction_timeout_ms: i32;
        transaction_start_time_ms: i64;
        producer_id: i64;
        producer_epoch: i16;
        topics: Vec<DescribeTransactionsTopicData<'a>>;
    }

    struct DescribeTransactionsTopicData<'a> {
        topic: Cow<'a, str>;
        partitions: Vec<i32>;
    }
}
