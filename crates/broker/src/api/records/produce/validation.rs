//! Validation of a produced batch, on a thread that suits its cost.
//!
//! ```text
//! no compression, or small ─► the thread of the request
//!   └─ too much after decompression ─┐
//! all others ────────────────────────┴─► decompression budget
//! ```

use std::time::Duration;

use bytes::BytesMut;
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::validate::{
    BatchRules, InvalidBatch, TopicCompression, ValidBatch, take_valid_batch,
};

use super::response::RejectedAppend;
use crate::Broker;
use crate::partition::Partition;
use crate::request::context::RequestContext;
use crate::request::error::RequestError;

/// The size of a batch for which a change of the thread costs more than its compression or decompression.
const SMALL_BYTES: usize = 16 << 10;
/// The most that the thread of a request decompresses of one batch.
const SMALL_DECOMPRESSED_BYTES: usize = 1 << 20;
/// After a longer validation, the other connections of the thread continue first. A request can have thousands of
/// small batches.
const YIELD_AFTER: Duration = Duration::from_micros(200);

type Validated = Result<ValidBatch, InvalidBatch>;

pub(super) async fn validate(
    ctx: &RequestContext,
    partition: &Partition,
    mut batch: BytesMut,
) -> Result<ValidBatch, RejectedAppend> {
    let rules = partition.settings().rules(ctx.broker.env.clock.wall(), ctx.version);
    let validated = match uses_codec(&batch, &rules) {
        true => with_codec(&ctx.broker, batch, &rules).await,
        false => take_valid_batch(&mut batch, &rules),
    };
    validated.map_err(|invalid| {
        let before_log = invalid.before_log;
        let records = invalid.record_errors.into_iter().map(|r| (r.batch_index, r.message));
        let error = RequestError {
            code: invalid.error,
            message: Some(invalid.message),
            records: records.collect(),
        };
        if before_log { error.into() } else { RejectedAppend::by_log(error, partition) }
    })
}

/// Whether the batch is compressed, or will be.
fn uses_codec(batch: &[u8], rules: &BatchRules) -> bool {
    matches!(rules.compression, TopicCompression::Fixed { codec, .. } if codec != CompressionType::None)
        || BatchHeader::parse(batch).is_ok_and(|header| header.is_compressed())
}

async fn with_codec(broker: &Broker, mut batch: BytesMut, rules: &BatchRules) -> Validated {
    let (rules, bytes, bytes_max) = (*rules, batch.len(), rules.decompression_limit());
    let mut attempt = move |limit| {
        take_valid_batch(&mut batch, &BatchRules { max_decompressed_bytes: limit, ..rules })
    };
    let is_over_limit = |result: &Validated| result.as_ref().is_err_and(|e| e.is_over_limit);
    if bytes <= SMALL_BYTES {
        let started = broker.env.clock.monotonic();
        let result = attempt(SMALL_DECOMPRESSED_BYTES.min(bytes_max));
        match broker.env.clock.monotonic().since(started) > YIELD_AFTER {
            true => tokio::task::yield_now().await,
            false => tokio::task::coop::consume_budget().await,
        }
        if !is_over_limit(&result) {
            return result;
        }
    }
    Box::pin(broker.options.decompression.run(bytes, bytes_max, attempt, is_over_limit)).await
}
