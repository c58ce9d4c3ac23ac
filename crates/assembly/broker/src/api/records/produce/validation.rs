//! Validation of a produced batch, on a thread that suits its cost.
//!
//! ```text
//! no compression, or small ─► the thread of the request
//!   └─ too much after decompression ─┐
//! all others ────────────────────────┴─► decompression budget
//! ```
//!
//! A check that parses schemas or payloads always uses the budget.

use std::time::Duration;

use bytes::BytesMut;
use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_features::registry::catch_up;
use chronik_features::registry::validation::{Doubt, RecordCheck, SchemaRules};
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::validate::{
    BatchRules, InvalidBatch, TopicCompression, ValidBatch, take_checked_batch, take_valid_batch,
};
use chronik_types::ErrorCode;

use super::response::RejectedAppend;
use crate::Broker;
use crate::request::context::RequestContext;

/// The size of a batch for which a change of the thread costs more than its compression or decompression.
const SMALL_BYTES: usize = 16 << 10;
/// The most that the thread of a request decompresses of one batch.
const SMALL_DECOMPRESSED_BYTES: usize = 1 << 20;
/// After a longer validation, the other connections of the thread continue first. A request can have thousands of
/// small batches.
const YIELD_AFTER: Duration = Duration::from_micros(200);

/// A batch that is not accepted.
struct Rejected {
    invalid: InvalidBatch,
    /// The batch, if a newer image of the schema registry can accept it.
    unknown: Option<BytesMut>,
}

type Validated = Result<ValidBatch, Rejected>;

pub(super) async fn validate(
    ctx: &RequestContext,
    partition: &Partition,
    batch: BytesMut,
) -> Result<ValidBatch, RejectedAppend> {
    let settings = partition.settings();
    let rules = settings.rules(ctx.broker.env.clock.wall(), ctx.version);
    let validated = match SchemaRules::of(&settings.config) {
        None => run(&ctx.broker, batch, &rules, None).await,
        Some(schemas) => {
            Box::pin(with_schemas(&ctx.broker, partition, batch, &rules, schemas)).await
        }
    };

    validated.map_err(|Rejected { invalid, .. }| {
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

/// INVALID_RECORD is final for producers, so only a current image rejects a schema ID.
async fn with_schemas(
    broker: &Broker,
    partition: &Partition,
    batch: BytesMut,
    rules: &BatchRules,
    schemas: SchemaRules,
) -> Validated {
    let registry = &broker.features.registry;
    let check =
        |image| Some(Box::new(RecordCheck::new(registry, schemas, &partition.topic, image)));

    let validated = match run(broker, batch, rules, check(registry.replayed())).await {
        Err(Rejected { invalid, unknown: Some(batch) }) => match catch_up(registry).await {
            Some(current) => run(broker, batch, rules, check(current)).await,
            None => {
                let message = "the broker cannot look up a schema ID, because it does not \
                               reach the leader of the topic _schemas or of the metadata quorum";
                let invalid = InvalidBatch { message: message.into(), ..invalid };
                Err(retriable(invalid, ErrorCode::NotEnoughReplicas))
            }
        },
        validated => validated,
    };

    if validated.as_ref().is_err_and(|rejected| rejected.invalid.error == ErrorCode::InvalidRecord)
    {
        registry.metrics.rejected_batches.inc();
    }
    validated
}

/// A rejection that producers retry. It has no errors of single records, which clients treat as final.
fn retriable(invalid: InvalidBatch, error: ErrorCode) -> Rejected {
    Rejected {
        invalid: InvalidBatch { error, record_errors: Vec::new(), ..invalid },
        unknown: None,
    }
}

fn attempt(batch: &mut BytesMut, rules: &BatchRules, check: Option<&mut RecordCheck>) -> Validated {
    let Some(check) = check else {
        return take_valid_batch(batch, rules)
            .map_err(|invalid| Rejected { invalid, unknown: None });
    };
    let checked = take_checked_batch(batch, rules, Some(&mut |record| check.check(record)));
    checked.map_err(|invalid| match check.doubt {
        Some(Doubt::TimedOut) => retriable(invalid, ErrorCode::RequestTimedOut),
        Some(Doubt::UnknownSchema) => Rejected { invalid, unknown: Some(std::mem::take(batch)) },
        None => Rejected { invalid, unknown: None },
    })
}

async fn run(
    broker: &Broker,
    mut batch: BytesMut,
    rules: &BatchRules,
    mut check: Option<Box<RecordCheck>>,
) -> Validated {
    let is_costly = check.as_ref().is_some_and(|check| check.is_costly());
    if !is_costly && !uses_codec(&batch, rules) {
        return attempt(&mut batch, rules, check.as_deref_mut());
    }

    let rules = *rules;
    let bytes = batch.len();
    let bytes_max = rules.decompression_limit();
    let mut attempt_within = move |limit| {
        let rules = BatchRules { max_decompressed_bytes: limit, ..rules };
        attempt(&mut batch, &rules, check.as_deref_mut())
    };
    let is_over_limit =
        |result: &Validated| result.as_ref().is_err_and(|rejected| rejected.invalid.is_over_limit);

    if bytes <= SMALL_BYTES && !is_costly {
        let started = broker.now();
        let result = attempt_within(SMALL_DECOMPRESSED_BYTES.min(bytes_max));
        match broker.now().since(started) > YIELD_AFTER {
            true => tokio::task::yield_now().await,
            false => tokio::task::coop::consume_budget().await,
        }
        if !is_over_limit(&result) {
            return result;
        }
    }
    Box::pin(broker.options.decompression.run(bytes, bytes_max, attempt_within, is_over_limit))
        .await
}

/// Whether the batch is compressed, or will be.
fn uses_codec(batch: &[u8], rules: &BatchRules) -> bool {
    matches!(rules.compression, TopicCompression::Fixed { codec, .. } if codec != CompressionType::None)
        || BatchHeader::parse(batch).is_ok_and(|header| header.is_compressed())
}
