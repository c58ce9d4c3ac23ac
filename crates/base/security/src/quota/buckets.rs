//! Buckets of clients: bounded in number, because clients choose their client IDs.
//!
//! **Invariants**
//! - Removing an idle bucket changes no later result: it is equal to a new one.
//! - There are at most [`BUCKETS_MAX`] buckets and a shared one. New clients share it while there is no space.

use std::{collections::HashMap, hash::Hash, sync::Arc};

use chronik_types::Monotonic;

use super::Windows;

/// The maximum number of buckets for each quota.
const BUCKETS_MAX: usize = 10_000;

/// The clients that share a bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct BucketKey {
    /// The user; `None` for all.
    pub user: Option<Arc<str>>,
    /// The client ID; `None` for all.
    pub client_id: Option<Arc<str>>,
}

/// The measured use of a quota.
pub trait Bucket: Default {
    /// Whether a new bucket would give the same results.
    fn is_idle(&self, windows: &Windows, now: Monotonic) -> bool;
}

/// The buckets of all clients for one quota. The default key is that of the shared bucket.
#[derive(Debug)]
pub struct Buckets<K, B> {
    by_key: HashMap<K, B>,
    /// The time of the next search for idle buckets.
    next_cleanup: Monotonic,
}

impl<K, B> Default for Buckets<K, B> {
    fn default() -> Self {
        Self { by_key: HashMap::new(), next_cleanup: Monotonic::default() }
    }
}

impl<K: Eq + Hash + Default, B: Bucket> Buckets<K, B> {
    /// The bucket with this key. Allocates only for a new one.
    pub fn get(&mut self, windows: &Windows, key: K, now: Monotonic) -> &mut B {
        if self.by_key.contains_key(&key) {
            return self.by_key.entry(key).or_default();
        }
        if now >= self.next_cleanup {
            self.by_key.retain(|_, bucket| !bucket.is_idle(windows, now));
            self.next_cleanup = now.after(windows.total());
        }
        let has_space = self.by_key.len() < BUCKETS_MAX;
        self.by_key.entry(if has_space { key } else { K::default() }).or_default()
    }

    /// The number of buckets.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// Whether there are no buckets.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }
}
