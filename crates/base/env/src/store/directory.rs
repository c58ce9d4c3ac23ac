//! A directory as a store: one file for each object.

use std::error::Error;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use object_store::{ObjectStore as _, ObjectStoreExt as _, local::LocalFileSystem, path::Path};

use super::{ObjectInfo, ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture, causes, real};
use crate::{Disk as _, RealDisk, blocking};

/// Empty folders remain at these first levels, where all brokers write. Their removal could make a put fail.
const PERMANENT_LEVELS: usize = 2;

pub(super) struct Directory {
    root: PathBuf,
}

impl Directory {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root }
    }

    /// Resolves the root for each call, because a file system can be mounted after the start.
    async fn files(&self) -> Result<LocalFileSystem, StoreError> {
        let root = self.root.clone();
        let files = blocking(move || {
            if !root.is_dir() {
                RealDisk.create_dir_all_durably(&root)?;
            }
            LocalFileSystem::new_with_prefix(root).map_err(io::Error::other)
        });
        match files.await {
            Ok(files) => Ok(files.with_fsync(true)),
            Err(error) => Err(self.failure("open", "", &error)),
        }
    }

    fn failure(&self, verb: &str, name: &str, error: &(dyn Error + 'static)) -> StoreError {
        let cause = causes::innermost(error);
        let io_kind = causes::find::<io::Error>(error).map(io::Error::kind);
        let is_missing =
            io_kind == Some(io::ErrorKind::NotFound) || cause.contains(" range starting at ");
        let kind = match io_kind {
            Some(io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) => {
                StoreErrorKind::Denied
            }
            _ if is_missing && verb == "read" => StoreErrorKind::NotFound,
            _ => StoreErrorKind::Other,
        };
        let message = format!("cannot {verb} {}: {cause}", self.root.join(name).display());
        StoreError { kind, message: causes::one_line(&message) }
    }

    async fn remove_empty_folders(&self, name: &str) {
        let folders = std::path::Path::new(name).ancestors().skip(1);
        let folders = folders.take_while(|folder| folder.components().count() > PERMANENT_LEVELS);
        let folders: Vec<_> = folders.map(|folder| self.root.join(folder)).collect();
        // The first folder that is not empty ends this.
        let _ = blocking(move || folders.iter().try_for_each(std::fs::remove_dir)).await;
    }
}

impl ObjectStore for Directory {
    fn put<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            let files = self.files().await?;
            let stored = files.put(&Path::from(name), chunks.into_iter().collect()).await;
            stored.map(drop).map_err(|error| self.failure("write", name, &error))
        })
    }

    fn get<'s>(&'s self, name: &'s str, range: Option<Range<u64>>) -> StoreFuture<'s, Bytes> {
        Box::pin(async move {
            let content = real::read(&self.files().await?, &Path::from(name), range).await;
            content.map_err(|error| self.failure("read", name, &error))
        })
    }

    fn describe<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ObjectInfo> {
        Box::pin(async move {
            let info = real::describe(&self.files().await?, &Path::from(name)).await;
            info.map_err(|error| self.failure("read", name, &error))
        })
    }

    /// One page has all names, because a directory has no order in which a listing could continue.
    fn list<'s>(&'s self, folder: &'s str, _token: Option<&'s str>) -> StoreFuture<'s, Page> {
        Box::pin(async move {
            let objects = self.files().await?.list(Some(&Path::from(folder)));
            let names = objects.map_ok(|object| String::from(object.location)).try_collect().await;
            let mut names: Vec<_> = names.map_err(|error| self.failure("list", folder, &error))?;
            names.sort_unstable();
            Ok(Page { names, next: None })
        })
    }

    fn folders(&self) -> StoreFuture<'_, Vec<String>> {
        Box::pin(async move {
            let listing = self.files().await?.list_with_delimiter(None).await;
            let listing = listing.map_err(|error| self.failure("list", "", &error))?;
            Ok(listing.common_prefixes.into_iter().map(String::from).collect())
        })
    }

    fn delete<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            match self.files().await?.delete(&Path::from(name)).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failure("delete", name, &error)),
            }
            self.remove_empty_folders(name).await;
            Ok(())
        })
    }
}
