//! The object store: a service for the features that keep objects in it.
//!
//! This file has the requests: deadlines, retries, rates, counters, the last failures, and the identity of the store.
//!
//! **Invariant:** the service does not hold the core. Partitions read through it, so that would be a reference cycle.
//!
//! **Not here:** the tasks that list and write catalogs and that start a collection (`tier`).

mod options;
mod ownership;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chronik_core::Core;
use chronik_env::Clock;
use chronik_env::store::{ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use chronik_metadata::MetadataImage;
use chronik_tier::{Backoff, Cause, CauseKind, Listing, Window};
use chronik_types::{Monotonic, Uuid};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

pub use self::options::{StoreLimits, StoreOptions};
pub(crate) use self::ownership::GRACE;

/// The time limit for the download of a range, a listing or a deletion.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of the concurrent requests of each type.
const REQUESTS_MAX: usize = 128;
/// A failure that no later request of its type confirms or ends is reported for this time.
const FAILURE_AGE_MAX: Duration = Duration::from_secs(300);

/// The type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Put,
    Get,
    List,
    Delete,
}

impl Operation {
    pub const ALL: [Self; 4] = [Self::Put, Self::Get, Self::List, Self::Delete];

    pub fn name(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Get => "get",
            Self::List => "list",
            Self::Delete => "delete",
        }
    }
}

/// The requests of one type.
#[derive(Clone, Default)]
pub struct Requests {
    pub succeeded: u64,
    pub failed: u64,
    pub bytes: u64,
    /// The limit in bytes per second, and the time from which it allows the next request.
    rate: Option<f64>,
    next_at: Monotonic,
    failure: Option<(Cause, Monotonic)>,
}

struct Lane {
    slots: Semaphore,
    requests: Mutex<Requests>,
    window: Mutex<Window>,
    /// Its holder is the next one to enter the window.
    turn: tokio::sync::Mutex<()>,
    ended: Notify,
}

/// A place in the window of a lane.
struct Transfer<'l> {
    lane: &'l Lane,
    bytes: u64,
    time: Option<(Duration, Duration)>,
}

impl Lane {
    /// Waits for room in the window. Requests without a size do not wait.
    async fn begin(&self, bytes: u64) -> Option<Transfer<'_>> {
        let _turn = (bytes > 0).then(|| self.turn.lock())?.await;
        while !self.window.lock().try_begin(bytes) {
            self.ended.notified().await;
        }
        Some(Transfer { lane: self, bytes, time: None })
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        self.lane.window.lock().end(self.bytes, self.time);
        self.lane.ended.notify_one();
    }
}

/// The number and the result of a read of the identity.
type Confirmation = (u64, Result<(), Cause>);

/// The access of a node to the object store. Without a store, all requests fail.
pub struct Store {
    inner: Option<Arc<dyn ObjectStore>>,
    is_open: AtomicBool,
    pub(crate) url: String,
    /// The interval of the search for missing objects.
    pub(crate) check_interval: Duration,
    pub limits: StoreLimits,
    pub clock: Arc<dyn Clock>,
    cluster_id: Uuid,
    /// The catalogs that this broker has seen in the store. Only the tier updates them.
    pub(crate) listing: Mutex<Listing>,
    backoff: Mutex<Backoff>,
    lanes: [Lane; 4],
    /// The name of the newest catalog of this cluster that this broker has listed. Another store does not have it.
    pub(crate) identity: Mutex<Option<String>>,
    /// The number of reads of it that have begun, and the last one that has ended.
    confirmations: (AtomicU64, tokio::sync::Mutex<Confirmation>),
}

impl Store {
    pub(crate) fn new(core: &Core, options: StoreOptions) -> Self {
        let lanes = Operation::ALL.map(|operation| Lane {
            slots: Semaphore::new(REQUESTS_MAX),
            requests: Mutex::default(),
            window: Mutex::new(Window::new(
                options.limits.sizes.object_bytes as u64
                    * if operation == Operation::Put { 4 } else { 1 },
            )),
            turn: tokio::sync::Mutex::default(),
            ended: Notify::new(),
        });
        Self {
            inner: options.backend,
            is_open: AtomicBool::new(!options.awaits_table),
            url: options.url,
            check_interval: options.check_interval,
            limits: options.limits,
            clock: Arc::clone(&core.env.clock),
            cluster_id: core.cluster_id,
            listing: Mutex::default(),
            backoff: Mutex::default(),
            lanes,
            identity: Mutex::default(),
            confirmations: (AtomicU64::new(0), tokio::sync::Mutex::new((0, Ok(())))),
        }
    }

    /// Whether this node has a store. The first table of an image opens it; see [`StoreOptions::awaits_table`].
    pub(crate) fn exists_for(&self, image: &MetadataImage) -> bool {
        if image.tables().next().is_some() {
            self.is_open.store(true, Ordering::Release);
        }
        self.exists()
    }

    /// Whether this node has a store that is open.
    pub(crate) fn exists(&self) -> bool {
        self.inner.is_some() && self.is_open.load(Ordering::Acquire)
    }

    fn lane(&self, operation: Operation) -> &Lane {
        let [put, get, list, delete] = &self.lanes;
        match operation {
            Operation::Put => put,
            Operation::Get => get,
            Operation::List => list,
            Operation::Delete => delete,
        }
    }

    pub fn requests(&self, operation: Operation) -> Requests {
        self.lane(operation).requests.lock().clone()
    }

    pub(crate) fn set_rate(&self, operation: Operation, bytes_per_second: Option<i64>) {
        let rate = bytes_per_second.map(|rate| rate.max(1) as f64);
        let mut requests = self.lane(operation).requests.lock();
        if std::mem::replace(&mut requests.rate, rate) != rate {
            requests.next_at = Monotonic::default();
        }
    }

    /// The first type of request that fails, among those that records need. A refused deletion only leaves garbage.
    pub(crate) fn failure(&self) -> Option<Cause> {
        self.failure_of(&[Operation::Put, Operation::Get, Operation::List])
    }

    /// The first of these types of request that fails.
    pub(crate) fn failure_of(&self, operations: &[Operation]) -> Option<Cause> {
        let now = self.clock.monotonic();
        let mut failures = operations
            .iter()
            .filter_map(|operation| self.lane(*operation).requests.lock().failure.clone());
        failures.find(|(_, at)| now.since(*at) < FAILURE_AGE_MAX).map(|(cause, _)| cause)
    }

    /// The cause for a failed request.
    pub fn cause(&self, operation: Operation, error: &StoreError) -> Cause {
        let kind = match error.kind {
            _ if !self.exists() => return CauseKind::NoStore.because(&error.message),
            StoreErrorKind::Denied => CauseKind::Denied,
            _ => CauseKind::StoreFailed,
        };
        kind.because(format!(
            "The request `{}` to {} fails: {}.",
            operation.name(),
            self.url,
            error.message.trim_end_matches('.')
        ))
    }

    /// Waits until the rate allows these bytes. A new rate ends the wait.
    async fn pace(&self, operation: Operation, bytes: u64) {
        loop {
            let wait = {
                let now = self.clock.monotonic();
                let mut requests = self.lane(operation).requests.lock();
                if now >= requests.next_at {
                    let time =
                        requests.rate.map(|rate| Duration::from_secs_f64(bytes as f64 / rate));
                    requests.next_at = now.after(time.unwrap_or_default());
                    return;
                }
                requests.next_at.since(now)
            };
            tokio::time::sleep(wait.min(Duration::from_secs(1))).await;
        }
    }

    async fn call<'s, T>(
        &'s self,
        operation: Operation,
        (bytes, timeout): (u64, Duration),
        request: impl Fn(&'s dyn ObjectStore) -> StoreFuture<'s, T>,
    ) -> Result<T, StoreError> {
        let other = |message: String| StoreError { kind: StoreErrorKind::Other, message };
        let inner = self
            .inner
            .as_deref()
            .filter(|_| self.exists())
            .ok_or_else(|| other("This node has no remote.log.storage.url.".into()))?;
        let lane = self.lane(operation);
        let mut attempt = 0;
        let _slot = lane.slots.acquire().await;
        let first_at = self.clock.monotonic();
        loop {
            let wait = self.backoff.lock().wait(self.clock.monotonic(), attempt);
            if !wait.is_zero() {
                tokio::time::sleep(wait).await;
            }
            let mut transfer = lane.begin(bytes).await;
            // On a very slow link, even a single transfer needs more time.
            let timeout = if bytes > 0 && operation == Operation::Get {
                timeout * (attempt + 1)
            } else {
                timeout
            };
            let began = self.clock.monotonic();
            let result = tokio::time::timeout(timeout, request(inner)).await;
            let is_late = result.is_err();
            let now = self.clock.monotonic();
            if let Some(transfer) = transfer.as_mut().filter(|_| !matches!(result, Ok(Err(_)))) {
                transfer.time = Some((if is_late { timeout } else { now.since(began) }, timeout));
            }
            drop(transfer);
            let result = result.unwrap_or_else(|_| {
                Err(other(format!("no response within {} s", timeout.as_secs())))
            });
            let mut requests = lane.requests.lock();
            let Err(error) = result else {
                requests.succeeded = requests.succeeded + 1;
                requests.failure = None;
                self.backoff.lock().on_success();
                return result;
            };
            requests.failed += 1;
            attempt += 1;
            match error.kind {
                StoreErrorKind::NotFound if operation == Operation::Get => return Err(error),
                StoreErrorKind::Throttled => self.backoff.lock().on_throttled(now),
                _ => {}
            }
            let is_last = attempt >= Backoff::ATTEMPTS || error.kind == StoreErrorKind::Denied;
            if is_last || is_late {
                let cause = self.cause(operation, &error);
                if requests.failure.replace((cause.clone(), now)).is_none() {
                    tracing::warn!("{}", cause.text);
                }
            }
            // The later objects of an upload are of no use without this one.
            let is_awaited = operation == Operation::Put
                && bytes > 0
                && error.kind == StoreErrorKind::Throttled
                && now.since(first_at) < timeout / 4;
            if is_last && !is_awaited {
                return Err(error);
            }
        }
    }

    pub async fn put(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), StoreError> {
        self.put_within(name, chunks, false).await
    }

    /// As [`Store::put`], within the rate and the window for uploads.
    pub(crate) async fn put_records(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), Cause> {
        self.put_within(name, chunks, true)
            .await
            .map_err(|error| self.cause(Operation::Put, &error))
    }

    async fn put_within(
        &self,
        name: &str,
        chunks: Vec<Bytes>,
        is_limited: bool,
    ) -> Result<(), StoreError> {
        let bytes: u64 = chunks.iter().map(|chunk| chunk.len() as u64).sum();
        if is_limited {
            self.pace(Operation::Put, bytes).await;
        }
        let limits = (if is_limited { bytes } else { 0 }, self.limits.object_timeout);
        self.call(Operation::Put, limits, |store| store.put(name, chunks.clone())).await?;
        self.lane(Operation::Put).requests.lock().bytes += bytes;
        Ok(())
    }

    /// Checks with a request that begins after this call that the store is the one with the catalogs, and not an empty
    /// mount point, for example. Concurrent calls share requests.
    pub(crate) async fn confirm(&self) -> Result<(), Cause> {
        let (begun, last) = &self.confirmations;
        let earlier = begun.load(Ordering::SeqCst);
        let mut last = last.lock().await;
        if last.0 <= earlier {
            let number = begun.fetch_add(1, Ordering::SeqCst) + 1;
            let name = self.identity.lock().clone();
            let Some(name) = name else { return Ok(()) };
            let result =
                self.get(&name, Some(0..8)).await.map(drop).map_err(|error| match error.kind {
                    StoreErrorKind::NotFound => {
                        let cause = CauseKind::NoCatalog.because(format!(
                            "{} lacks the catalog {name}. Uploads and local retention are stopped.",
                            self.url
                        ));
                        self.lane(Operation::Get).requests.lock().failure =
                            Some((cause.clone(), self.clock.monotonic()));
                        cause
                    }
                    _ => self.cause(Operation::Get, &error),
                });
            *last = (number, result);
        }
        last.1.clone()
    }

    /// The size of an object; `None` if it is missing.
    pub(crate) async fn size(&self, name: &str) -> Result<Option<u64>, Cause> {
        match self.call(Operation::Get, (0, TIMEOUT), |store| store.size(name)).await {
            Err(error) if error.kind == StoreErrorKind::NotFound => Ok(None),
            size => size.map(Some).map_err(|error| self.cause(Operation::Get, &error)),
        }
    }

    /// All names in a folder.
    pub(crate) async fn names(&self, folder: &str) -> Result<Vec<String>, Cause> {
        let mut names = Vec::new();
        let mut token = None;
        loop {
            let page = self
                .list(folder, token.as_deref())
                .await
                .map_err(|error| self.cause(Operation::List, &error))?;
            names.extend(page.names);
            token = page.next;
            if token.is_none() {
                return Ok(names);
            }
        }
    }

    pub async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let limits = match range.as_ref().map(|range| range.end.saturating_sub(range.start)) {
            // Trailers do not wait behind records.
            Some(bytes) => {
                (if bytes > self.limits.sizes.block_bytes as u64 / 8 { bytes } else { 0 }, TIMEOUT)
            }
            None => (0, self.limits.object_timeout),
        };
        let bytes =
            self.call(Operation::Get, limits, |store| store.get(name, range.clone())).await?;
        self.lane(Operation::Get).requests.lock().bytes += bytes.len() as u64;
        Ok(bytes)
    }

    /// Downloads bytes until `check` accepts them, within the rate for downloads. `check` runs on the blocking pool.
    pub(crate) async fn get_checked<T: Send + 'static>(
        &self,
        name: &str,
        range: Option<Range<u64>>,
        check: impl Fn(Bytes) -> Result<T, String> + Clone + Send + 'static,
    ) -> Result<T, Cause> {
        self.pace(
            Operation::Get,
            range.as_ref().map_or(0, |range| range.end.saturating_sub(range.start)),
        )
        .await;
        let mut reason = "it is missing or too short".to_owned();
        for _ in 0..Backoff::ATTEMPTS {
            let (check, bytes) = match self.get(name, range.clone()).await {
                Ok(bytes) => (check.clone(), bytes),
                Err(error) if error.kind == StoreErrorKind::NotFound => {
                    self.confirm().await?;
                    break;
                }
                Err(error) => return Err(self.cause(Operation::Get, &error)),
            };
            match chronik_env::blocking(move || check(bytes)).await {
                Ok(checked) => return Ok(checked),
                Err(damage) => reason = damage,
            }
        }
        Err(CauseKind::DamagedObject.because(format!(
            "The object {name} in {} cannot be used, because {reason}.",
            self.url
        )))
    }

    pub async fn list(&self, folder: &str, token: Option<&str>) -> Result<Page, StoreError> {
        self.call(Operation::List, (0, TIMEOUT), |store| store.list(folder, token)).await
    }

    pub async fn folders(&self) -> Result<Vec<String>, StoreError> {
        self.call(Operation::List, (0, TIMEOUT), |store| store.folders()).await
    }

    pub async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.call(Operation::Delete, (0, TIMEOUT), |store| store.delete(name)).await
    }
}
