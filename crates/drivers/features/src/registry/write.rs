//! Writes: decides with the image of this node, appends on the condition that the log has not changed since, and
//! decides again after a conflict.
//!
//! An append proves that its image was current. Only a decision without records needs to catch up.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use chronik_controller::{CreateTopics, Request as ControllerRequest, Response};
use chronik_core::audit::Outcome;
use chronik_core::controller::{RETRY_BACKOFF, auto_create};
use chronik_protocol::batch::{self, BatchBuilder, BatchHeader};
use chronik_registry::{Decision, Error, Record, Request, code};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, Monotonic};
use tokio::sync::OwnedMutexGuard;

use super::catch_up;
use super::leader::APPEND;
use super::messages::{LogPrefix, OTHER_RECORDS, Source};
use super::reader::Replayed;
use super::requests::{Client, describe};
use crate::registry::{Registry, STATUS_OK};

/// The time limit of a write.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The leader waits this long for a node whose batch it has refused. Otherwise its own writes, which need no network,
/// could always come first.
const YIELD_TIME: Duration = Duration::from_millis(20);

/// The known outcome of a conditional append.
enum AppendOutcome {
    /// The records are committed directly after the prefix.
    Committed,
    /// The log or its topic has changed since the decision, which must be made again.
    Conflict,
}

pub(super) async fn run(client: &Client, request: &Arc<Request>) -> Result<Decision, Error> {
    let deadline = client.registry.core.after(TIMEOUT);
    let written = tokio::time::timeout(TIMEOUT, decide_and_append(client, request, deadline));
    written.await.unwrap_or_else(|_| Err(timed_out()))
}

async fn decide_and_append(
    client: &Client,
    request: &Arc<Request>,
    deadline: Monotonic,
) -> Result<Decision, Error> {
    let registry = &client.registry;
    let mut replayed = registry.replayed();
    let mut is_current = false;
    let mut turn: Option<OwnedMutexGuard<()>> = None;
    loop {
        let decision = client.decide(request, Arc::clone(&replayed), true).await;
        let after = replayed.prefix;

        // Without an append, only a current image proves that the decision is right.
        if decision.records.is_empty() {
            turn = None;
            if is_current {
                return Ok(decision);
            }
            let Some(current) = catch_up(registry).await else {
                return client.decide_outdated(request).await;
            };
            // An error can also depend on the metadata, which is now current too.
            if current.prefix == after && decision.response.status == STATUS_OK {
                return Ok(decision);
            }
            replayed = current;
            is_current = true;
            continue;
        }

        is_current = false;
        let held = match turn.take() {
            Some(held) => held,
            None => Arc::clone(&registry.write_turn).lock_owned().await,
        };
        if registry.is_contended.swap(false, Ordering::Relaxed) {
            next_image(registry, after, YIELD_TIME).await;
        }

        // The turn is kept for the next decision, so that no other write of this node overtakes this one.
        if registry.replayed().prefix != after {
            turn = Some(held);
        } else if after.topic_id.is_zero() {
            create_topic(registry, deadline).await?;
            turn = Some(held);
        } else {
            // In a task, so that the change is audited also if the client has left.
            let task = tokio::spawn(commit(client.clone(), decision, after, deadline, held));
            let (committed, held) = task.await.map_err(|_| timed_out())?;
            if let Some(decision) = committed? {
                return Ok(decision);
            }
            registry.metrics.conflicts.inc();
            turn = Some(held);
        }
        replayed = next_image(registry, after, RETRY_BACKOFF).await;
    }
}

/// The image after the one with this prefix, or the newest one after `timeout`.
async fn next_image(registry: &Registry, after: LogPrefix, timeout: Duration) -> Arc<Replayed> {
    let next = tokio::time::timeout(timeout, registry.wait_for(|now| now.prefix != after));
    next.await.unwrap_or_else(|_| registry.replayed())
}

/// Returns the decision when the image of this node has its records; `None` after a conflict.
async fn commit(
    client: Client,
    decision: Decision,
    after: LogPrefix,
    deadline: Monotonic,
    turn: OwnedMutexGuard<()>,
) -> (Result<Option<Decision>, Error>, OwnedMutexGuard<()>) {
    let registry = &client.registry;
    let timeout = deadline.since(registry.core.now());
    let appended = tokio::time::timeout(timeout, append(registry, after, &decision.records)).await;

    let result = match appended {
        Ok(Ok(AppendOutcome::Committed)) => {
            if let Some(change) = &decision.change {
                client.report(change);
            }

            let has_batch = |now: &Replayed| {
                now.prefix.topic_id != after.topic_id || now.prefix.end > after.end
            };
            let timeout = deadline.since(registry.core.now());
            let replayed = tokio::time::timeout(timeout, registry.wait_for(has_batch)).await;
            replayed.map(|_| Some(decision)).map_err(|_| timed_out())
        }
        Ok(Ok(AppendOutcome::Conflict)) => Ok(None),
        Ok(Err(error)) => Err(error),
        Err(_) => {
            if let Some(change) = &decision.change {
                client.audit_change(&format!("timed out: {}", describe(change)), Outcome::Unknown);
            }
            Err(timed_out())
        }
    };
    (result, turn)
}

/// Appends the records directly after the prefix.
///
/// After an unknown outcome, the same batch is sent again instead of a new decision, which would delete a second
/// version for `latest`, or report that its own deletion has already happened.
async fn append(
    registry: &Registry,
    after: LogPrefix,
    records: &[Record],
) -> Result<AppendOutcome, Error> {
    debug_assert!(!records.is_empty(), "a decision without records is not appended");
    let batch = build(registry, records).ok_or_else(too_large)?;

    let mut is_unknown = false;
    loop {
        let source = Source::current(registry).filter(|source| source.topic_id == after.topic_id);
        let Some(source) = source else { return Ok(AppendOutcome::Conflict) };
        match APPEND.send(&registry.core, source.leader, &after, batch.clone()).await {
            Ok(()) => return Ok(AppendOutcome::Committed),
            // The batch that follows the prefix can be that of an earlier attempt.
            Err(OTHER_RECORDS) if is_unknown => match source.read(registry, after, 1, true).await {
                Ok((state, stored)) if state.read.end > after.end => {
                    let is_own = is_same_batch(&stored, &batch);
                    return Ok(if is_own {
                        AppendOutcome::Committed
                    } else {
                        AppendOutcome::Conflict
                    });
                }
                Err(OTHER_RECORDS) => return Ok(AppendOutcome::Conflict),
                _ => {}
            },
            // With POLICY_VIOLATION, the leader has not yet learned of the adoption, or this node not of its end.
            Err(OTHER_RECORDS | ErrorCode::PolicyViolation) if !is_unknown => {
                return Ok(AppendOutcome::Conflict);
            }
            Err(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) if !is_unknown => {
                return Err(too_large());
            }
            Err(ErrorCode::NotEnoughReplicas) if !is_unknown => {
                return Err(not_stored("it has fewer in-sync replicas than min.insync.replicas"));
            }
            Err(ErrorCode::KafkaStorageError) if !is_unknown => {
                return Err(not_stored("the disk of its leader is full or damaged"));
            }
            Err(_) => is_unknown = true,
        }
        tokio::time::sleep(RETRY_BACKOFF).await;
    }
}

fn build(registry: &Registry, records: &[Record]) -> Option<Bytes> {
    let mut builder = BatchBuilder::new();
    let now = registry.core.env.clock.wall();
    for Record { key, value } in records {
        builder.append(now, Some(key), value.as_deref(), &[]).ok()?;
    }
    Some(builder.build().ok()?.freeze())
}

/// Whether the first batch in `stored` has the time and the records of `sent`. The leader can have compressed it.
fn is_same_batch(stored: &[u8], sent: &[u8]) -> bool {
    let Some(Ok((header, stored))) = batch::batches(stored).next() else { return false };
    let records = |bytes| batch::records(bytes, sent.len()).ok();
    BatchHeader::of(sent).is_ok_and(|sent| sent.base_timestamp == header.base_timestamp)
        && records(stored).zip(records(sent)).is_some_and(|(a, b)| a.bytes() == b.bytes())
}

async fn create_topic(registry: &Registry, deadline: Monotonic) -> Result<(), Error> {
    let topic = auto_create::internal_topic(&registry.core, SCHEMAS);
    let topic = topic.ok_or_else(|| not_stored("its creation waits for the other brokers"))?;
    let request = CreateTopics { topics: vec![topic], validate_only: false, client: None };
    let response =
        registry.core.controller.send(ControllerRequest::CreateTopics(request), deadline).await;
    let Ok(Response::CreateTopics(results)) = response else { return Err(timed_out()) };

    let created = results
        .and_then(|results| results.into_iter().try_for_each(|topic| topic.result.map(drop)));
    match created {
        Err(error) if error.code != ErrorCode::TopicAlreadyExists => {
            Err(not_stored(&format!("it cannot be created ({error})")))
        }
        _ => Ok(()),
    }
}

fn not_stored(reason: &str) -> Error {
    let message = format!(
        "The change was not written to the topic {SCHEMAS}, because {reason}. \
         See `chronik cluster health`."
    );
    Error::new(code::STORE_FAILED, message)
}

fn too_large() -> Error {
    let message =
        format!("The change exceeds max.message.bytes of the topic {SCHEMAS}; increase it.");
    Error::new(code::TOO_LARGE, message)
}

fn timed_out() -> Error {
    let message = format!(
        "The change was not committed to the topic {SCHEMAS} within {} seconds, and can still take effect. Try \
         again; `chronik cluster health` shows lasting causes.",
        TIMEOUT.as_secs()
    );
    Error::new(code::TIMEOUT, message)
}
