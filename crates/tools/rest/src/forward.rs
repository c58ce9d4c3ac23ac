//! Requests to the proxy of the node that has a consumer instance.
//!
//! ```text
//!  client ─► this node ─► stream with the caller ─► other node ─► its routes
//!                      ◄─ response ◄───────────────
//!                      ─► one byte, when the client has the whole response (`delivery`)
//! ```
//!
//! A stream carries one request at a time, and is kept for the next one of its caller. Its end cancels the request.
//! `docs/formats/internal.md` describes the messages.
//!
//! **Invariant:** a forwarded request is never forwarded again.

mod message;
pub(crate) mod serve;

use std::{collections::HashMap, io, sync::Arc, time::Duration};

use axum::{
    http::{
        HeaderMap, HeaderName, Method, StatusCode,
        header::{ACCEPT, CONTENT_TYPE, RETRY_AFTER},
    },
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use chronik_client::Topics;
use chronik_types::Monotonic;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream},
    time::timeout,
};

use self::message::{DELIVERED, RequestHead, ResponseHead};
use crate::{
    Proxy, delivery,
    error::{ApiError, Result, code},
    sessions::Session,
};

/// The time for which a stream is used again. The other node keeps it for longer.
const REUSE_TIMEOUT: Duration = Duration::from_secs(30);
const IDLE_STREAMS_MAX: usize = 64;
const KNOWN_INSTANCES_MAX: usize = 1_000;

/// Marks a request that another node has forwarded.
#[derive(Clone, Copy)]
pub(crate) struct Forwarded;

/// What the requests of one caller remember about other nodes. It only saves time.
#[derive(Default)]
pub(crate) struct OtherNodes {
    idle: Mutex<Vec<IdleStream>>,
    /// The node of each consumer instance, by its path.
    instances: Mutex<HashMap<String, i32>>,
}

struct IdleStream {
    node: i32,
    io: DuplexStream,
    since: Monotonic,
}

/// A request for another node.
pub(crate) struct Outgoing {
    head: RequestHead,
    body: Bytes,
    /// Limit of the time until the whole response.
    time_limit: Duration,
}

/// The reason why a request has no response of the other node.
pub(crate) enum Unanswered {
    /// The node has no proxy that runs, and so no instance or receipt.
    NoProxy,
    /// The node has not received the request.
    Unreachable(ApiError),
    /// The request can have had its effect.
    Interrupted(ApiError),
}

impl OtherNodes {
    pub fn node_of(&self, instance: &str) -> Option<i32> {
        self.instances.lock().get(instance).copied()
    }

    pub fn remember(&self, instance: &str, node: i32) {
        let mut instances = self.instances.lock();
        if instances.len() >= KNOWN_INSTANCES_MAX {
            instances.clear();
        }
        instances.insert(instance.to_owned(), node);
    }

    pub fn forget(&self, instance: &str) {
        self.instances.lock().remove(instance);
    }

    fn take_stream(&self, node: i32, now: Monotonic) -> Option<DuplexStream> {
        let mut idle = self.idle.lock();
        // An idle stream has nothing to read, unless it has ended.
        idle.retain_mut(|stream| {
            now.since(stream.since) < REUSE_TIMEOUT && stream.io.read_u8().now_or_never().is_none()
        });
        let index = idle.iter().rposition(|stream| stream.node == node)?;
        Some(idle.remove(index).io)
    }

    fn keep_stream(&self, stream: IdleStream) {
        let mut idle = self.idle.lock();
        if idle.len() < IDLE_STREAMS_MAX {
            idle.push(stream);
        }
    }
}

/// The other brokers that the cluster lists.
pub(crate) async fn other_nodes(proxy: &Proxy, session: &Session) -> Result<Vec<i32>> {
    let brokers = session.client.metadata(Topics::None).await?.brokers;
    Ok(brokers.iter().map(|broker| broker.id).filter(|id| *id != proxy.node_id).collect())
}

impl Outgoing {
    /// `target` is the path with its query.
    pub fn new(method: &Method, target: String, body: Bytes, time_limit: Duration) -> Self {
        Self {
            head: RequestHead { method: method.to_string(), target, accept: None },
            body,
            time_limit,
        }
    }

    /// Passes on the formats that a client accepts.
    pub fn accepting(mut self, headers: &HeaderMap) -> Self {
        self.head.accept = header_text(headers, &ACCEPT);
        self
    }

    pub async fn send(
        &self,
        proxy: &Arc<Proxy>,
        session: &Session,
        node: i32,
    ) -> Result<Response, Unanswered> {
        let silent = || {
            ApiError::new(code::UNAVAILABLE, format!("Node {node} does not respond; try again."))
        };
        let deadline = proxy.now().after(self.time_limit);
        let io = match session.other_nodes.take_stream(node, proxy.now()) {
            Some(io) => io,
            None => {
                let connected =
                    timeout(self.time_limit, proxy.cluster.connect_proxy(&session.caller, node))
                        .await;
                let connected = connected.unwrap_or_else(|_| Err(silent()));
                connected.map_err(Unanswered::Unreachable)?.ok_or(Unanswered::NoProxy)?
            }
        };

        proxy.metrics.forwarded.inc();
        let exchanged =
            timeout(deadline.since(proxy.now()), self.exchange(proxy, session, node, io)).await;
        match exchanged {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => {
                Err(Unanswered::Interrupted(error.downcast().unwrap_or_else(|_| silent())))
            }
            Err(_) => Err(Unanswered::Interrupted(silent())),
        }
    }

    async fn exchange(
        &self,
        proxy: &Arc<Proxy>,
        session: &Session,
        node: i32,
        mut io: DuplexStream,
    ) -> io::Result<Response> {
        message::write(&mut io, &self.head, &self.body).await?;
        let (head, body): (ResponseHead, _) =
            message::read(&mut io, proxy.memory.reservation()).await?;

        let status = StatusCode::from_u16(head.status).map_err(io::Error::other)?;
        let retry = head.retry_after.map(|seconds| [(RETRY_AFTER, seconds)]);
        let response = match head.content_type {
            Some(content_type) => {
                (status, retry, [(CONTENT_TYPE, content_type)], body).into_response()
            }
            None => status.into_response(),
        };

        let other_nodes = Arc::clone(&session.other_nodes);
        let since = proxy.now();
        if !head.awaits_delivery {
            other_nodes.keep_stream(IdleStream { node, io, since });
            return Ok(response);
        }
        Ok(delivery::then(response, async move {
            if io.write_u8(DELIVERED).await.is_ok() {
                other_nodes.keep_stream(IdleStream { node, io, since });
            }
        }))
    }
}

fn header_text(headers: &HeaderMap, name: &HeaderName) -> Option<String> {
    headers.get(name)?.to_str().ok().map(str::to_owned)
}
