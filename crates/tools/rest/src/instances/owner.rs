//! Finds the node of an instance, and passes its requests there.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{Path, Request, State},
    http::{Method, StatusCode},
    middleware::Next,
    response::Response,
};
use bytes::Bytes;
use chronik_security::acl::Operation;
use futures_util::stream::{FuturesUnordered, StreamExt as _};

use super::{InstanceName, unknown_instance};
use crate::{
    Proxy, body,
    error::{ApiError, Result},
    forward::{self, Forwarded, Outgoing, Unanswered},
    sessions::Session,
};

/// The time in which a node must say whether it has an instance.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
/// It is above the longest poll with its wait for the assignment, and below the minute of balancers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(55);

/// The answer of the other nodes.
pub(super) enum Search {
    At(i32),
    Nowhere,
    /// No node that answers has it, but one does not answer.
    Unknown(ApiError),
}

pub(super) async fn route(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((group, name)): Path<(String, String)>,
    request: Request,
    next: Next,
) -> Result<Response> {
    if request.method() == Method::POST {
        session.require_on_group(Operation::Read, &group).await?;
    }
    let name = InstanceName::new(&session, group, name);
    if proxy.instances.get(&name).is_some() || request.extensions().get::<Forwarded>().is_some() {
        return Ok(next.run(request).await);
    }

    let (head, body) = request.into_parts();
    let mut reservation = proxy.memory.reservation();
    let bytes_max =
        if head.method == Method::POST { body::BYTES_MAX } else { body::LIST_BYTES_MAX };
    let bytes = body::read(body, bytes_max, &mut reservation).await?;
    let target = head.uri.path_and_query().map(ToString::to_string).unwrap_or_default();
    let outgoing = Outgoing::new(&head.method, target, reservation.attach(bytes), REQUEST_TIMEOUT)
        .accepting(&head.headers);

    // The instance can have been created again on another node. A request with the status 404 has had no effect.
    let path = name.path();
    if let Some(node) = session.other_nodes.node_of(&path)
        && forward::other_nodes(&proxy, &session).await?.contains(&node)
    {
        match outgoing.send(&proxy, &session, node).await {
            Ok(response) if response.status() != StatusCode::NOT_FOUND => return Ok(response),
            Err(Unanswered::Interrupted(error)) => {
                session.other_nodes.forget(&path);
                return Err(error);
            }
            Ok(_) | Err(Unanswered::NoProxy | Unanswered::Unreachable(_)) => {
                session.other_nodes.forget(&path)
            }
        }
    }

    let node = match search(&proxy, &session, &name).await? {
        Search::At(node) => node,
        Search::Nowhere => return Err(unknown_instance()),
        Search::Unknown(error) => return Err(error),
    };
    session.other_nodes.remember(&path, node);
    outgoing.send(&proxy, &session, node).await.map_err(|unanswered| match unanswered {
        Unanswered::NoProxy => unknown_instance(),
        Unanswered::Unreachable(error) | Unanswered::Interrupted(error) => error,
    })
}

/// Asks all other nodes at once.
pub(super) async fn search(
    proxy: &Arc<Proxy>,
    session: &Session,
    name: &InstanceName,
) -> Result<Search> {
    let question = &Outgoing::new(&Method::GET, name.path(), Bytes::new(), SEARCH_TIMEOUT);
    let nodes = forward::other_nodes(proxy, session).await?;
    let ask = async |node: i32| (node, question.send(proxy, session, node).await);
    let mut answers = FuturesUnordered::new();
    for node in nodes {
        answers.push(ask(node));
    }

    let mut result = Search::Nowhere;
    while let Some((node, answer)) = answers.next().await {
        match answer {
            Ok(response) if response.status().is_success() => return Ok(Search::At(node)),
            Ok(_) | Err(Unanswered::NoProxy) => {}
            Err(Unanswered::Unreachable(error) | Unanswered::Interrupted(error)) => {
                result = Search::Unknown(error)
            }
        }
    }
    Ok(result)
}
