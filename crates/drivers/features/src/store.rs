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
use chronik_env::store::{ObjectInfo, ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use chronik_metadata::MetadataImage;
use chronik_tier::{Cause, CauseKind, Listing, SharedPause, TransferTime, Window};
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
/// The first size of the window for uploads, in objects. The other windows begin with one.
const PUT_WINDOW_OBJECTS: u64 = 4;
/// The interval at which a request that waits for its rate looks for a new rate.
const RATE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The part of a catalog that is read to confirm that it exists.
const CONFIRMATION_RANGE: Range<u64> = 0..8;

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

/// The limits of one request.
#[derive(Clone, Copy)]
struct RequestLimits {
    /// Its size in the window of its lane. With 0, it does not wait for the window.
    window_bytes: u64,
    /// The time limit of an attempt.
    timeout: Duration,
}

impl RequestLimits {
    /// The limits of a request that transfers few bytes.
    const SMALL: Self = Self { window_bytes: 0, timeout: TIMEOUT };
}

/// The outcome of one attempt of a request.
struct Attempt<T> {
    result: Result<T, StoreError>,
    has_timed_out: bool,
    ended_at: Monotonic,
}

/// The limits and counters that the requests of one type share.
struct Lane {
    slots: Semaphore,
    requests: Mutex<Requests>,
    window: Mutex<Window>,
    /// Its holder is the next one to enter the window.
    turn: tokio::sync::Mutex<()>,
    /// Notified when a transfer leaves the window.
    ended: Notify,
}

/// A place in the window of a lane.
struct Transfer<'l> {
    lane: &'l Lane,
    bytes: u64,
    time: Option<TransferTime>,
}

impl Lane {
    fn new(window_bytes: u64) -> Self {
        Self {
            slots: Semaphore::new(REQUESTS_MAX),
            requests: Mutex::default(),
            window: Mutex::new(Window::new(window_bytes)),
            turn: tokio::sync::Mutex::default(),
            ended: Notify::new(),
        }
    }

    /// Waits for room in the window. Requests without a size do not wait.
    async fn begin(&self, bytes: u64) -> Option<Transfer<'_>> {
        if bytes == 0 {
            return None;
        }

        let _turn = self.turn.lock().await;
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

/// A read of the catalog that identifies the store.
struct Confirmation {
    /// The reads are numbered from 1, in the order in which they begin.
    number: u64,
    result: Result<(), Cause>,
}

/// The access of a node to the object store. Without a store, all requests fail.
pub struct Store {
    inner: Option<Arc<dyn ObjectStore>>,
    is_open: AtomicBool,
    pub(crate) url: String,
    /// The interval of the search for missing objects.
    pub(crate) check_interval: Duration,
    pub(crate) hedges_replication: bool,
    pub limits: StoreLimits,
    pub clock: Arc<dyn Clock>,
    cluster_id: Uuid,
    /// The catalogs that this broker has seen in the store. Only the tier updates them.
    pub(crate) listing: Mutex<Listing>,
    shared_pause: Mutex<SharedPause>,
    lanes: [Lane; 4],
    /// The name of the newest catalog of this cluster that this broker has listed. Another store
    /// does not have it.
    pub(crate) identity: Mutex<Option<String>>,
    confirmations_begun: AtomicU64,
    /// The last confirmation that has ended. The lock is held while the next one runs.
    last_confirmation: tokio::sync::Mutex<Confirmation>,
}

impl Store {
    pub(crate) fn new(core: &Core, options: StoreOptions) -> Self {
        let object_bytes = options.limits.sizes.object_bytes as u64;
        let lanes = Operation::ALL.map(|operation| match operation {
            Operation::Put => Lane::new(object_bytes * PUT_WINDOW_OBJECTS),
            _ => Lane::new(object_bytes),
        });

        Self {
            inner: options.backend,
            is_open: AtomicBool::new(!options.awaits_table),
            url: options.url,
            check_interval: options.check_interval,
            hedges_replication: options.hedges_replication,
            limits: options.limits,
            clock: Arc::clone(&core.env.clock),
            cluster_id: core.cluster_id,
            listing: Mutex::default(),
            shared_pause: Mutex::default(),
            lanes,
            identity: Mutex::default(),
            confirmations_begun: AtomicU64::new(0),
            last_confirmation: tokio::sync::Mutex::new(Confirmation { number: 0, result: Ok(()) }),
        }
    }

    /// Whether this node has a store. The first table of an image opens it; see
    /// [`StoreOptions::awaits_table`].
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

    /// The store itself, for requests that must share no limits and no failures with those of the tier.
    pub(crate) fn backend(&self) -> Option<Arc<dyn ObjectStore>> {
        self.inner.clone().filter(|_| self.exists())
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
        if requests.rate != rate {
            requests.rate = rate;
            requests.next_at = Monotonic::default();
        }
    }

    /// The first type of request that fails, among those that records need. A refused deletion only
    /// leaves garbage.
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
        if !self.exists() {
            return CauseKind::NoStore.because(&error.message);
        }

        let kind = if error.kind.is_denied() { CauseKind::Denied } else { CauseKind::StoreFailed };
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
            tokio::time::sleep(wait.min(RATE_CHECK_INTERVAL)).await;
        }
    }

    /// Makes a request with retries, and counts its attempts.
    async fn call<'s, T>(
        &'s self,
        operation: Operation,
        limits: RequestLimits,
        request: impl Fn(&'s dyn ObjectStore) -> StoreFuture<'s, T>,
    ) -> Result<T, StoreError> {
        let inner = match self.inner.as_deref() {
            Some(inner) if self.exists() => inner,
            _ => return Err(other_error("This node has no remote.log.storage.url.".into())),
        };
        let lane = self.lane(operation);
        let has_records = limits.window_bytes > 0;
        let _slot = lane.slots.acquire().await;

        let first_at = self.clock.monotonic();
        let mut attempt = 0;
        loop {
            let wait = self.shared_pause.lock().wait(self.clock.monotonic(), attempt);
            if !wait.is_zero() {
                tokio::time::sleep(wait).await;
            }

            let transfer = lane.begin(limits.window_bytes).await;
            // On a very slow link, even a single download needs more time.
            let timeout = if has_records && operation == Operation::Get {
                limits.timeout * (attempt + 1)
            } else {
                limits.timeout
            };
            let began = self.clock.monotonic();
            let response = tokio::time::timeout(timeout, request(inner)).await.ok();
            let Attempt { result, has_timed_out, ended_at } =
                self.end_attempt(response, transfer, began, timeout);

            let mut requests = lane.requests.lock();
            let Err(error) = result else {
                requests.succeeded += 1;
                requests.failure = None;
                self.shared_pause.lock().on_success();
                return result;
            };

            requests.failed += 1;
            attempt += 1;
            match error.kind {
                StoreErrorKind::NotFound if operation == Operation::Get => return Err(error),
                StoreErrorKind::Throttled => self.shared_pause.lock().on_throttled(ended_at),
                _ => {}
            }

            let is_last = attempt >= SharedPause::ATTEMPTS || error.kind.is_denied();
            if is_last || has_timed_out {
                let cause = self.cause(operation, &error);
                if requests.failure.replace((cause.clone(), ended_at)).is_none() {
                    tracing::warn!("{}", cause.text);
                }
            }

            // A throttled upload gets more attempts, because the later objects of its partition are
            // of no use without this one.
            let outlasts_throttling = operation == Operation::Put
                && has_records
                && error.kind == StoreErrorKind::Throttled
                && ended_at.since(first_at) < timeout / 4;
            if is_last && !outlasts_throttling {
                return Err(error);
            }
        }
    }

    /// Frees the place of an attempt in the window, and reports its duration there. `response` is
    /// `None` after a timeout.
    fn end_attempt<T>(
        &self,
        response: Option<Result<T, StoreError>>,
        transfer: Option<Transfer<'_>>,
        began: Monotonic,
        timeout: Duration,
    ) -> Attempt<T> {
        let ended_at = self.clock.monotonic();
        if let Some(mut transfer) = transfer {
            transfer.time = match &response {
                Some(Ok(_)) => Some(TransferTime { took: ended_at.since(began), timeout }),
                // An error says nothing about the speed of the link.
                Some(Err(_)) => None,
                None => Some(TransferTime { took: timeout, timeout }),
            };
            drop(transfer);
        }

        let has_timed_out = response.is_none();
        let result = response.unwrap_or_else(|| {
            Err(other_error(format!("no response within {} s", timeout.as_secs())))
        });
        Attempt { result, has_timed_out, ended_at }
    }

    pub async fn put(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), StoreError> {
        self.put_within(name, chunks, 0).await
    }

    /// As [`Store::put`], within the rate and the window for uploads.
    pub(crate) async fn put_records(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), Cause> {
        let bytes = total_bytes(&chunks);
        self.pace(Operation::Put, bytes).await;
        self.put_within(name, chunks, bytes)
            .await
            .map_err(|error| self.cause(Operation::Put, &error))
    }

    async fn put_within(
        &self,
        name: &str,
        chunks: Vec<Bytes>,
        window_bytes: u64,
    ) -> Result<(), StoreError> {
        let bytes = total_bytes(&chunks);
        let limits = RequestLimits { window_bytes, timeout: self.limits.object_timeout };
        self.call(Operation::Put, limits, |store| store.put(name, chunks.clone())).await?;
        self.lane(Operation::Put).requests.lock().bytes += bytes;
        Ok(())
    }

    /// Checks with a request that begins after this call that the store is the one with the
    /// catalogs, and not an empty mount point, for example. Concurrent calls share requests.
    pub(crate) async fn confirm(&self) -> Result<(), Cause> {
        let begun_before_call = self.confirmations_begun.load(Ordering::SeqCst);
        let mut last = self.last_confirmation.lock().await;
        if last.number > begun_before_call {
            return last.result.clone();
        }

        let number = self.confirmations_begun.fetch_add(1, Ordering::SeqCst) + 1;
        let name = self.identity.lock().clone();
        let Some(name) = name else { return Ok(()) };
        let result = self.read_identity(&name).await;
        *last = Confirmation { number, result };
        last.result.clone()
    }

    /// Reads the start of a catalog. Unlike other missing objects, its absence is a failure of the
    /// store.
    async fn read_identity(&self, name: &str) -> Result<(), Cause> {
        let Err(error) = self.get(name, Some(CONFIRMATION_RANGE)).await else { return Ok(()) };
        if error.kind != StoreErrorKind::NotFound {
            return Err(self.cause(Operation::Get, &error));
        }

        let cause = CauseKind::NoCatalog.because(format!(
            "{} lacks the catalog {name}. Uploads and local retention are stopped.",
            self.url
        ));
        self.lane(Operation::Get).requests.lock().failure =
            Some((cause.clone(), self.clock.monotonic()));
        Err(cause)
    }

    /// The size of an object; `None` if it is missing.
    pub(crate) async fn size(&self, name: &str) -> Result<Option<u64>, Cause> {
        Ok(self.describe(name).await?.map(|info| info.bytes))
    }

    /// Describes an object; `None` if it is missing.
    pub(crate) async fn describe(&self, name: &str) -> Result<Option<ObjectInfo>, Cause> {
        match self.call(Operation::Get, RequestLimits::SMALL, |store| store.describe(name)).await {
            Err(error) if error.kind == StoreErrorKind::NotFound => Ok(None),
            info => info.map(Some).map_err(|error| self.cause(Operation::Get, &error)),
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
        let small_bytes_max = self.limits.sizes.block_bytes as u64 / 8;
        let limits = match range.as_ref().map(|range| range.end.saturating_sub(range.start)) {
            // Trailers do not wait behind records.
            Some(bytes) if bytes <= small_bytes_max => RequestLimits::SMALL,
            Some(bytes) => RequestLimits { window_bytes: bytes, timeout: TIMEOUT },
            None => RequestLimits { window_bytes: 0, timeout: self.limits.object_timeout },
        };

        let bytes =
            self.call(Operation::Get, limits, |store| store.get(name, range.clone())).await?;
        self.lane(Operation::Get).requests.lock().bytes += bytes.len() as u64;
        Ok(bytes)
    }

    /// Downloads bytes until `check` accepts them, within the rate for downloads. `check` runs on
    /// the blocking pool.
    pub(crate) async fn get_checked<T: Send + 'static>(
        &self,
        name: &str,
        range: Option<Range<u64>>,
        check: impl Fn(Bytes) -> Result<T, String> + Clone + Send + 'static,
    ) -> Result<T, Cause> {
        let range_bytes = range.as_ref().map_or(0, |range| range.end.saturating_sub(range.start));
        self.pace(Operation::Get, range_bytes).await;

        let mut reason = "it is missing or too short".to_owned();
        for _ in 0..SharedPause::ATTEMPTS {
            let bytes = match self.get(name, range.clone()).await {
                Ok(bytes) => bytes,
                Err(error) if error.kind == StoreErrorKind::NotFound => {
                    // A missing object counts as damage only in the store that has the catalogs.
                    self.confirm().await?;
                    break;
                }
                Err(error) => return Err(self.cause(Operation::Get, &error)),
            };

            let check = check.clone();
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
        self.call(Operation::List, RequestLimits::SMALL, |store| store.list(folder, token)).await
    }

    pub async fn folders(&self) -> Result<Vec<String>, StoreError> {
        self.call(Operation::List, RequestLimits::SMALL, |store| store.folders()).await
    }

    pub async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.call(Operation::Delete, RequestLimits::SMALL, |store| store.delete(name)).await
    }
}

fn other_error(message: String) -> StoreError {
    StoreError { kind: StoreErrorKind::Other, message }
}

fn total_bytes(chunks: &[Bytes]) -> u64 {
    chunks.iter().map(|chunk| chunk.len() as u64).sum()
}
