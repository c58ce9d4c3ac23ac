//! Requests to the object store: deadlines, retries, rates, counters and the last failures.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::Clock;
use chronik_env::store::{ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use chronik_tier::{Backoff, Cause, CauseKind};
use chronik_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::tier::{TierLimits, TierOptions};

/// The time limit for the download of a range, a listing or a deletion.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of the concurrent requests of each type.
const REQUESTS_MAX: usize = 64;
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
}

/// See the module.
pub struct Store {
    inner: Option<Arc<dyn ObjectStore>>,
    url: String,
    pub limits: TierLimits,
    pub clock: Arc<dyn Clock>,
    backoff: Mutex<Backoff>,
    lanes: [Lane; 4],
}

impl Store {
    pub(super) fn new(options: &TierOptions, clock: Arc<dyn Clock>) -> Self {
        let lanes = Operation::ALL
            .map(|_| Lane { slots: Semaphore::new(REQUESTS_MAX), requests: Mutex::default() });
        Self {
            inner: options.store.clone(),
            url: options.url.clone(),
            limits: options.limits,
            clock,
            backoff: Mutex::default(),
            lanes,
        }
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

    pub(super) fn set_rate(&self, operation: Operation, bytes_per_second: Option<i64>) {
        let (rate, mut requests) =
            (bytes_per_second.map(|rate| rate.max(1) as f64), self.lane(operation).requests.lock());
        if std::mem::replace(&mut requests.rate, rate) != rate {
            requests.next_at = Monotonic::default();
        }
    }

    /// The first type of request that fails.
    pub(super) fn failure(&self) -> Option<Cause> {
        let now = self.clock.monotonic();
        let mut failures =
            self.lanes.iter().filter_map(|lane| lane.requests.lock().failure.clone());
        failures.find(|(_, at)| now.since(*at) < FAILURE_AGE_MAX).map(|(cause, _)| cause)
    }

    /// The cause for a failed request.
    pub fn cause(&self, operation: Operation, error: &StoreError) -> Cause {
        let kind = match error.kind {
            _ if self.inner.is_none() => return CauseKind::NoStore.because(&error.message),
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
                let (now, mut requests) =
                    (self.clock.monotonic(), self.lane(operation).requests.lock());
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
        timeout: Duration,
        request: impl Fn(&'s dyn ObjectStore) -> StoreFuture<'s, T>,
    ) -> Result<T, StoreError> {
        let other = |message: String| StoreError { kind: StoreErrorKind::Other, message };
        let inner = self
            .inner
            .as_deref()
            .ok_or_else(|| other("This node has no remote.log.storage.url.".into()))?;
        let (lane, mut attempt) = (self.lane(operation), 0);
        let _slot = lane.slots.acquire().await;
        loop {
            let wait = self.backoff.lock().wait(self.clock.monotonic(), attempt);
            if !wait.is_zero() {
                tokio::time::sleep(wait).await;
            }
            let result = tokio::time::timeout(timeout, request(inner)).await;
            let (is_late, now) = (result.is_err(), self.clock.monotonic());
            let result = result.unwrap_or_else(|_| {
                Err(other(format!("no response within {} s", timeout.as_secs())))
            });
            let mut requests = lane.requests.lock();
            let Err(error) = result else {
                (requests.succeeded, requests.failure) = (requests.succeeded + 1, None);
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
            if is_last {
                return Err(error);
            }
        }
    }

    pub async fn put(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), StoreError> {
        let bytes: u64 = chunks.iter().map(|chunk| chunk.len() as u64).sum();
        self.call(Operation::Put, self.limits.object_timeout, |store| {
            store.put(name, chunks.clone())
        })
        .await?;
        self.lane(Operation::Put).requests.lock().bytes += bytes;
        Ok(())
    }

    /// As [`Store::put`], within the rate for uploads.
    pub(super) async fn put_records(&self, name: &str, chunks: Vec<Bytes>) -> Result<(), Cause> {
        self.pace(Operation::Put, chunks.iter().map(|chunk| chunk.len() as u64).sum()).await;
        self.put(name, chunks).await.map_err(|error| self.cause(Operation::Put, &error))
    }

    pub async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let timeout = if range.is_some() { TIMEOUT } else { self.limits.object_timeout };
        let bytes =
            self.call(Operation::Get, timeout, |store| store.get(name, range.clone())).await?;
        self.lane(Operation::Get).requests.lock().bytes += bytes.len() as u64;
        Ok(bytes)
    }

    /// Downloads bytes until `check` accepts them, within the rate for downloads. `check` runs on the blocking pool.
    pub(super) async fn get_checked<T: Send + 'static>(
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
                Err(error) if error.kind == StoreErrorKind::NotFound => break,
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
        self.call(Operation::List, TIMEOUT, |store| store.list(folder, token)).await
    }

    pub async fn folders(&self) -> Result<Vec<String>, StoreError> {
        self.call(Operation::List, TIMEOUT, |store| store.folders()).await
    }

    pub async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.call(Operation::Delete, TIMEOUT, |store| store.delete(name)).await
    }
}
