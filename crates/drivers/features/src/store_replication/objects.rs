//! The requests for replication objects. They have short time limits, after which the records go directly.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::Core;
use chronik_core::replication::store_route::ReplicationObjects;
use chronik_env::store::{ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use chronik_env::{Clock, Rng};
use chronik_replication::store::{ObjectId, ObjectRange, StoreHealth, TrafficLimits};
use chronik_tier::names;
use chronik_types::BrokerId;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::hedged::HedgedRequests;
use super::metrics::Metrics;
use crate::store::{Operation, Store, StoreLimits};

const DELETION_TIMEOUT: Duration = Duration::from_secs(10);
/// A bucket with versioning also reads the delete markers of the last days.
const LISTING_TIMEOUT: Duration = Duration::from_secs(100);
/// The attempts of a request within its time limit. Stores answer some requests with 500 or 503, and expect a retry.
const ATTEMPTS: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The replication objects of this cluster. It does not hold the core, because the core holds it.
pub(super) struct Objects {
    backend: Arc<dyn ObjectStore>,
    url: String,
    folder: String,
    node: BrokerId,
    limits: StoreLimits,
    clock: Arc<dyn Clock>,
    rng: Rng,
    uploads: HedgedRequests,
    downloads: HedgedRequests,

    state: Mutex<State>,
    /// Derived from `state`; it changes only under its lock.
    is_usable: watch::Sender<bool>,
    /// The objects of this node since the last [`Objects::take_uploaded`], also those whose upload has failed.
    uploaded: Mutex<Vec<String>>,
    metrics: Metrics,
}

#[derive(Default)]
struct State {
    /// Whether this cluster owns the store, and has finished its upgrade.
    is_allowed: bool,
    health: StoreHealth,
    /// The latest failure, as a sentence.
    cause: String,
}

/// A request has failed.
pub(super) struct RequestError {
    /// The sentence for the operator.
    pub cause: String,
    pub has_timed_out: bool,
}

impl From<RequestError> for String {
    fn from(error: RequestError) -> Self {
        error.cause
    }
}

impl Objects {
    pub fn new(
        core: &Core,
        store: &Store,
        backend: Arc<dyn ObjectStore>,
        metrics: Metrics,
    ) -> Self {
        Self {
            backend,
            url: store.url.clone(),
            folder: names::replication(core.cluster_id),
            node: core.options.node_id,
            limits: store.limits,
            clock: Arc::clone(&core.env.clock),
            rng: core.env.rng.fork("replication objects"),
            uploads: HedgedRequests::new(
                store,
                store.limits.replication_upload,
                metrics.hedges(Operation::Put),
            ),
            downloads: HedgedRequests::new(
                store,
                store.limits.replication_download,
                metrics.hedges(Operation::Get),
            ),
            state: Mutex::default(),
            is_usable: watch::Sender::new(false),
            uploaded: Mutex::default(),
            metrics,
        }
    }

    pub fn set_allowed(&self, is_allowed: bool) {
        self.update(|state| state.is_allowed = is_allowed);
    }

    /// Closes the route until a probe succeeds.
    pub fn on_failure(&self, cause: String) {
        self.update(|state| {
            if state.health.on_failure(self.clock.monotonic()) {
                tracing::warn!(
                    cause,
                    "records are replicated directly for now, not through the object store"
                );
            }
            state.cause = cause;
        });
    }

    /// The latest failure, if the failures have become a problem.
    pub fn lasting_failure(&self) -> Option<String> {
        let state = self.state.lock();
        state.health.is_failing(self.clock.monotonic()).then(|| state.cause.clone())
    }

    pub fn take_uploaded(&self) -> Vec<String> {
        std::mem::take(&mut self.uploaded.lock())
    }

    /// After a failure, uploads and downloads a small object when that is due.
    pub async fn probe_if_due(&self) {
        if !self.state.lock().health.is_probe_due(self.clock.monotonic()) {
            return;
        }

        let chunks = vec![Bytes::from_static(b"probe")];
        let probe = async {
            let object = self.put(chunks.clone()).await?;
            self.get(self.node, ObjectRange::of(object, 0, &chunks)).await
        };
        let result = probe.await;

        self.update(|state| {
            state.health.on_probe(self.clock.monotonic(), result.is_ok());
            match result {
                Ok(_) => tracing::info!("the object store works for replication again"),
                Err(cause) => state.cause = cause,
            }
        });
    }

    pub async fn list(&self, folder: &str, token: Option<&str>) -> Result<Page, RequestError> {
        let listing = self.with_retries(Operation::List, || self.backend.list(folder, token));
        self.within(Operation::List, LISTING_TIMEOUT, listing).await
    }

    pub async fn delete(&self, name: &str) -> Result<(), RequestError> {
        let deletion = self.with_retries(Operation::Delete, || self.backend.delete(name));
        self.within(Operation::Delete, DELETION_TIMEOUT, deletion).await
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);

        let is_usable = state.is_allowed && state.health.is_usable();
        self.is_usable.send_if_modified(|was| std::mem::replace(was, is_usable) != is_usable);
    }

    /// The name has only numbers from the leader, so a follower never reads outside the folder.
    fn name(&self, leader: BrokerId, object: ObjectId) -> String {
        format!("{}/{leader}-{:016x}", self.folder, object.0)
    }

    async fn put(&self, chunks: Vec<Bytes>) -> Result<ObjectId, String> {
        let upload = self.uploads.run(|| self.put_new_object(&chunks));
        let object = self.within(Operation::Put, self.limits.replication_upload, upload).await?;
        self.metrics.count_bytes(Operation::Put, chunks.iter().map(Bytes::len).sum());
        Ok(object)
    }

    /// A hedge has a name of its own, because a store can delay or refuse concurrent writes of one name.
    async fn put_new_object(&self, chunks: &[Bytes]) -> Result<ObjectId, StoreError> {
        let object = ObjectId(self.rng.u64());
        let name = self.name(self.node, object);
        self.uploaded.lock().push(name.clone());

        let request = || self.backend.put_short_lived(&name, chunks.to_vec());
        self.with_retries(Operation::Put, request).await?;
        Ok(object)
    }

    async fn get(&self, leader: BrokerId, range: ObjectRange) -> Result<Bytes, String> {
        let name = self.name(leader, range.object);
        let request = || self.backend.get(&name, Some(range.positions()));
        let download = self.downloads.run(|| self.with_retries(Operation::Get, request));
        let payload =
            self.within(Operation::Get, self.limits.replication_download, download).await?;
        if !range.matches(&payload) {
            return Err(format!(
                "{} has returned other bytes than node {leader} has stored in {name}.",
                self.url
            ));
        }
        self.metrics.count_bytes(Operation::Get, payload.len());
        Ok(payload)
    }

    /// Makes a request with retries, and counts its attempts.
    async fn with_retries<'r, T>(
        &self,
        operation: Operation,
        request: impl Fn() -> StoreFuture<'r, T>,
    ) -> Result<T, StoreError> {
        let mut attempt = 1;
        loop {
            let result = request().await;
            self.metrics.requests(operation, result.is_ok()).inc();
            let is_temporary = |error: &StoreError| {
                matches!(error.kind, StoreErrorKind::Throttled | StoreErrorKind::Other)
            };
            if attempt == ATTEMPTS || !result.as_ref().is_err_and(is_temporary) {
                return result;
            }
            attempt += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Applies a time limit to all attempts of a request, and describes their failure.
    async fn within<T>(
        &self,
        operation: Operation,
        timeout: Duration,
        attempts: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, RequestError> {
        let response = tokio::time::timeout(timeout, attempts).await;
        let has_timed_out = response.is_err();
        let reason = match response {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error))
                if error.kind == StoreErrorKind::NotFound && operation == Operation::Get =>
            {
                format!(
                    "{}; all nodes must use the same store",
                    error.message.trim_end_matches('.')
                )
            }
            Ok(Err(error)) => error.message.trim_end_matches('.').to_owned(),
            Err(_) => {
                self.metrics.requests(operation, false).inc();
                format!("no response within {} ms", timeout.as_millis())
            }
        };
        let cause = format!("The request `{}` to {} fails: {reason}.", operation.name(), self.url);
        Err(RequestError { cause, has_timed_out })
    }
}

impl ReplicationObjects for Objects {
    fn traffic_limits(&self) -> TrafficLimits {
        self.limits.replication
    }

    fn is_usable(&self) -> bool {
        *self.is_usable.borrow()
    }

    fn upload(&self, chunks: Vec<Bytes>) -> BoxFuture<'_, Option<ObjectId>> {
        Box::pin(async move {
            // The first failure ends all uploads, so that their records do not wait any longer.
            let mut is_usable = self.is_usable.subscribe();
            let result = tokio::select! {
                biased;
                _ = is_usable.wait_for(|is_usable| !is_usable) => return None,
                result = self.put(chunks) => result,
            };
            result.map_err(|cause| self.on_failure(cause)).ok()
        })
    }

    fn download(&self, leader: BrokerId, range: ObjectRange) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move {
            self.get(leader, range).await.map_err(|cause| self.on_failure(cause)).ok()
        })
    }
}
