//! Real stores. Calls run on threads of their own, because S3 needs a hash of each upload, which would delay requests.

use std::future::Future;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_types::Timestamp;
use object_store::{GetOptions, ObjectMeta, path::Path};
use rustls::ClientConfig;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

use super::{
    Lifecycle, ObjectInfo, ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture,
    StoreLocation,
};
use super::{bucket::BucketStore, directory::Directory};

/// With one thread, downloads would wait for the hash of an upload.
const THREADS: usize = 2;
/// The length in a response reserves memory before the content arrives.
const GET_BYTES_MAX: u64 = 1 << 31;

pub(super) fn open(
    location: &StoreLocation,
    tls: Option<Arc<ClientConfig>>,
) -> Result<Arc<dyn ObjectStore>, StoreError> {
    let store: Arc<dyn ObjectStore> = match location {
        StoreLocation::Directory(root) => Arc::new(Directory::new(root.clone())),
        StoreLocation::Bucket(bucket) => Arc::new(BucketStore::new(bucket, tls)?),
    };
    let runtime = Builder::new_multi_thread()
        .worker_threads(THREADS)
        .thread_name("object-store")
        .enable_all()
        .build()
        .map_err(|error| other(format!("cannot start a thread: {error}")))?;
    Ok(Arc::new(OnThreads { store, handle: runtime.handle().clone(), runtime: Some(runtime) }))
}

pub(super) fn other(message: String) -> StoreError {
    StoreError { kind: StoreErrorKind::Other, message }
}

/// Reads an object, or a part of it.
pub(super) async fn read(
    objects: &dyn object_store::ObjectStore,
    path: &Path,
    range: Option<Range<u64>>,
) -> object_store::Result<Bytes> {
    if range.as_ref().is_some_and(Range::is_empty) {
        return Ok(Bytes::new());
    }
    let response = objects.get_opts(path, GetOptions::new().with_range(range)).await?;
    let bytes = response.range.end.saturating_sub(response.range.start);
    if bytes > GET_BYTES_MAX {
        let source = format!("{path} has {bytes} bytes, more than any object of a cluster").into();
        return Err(object_store::Error::Generic { store: "store", source });
    }
    response.bytes().await
}

/// The properties of an object that is not empty. The response to HEAD would not have the cause of an error.
pub(super) async fn properties(
    objects: &dyn object_store::ObjectStore,
    path: &Path,
) -> object_store::Result<ObjectMeta> {
    Ok(objects.get_opts(path, GetOptions::new().with_range(Some(0..1_u64))).await?.meta)
}

pub(super) async fn describe(
    objects: &dyn object_store::ObjectStore,
    path: &Path,
) -> object_store::Result<ObjectInfo> {
    let properties = properties(objects, path).await?;

    // A response without the time gives 0, and so do some tools that copy files.
    let millis = properties.last_modified.timestamp_millis();
    Ok(ObjectInfo { bytes: properties.size, modified: (millis > 0).then_some(Timestamp(millis)) })
}

struct OnThreads {
    store: Arc<dyn ObjectStore>,
    handle: Handle,
    /// `None` only while this value is dropped.
    runtime: Option<Runtime>,
}

impl Drop for OnThreads {
    fn drop(&mut self) {
        // A task cannot wait for threads, and one of them can hang in a network file system.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl OnThreads {
    fn run<T, F>(&self, call: F) -> StoreFuture<'_, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        Box::pin(async move {
            let mut task = AbortOnDrop(self.handle.spawn(call));
            (&mut task.0).await.map_err(|error| other(format!("the call has ended: {error}")))?
        })
    }
}

impl ObjectStore for OnThreads {
    fn put<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.put(&name, chunks).await })
    }

    fn put_short_lived<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.put_short_lived(&name, chunks).await })
    }

    fn get<'s>(&'s self, name: &'s str, range: Option<Range<u64>>) -> StoreFuture<'s, Bytes> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.get(&name, range).await })
    }

    fn describe<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ObjectInfo> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.describe(&name).await })
    }

    fn lifecycle<'s>(&'s self, name: &'s str) -> StoreFuture<'s, Option<Lifecycle>> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.lifecycle(&name).await })
    }

    fn list<'s>(&'s self, folder: &'s str, token: Option<&'s str>) -> StoreFuture<'s, Page> {
        let store = Arc::clone(&self.store);
        let folder = folder.to_owned();
        let token = token.map(str::to_owned);
        self.run(async move { store.list(&folder, token.as_deref()).await })
    }

    fn folders(&self) -> StoreFuture<'_, Vec<String>> {
        let store = Arc::clone(&self.store);
        self.run(async move { store.folders().await })
    }

    fn delete<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ()> {
        let store = Arc::clone(&self.store);
        let name = name.to_owned();
        self.run(async move { store.delete(&name).await })
    }
}
