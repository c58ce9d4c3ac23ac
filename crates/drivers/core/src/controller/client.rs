//! Controller client: routing and retries.
//!
//! **Invariants**
//! - A request is retried only if it was certainly not carried out, or if it is idempotent.
//! - An unknown outcome of any other request is a timeout, never "not the controller": clients would
//!   assume that the request was not carried out.
//! - The response to a change is returned when the metadata image of this node includes the change.
//! - A request is forwarded once; the receiver never forwards it again.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AllocateProducerIds, CreateAcls, Request, Response, UpdateFeatures};
use chronik_env::Env;
use chronik_metadata::MetadataImage;
use chronik_peer::{CallError, Channel, Message, Peers};
use chronik_raft::{Leadership, MetadataNode};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, Monotonic, Offset};
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};

use crate::control::{self, kind};
use crate::controller::QueuedRequest;
use crate::controller::forwarding::{self, AuthorizedRequest, ForwardOutcome};
use crate::mutations;
use crate::node::options::Options;
use crate::node::releases;

/// The maximum wait for a leadership change before a request is retried.
pub const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// The maximum timeout of a forwarded request.
const FORWARDED_TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// The reason why the controller did not respond to a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControllerError {
    /// No response in time; the request may have been carried out.
    #[error("timed out waiting for the controller")]
    TimedOut,
    /// This node is stopping.
    #[error("this node is stopping")]
    Stopped,
    /// The controller has rejected the request.
    #[error("{0}")]
    Rejected(String),
    /// The access control entries have changed since the request was authorized; it was not carried out.
    #[error("the access control entries have changed")]
    RightsChanged,
}

/// The error code for a missing response, or for a response of the wrong type.
pub fn code_of(response: &Result<Response, ControllerError>) -> ErrorCode {
    match response {
        Err(ControllerError::TimedOut | ControllerError::RightsChanged) => {
            ErrorCode::RequestTimedOut
        }
        Err(ControllerError::Stopped) => ErrorCode::BrokerNotAvailable,
        Err(ControllerError::Rejected(_)) | Ok(_) => ErrorCode::UnknownServerError,
    }
}

/// Sends requests to the active controller, on this or another node. Clones share their state.
#[derive(Clone)]
pub struct ControllerHandle {
    inner: Arc<Inner>,
}

struct Inner {
    env: Env,
    metadata: MetadataNode,
    peers: Peers,
    /// The queue of the controller on this node.
    queue: mpsc::Sender<QueuedRequest>,
    acknowledged: watch::Receiver<Option<MetadataImage>>,
    /// The epoch of this broker's registration; `None` while it is not registered.
    broker_epoch: watch::Sender<Option<BrokerEpoch>>,
    /// Has a receiver for each request of a client that is in flight.
    client_requests: watch::Sender<()>,
}

impl ControllerHandle {
    pub(super) fn new(
        env: Env,
        metadata: MetadataNode,
        peers: Peers,
        queue: mpsc::Sender<QueuedRequest>,
        acknowledged: watch::Receiver<Option<MetadataImage>>,
    ) -> Self {
        let broker_epoch = watch::Sender::new(None);
        let client_requests = watch::Sender::new(());
        let inner =
            Inner { env, metadata, peers, queue, acknowledged, broker_epoch, client_requests };
        Self { inner: Arc::new(inner) }
    }

    pub(super) fn metadata(&self) -> &MetadataNode {
        &self.inner.metadata
    }

    pub fn peers(&self) -> &Peers {
        &self.inner.peers
    }

    pub(super) fn time_until(&self, deadline: Monotonic) -> Duration {
        deadline.since(self.inner.env.clock.monotonic())
    }

    /// Sends a request of this node to the active controller and waits for its response until `deadline`.
    ///
    /// # Errors
    /// If there is no response; the request may have been carried out.
    pub async fn send(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> Result<Response, ControllerError> {
        Ok(self.send_for_offset(request, deadline).await?.0)
    }

    /// Waits until the image of this node has all metadata that is committed now.
    ///
    /// # Errors
    /// If the controller does not respond.
    pub async fn catch_up(&self, deadline: Monotonic) -> Result<(), ControllerError> {
        // This request changes nothing, and the controllers of all releases know it.
        let no_change = Request::CreateAcls(CreateAcls::default());
        self.send(no_change, deadline).await.map(|_| ())
    }

    /// As [`Self::send`], for a request of a client. Nothing is sent if the deadline has already passed, as with a timeout of 0.
    ///
    /// # Errors
    /// If there is no response, or if the entries that allowed the request have changed.
    pub async fn send_authorized(
        &self,
        request: AuthorizedRequest,
        deadline: Monotonic,
    ) -> Result<Response, ControllerError> {
        let _in_flight = self.inner.client_requests.subscribe();
        Ok(self.send_until(request, deadline).await?.0)
    }

    /// Completes when no request of a client is in flight. Until then, a stopping node needs the entries of the leader.
    pub async fn client_requests_ended(&self) {
        self.inner.client_requests.closed().await;
    }

    /// As [`Self::send`]. Also returns the end of the controller's committed image at the time of the response.
    ///
    /// # Errors
    /// If there is no response; the request may have been carried out.
    pub async fn send_for_offset(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> Result<(Response, Offset), ControllerError> {
        self.send_until(AuthorizedRequest { request, acls: None, principal: None }, deadline).await
    }

    fn send_until(
        &self,
        request: AuthorizedRequest,
        deadline: Monotonic,
    ) -> BoxFuture<'_, Result<(Response, Offset), ControllerError>> {
        Box::pin(async move {
            let timeout = self.time_until(deadline);
            if timeout.is_zero() {
                return Err(ControllerError::TimedOut);
            }
            let response = self.inner.send_with_retries(request, deadline);
            tokio::time::timeout(timeout, response).await.unwrap_or(Err(ControllerError::TimedOut))
        })
    }

    /// Handles a request that the node `from` has forwarded. A node cannot act for another broker.
    pub async fn handle_forwarded(&self, from: BrokerId, message: &Message) -> Message {
        let outcome = match forwarding::decode_request(message) {
            Ok((AuthorizedRequest { request, .. }, _))
                if request.sender().is_some_and(|sender| sender != from)
                    && !mutations::act_for_other_brokers() =>
            {
                tracing::warn!(node = from.0, "rejected a controller request for another broker");
                ForwardOutcome::Unsupported
            }
            Ok((request, timeout)) => self.inner.handle_forwarded(request, timeout).await,
            Err(error) => {
                tracing::warn!(%error, "rejected a forwarded controller request");
                ForwardOutcome::Unsupported
            }
        };
        control::encode(kind::FORWARDED, &outcome, message.version)
    }

    /// The metadata image for clients, if it contains acknowledged topic changes that are not committed
    /// yet.
    pub fn acknowledged(&self) -> Option<MetadataImage> {
        self.inner.acknowledged.borrow().clone()
    }

    /// The epoch of this broker's registration and its changes; `None` while it is not registered.
    pub fn broker_epoch(&self) -> watch::Receiver<Option<BrokerEpoch>> {
        self.inner.broker_epoch.subscribe()
    }

    /// Sets the epoch of this broker's registration; `None` if it is no longer registered.
    pub fn set_broker_epoch(&self, epoch: Option<BrokerEpoch>) {
        self.inner.broker_epoch.send_replace(epoch);
    }

    /// Requests a block of producer IDs for this broker.
    ///
    /// # Errors
    /// An error code that clients retry.
    pub async fn allocate_producer_ids(
        &self,
        options: &Options,
        deadline: Monotonic,
    ) -> Result<Range<i64>, ErrorCode> {
        let epoch = *self.inner.broker_epoch.borrow();
        let request = AllocateProducerIds {
            broker_id: options.node_id,
            broker_epoch: epoch.ok_or(ErrorCode::CoordinatorLoadInProgress)?,
        };
        match self.send(Request::AllocateProducerIds(request), deadline).await {
            Ok(Response::AllocateProducerIds(Ok(block))) => {
                Ok(block.first.0..block.first.0.saturating_add(i64::from(block.len)))
            }
            // A stale broker epoch is replaced by the next registration, so a retry can succeed.
            Ok(_) | Err(_) => Err(ErrorCode::CoordinatorLoadInProgress),
        }
    }
}

impl Inner {
    async fn send_with_retries(
        &self,
        request: AuthorizedRequest,
        deadline: Monotonic,
    ) -> Result<(Response, Offset), ControllerError> {
        loop {
            let seen = self.metadata.leadership();
            let outcome = match seen.leader {
                None => ForwardOutcome::NotController,
                Some(_) if self.metadata.leads(seen) => self.handle_local(request.clone()).await?,
                Some(leader) => self.forward_to_controller(leader, &request, deadline).await,
            };
            match outcome {
                ForwardOutcome::Completed { response, visible_at } => {
                    if request.request.changes_client_metadata() {
                        self.wait_until_visible(visible_at).await?;
                    }
                    return Ok((response, visible_at));
                }
                ForwardOutcome::Unsupported => {
                    let reason =
                        "the version of the active controller does not support this request";
                    return Err(ControllerError::Rejected(reason.to_owned()));
                }
                ForwardOutcome::Unknown if !request.request.is_idempotent() => {
                    return Err(ControllerError::TimedOut);
                }
                ForwardOutcome::RightsChanged => return Err(ControllerError::RightsChanged),
                ForwardOutcome::Unknown | ForwardOutcome::NotController => {
                    self.wait_for_retry(seen).await?;
                }
            }
        }
    }

    async fn handle_forwarded(
        &self,
        request: AuthorizedRequest,
        timeout: Duration,
    ) -> ForwardOutcome {
        if !self.metadata.leads(self.metadata.leadership()) {
            return ForwardOutcome::NotController;
        }
        let outcome = self.handle_local(request);
        match tokio::time::timeout(timeout.min(FORWARDED_TIMEOUT_MAX), outcome).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => ForwardOutcome::Unknown,
        }
    }

    async fn handle_local(
        &self,
        request: AuthorizedRequest,
    ) -> Result<ForwardOutcome, ControllerError> {
        if let Request::UpdateFeatures(UpdateFeatures { updates, .. }) = &request.request
            && let Err(error) =
                releases::check_upgrade(&self.env, &self.metadata, &self.peers, updates).await
        {
            let response = Response::UpdateFeatures(Err(error));
            return Ok(ForwardOutcome::Completed { response, visible_at: Offset::ZERO });
        }
        let (outcome, receiver) = oneshot::channel();
        let queued = self.queue.send(QueuedRequest { request, outcome }).await;
        queued.map_err(|_| ControllerError::Stopped)?;
        Ok(receiver.await.unwrap_or(ForwardOutcome::Unknown))
    }

    async fn forward_to_controller(
        &self,
        leader: BrokerId,
        request: &AuthorizedRequest,
        deadline: Monotonic,
    ) -> ForwardOutcome {
        let timeout = deadline.since(self.env.clock.monotonic());
        let (content, payload) = forwarding::forward(request, timeout);
        let encode = |version| {
            control::encode(kind::FORWARD, &content, version)
                .with_payload(Vec::from_iter(payload.clone()))
        };
        match self.peers.call_with(leader, Channel::Control, encode, deadline).await {
            Ok(reply) => forwarding::decode_outcome(&reply),
            Err(CallError::Unknown(reason)) => {
                tracing::debug!(leader = leader.0, reason, "no response from the controller");
                ForwardOutcome::Unknown
            }
            Err(error) => {
                tracing::debug!(leader = leader.0, %error, "cannot send to the controller");
                ForwardOutcome::NotController
            }
        }
    }

    /// Waits for a change of leadership, for [`RETRY_BACKOFF`] at most.
    async fn wait_for_retry(&self, seen: Leadership) -> Result<(), ControllerError> {
        let changed = self.metadata.leadership_changed(seen);
        match tokio::time::timeout(RETRY_BACKOFF, changed).await {
            // The quorum has stopped on this node.
            Ok(now) if now == seen => Err(ControllerError::Stopped),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    async fn wait_until_visible(&self, visible_at: Offset) -> Result<(), ControllerError> {
        let mut committed = self.metadata.committed();
        let visible = committed.wait_for(|committed| committed.end() >= visible_at).await;
        visible.map(|_| ()).map_err(|_| ControllerError::Stopped)
    }
}

/// Limit of the partitions, or of other small items, in one request to the controller.
pub const ITEMS_PER_REQUEST: usize = 2_000;

/// Splits items so that the weights of each part add up to [`ITEMS_PER_REQUEST`] at most, or it has one item.
pub fn split_by_weight<T>(items: impl IntoIterator<Item = (T, usize)>) -> Vec<Vec<T>> {
    let (mut parts, mut total): (Vec<Vec<T>>, usize) = (Vec::new(), 0);
    for (item, weight) in items {
        total += weight;
        match parts.last_mut().filter(|_| total <= ITEMS_PER_REQUEST) {
            Some(part) => part.push(item),
            None => {
                parts.push(vec![item]);
                total = weight;
            }
        }
    }
    parts
}
