//! A bucket of a cloud, or of a compatible server.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::list::{PaginatedListOptions, PaginatedListResult};
use object_store::{Attribute, Attributes, ObjectStoreExt as _, PutPayload, path::Path};
use rustls::ClientConfig;

use super::clients::{self, Client, Clients};
use super::lifecycle::parent_of;
use super::{
    Bucket, Lifecycle, ObjectInfo, ObjectStore, Page, Service, StoreError, StoreErrorKind,
    StoreFuture, causes, prefix_of, real,
};

pub(super) struct BucketStore {
    clients: Clients,
    /// The URL of the bucket, for messages.
    bucket: String,
    /// The beginning of all keys: empty, or a folder with a final `/`.
    prefix: String,
    /// The URL of the server, for messages.
    server: String,
    /// The storage class without a minimum duration.
    standard_class: &'static str,
    /// Set when a write has failed with that class, and has then succeeded without it.
    refuses_class: AtomicBool,
}

impl BucketStore {
    /// Sends no request.
    pub(super) fn new(bucket: &Bucket, tls: Option<Arc<ClientConfig>>) -> Result<Self, StoreError> {
        let (scheme, standard_class) = match bucket.service {
            Service::S3(_) => ("s3", "STANDARD"),
            Service::Azure { .. } => ("azure", "Hot"),
            Service::Google { .. } => ("gs", "STANDARD"),
        };
        Ok(Self {
            clients: clients::build(bucket, tls, &crate::env_var)?,
            bucket: format!("{scheme}://{}", bucket.name),
            prefix: prefix_of(&bucket.folder),
            server: clients::server(bucket),
            standard_class,
            refuses_class: AtomicBool::new(false),
        })
    }

    /// Fills the cache of credentials first, so that an error of their source is not taken for one of the bucket.
    async fn client(&self) -> Result<&dyn Client, StoreError> {
        let Clients { objects, source, .. } = &self.clients;
        objects.log_in().await.map_err(|error| causes::of_login(&error, source))?;
        Ok(&**objects)
    }

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }

    fn failure(&self, verb: &str, name: &str, error: &object_store::Error) -> StoreError {
        let (kind, cause) = causes::of_request(error, &self.server);
        let needs_object = matches!(verb, "read" | "delete");
        let is_wrong_place = kind == StoreErrorKind::NotFound && !needs_object;
        let message = format!("cannot {verb} {}/{}{name}: {cause}", self.bucket, self.prefix);
        StoreError {
            kind: if is_wrong_place { StoreErrorKind::Other } else { kind },
            message: causes::one_line(&message),
        }
    }

    async fn page(
        &self,
        folder: &str,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult, StoreError> {
        let prefix = format!("{}{}", self.prefix, prefix_of(folder));
        let prefix = Some(prefix.as_str()).filter(|prefix| !prefix.is_empty());
        let page = self.client().await?.list_paginated(prefix, options).await;
        let mut page = page.map_err(|error| self.failure("list", folder, &error))?;
        page.page_token.take_if(|token| token.is_empty());
        Ok(page)
    }

    /// The names of those paths that are in `folder`. Some tools store an empty object for a folder itself.
    fn names(&self, folder: &str, paths: impl Iterator<Item = Path>) -> Vec<String> {
        let name = |path: Path| Some(path.as_ref().strip_prefix(&self.prefix)?.to_owned());
        let folder = prefix_of(folder);
        let mut names: Vec<_> =
            paths.filter_map(name).filter(|name| name.starts_with(&folder)).collect();
        names.sort_unstable();
        names
    }
}

impl ObjectStore for BucketStore {
    fn put<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            let client = self.client().await?;
            let stored = client.put(&self.path(name), chunks.into_iter().collect()).await;
            stored.map(drop).map_err(|error| self.failure("write", name, &error))
        })
    }

    fn put_short_lived<'s>(&'s self, name: &'s str, chunks: Vec<Bytes>) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            if self.refuses_class.load(Ordering::Relaxed) {
                return self.put(name, chunks).await;
            }

            let payload: PutPayload = chunks.iter().cloned().collect();
            let class = Attributes::from_iter([(Attribute::StorageClass, self.standard_class)]);
            match self.client().await?.put_opts(&self.path(name), payload, class.into()).await {
                Err(error) if causes::can_refuse_class(&error) => {
                    self.put(name, chunks).await?;
                    self.refuses_class.store(true, Ordering::Relaxed);
                    Ok(())
                }
                stored => stored.map(drop).map_err(|error| self.failure("write", name, &error)),
            }
        })
    }

    fn get<'s>(&'s self, name: &'s str, range: Option<Range<u64>>) -> StoreFuture<'s, Bytes> {
        Box::pin(async move {
            let content = real::read(self.client().await?, &self.path(name), range).await;
            content.map_err(|error| self.failure("read", name, &error))
        })
    }

    fn describe<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ObjectInfo> {
        Box::pin(async move {
            let info = real::describe(self.client().await?, &self.path(name)).await;
            info.map_err(|error| self.failure("read", name, &error))
        })
    }

    fn lifecycle<'s>(&'s self, name: &'s str) -> StoreFuture<'s, Option<Lifecycle>> {
        Box::pin(async move {
            let Some(rules) = &self.clients.lifecycle else { return Ok(None) };
            let path = self.path(name);
            let properties = real::properties(self.client().await?, &path).await;
            let version = properties.map_err(|error| self.failure("read", name, &error))?.version;

            // Objects have the version `null` while versioning is suspended.
            if version.is_none_or(|version| version == "null") {
                return Ok(None);
            }
            rules.of_folder(parent_of(path.as_ref())).await.map(Some)
        })
    }

    fn list<'s>(&'s self, folder: &'s str, token: Option<&'s str>) -> StoreFuture<'s, Page> {
        Box::pin(async move {
            let page_token = token.map(str::to_owned);
            let options = PaginatedListOptions { page_token, ..PaginatedListOptions::default() };
            let page = self.page(folder, options).await?;
            let paths = page.result.objects.into_iter().map(|object| object.location);
            Ok(Page { names: self.names(folder, paths), next: page.page_token })
        })
    }

    fn folders(&self) -> StoreFuture<'_, Vec<String>> {
        Box::pin(async move {
            let mut folders = Vec::new();
            let mut page_token = None;
            loop {
                let delimiter = Some("/".into());
                let options = PaginatedListOptions { delimiter, page_token, ..Default::default() };
                let page = self.page("", options).await?;
                folders.extend(page.result.common_prefixes);
                page_token = page.page_token;
                if page_token.is_none() {
                    return Ok(self.names("", folders.into_iter()));
                }
            }
        })
    }

    fn delete<'s>(&'s self, name: &'s str) -> StoreFuture<'s, ()> {
        Box::pin(async move {
            let deleted = self.client().await?.delete(&self.path(name)).await;
            match deleted.map_err(|error| self.failure("delete", name, &error)) {
                Err(error) if error.kind == StoreErrorKind::NotFound => Ok(()),
                deleted => deleted,
            }
        })
    }
}
