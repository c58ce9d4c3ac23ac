//! Object store: a bucket or a directory with immutable objects.
//!
//! **Invariants**
//! - A call makes one attempt. Its caller has the deadlines and the retries, so that simulations run them.
//!   The exception is a write whose storage class the store refuses; see [`ObjectStore::put_short_lived`].
//! - A write that has failed, or whose future was dropped, can still take effect at any later time.
//! - A listing can omit objects, and [`StoreErrorKind::NotFound`] can also mean a missing bucket.

#[cfg(not(chronik_sim))]
mod bucket;
#[cfg(not(chronik_sim))]
mod causes;
#[cfg(not(chronik_sim))]
mod clients;
#[cfg(not(chronik_sim))]
mod directory;
#[cfg(not(chronik_sim))]
mod lifecycle;
mod location;
#[cfg(not(chronik_sim))]
mod real;

mod sim;

use std::future::Future;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use chronik_types::Timestamp;
use rustls::ClientConfig;

pub use self::location::{
    AwsKey, AzureCredentials, Bucket, Credentials, S3, Service, StoreLocation,
};
pub use self::sim::{SimStore, StoreFaults};

/// The result of a call.
pub type StoreFuture<'s, T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send + 's>>;

/// A bucket or a directory with immutable objects.
///
/// Names consist of ASCII letters, digits, `.`, `-` and `_`, with `/` between their parts.
pub trait ObjectStore: Send + Sync {
    /// Stores the chunks as one object, durably.
    fn put<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()>;

    /// Stores an object that is deleted within minutes. It gets the standard storage class instead of the default of the
    /// bucket, because colder classes bill each object for 30 days or more. A store that refuses the class gets the
    /// object again without one.
    fn put_short_lived<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        self.put(name, chunks)
    }

    /// Reads an object, or a part of it. The result can be shorter than the range.
    fn get<'s>(&'s self, name: &'s str, range: Option<Range<u64>>) -> StoreFuture<'s, Bytes>;

    /// Describes an object that is not empty.
    fn describe<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ObjectInfo>;

    /// What the lifecycle rules do in the folder of an object that is not empty. `None` unless the store says that the
    /// object has versions, which only S3 does.
    fn lifecycle<'s>(&'s self, _name: &'s str) -> StoreFuture<'s, Option<Lifecycle>> {
        Box::pin(async { Ok(None) })
    }

    /// One page of the objects in a folder and its subfolders. The name of a folder does not end with `/`.
    fn list<'s>(&'s self, folder: &'s str, token: Option<&'s str>) -> StoreFuture<'s, Page>;

    /// The folders at the top level.
    fn folders(&self) -> StoreFuture<'_, Vec<String>>;

    /// Deletes an object. It need not exist.
    fn delete<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ()>;
}

/// What a store knows about an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    /// The size.
    pub bytes: u64,
    /// The time of the write by the clock of the store, which can round it down to a second. `None` if it is unknown.
    pub modified: Option<Timestamp>,
}

/// What the lifecycle rules of a bucket with versioning do with all objects of one folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lifecycle {
    /// The days for which the bucket keeps a deleted object; `None` for ever.
    pub old_version_days: Option<u32>,
    /// The days for which it keeps a delete marker that has no old version; `None` for ever.
    pub delete_marker_days: Option<u32>,
    /// Whether one of these rules also deletes current objects in the other folders of the parent.
    pub expires_other_objects: bool,
}

/// A part of a listing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// Whole names, in ascending order.
    pub names: Vec<String>,
    /// The token for the next page; `None` after the last one.
    pub next: Option<String>,
}

/// A call has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreError {
    /// The kind.
    pub kind: StoreErrorKind,
    /// The cause for an operator, in one line without secrets.
    pub message: String,
}

/// The kind of a [`StoreError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreErrorKind {
    /// The object does not exist, or is shorter than the start of the range.
    NotFound,
    /// The key is wrong, or lacks a permission.
    Denied,
    /// The source of the credentials has provided none, so the store was not asked.
    NoCredentials {
        /// Whether it has refused the login, so that a further attempt is of no use.
        is_refused: bool,
    },
    /// The store asks for fewer requests (429 or 503).
    Throttled,
    /// Anything else, such as an unreachable endpoint, a wrong region or a missing bucket.
    Other,
}

impl StoreErrorKind {
    /// Whether the store, or the source of its credentials, does not accept this node.
    #[must_use]
    pub fn is_denied(self) -> bool {
        matches!(self, Self::Denied | Self::NoCredentials { is_refused: true })
    }
}

impl std::fmt::Display for StoreError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for StoreError {}

/// Prepares a client of a real store, without contacting it. Dropping the future of a call cancels the call. Without `tls`,
/// the certificates of the operating system are trusted.
///
/// # Errors
/// The endpoint or the proxy is invalid, or the machine has no trusted certificates.
#[cfg(not(chronik_sim))]
pub fn open(
    location: &StoreLocation,
    tls: Option<Arc<ClientConfig>>,
) -> Result<Arc<dyn ObjectStore>, StoreError> {
    real::open(location, tls)
}

/// The current key of an AWS role, from the same sources as for a bucket.
///
/// # Errors
/// The source fails.
pub async fn aws_key(region: &str, credentials: &Credentials) -> Result<AwsKey, StoreError> {
    #[cfg(not(chronik_sim))]
    return clients::aws_key(region, credentials).await;
    #[cfg(chronik_sim)]
    {
        let _ = (region, credentials);
        Err(StoreError {
            kind: StoreErrorKind::Other,
            message: "a simulation has no roles".to_owned(),
        })
    }
}

/// A simulation uses a [`SimStore`] instead.
///
/// # Errors
/// Always.
#[cfg(chronik_sim)]
pub fn open(
    _: &StoreLocation,
    _: Option<Arc<ClientConfig>>,
) -> Result<Arc<dyn ObjectStore>, StoreError> {
    let message = "a simulation has no real store".to_owned();
    Err(StoreError { kind: StoreErrorKind::Other, message })
}

/// The beginning of all names in a folder.
fn prefix_of(folder: &str) -> String {
    if folder.is_empty() { String::new() } else { format!("{folder}/") }
}
