//! A bucket of S3, or of a compatible server.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore as _};
use object_store::{ClientOptions, ObjectStoreExt as _, RetryConfig, path::Path};
use ureq::http::Uri;

use super::real::{self, other};
use super::{Bucket, Credentials, ObjectStore, Page, StoreError, StoreErrorKind, StoreFuture};
use super::{causes, prefix_of};

/// Enough for an object of 16 MiB on a slow connection. Callers have shorter deadlines.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// This machine and the services of credentials are never reached through a proxy.
const DIRECT_HOSTS: &str = "localhost,127.0.0.0/8,::1,169.254.0.0/16,fd00:ec2::/32";
const ALL_HOSTS: &str = "*,0.0.0.0/0,::/0";

type Variables<'v> = &'v dyn Fn(&str) -> Option<String>;

pub(super) struct S3 {
    client: AmazonS3,
    bucket: String,
    /// The beginning of all keys: empty, or a folder with a final `/`.
    prefix: String,
    /// The URL of the server, for messages.
    server: String,
    /// The source of credentials, for messages.
    source: &'static str,
}

impl S3 {
    /// Sends no request. `variables` are read only for the proxy.
    pub(super) fn new(bucket: &Bucket, variables: Variables<'_>) -> Result<Self, StoreError> {
        let aws = || format!("https://s3.{}.amazonaws.com", bucket.region);
        let server = bucket.endpoint.clone().unwrap_or_else(aws);
        if !server.parse::<Uri>().is_ok_and(|url| url.host().is_some_and(|host| !host.is_empty())) {
            return Err(other(format!("the endpoint {server} is not a valid URL")));
        }
        let is_http = server.starts_with("http://");
        let uses_tls = !is_http || matches!(bucket.credentials, Credentials::WebIdentity { .. });
        let options = ClientOptions::new()
            .with_timeout(REQUEST_TIMEOUT)
            .with_allow_http(is_http)
            // Otherwise a machine without certificates could not use HTTP either.
            .with_no_system_certificates(!uses_tls);
        let builder = AmazonS3Builder::new()
            .with_client_options(with_proxy(options, is_http, variables)?)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() })
            .with_bucket_name(&bucket.name)
            .with_region(&bucket.region)
            // Some servers lack DeleteObjects, and its errors are inside a successful response.
            .with_disable_bulk_delete(true);
        let builder = match &bucket.endpoint {
            Some(endpoint) => builder.with_endpoint(endpoint),
            // The certificates of AWS do not cover names with dots.
            None => builder.with_virtual_hosted_style_request(!bucket.name.contains('.')),
        };
        let (builder, source) = with_credentials(builder, &bucket.credentials);
        Ok(Self {
            client: builder.build().map_err(|error| other(causes::innermost(&error)))?,
            bucket: bucket.name.clone(),
            prefix: prefix_of(&bucket.folder),
            server,
            source,
        })
    }

    /// Fills the cache of credentials first, so that an error of their source is not taken for one of the bucket.
    async fn client(&self) -> Result<&AmazonS3, StoreError> {
        let Err(error) = self.client.credentials().get_credential().await else {
            return Ok(&self.client);
        };
        let (kind, cause) = causes::of_request(&error, "it");
        Err(StoreError {
            kind: if kind == StoreErrorKind::NotFound { StoreErrorKind::Denied } else { kind },
            message: causes::one_line(&format!("no credentials from {}: {cause}", self.source)),
        })
    }

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }

    fn failure(&self, verb: &str, name: &str, error: &object_store::Error) -> StoreError {
        let (kind, cause) = causes::of_request(error, &self.server);
        let needs_object = matches!(verb, "read" | "delete");
        let is_wrong_place = kind == StoreErrorKind::NotFound && !needs_object;
        let message = format!("cannot {verb} s3://{}/{}{name}: {cause}", self.bucket, self.prefix);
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

/// Always sets a proxy, because otherwise the client selects one itself, even for credentials.
fn with_proxy(
    options: ClientOptions,
    is_http: bool,
    variables: Variables<'_>,
) -> Result<ClientOptions, StoreError> {
    let read = |name: &str| {
        [name.to_owned(), name.to_uppercase()].into_iter().find_map(|name| {
            let value = variables(&name)?.trim().to_owned();
            (!value.is_empty()).then_some((name, value))
        })
    };
    let exceptions = read("no_proxy").map(|(_, list)| list).unwrap_or_default();
    let proxy = read(if is_http { "http_proxy" } else { "https_proxy" });
    let Some((name, url)) = proxy.or_else(|| read("all_proxy")).filter(|_| exceptions != "*")
    else {
        return Ok(options.with_proxy_url("http://unused.invalid").with_proxy_excludes(ALL_HOSTS));
    };
    if ureq::Proxy::new(&url).is_err() {
        // The value can contain a password.
        return Err(other(format!(
            "the variable {name} is not the URL of a proxy; write http://[USER:PASSWORD@]HOST:PORT"
        )));
    }
    Ok(options.with_proxy_url(url).with_proxy_excludes(format!("{DIRECT_HOSTS},{exceptions}")))
}

fn with_credentials(
    builder: AmazonS3Builder,
    credentials: &Credentials,
) -> (AmazonS3Builder, &'static str) {
    match credentials {
        Credentials::Static { access_key, secret_key } => (
            builder.with_access_key_id(access_key).with_secret_access_key(secret_key.expose()),
            "the configuration",
        ),
        Credentials::WebIdentity { token_file, role, session } => (
            builder
                .with_config(Key::WebIdentityTokenFile, token_file)
                .with_config(Key::RoleArn, role)
                .with_config(Key::RoleSessionName, session),
            "the token service of AWS (STS)",
        ),
        Credentials::ContainerPath { path } => (
            builder.with_config(Key::ContainerCredentialsRelativeUri, path),
            "the agent of the container",
        ),
        Credentials::ContainerUrl { url, token_file } => (
            builder
                .with_config(Key::ContainerCredentialsFullUri, url)
                .with_config(Key::ContainerAuthorizationTokenFile, token_file),
            "the agent of the container",
        ),
        Credentials::Instance { endpoint } => (
            endpoint.iter().fold(builder, AmazonS3Builder::with_metadata_endpoint),
            "the instance metadata service",
        ),
    }
}

impl ObjectStore for S3 {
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
            let (mut folders, mut page_token) = (Vec::new(), None);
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
