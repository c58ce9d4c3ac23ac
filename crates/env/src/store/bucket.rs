//! A bucket of a cloud, or of a compatible server.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use object_store::list::{PaginatedListOptions, PaginatedListResult};
use object_store::{ObjectStoreExt as _, path::Path};
use rustls::ClientConfig;

use super::clients::{self, Client};
use super::{
    Bucket, ObjectInfo, ObjectStore, Page, Service, StoreError, StoreErrorKind, StoreFuture,
    causes, prefix_of, real,
};

pub(super) struct BucketStore {
    client: Box<dyn Client>,
    /// The URL of the bucket, for messages.
    bucket: String,
    /// The beginning of all keys: empty, or a folder with a final `/`.
    prefix: String,
    /// The URL of the server, for messages.
    server: String,
    /// The source of credentials, for messages.
    source: &'static str,
}

impl BucketStore {
    /// Sends no request.
    pub(super) fn new(bucket: &Bucket, tls: Option<Arc<ClientConfig>>) -> Result<Self, StoreError> {
        let (client, source) = clients::build(bucket, tls, &crate::env_var)?;
        let scheme = match bucket.service {
            Service::S3(_) => "s3",
            Service::Azure { .. } => "azure",
            Service::Google { .. } => "gs",
        };
        Ok(Self {
            client,
            bucket: format!("{scheme}://{}", bucket.name),
            prefix: prefix_of(&bucket.folder),
            server: clients::server(bucket),
            source,
        })
    }

    /// Fills the cache of credentials first, so that an error of their source is not taken for one of the bucket.
    async fn client(&self) -> Result<&dyn Client, StoreError> {
        self.client.log_in().await.map_err(|error| causes::of_login(&error, self.source))?;
        Ok(&*self.client)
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
