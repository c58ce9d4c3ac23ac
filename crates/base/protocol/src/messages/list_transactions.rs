//! ListTransactions API (key 66): lists the transactional ids that a broker coordinates.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api ListTransactions: ListTransactionsRequest<'a> => ListTransactionsResponse<'r>;

    /// Filters; an empty or negative one matches all.
    struct ListTransactionsRequest<'a> {
        state_filters: Vec<Cow<'a, str>>;
        producer_id_filters: Vec<i64>;
        duration_filter: i64, 1+, default -1;
        transactional_id_pattern: Option<Cow<'a, str>>, 2+;
    }

    /// The matching transactional ids.
    struct ListTransactionsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        unknown_state_filters: Vec<Cow<'a, str>>;
        transaction_states: Vec<ListTransactionsTransactionState<'a>>;
    }

    struct ListTransactionsTransactionState<'a> {
        transactional_id: Cow<'a, str>;
        producer_id: i64;
        transaction_state: Cow<'a, str>;
    }
}
