//! Simulated store: as bad as the contract of [`ObjectStore`] permits, reproducibly from a seed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_types::Timestamp;
use parking_lot::Mutex;

use super::{ObjectInfo, ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use crate::Rng;

const PAGE_NAMES: usize = 5;
/// The further time of a slow call.
const SLOW_TIME: Duration = Duration::from_secs(2);

/// The faults of a [`SimStore`]. Rates are probabilities from 0 to 1.
#[derive(Clone, Debug, Default)]
pub struct StoreFaults {
    /// The duration of each call. It takes effect after half of that time.
    pub latency: Duration,
    /// Calls that take 2 s longer.
    pub slow_rate: f64,
    /// All calls fail with this error.
    pub outage: Option<StoreErrorKind>,
    /// Calls never return, even after the fault has ended.
    pub hangs: bool,
    /// Calls that fail without an effect.
    pub error_rate: f64,
    /// Calls that take effect, but return an error.
    pub lost_response_rate: f64,
    /// Puts that return an error, and take effect at [`SimStore::apply_late_puts`].
    pub late_put_rate: f64,
    /// Names that a listing omits.
    pub omission_rate: f64,
    /// Gets that return short or wrong data.
    pub corruption_rate: f64,
    /// Objects with records that are missing until the faults change, which puts them back.
    pub loss_rate: f64,
    /// All calls reach another store, which is empty at first.
    pub is_unmounted: bool,
}

/// A store in memory. Clones share objects and faults.
#[derive(Clone)]
pub struct SimStore {
    state: Arc<Mutex<State>>,
}

struct State {
    objects: BTreeMap<String, Bytes>,
    /// The objects that are written while the store is not mounted.
    mount_point: BTreeMap<String, Bytes>,
    lost: BTreeSet<String>,
    /// The store has no clock, so it knows only the times from [`SimStore::set_modified`].
    modified: BTreeMap<String, Timestamp>,
    late_puts: Vec<(String, Bytes)>,
    faults: StoreFaults,
    rng: Rng,
}

impl SimStore {
    /// An empty store without faults.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let state = State {
            objects: BTreeMap::new(),
            mount_point: BTreeMap::new(),
            lost: BTreeSet::new(),
            modified: BTreeMap::new(),
            late_puts: Vec::new(),
            faults: StoreFaults::default(),
            rng: Rng::from_seed(seed),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// An independent store with the same objects, without faults and late puts.
    #[must_use]
    pub fn fork(&self, seed: u64) -> Self {
        let fork = Self::new(seed);
        fork.state.lock().objects = self.state.lock().objects.clone();
        fork
    }

    /// Replaces the faults.
    pub fn set_faults(&self, faults: StoreFaults) {
        let state = &mut *self.state.lock();
        let records =
            state.objects.keys().filter(|name| faults.loss_rate > 0.0 && name.contains("/data/"));
        state.lost = records.filter(|_| state.rng.chance(faults.loss_rate)).cloned().collect();
        state.faults = faults;
    }

    /// Stores the objects of late puts, and of puts whose futures were dropped on the way.
    pub fn apply_late_puts(&self) {
        let state = &mut *self.state.lock();
        state.objects.extend(state.late_puts.drain(..));
    }

    /// The names of all objects, in ascending order.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.state.lock().objects.keys().cloned().collect()
    }

    /// Reads an object, without faults.
    #[must_use]
    pub fn object(&self, name: &str) -> Option<Bytes> {
        self.state.lock().objects.get(name).cloned()
    }

    /// Stores or replaces an object, without faults.
    pub fn insert(&self, name: &str, content: Bytes) {
        self.state.lock().objects.insert(name.to_owned(), content);
    }

    /// Sets the time at which an object was written.
    pub fn set_modified(&self, name: &str, time: Timestamp) {
        self.state.lock().modified.insert(name.to_owned(), time);
    }

    /// Deletes an object, without faults.
    pub fn remove(&self, name: &str) {
        self.state.lock().objects.remove(name);
    }

    /// The way of a request to the store.
    async fn arrive(&self) {
        let StoreFaults { latency, hangs, slow_rate, .. } = self.state.lock().faults;
        if hangs {
            std::future::pending::<()>().await;
        }
        if slow_rate > 0.0 && self.state.lock().rng.chance(slow_rate) {
            tokio::time::sleep(SLOW_TIME).await;
        }
        travel(latency).await;
    }

    /// The effect of a request that has arrived, and the way of its response.
    async fn respond<T>(
        &self,
        apply: impl FnOnce(&mut State) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let result = self.state.lock().attempt(apply);
        let latency = self.state.lock().faults.latency;
        travel(latency).await;
        result
    }

    fn call<'s, T: Send + 's>(
        &'s self,
        apply: impl FnOnce(&mut State) -> Result<T, StoreError> + Send + 's,
    ) -> StoreFuture<'s, T> {
        Box::pin(async move {
            self.arrive().await;
            self.respond(apply).await
        })
    }
}

async fn travel(latency: Duration) {
    if latency.is_zero() {
        tokio::task::yield_now().await;
    } else {
        tokio::time::sleep(latency / 2).await;
    }
}

fn error(kind: StoreErrorKind, cause: &str) -> StoreError {
    StoreError { kind, message: format!("simulated store: {cause}") }
}

impl State {
    fn attempt<T>(
        &mut self,
        apply: impl FnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        if let Some(kind) = self.faults.outage {
            return Err(error(kind, "outage"));
        }
        if self.rng.chance(self.faults.error_rate) {
            let is_throttled = self.rng.chance(0.5);
            let kind = if is_throttled { StoreErrorKind::Throttled } else { StoreErrorKind::Other };
            return Err(error(kind, "the request has failed"));
        }

        let result = apply(self);
        if self.rng.chance(self.faults.lost_response_rate) {
            return Err(error(StoreErrorKind::Other, "the response is lost"));
        }
        result
    }

    /// The objects that calls reach.
    fn mounted(&mut self) -> &mut BTreeMap<String, Bytes> {
        if self.faults.is_unmounted { &mut self.mount_point } else { &mut self.objects }
    }

    fn find(&mut self, name: &str) -> Option<Bytes> {
        if self.lost.contains(name) {
            return None;
        }
        self.mounted().get(name).cloned()
    }

    fn is_listed(&self) -> bool {
        !self.rng.chance(self.faults.omission_rate)
    }

    fn corrupt(&self, content: Bytes) -> Bytes {
        if content.is_empty() || !self.rng.chance(self.faults.corruption_rate) {
            return content;
        }

        let at = self.rng.below(content.len() as u64) as usize;
        if self.rng.chance(0.5) {
            return content.slice(..at);
        }
        let mut wrong = content.to_vec();
        if let Some(byte) = wrong.get_mut(at) {
            *byte ^= 1 << self.rng.below(8);
        }
        wrong.into()
    }
}

/// A put on its way. If it is dropped there, it becomes a late put.
struct SentPut<'s> {
    store: &'s SimStore,
    object: Option<(String, Bytes)>,
}

impl Drop for SentPut<'_> {
    fn drop(&mut self) {
        self.store.state.lock().late_puts.extend(self.object.take());
    }
}

impl ObjectStore for SimStore {
    fn put<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            let object = Some((name.to_owned(), chunks.concat().into()));
            let mut sent = SentPut { store: self, object };
            self.arrive().await;

            let object = sent.object.take();
            let apply = |state: &mut State| {
                if state.rng.chance(state.faults.late_put_rate) {
                    state.late_puts.extend(object);
                    return Err(error(StoreErrorKind::Other, "the request is delayed"));
                }
                state.mounted().extend(object);
                Ok(())
            };
            self.respond(apply).await
        })
    }

    fn get<'s>(&'s self, name: &'s str, range: Option<Range<u64>>) -> StoreFuture<'s, Bytes> {
        self.call(move |state| {
            let missing =
                || error(StoreErrorKind::NotFound, &format!("{name} is missing or short"));
            let content = match (state.find(name), range) {
                (_, Some(range)) if range.is_empty() => Bytes::new(),
                (Some(object), None) => object,
                (Some(object), Some(range)) if range.start < object.len() as u64 => {
                    object.slice(range.start as usize..range.end.min(object.len() as u64) as usize)
                }
                _ => return Err(missing()),
            };
            Ok(state.corrupt(content))
        })
    }

    fn describe<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ObjectInfo> {
        self.call(move |state| {
            let modified = state.modified.get(name).copied();
            let info =
                state.find(name).map(|object| ObjectInfo { bytes: object.len() as u64, modified });
            info.ok_or_else(|| error(StoreErrorKind::NotFound, &format!("{name} is missing")))
        })
    }

    fn list<'s>(&'s self, folder: &'s str, token: Option<&'s str>) -> StoreFuture<'s, Page> {
        self.call(move |state| {
            let prefix = super::prefix_of(folder);
            let start = token.map_or(Bound::Included(prefix.as_str()), Bound::Excluded);
            let rest = state.mounted().range::<str, _>((start, Bound::Unbounded));
            let mut rest = rest.map(|(name, _)| name).take_while(|name| name.starts_with(&prefix));

            let mut names: Vec<_> = rest.by_ref().take(PAGE_NAMES).cloned().collect();
            let next = rest.next().and(names.last().cloned());
            names.retain(|name| state.is_listed() && !state.lost.contains(name));
            Ok(Page { names, next })
        })
    }

    fn folders(&self) -> StoreFuture<'_, Vec<String>> {
        self.call(|state| {
            let folders =
                state.mounted().keys().filter_map(|name| Some(name.split_once('/')?.0.to_owned()));
            let folders: BTreeSet<_> = folders.collect();
            Ok(folders.into_iter().filter(|_| state.is_listed()).collect())
        })
    }

    fn delete<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ()> {
        self.call(move |state| {
            state.mounted().remove(name);
            Ok(())
        })
    }
}
