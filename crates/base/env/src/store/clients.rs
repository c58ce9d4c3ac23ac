//! The clients of the three clouds, each with only the configured source of credentials.

use std::sync::Arc;
use std::time::Duration;

use chronik_types::Secret;
use futures_util::future::BoxFuture;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::client::{HttpClient, HttpConnector, ReqwestConnector};
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder};
use object_store::list::PaginatedListStore;
use object_store::{ClientConfigKey, ClientOptions, RetryConfig};
use rustls::ClientConfig;

use super::lifecycle::LifecycleClient;
use super::real::other;
use super::{AwsKey, AzureCredentials, Bucket, Credentials, S3, Service, StoreError, causes};
use crate::http::proxy::Proxy;
use crate::http::web_url;
use crate::{Disk as _, RealDisk};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Enough for an object of 16 MiB on a slow connection. Callers have shorter deadlines.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
const ALL_HOSTS: &str = "*,0.0.0.0/0,::/0";

type Variables<'v> = &'v dyn Fn(&str) -> Option<String>;

/// The client of a bucket.
pub(super) trait Client: object_store::ObjectStore + PaginatedListStore {
    /// Fills the cache of credentials.
    fn log_in(&self) -> BoxFuture<'_, object_store::Result<()>>;
}

macro_rules! clients {
    ($($client:ty),+) => {$(
        impl Client for $client {
            fn log_in(&self) -> BoxFuture<'_, object_store::Result<()>> {
                Box::pin(async { self.credentials().get_credential().await.map(drop) })
            }
        }
    )+};
}

clients!(AmazonS3, MicrosoftAzure, GoogleCloudStorage);

/// The clients of one bucket.
pub(super) struct Clients {
    pub objects: Box<dyn Client>,
    /// Only for S3.
    pub lifecycle: Option<LifecycleClient>,
    /// The source of credentials, for messages.
    pub source: &'static str,
}

/// The URL of the server of a bucket.
pub(super) fn server(bucket: &Bucket) -> String {
    bucket.endpoint.clone().unwrap_or_else(|| match &bucket.service {
        Service::S3(S3 { region, .. }) => aws_endpoint("s3", region),
        Service::Azure { account, .. } => format!("https://{account}.blob.core.windows.net"),
        Service::Google { .. } => "https://storage.googleapis.com".to_owned(),
    })
}

/// The regions in China have a domain of their own, which the library does not know.
fn aws_endpoint(service: &str, region: &str) -> String {
    let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
    format!("https://{service}.{region}.{domain}")
}

fn invalid(error: &object_store::Error) -> StoreError {
    other(causes::one_line(&causes::innermost(error)))
}

/// Sends no request.
pub(super) fn build(
    bucket: &Bucket,
    tls: Option<Arc<ClientConfig>>,
    variables: Variables<'_>,
) -> Result<Clients, StoreError> {
    let server = server(bucket);
    let url = web_url(&server);
    let url = url.ok_or_else(|| other(format!("the endpoint {server} is not a valid URL")))?;

    let is_http = url.scheme() == "http";
    let exchanges_token = matches!(
        bucket.service,
        Service::S3(S3 { credentials: Credentials::WebIdentity { .. }, .. })
            | Service::Azure { credentials: AzureCredentials::Workload { .. }, .. }
    );
    // Otherwise a machine without certificates could not use HTTP either.
    let options =
        options(is_http, variables)?.with_no_system_certificates(is_http && !exchanges_token);
    let connector = Connector(tls);
    let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };

    let built = match &bucket.service {
        Service::S3(s3) => {
            let builder = AmazonS3Builder::new()
                .with_client_options(options.clone())
                .with_http_connector(connector.clone())
                .with_retry(retry);
            let (builder, source) = with_credentials(
                with_bucket(builder, &bucket.name, &server, s3),
                &s3.region,
                &s3.credentials,
            );
            builder.build().map(|client| {
                let lifecycle = LifecycleClient {
                    connector,
                    options,
                    bucket_url: s3_bucket_url(&bucket.name, &server, s3),
                    region: s3.region.clone(),
                    credentials: Arc::clone(client.credentials()),
                };
                Clients { objects: Box::new(client), lifecycle: Some(lifecycle), source }
            })
        }
        Service::Azure { account, credentials } => {
            let builder = MicrosoftAzureBuilder::new()
                .with_client_options(options)
                .with_http_connector(connector)
                .with_retry(retry);
            let builder = builder
                .with_account(account)
                .with_container_name(&bucket.name)
                .with_endpoint(server);
            let (builder, source) = with_azure_credentials(builder, credentials);
            builder.build().map(|client| Clients {
                objects: Box::new(client),
                lifecycle: None,
                source,
            })
        }
        Service::Google { key_file } => {
            let builder = GoogleCloudStorageBuilder::new()
                .with_client_options(options)
                .with_http_connector(connector)
                .with_retry(retry);
            let builder = builder
                .with_bucket_name(&bucket.name)
                .with_base_url(&server)
                .with_disable_bulk_delete(true);
            let (builder, source) =
                with_google_credentials(builder, key_file.as_deref(), variables)?;
            builder.build().map(|client| Clients {
                objects: Box::new(client),
                lifecycle: None,
                source,
            })
        }
    };

    built.map_err(|error| build_failure(&bucket.service, &error))
}

/// The error for a client that cannot be built. It names the setting with the credentials, if the library parses them.
fn build_failure(service: &Service, error: &object_store::Error) -> StoreError {
    let key = match service {
        Service::Azure { credentials: AzureCredentials::Key(_), .. } => "secret.key",
        Service::Azure { credentials: AzureCredentials::Signature(_), .. } => "session.token",
        Service::Google { key_file: Some(_) } => "key.file",
        _ => return invalid(error),
    };
    other(format!("remote.log.storage.{key} is malformed: {}", invalid(error).message))
}

pub(super) async fn aws_key(region: &str, credentials: &Credentials) -> Result<AwsKey, StoreError> {
    let needs_tls = matches!(credentials, Credentials::WebIdentity { .. });
    let options = options(false, &crate::env_var)?.with_no_system_certificates(!needs_tls);
    let builder = AmazonS3Builder::new()
        .with_client_options(options)
        .with_region(region)
        .with_bucket_name("unused");
    let (builder, source) = with_credentials(
        builder.with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() }),
        region,
        credentials,
    );
    let client = builder.build().map_err(|error| invalid(&error))?;

    let key = client
        .credentials()
        .get_credential()
        .await
        .map_err(|error| causes::of_login(&error, source))?;
    Ok(AwsKey {
        id: key.key_id.clone(),
        secret: Secret::new(&key.secret_key),
        session_token: key.token.as_ref().map(Secret::new),
    })
}

fn options(is_http: bool, variables: Variables<'_>) -> Result<ClientOptions, StoreError> {
    with_proxy(
        ClientOptions::new().with_timeout(REQUEST_TIMEOUT).with_allow_http(is_http),
        is_http,
        variables,
    )
}

/// Creates HTTP clients with the TLS settings of the operator. Those of the library do not accept the certificate of an
/// authority as that of a server, which is what `openssl req -x509` writes.
#[derive(Clone, Debug)]
pub(super) struct Connector(Option<Arc<ClientConfig>>);

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let Some(tls) = &self.0 else { return ReqwestConnector::default().connect(options) };
        let value = |key| options.get_config_value(&key).unwrap_or_default();
        let client = reqwest::Proxy::all(value(ClientConfigKey::ProxyUrl)).and_then(|proxy| {
            reqwest::Client::builder()
                .proxy(proxy.no_proxy(reqwest::NoProxy::from_string(&value(
                    ClientConfigKey::ProxyExcludes,
                ))))
                .tls_backend_preconfigured(ClientConfig::clone(tls))
                .https_only(value(ClientConfigKey::AllowHttp) != "true")
                .http1_only()
                .connect_timeout(CONNECT_TIMEOUT)
                .timeout(REQUEST_TIMEOUT)
                .build()
        });
        client
            .map(HttpClient::new)
            .map_err(|error| object_store::Error::Generic { store: "HTTP", source: error.into() })
    }
}

/// Ceph signs the colon after a tenant with its escape.
fn escaped(bucket_name: &str) -> String {
    bucket_name.replace(':', "%3A")
}

fn s3_bucket_url(name: &str, server: &str, s3: &S3) -> String {
    match s3.is_virtual_hosted {
        true => server.replacen("://", &format!("://{name}."), 1),
        false => format!("{}/{}", server.trim_end_matches('/'), escaped(name)),
    }
}

fn with_bucket(builder: AmazonS3Builder, name: &str, server: &str, s3: &S3) -> AmazonS3Builder {
    let mut builder = builder
        .with_bucket_name(escaped(name))
        .with_region(&s3.region)
        .with_virtual_hosted_style_request(s3.is_virtual_hosted)
        .with_endpoint(if s3.is_virtual_hosted {
            s3_bucket_url(name, server, s3)
        } else {
            server.to_owned()
        })
        // Some servers lack DeleteObjects, and its errors are inside a successful response.
        .with_disable_bulk_delete(true);

    if s3.has_checksums {
        builder = builder.with_checksum_algorithm(Checksum::SHA256);
    }
    if let Some(key) = &s3.kms_key {
        builder = builder.with_sse_kms_encryption(key);
    }
    builder
}

fn with_azure_credentials(
    builder: MicrosoftAzureBuilder,
    credentials: &AzureCredentials,
) -> (MicrosoftAzureBuilder, &'static str) {
    match credentials {
        AzureCredentials::Key(key) => (
            builder.with_credential_type("access_key").with_access_key(key.expose()),
            "the configuration",
        ),
        AzureCredentials::Signature(token) => (
            builder
                .with_credential_type("sas_token")
                .with_config(AzureConfigKey::SasKey, token.expose()),
            "the configuration",
        ),
        AzureCredentials::Workload { token_file, client, tenant, authority } => {
            let mut builder = builder
                .with_credential_type("workload_identity")
                .with_federated_token_file(token_file)
                .with_client_id(client)
                .with_tenant_id(tenant);
            if let Some(authority) = authority {
                builder = builder.with_authority_host(authority);
            }
            (builder, "Microsoft Entra ID")
        }
        AzureCredentials::Instance { client, endpoint } => {
            let mut builder = builder.with_credential_type("managed_identity");
            if let Some(client) = client {
                builder = builder.with_client_id(client);
            }
            if let Some(endpoint) = endpoint {
                builder = builder.with_msi_endpoint(endpoint);
            }
            (builder, "the instance metadata service")
        }
    }
}

fn with_google_credentials(
    builder: GoogleCloudStorageBuilder,
    key_file: Option<&str>,
    variables: Variables<'_>,
) -> Result<(GoogleCloudStorageBuilder, &'static str), StoreError> {
    if let Some(path) = key_file {
        let key = RealDisk
            .read(path.as_ref(), 1 << 20)
            .map_err(|error| other(format!("cannot read {path}: {error}")))?;
        return Ok((
            builder.with_service_account_key(String::from_utf8_lossy(&key)),
            "the key of the service account",
        ));
    }

    // The library would prefer a personal login of `gcloud` to the metadata server.
    let login = variables("HOME")
        .map(|home| format!("{home}/.config/gcloud/application_default_credentials.json"));
    match login.filter(|path| RealDisk.exists(path.as_ref())) {
        Some(path) => Err(other(format!(
            "the login in {path} would replace that of the instance; remove it, or set remote.log.storage.key.file"
        ))),
        None => Ok((builder, "the metadata server")),
    }
}

/// Always sets a proxy, because otherwise the client selects one itself, even for credentials.
fn with_proxy(
    options: ClientOptions,
    is_http: bool,
    variables: Variables<'_>,
) -> Result<ClientOptions, StoreError> {
    let Some(proxy) = Proxy::of_scheme(if is_http { "http" } else { "https" }, variables) else {
        let options = options.with_proxy_url("http://unused.invalid");
        return Ok(options.with_proxy_excludes(ALL_HOSTS));
    };

    proxy.check().map_err(other)?;
    Ok(options.with_proxy_url(proxy.url).with_proxy_excludes(proxy.exceptions))
}

fn with_credentials(
    builder: AmazonS3Builder,
    region: &str,
    credentials: &Credentials,
) -> (AmazonS3Builder, &'static str) {
    match credentials {
        Credentials::Static(AwsKey { id, secret, session_token }) => {
            let mut builder =
                builder.with_access_key_id(id).with_secret_access_key(secret.expose());
            if let Some(token) = session_token {
                builder = builder.with_token(token.expose());
            }
            (builder, "the configuration")
        }
        Credentials::WebIdentity { token_file, role, session } => (
            builder
                .with_config(Key::WebIdentityTokenFile, token_file)
                .with_config(Key::RoleArn, role)
                .with_config(Key::StsEndpoint, aws_endpoint("sts", region))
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
        Credentials::Instance { endpoint } => {
            let builder = match endpoint {
                Some(endpoint) => builder.with_metadata_endpoint(endpoint),
                None => builder,
            };
            (builder, "the instance metadata service")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_web_identity_uses_the_token_service_of_its_region() {
        let identity = Credentials::WebIdentity {
            token_file: "token".into(),
            role: "role".into(),
            session: "node".into(),
        };
        let endpoint = |region| {
            let (builder, _) = with_credentials(AmazonS3Builder::new(), region, &identity);
            builder.get_config_value(&Key::StsEndpoint).unwrap()
        };
        assert_eq!(endpoint("cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn");
        assert_eq!(endpoint("eu-west-1"), "https://sts.eu-west-1.amazonaws.com");
    }
}
