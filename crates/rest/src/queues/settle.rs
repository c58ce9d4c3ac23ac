//! Accepts, releases, rejects or renews records by their receipts, at the nodes that hold their locks.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Path, Request, State},
    http::{Method, StatusCode, header::RETRY_AFTER},
    response::{IntoResponse, Response},
};
use chronik_client::Outcome;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::receipt::Receipt;
use crate::{
    Proxy, body, delivery,
    error::{ApiError, Result, code},
    forward::{self, Forwarded, Outgoing, Unanswered},
    sessions::Session,
};

const RECEIPTS_MAX: usize = 1_000;
/// The time for the answer of another node.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(30);
const STALE: &str = "A receipt in `stale` is no longer valid: it was used already, or its lock has ended and the record can be \
                     delivered again.";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Accept,
    Release,
    Reject,
    Renew,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Receipts {
    receipts: BTreeSet<Receipt>,
}

/// The receipts without a confirmed effect. All others of the request have had theirs.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Unconfirmed {
    /// The cause of a failed receipt, or else that of a stale one.
    #[serde(flatten)]
    error: Option<ApiError>,
    #[serde(default)]
    stale: Vec<Receipt>,
    /// The client can send these again.
    #[serde(default)]
    failed: Vec<Receipt>,
}

/// One request.
struct Settlement {
    proxy: Arc<Proxy>,
    session: Session,
    group: String,
    action: Action,
    /// Its path, which another node gets too.
    path: String,
}

impl Action {
    pub const ALL: [Self; 4] = [Self::Accept, Self::Release, Self::Reject, Self::Renew];

    pub fn name(self) -> &'static str {
        match self {
            Self::Accept => "accept",
            Self::Release => "release",
            Self::Reject => "reject",
            Self::Renew => "renew",
        }
    }

    pub fn outcome(self) -> Option<Outcome> {
        match self {
            Self::Accept => Some(Outcome::Accept),
            Self::Release => Some(Outcome::Release),
            Self::Reject => Some(Outcome::Reject),
            Self::Renew => None,
        }
    }
}

pub(super) async fn receipts(
    action: Action,
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path(group): Path<String>,
    request: Request,
) -> Result<Unconfirmed> {
    let (head, body) = request.into_parts();
    let Receipts { receipts } = body::read_object(&proxy, body).await?;
    if receipts.len() > RECEIPTS_MAX {
        return Err(ApiError::new(
            code::TOO_LARGE,
            format!("A request has at most {RECEIPTS_MAX} receipts."),
        ));
    }

    let is_forwarded = head.extensions.get::<Forwarded>().is_some();
    let needs_others =
        !is_forwarded && receipts.iter().any(|receipt| receipt.node != proxy.node_id);
    let others =
        if needs_others { forward::other_nodes(&proxy, &session).await? } else { Vec::new() };

    // Their order is by node, and then by session.
    let receipts = Vec::from_iter(receipts);
    let settlement = Settlement { proxy, session, group, action, path: head.uri.path().to_owned() };
    let mut of_nodes = Vec::new();
    for of_node in receipts.chunk_by(|a, b| a.node == b.node) {
        of_nodes.push(settlement.at_node(of_node, &others));
    }
    Ok(Unconfirmed::of_all(join_all(of_nodes).await))
}

impl Settlement {
    /// The locks of a node that has left the cluster have ended with its connections.
    async fn at_node(&self, receipts: &[Receipt], others: &[i32]) -> Unconfirmed {
        match receipts.first().map(|first| first.node) {
            Some(node) if node == self.proxy.node_id => {
                let mut of_sessions = Vec::new();
                for of_session in receipts.chunk_by(|a, b| a.session == b.session) {
                    of_sessions.push(self.in_session(of_session.to_vec()));
                }
                Unconfirmed::of_all(join_all(of_sessions).await)
            }
            Some(node) if others.contains(&node) => {
                self.at_other_node(receipts.to_vec(), node).await
            }
            _ => Unconfirmed::stale(receipts.to_vec()),
        }
    }

    async fn in_session(&self, receipts: Vec<Receipt>) -> Unconfirmed {
        let principal = &self.session.caller.principal;
        let find = |first: &Receipt| {
            self.proxy.queues.session_with_id(first.session, principal, &self.group)
        };
        match receipts.first().and_then(find) {
            Some(session) => session.settle(receipts, self.action).await,
            None => Unconfirmed::stale(receipts),
        }
    }

    async fn at_other_node(&self, receipts: Vec<Receipt>, node: i32) -> Unconfirmed {
        let body = body::to_json(&Receipts { receipts: receipts.iter().copied().collect() });
        let request = Outgoing::new(&Method::POST, self.path.clone(), body.into(), FORWARD_TIMEOUT);
        let response = match request.send(&self.proxy, &self.session, node).await {
            Ok(response) if response.status().is_success() => return Unconfirmed::default(),
            Ok(response) => response,
            Err(Unanswered::NoProxy) => return Unconfirmed::stale(receipts),
            Err(Unanswered::Unreachable(error) | Unanswered::Interrupted(error)) => {
                return Unconfirmed::failed(receipts, error);
            }
        };

        // An error without receipts is about the whole request.
        let answer: Unconfirmed =
            serde_json::from_slice(&delivery::whole(response.into_body()).await)
                .unwrap_or_default();
        if answer.stale.is_empty() && answer.failed.is_empty() {
            let unreadable = || {
                ApiError::new(
                    code::UNAVAILABLE,
                    format!("The answer of node {node} is not readable."),
                )
            };
            return Unconfirmed::failed(receipts, answer.error.unwrap_or_else(unreadable));
        }
        answer
    }
}

impl Unconfirmed {
    pub fn stale(receipts: Vec<Receipt>) -> Self {
        let error = (!receipts.is_empty()).then(|| ApiError::new(code::STALE_RECEIPT, STALE));
        Self { error, stale: receipts, failed: Vec::new() }
    }

    /// Adds what the broker has said about stale receipts.
    pub fn because(self, cause: chronik_client::Error) -> Self {
        Self {
            error: Some(ApiError::new(code::STALE_RECEIPT, format!("{STALE} The cause: {cause}"))),
            ..self
        }
    }

    pub fn failed(receipts: Vec<Receipt>, error: ApiError) -> Self {
        Self { error: Some(error), stale: Vec::new(), failed: receipts }
    }

    pub fn add(&mut self, other: Self) {
        if self.failed.is_empty() && other.error.is_some() {
            self.error = other.error;
        }
        self.stale.extend(other.stale);
        self.failed.extend(other.failed);
    }

    fn of_all(parts: Vec<Self>) -> Self {
        let mut all = Self::default();
        parts.into_iter().for_each(|part| all.add(part));
        all
    }
}

impl IntoResponse for Unconfirmed {
    fn into_response(self) -> Response {
        let Some(error) = &self.error else { return StatusCode::NO_CONTENT.into_response() };
        let retry = error.is_temporary().then_some([(RETRY_AFTER, "1")]);
        (error.status(), retry, Json(&self)).into_response()
    }
}
