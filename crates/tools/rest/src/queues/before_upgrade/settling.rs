//! Takes the receipts of sessions to the nodes that have these sessions.

use std::time::Duration;

use axum::http::Method;
use chronik_client::{Outcome, jobs::Settlement};
use futures_util::future::join_all;
use percent_encoding::utf8_percent_encode;

use super::SessionReceipt;
use crate::{
    PATH_SEGMENT, body, delivery,
    error::{ApiError, Result, code},
    forward::{self, Outgoing, Unanswered},
    queues::{
        settle::{Receipts, Worker},
        unconfirmed::Unconfirmed,
    },
};

/// The time for the answer of another node.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(30);

/// What Kafka's acknowledgements can express.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Accept,
    Release,
    Reject,
    Renew,
}

impl Action {
    fn of(settlement: &Settlement) -> Result<Self> {
        match settlement {
            Settlement::Accept => Ok(Self::Accept),
            Settlement::Release { delay: None, reason: None } | Settlement::Withdraw => {
                Ok(Self::Release)
            }
            Settlement::Reject { reason: None } => Ok(Self::Reject),
            Settlement::Renew => Ok(Self::Renew),
            Settlement::Release { .. } | Settlement::Reject { .. } => {
                let text = "`delay_ms` and `reason` need a job that was received after `chronik cluster finish-upgrade`; \
                            send the receipts without them.";
                Err(ApiError::new(code::UNPROCESSABLE, text))
            }
        }
    }

    fn name(self) -> &'static str {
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

/// The receipts must be sorted.
pub(in crate::queues) async fn settle(
    worker: &Worker,
    receipts: &[SessionReceipt],
    settlement: &Settlement,
) -> Result<Unconfirmed> {
    let Worker { proxy, session, is_forwarded, .. } = worker;
    let action = Action::of(settlement)?;
    let needs_others =
        !is_forwarded && receipts.iter().any(|receipt| receipt.node != proxy.node_id);
    let others =
        if needs_others { forward::other_nodes(proxy, session).await? } else { Vec::new() };

    let mut of_nodes = Vec::new();
    for of_node in receipts.chunk_by(|a, b| a.node == b.node) {
        of_nodes.push(at_node(worker, of_node, action, &others));
    }
    Ok(Unconfirmed::of_all(join_all(of_nodes).await))
}

/// The locks of a node that has left the cluster have ended with its connections.
async fn at_node(
    worker: &Worker,
    receipts: &[SessionReceipt],
    action: Action,
    others: &[i32],
) -> Unconfirmed {
    match receipts.first().map(|first| first.node) {
        Some(node) if node == worker.proxy.node_id => {
            let mut of_sessions = Vec::new();
            for of_session in receipts.chunk_by(|a, b| a.session == b.session) {
                of_sessions.push(in_session(worker, of_session.to_vec(), action));
            }
            Unconfirmed::of_all(join_all(of_sessions).await)
        }
        Some(node) if others.contains(&node) => {
            at_other_node(worker, receipts.to_vec(), action, node).await
        }
        _ => Unconfirmed::stale(receipts.to_vec()),
    }
}

async fn in_session(worker: &Worker, receipts: Vec<SessionReceipt>, action: Action) -> Unconfirmed {
    let sessions = &worker.proxy.queues.before_upgrade;
    let principal = &worker.session.caller.principal;
    let find =
        |first: &SessionReceipt| sessions.session_with_id(first.session, principal, &worker.group);
    match receipts.first().and_then(find) {
        Some(session) => session.settle(receipts, action).await,
        None => Unconfirmed::stale(receipts),
    }
}

async fn at_other_node(
    worker: &Worker,
    receipts: Vec<SessionReceipt>,
    action: Action,
    node: i32,
) -> Unconfirmed {
    let path =
        format!("/queues/{}/{}", utf8_percent_encode(&worker.group, PATH_SEGMENT), action.name());
    let body =
        body::to_json(&Receipts { receipts: receipts.iter().map(|one| (*one).into()).collect() });
    let request = Outgoing::new(&Method::POST, path, body.into(), FORWARD_TIMEOUT);
    let response = match request.send(&worker.proxy, &worker.session, node).await {
        Ok(response) if response.status().is_success() => return Unconfirmed::default(),
        Ok(response) => response,
        Err(Unanswered::NoProxy) => return Unconfirmed::stale(receipts),
        Err(Unanswered::Unreachable(error) | Unanswered::Interrupted(error)) => {
            return Unconfirmed::failed(receipts, error);
        }
    };

    // An error without receipts is about the whole request.
    let answer: Unconfirmed =
        serde_json::from_slice(&delivery::whole(response.into_body()).await).unwrap_or_default();
    if answer.stale.is_empty() && answer.failed.is_empty() {
        let unreadable = || {
            ApiError::new(code::UNAVAILABLE, format!("The answer of node {node} is not readable."))
        };
        return Unconfirmed::failed(receipts, answer.error.unwrap_or_else(unreadable));
    }
    answer
}
