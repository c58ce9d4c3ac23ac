//! Producer for the topic whose records the brokers validate.

use chronik_protocol::batch::BatchBuilder;
use chronik_types::{ErrorCode, Timestamp};

use super::client::Client;
use super::produce::produce;
use crate::checkers::schemas::Version;
use crate::simulation::samples::VALIDATED_TOPIC;
use crate::simulation::trace;

/// Produces a record with a version that is acknowledged, and sometimes an invalid one.
pub async fn run(client: &mut Client, version: Version) {
    let subject = client.plan().validated;
    let id = version.id;
    match send(client, &subject.value(id, true)).await {
        Some(ErrorCode::None) => trace::count("validated"),
        Some(code) if !code.is_retriable() => {
            trace::violation(format_args!("a valid record with {version:?} got {code}"));
        }
        _ => {}
    }
    let invalid = match client.rng.below(4) {
        0 => subject.value(id, false),
        1 => subject.value(i32::MAX, true),
        _ => return,
    };
    match send(client, &invalid).await {
        Some(ErrorCode::None) => {
            trace::violation(format_args!("the invalid record {invalid:?} was accepted"));
        }
        Some(ErrorCode::InvalidRecord) => trace::count("invalid_records"),
        _ => {}
    }
}

async fn send(client: &mut Client, value: &[u8]) -> Option<ErrorCode> {
    let mut batch = BatchBuilder::new();
    batch.append(Timestamp(trace::wall()), None, Some(value), &[]).expect("is small");
    produce(client, VALIDATED_TOPIC, None, batch).await
}
