//! Lookups of records by timestamp, within the budget for decompression.

use chronik_log::{ReadError, TimestampAndOffset, TimestampLookup};
use chronik_types::{ErrorCode, TopicPartition};

use crate::Broker;
use crate::node::options::Options;
use crate::request::error::read_error_code;

/// A lookup that decompresses more of a batch is repeated as large work of the decompression budget.
const LOOKUP_BYTES_MAX: usize = 16 << 20;

/// Runs a lookup in the log of `tp`; `None` if no record matches.
pub(crate) async fn find(
    broker: &Broker,
    tp: TopicPartition,
    lookup: TimestampLookup,
) -> Result<Option<TimestampAndOffset>, ErrorCode> {
    let ordinary = lookup.clone();
    let mut found = broker.reader.run(move || ordinary.run_within(LOOKUP_BYTES_MAX)).await;
    if matches!(&found, Err(ReadError::UnreadableBatch { error, .. }) if error.is_over_limit()) {
        // A stored batch can exceed the limit for new ones.
        let Options { decompression, decompressed_batch_max_bytes, .. } = &broker.options;
        found = decompression.run_large(*decompressed_batch_max_bytes, move || lookup.run()).await;
    }
    found.map_err(|error| read_error_code(broker, tp, &error))
}
