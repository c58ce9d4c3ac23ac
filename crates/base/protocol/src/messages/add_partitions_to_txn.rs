//! AddPartitionsToTxn API (key 24): adds partitions to a transaction. Clients use versions 0 to 3, the brokers
//! of Kafka later ones.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AddPartitionsToTxn: AddPartitionsToTxnRequest<'a> => AddPartitionsToTxnResponse<'r>;

    /// One transaction up to version 3, several in later versions.
    struct AddPartitionsToTxnRequest<'a> {
        transactions: Vec<AddPartitionsToTxnTransaction<'a>>, 4+;
        v3_and_below_transactional_id: Cow<'a, str>, 0-3;
        v3_and_below_producer_id: i64, 0-3;
        v3_and_below_producer_epoch: i16, 0-3;
        v3_and_below_topics: Vec<AddPartitionsToTxnTopic<'a>>, 0-3;
    }

    struct AddPartitionsToTxnTransaction<'a> {
        transactional_id: Cow<'a, str>, 4+;
        producer_id: i64, 4+;
        producer_epoch: i16, 4+;
        verify_only: bool, 4+;
        topics: Vec<AddPartitionsToTxnTopic<'a>>, 4+;
    }

    struct AddPartitionsToTxnTopic<'a> {
        name: Cow<'a, str>;
        partitions: Vec<i32>;
    }

    /// The error code of each partition.
    struct AddPartitionsToTxnResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16, 4+ ignorable;
        results_by_transaction: Vec<AddPartitionsToTxnResult<'a>>, 4+;
        results_by_topic_v3_and_below: Vec<AddPartitionsToTxnTopicResult<'a>>, 0-3;
    }

    struct AddPartitionsToTxnResult<'a> {
        transactional_id: Cow<'a, str>, 4+;
        topic_results: Vec<AddPartitionsToTxnTopicResult<'a>>, 4+;
    }

    struct AddPartitionsToTxnTopicResult<'a> {
        name: Cow<'a, str>;
        results_by_partition: Vec<AddPartitionsToTxnPartitionResult>;
    }

    struct AddPartitionsToTxnPartitionResult {
        partition_index: i32;
        partition_error_code: i16;
    }
}
