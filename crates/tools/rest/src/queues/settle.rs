//! Accepts, releases, rejects or renews records by their receipts, at the leaders that have their locks.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{FromRequestParts, Path},
    http::request::Parts,
};
use chronik_client::{
    Error, Topics,
    jobs::{self, RECEIPTS_MAX, Settlement},
};
use chronik_security::acl::Operation;
use chronik_types::ErrorCode;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use utoipa::ToSchema;

use super::{
    receipt::Receipt,
    unconfirmed::{Unconfirmed, unknown_outcome},
};
use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    sessions::Session,
    text::Text,
};

/// As at SQS.
const DELAY_MAX: Duration = Duration::from_hours(12);

/// The receipts of jobs; at most 1,000.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Receipts {
    #[schema(value_type = Vec<String>)]
    pub receipts: BTreeSet<Receipt>,
}

/// Jobs whose attempt has failed; at most 1,000.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Release {
    #[schema(value_type = Vec<String>)]
    receipts: BTreeSet<Receipt>,
    /// The time before the next attempt, up to 12 hours. It replaces the retry delay of the group.
    delay_ms: Option<u64>,
    /// For a later dead letter, which gets its first 1,024 bytes.
    #[schema(value_type = Option<String>)]
    reason: Option<Text>,
}

/// Jobs that are given up; at most 1,000.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Rejection {
    #[schema(value_type = Vec<String>)]
    receipts: BTreeSet<Receipt>,
    /// For the dead letter, which gets its first 1,024 bytes.
    #[schema(value_type = Option<String>)]
    reason: Option<Text>,
}

/// A caller who may read a group.
#[derive(Clone)]
pub(super) struct Worker {
    pub proxy: Arc<Proxy>,
    pub session: Session,
    pub group: Arc<str>,
}

#[derive(Deserialize)]
struct GroupPath {
    group: String,
}

impl FromRequestParts<Arc<Proxy>> for Worker {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, proxy: &Arc<Proxy>) -> Result<Self> {
        let session = Session::from_request_parts(parts, proxy).await?;
        let path = Path::from_request_parts(parts, proxy).await;
        let Path(GroupPath { group }) =
            path.map_err(|error| ApiError::bad_request(error.body_text()))?;
        session.require_on_group(Operation::Read, &group).await?;

        Ok(Self { proxy: Arc::clone(proxy), session, group: group.into() })
    }
}

/// Marks records as done.
#[utoipa::path(
    post, path = "/queues/{group}/accept", operation_id = "accept",
    request_body = Receipts,
    responses((status = NO_CONTENT), (status = "default", body = Unconfirmed))
)]
pub(super) async fn accept(worker: Worker, body: Body) -> Result<Unconfirmed> {
    let Receipts { receipts } = worker.read(body).await?;
    worker.settle(receipts, &Settlement::Accept).await
}

/// Returns records for another attempt.
#[utoipa::path(
    post, path = "/queues/{group}/release", operation_id = "release",
    request_body = Release,
    responses((status = NO_CONTENT), (status = "default", body = Unconfirmed))
)]
pub(super) async fn release(worker: Worker, body: Body) -> Result<Unconfirmed> {
    let Release { receipts, delay_ms, reason } = worker.read(body).await?;
    let delay = delay_ms.map(Duration::from_millis);
    if delay > Some(DELAY_MAX) {
        let text = format!("`delay_ms` is at most {}, which is 12 hours.", DELAY_MAX.as_millis());
        return Err(ApiError::bad_request(text));
    }
    let reason = reason.map(|Text(text)| text);
    worker.settle(receipts, &Settlement::Release { delay, reason }).await
}

/// Gives up records, which become dead letters if the group has a topic for those.
#[utoipa::path(
    post, path = "/queues/{group}/reject", operation_id = "reject",
    request_body = Rejection,
    responses((status = NO_CONTENT), (status = "default", body = Unconfirmed))
)]
pub(super) async fn reject(worker: Worker, body: Body) -> Result<Unconfirmed> {
    let Rejection { receipts, reason } = worker.read(body).await?;
    let reason = reason.map(|Text(text)| text);
    worker.settle(receipts, &Settlement::Reject { reason }).await
}

/// Starts the locks of records again.
#[utoipa::path(
    post, path = "/queues/{group}/renew", operation_id = "renew",
    request_body = Receipts,
    responses((status = NO_CONTENT), (status = "default", body = Unconfirmed))
)]
pub(super) async fn renew(worker: Worker, body: Body) -> Result<Unconfirmed> {
    let Receipts { receipts } = worker.read(body).await?;
    worker.settle(receipts, &Settlement::Renew).await
}

impl Worker {
    async fn read<T: DeserializeOwned>(&self, body: Body) -> Result<T> {
        body::read_object(&self.proxy, body, body::LIST_BYTES_MAX).await
    }

    /// An error means that no receipt was used.
    pub async fn settle(
        &self,
        receipts: BTreeSet<Receipt>,
        settlement: &Settlement,
    ) -> Result<Unconfirmed> {
        if receipts.len() > RECEIPTS_MAX {
            let text = format!("A request has at most {RECEIPTS_MAX} receipts.");
            return Err(ApiError::new(code::TOO_LARGE, text));
        }

        // The set is sorted by leader.
        let of_leaders = Vec::from_iter(receipts.into_iter().map(|receipt| receipt.0));
        let mut requests = Vec::new();
        for of_leader in of_leaders.chunk_by(|a, b| a.leader == b.leader) {
            requests.push(self.at_leader(of_leader, settlement));
        }
        Ok(Unconfirmed::of_all(join_all(requests).await))
    }

    async fn at_leader(&self, receipts: &[jobs::Receipt], settlement: &Settlement) -> Unconfirmed {
        let mut unconfirmed = Unconfirmed::default();
        let Some(leader) = receipts.first().map(|first| first.leader) else { return unconfirmed };
        let connections = self.session.queues.of_group(&self.session.client, &self.group);
        let settled = connections.settling.settle_jobs(&self.group, leader, receipts, settlement);
        let results = match settled.await {
            Ok(results) => results,
            Err(error) => return self.unanswered(leader, receipts, error).await,
        };

        for (receipt, result) in receipts.iter().zip(results) {
            let Err(rejection) = result else { continue };
            unconfirmed.add(match rejection.code {
                ErrorCode::InvalidRecordState => {
                    Unconfirmed::stale(vec![*receipt]).because(rejection)
                }
                ErrorCode::TopicAuthorizationFailed => Unconfirmed::failed(
                    vec![*receipt],
                    rejection.about("the topic of a receipt").into(),
                ),
                _ => Unconfirmed::failed(vec![*receipt], unknown_outcome(rejection)),
            });
        }
        unconfirmed
    }

    /// The locks of a broker that has left the cluster have ended with its leadership.
    async fn unanswered(
        &self,
        leader: i32,
        receipts: &[jobs::Receipt],
        error: Error,
    ) -> Unconfirmed {
        if error.code().is_some() {
            return Unconfirmed::failed(receipts.to_vec(), error.into());
        }

        let metadata = self.session.client.metadata(Topics::None).await;
        let has_left = metadata.is_ok_and(|known| known.brokers.iter().all(|one| one.id != leader));
        let is_unsent = matches!(error, Error::Advertised { .. });
        if has_left && is_unsent {
            let cause = format!("Broker {leader} has left the cluster.");
            return Unconfirmed::stale(receipts.to_vec()).because(cause);
        }
        Unconfirmed::failed(receipts.to_vec(), unknown_outcome(error))
    }
}
