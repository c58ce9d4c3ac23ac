//! Tool that copies the records of another registry into `_schemas`, in transactions, and lets the
//! cluster adopt the topic. Aborted transactions give the IDs and versions other texts.

use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{EndTxnRequest, InitProducerIdRequest};
use chronik_registry::api::SchemaBody;
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, Timestamp};

use super::client::{Client, Reply};
use super::produce::produce;
use super::{BACKOFF, REQUEST_TIMEOUT};
use crate::checkers::schemas::Version;
use crate::simulation::cluster::CoordinatorType;
use crate::simulation::samples::{CHANGING, Subject};
use crate::simulation::trace;
use crate::simulation::workload::note;

const TRANSACTIONAL_ID: &str = "copy";

/// Copies and adopts the topic, if the plan has a copy.
pub async fn run(client: &mut Client) {
    let rng = client.rng.clone();
    let mut copied = Vec::new();
    for index in 0..client.plan().copies as i32 {
        let subject = CHANGING[index as usize % CHANGING.len()];
        let token = client.history().next_token();
        let version =
            Version { subject: subject.name, number: 1 + index / 3, id: 10 + 2 * index, token };
        client.history().registry.begin_registration(subject.name, token, trace::now());
        write(client, subject, version, true).await;
        client.history().registry.end_registration(subject.name, token, trace::now());
        copied.push(version);
        if rng.chance(0.6) {
            let token = client.history().next_token();
            let next = Version { number: version.number + 1, id: version.id + 2, token, ..version };
            write(client, subject, next, false).await;
        }
    }
    while !client.history().is_managed {
        let is_adopted = adopt(client).await;
        client.history().is_managed = is_adopted;
        tokio::time::sleep(BACKOFF).await;
    }
    for version in copied {
        trace::check(client.history().registry.see(version, trace::now()));
    }
}

/// Requests the adoption at a random node. Returns whether it is acknowledged.
pub async fn adopt(client: &Client) -> bool {
    let reply = client.call(client.cluster.any_node(), "POST", "/v1/adopt", &[]).await;
    matches!(reply, Reply::Success(_))
}

/// Repeats a transaction until its end is acknowledged.
async fn write(client: &mut Client, subject: Subject, version: Version, commits: bool) {
    while !transact(client, subject, version, commits).await {
        tokio::time::sleep(BACKOFF).await;
    }
}

/// Writes a version in a transaction. Returns whether its end is acknowledged.
async fn transact(client: &mut Client, subject: Subject, version: Version, commits: bool) -> bool {
    const VERSION: i16 = 5;
    let coordinator =
        client.cluster.find_coordinator(CoordinatorType::Transaction, TRANSACTIONAL_ID);
    let Some(node) = coordinator.await else { return false };
    // The new epoch ends the transaction of an earlier attempt.
    let request = InitProducerIdRequest {
        transactional_id: Some(TRANSACTIONAL_ID.into()),
        transaction_timeout_ms: 3_000,
        producer_id: -1,
        producer_epoch: -1,
    };
    let Ok(frame) = client.cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
        return false;
    };
    let (_, session) = decode_response::<InitProducerIdRequest<'_>>(&frame, VERSION)
        .expect("the response to InitProducerId is valid");
    if session.error_code != ErrorCode::None.code() {
        return false;
    }
    let producer_id = session.producer_id;
    let producer_epoch = session.producer_epoch;
    let batch = BatchBuilder::new().transactional();
    let batch = batch.producer(ProducerId(producer_id), ProducerEpoch(producer_epoch), 0);
    let batch = with_records(batch, subject, version, client.rng.below(3));
    if produce(client, SCHEMAS, Some(TRANSACTIONAL_ID), batch).await != Some(ErrorCode::None) {
        return false;
    }
    let transactional_id = TRANSACTIONAL_ID.into();
    let request =
        EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: commits };
    let Ok(frame) = client.cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await else {
        return false;
    };
    let (_, ended) = decode_response::<EndTxnRequest<'_>>(&frame, VERSION)
        .expect("the response to EndTxn is valid");
    note(&client.name, format_args!("{version:?}, commit {commits}: {}", ended.error_code));
    ended.error_code == ErrorCode::None.code()
}

/// Adds the record of a version with the current key (0), an older spelling (1), or both (2).
fn with_records(
    mut batch: BatchBuilder,
    subject: Subject,
    version: Version,
    keys: u64,
) -> BatchBuilder {
    let Version { subject: name, number, id, token } = version;
    let body = SchemaBody {
        subject: Some(name.to_owned()),
        version: Some(number),
        id: Some(id),
        deleted: Some(false),
        ..subject.schema(token)
    };
    let value = serde_json::to_vec(&body).expect("is valid JSON");
    let old = format!(r#"{{"subject":"{name}","version":{number},"magic":0,"keytype":"SCHEMA"}}"#);
    let new = format!(r#"{{"keytype":"SCHEMA","subject":"{name}","version":{number},"magic":1}}"#);
    for key in [(keys != 0).then_some(old), (keys != 1).then_some(new)].into_iter().flatten() {
        let now = Timestamp(trace::wall());
        batch.append(now, Some(key.as_bytes()), Some(&value), &[]).expect("is small");
    }
    batch
}
