//! A bucket of one of the three clouds, and its source of credentials. No source replaces another one.

use std::path::PathBuf;

use chronik_env::store::{AwsKey, AzureCredentials, Bucket, Credentials, S3, Service};
use chronik_types::Secret;

use super::{Host, URL};
use crate::node::values::Values;

pub(super) const ENDPOINT: &str = "remote.log.storage.endpoint";
pub(super) const REGION: &str = "remote.log.storage.region";
pub(super) const ACCESS_KEY: &str = "remote.log.storage.access.key";
pub(super) const SECRET_KEY: &str = "remote.log.storage.secret.key";
const CREDENTIALS: &str = "remote.log.storage.credentials";
const SESSION_TOKEN: &str = "remote.log.storage.session.token";
const ACCOUNT: &str = "remote.log.storage.account";
const KEY_FILE: &str = "remote.log.storage.key.file";
const CA_FILE: &str = "remote.log.storage.ca.location";
const ADDRESSING: &str = "remote.log.storage.addressing";
const CHECKSUM: &str = "remote.log.storage.checksum";
const KMS_KEY: &str = "remote.log.storage.kms.key";

/// Each key, with the schemes of the URLs for which it has an effect.
const KEYS: [(&str, &[&str]); 12] = [
    (ENDPOINT, &["s3", "azure", "gs"]),
    (CREDENTIALS, &["s3", "azure", "gs"]),
    (CA_FILE, &["s3", "azure", "gs"]),
    (SECRET_KEY, &["s3", "azure"]),
    (SESSION_TOKEN, &["s3", "azure"]),
    (REGION, &["s3"]),
    (ACCESS_KEY, &["s3"]),
    (ADDRESSING, &["s3"]),
    (CHECKSUM, &["s3"]),
    (KMS_KEY, &["s3"]),
    (ACCOUNT, &["azure"]),
    (KEY_FILE, &["gs"]),
];

/// The key to change, and the reason.
type Rejection = (&'static str, String);

fn scheme(url: &str) -> &str {
    url.split_once("://").map_or("", |(scheme, _)| scheme)
}

pub(super) fn report_unused(values: &mut Values<'_>, url: &str) {
    if !["", "s3"].contains(&scheme(url)) && values.set_text(KMS_KEY).is_some() {
        let reason = "only S3 encrypts objects with this key; configure the encryption in the store, and remove the key";
        values.reject(KMS_KEY, reason.to_owned());
    }

    let unused =
        KEYS.iter().filter(|(key, schemes)| values.is_set(key) && !schemes.contains(&scheme(url)));
    let keys = Vec::from_iter(unused.map(|(key, _)| *key)).join(", ");
    if !keys.is_empty() {
        values.notices.push(format!("without effect with this kind of {URL}: {keys}"));
    }
}

pub(super) fn ca_file(values: &Values<'_>, host: &Host<'_>, url: &str) -> Option<PathBuf> {
    let path = match scheme(url) {
        "s3" => values.set_text(CA_FILE).or_else(|| host.variable("AWS_CA_BUNDLE")),
        "azure" | "gs" => values.set_text(CA_FILE),
        _ => None,
    };
    let is_plain_http = values.set_text(ENDPOINT).is_some_and(|url| url.starts_with("http://"));
    if is_plain_http { None } else { path.map(PathBuf::from) }
}

/// Whether `text` needs no escapes in a URL or a header.
fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    text.chars().all(is_allowed) && !matches!(text, "" | "." | "..")
}

/// `rest` follows the scheme and its slashes.
pub(super) fn resolve(
    values: &mut Values<'_>,
    host: &Host<'_>,
    scheme: &str,
    rest: &str,
) -> Option<Bucket> {
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    let (name, folder) = rest.split_once('/').unwrap_or((rest, ""));

    // Ceph has TENANT:BUCKET, which must not be mistaken for HOST:PORT.
    let is_bucket = match name.split_once(':') {
        Some((tenant, bucket)) if scheme == "s3" && bucket.parse::<u16>().is_err() => {
            is_name(tenant) && is_name(bucket)
        }
        _ => is_name(name),
    };
    if !is_bucket || !rest.split('/').skip(1).all(is_name) {
        let reason = format!(
            "write {scheme}://BUCKET or {scheme}://BUCKET/PREFIX, with only letters, digits, \
             `-`, `_` and `.` between the slashes; the address of a server belongs in {ENDPOINT}"
        );
        values.reject(URL, reason);
    }

    let endpoint = endpoint(values);
    if !host.roles.broker {
        return None;
    }

    let source = values.text(CREDENTIALS);
    let secrets = [ACCESS_KEY, SECRET_KEY, SESSION_TOKEN, KEY_FILE]
        .into_iter()
        .filter(|key| values.is_set(key));
    let service = match (scheme, Vec::from_iter(secrets).join(" and ")) {
        (_, keys) if source != "static" && !keys.is_empty() => {
            Err((CREDENTIALS, format!("{source} does not use {keys}; remove them")))
        }
        ("s3", _) => s3(values, host, &source, name, endpoint.as_deref()).map(Service::S3),
        ("azure", _) => azure(values, host, &source),
        _ => google(values, &source),
    };
    let service = service.map_err(|(key, reason)| values.reject(key, reason)).ok()?;
    Some(Bucket { name: name.to_owned(), folder: folder.to_owned(), endpoint, service })
}

fn endpoint(values: &mut Values<'_>) -> Option<String> {
    let url = values.set_text(ENDPOINT)?;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.:/[]".contains(c);

    if url.contains('@') {
        let reason =
            format!("the URL must not contain credentials; set {ACCESS_KEY} and {SECRET_KEY}");
        values.reject(ENDPOINT, reason);
    } else if !(url.chars().all(is_allowed) && is_complete(&url)) {
        let reason = "write https://HOST[:PORT], or http://HOST[:PORT] for a server without TLS";
        values.reject(ENDPOINT, reason.to_owned());
    }
    Some(url.trim_end_matches('/').to_owned())
}

/// The clients of the stores add to this text, so it must be written as the parser would write its start.
fn is_complete(url: &str) -> bool {
    chronik_env::http::web_url(url)
        .is_some_and(|parsed| url.starts_with(&format!("{}://", parsed.scheme())))
}

fn is_ip_address(host: &str) -> bool {
    host.starts_with('[') || host.parse::<std::net::IpAddr>().is_ok()
}

/// The region in the configuration, or else in the environment, or else the default.
fn s3_region(values: &mut Values<'_>, host: &Host<'_>) -> Result<String, Rejection> {
    let of_environment =
        || host.variable("AWS_REGION").or_else(|| host.variable("AWS_DEFAULT_REGION"));
    let region =
        values.set_text(REGION).or_else(of_environment).unwrap_or_else(|| values.text(REGION));
    if !is_name(&region) {
        return Err((
            REGION,
            "this key or AWS_REGION is not the name of a region, such as eu-west-1".to_owned(),
        ));
    }

    if !values.is_set(REGION) && of_environment().is_some() {
        values.derived.insert(REGION, region.clone());
    }
    Ok(region)
}

fn s3(
    values: &mut Values<'_>,
    host: &Host<'_>,
    source: &str,
    name: &str,
    endpoint: Option<&str>,
) -> Result<S3, Rejection> {
    let region = s3_region(values, host)?;

    let server = endpoint
        .and_then(|url| url.split('/').nth(2))
        .map(|server| server.rsplit_once(':').map_or(server, |(host, _)| host));
    let is_virtual_hosted = match values.text(ADDRESSING).as_str() {
        "virtual" if name.contains(':') || server.is_some_and(is_ip_address) => {
            return Err((
                ADDRESSING,
                "virtual needs an endpoint with a host name, and a bucket without a tenant"
                    .to_owned(),
            ));
        }
        // The certificates of AWS do not cover names with dots.
        "auto" => endpoint.is_none() && !name.contains(['.', ':']),
        other => other == "virtual",
    };
    let has_checksums = match values.text(CHECKSUM).as_str() {
        "auto" => {
            server.is_none_or(|host| host.trim_end_matches(".cn").ends_with(".amazonaws.com"))
        }
        other => other == "sha256",
    };

    let credentials = match source {
        "static" => Credentials::Static(aws_key(values, host)?),
        role => Credentials::of_role(role, &|name| host.variable(name))
            .map_err(|reason| (CREDENTIALS, reason))?,
    };

    let kms_key = values.set_text(KMS_KEY);
    if !kms_key.as_deref().is_none_or(is_printable) {
        return Err((KMS_KEY, UNPRINTABLE.to_owned()));
    }
    Ok(S3 { region, credentials, is_virtual_hosted, has_checksums, kms_key })
}

const UNPRINTABLE: &str = "the value contains spaces or characters outside ASCII";

fn is_printable(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_graphic())
}

fn aws_key(values: &mut Values<'_>, host: &Host<'_>) -> Result<AwsKey, Rejection> {
    let (id, secret) = match (values.set_text(ACCESS_KEY), values.secret(SECRET_KEY)) {
        (Some(id), _) if !is_printable(&id) => return Err((ACCESS_KEY, UNPRINTABLE.to_owned())),
        (Some(id), Some(secret)) => (id, secret),
        (id, _) => {
            let reason = format!(
                "a bucket needs credentials; set {ACCESS_KEY} and {SECRET_KEY}, or set \
                 {CREDENTIALS} to web-identity, container or instance"
            );
            return Err((if id.is_none() { ACCESS_KEY } else { SECRET_KEY }, reason));
        }
    };

    let mut session_token = values.secret(SESSION_TOKEN);
    if session_token.is_none()
        && let Some(token) = host.variable("AWS_SESSION_TOKEN")
    {
        match host.variable("AWS_ACCESS_KEY_ID").is_none_or(|other| other == id) {
            true => session_token = Some(Secret::new(token)),
            false => values.notices.push(format!(
                "AWS_SESSION_TOKEN is not used, because it belongs to another key than \
                 {ACCESS_KEY}"
            )),
        }
    }
    if !session_token.as_ref().is_none_or(|token| is_printable(token.expose())) {
        return Err((SESSION_TOKEN, UNPRINTABLE.to_owned()));
    }
    Ok(AwsKey { id, secret, session_token })
}

fn azure(values: &Values<'_>, host: &Host<'_>, source: &str) -> Result<Service, Rejection> {
    let account =
        values.set_text(ACCOUNT).filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric()));
    let account = account.ok_or((
        ACCOUNT,
        "azure:// needs the name of the storage account, which has only letters and digits"
            .to_owned(),
    ))?;

    let required = |name: &str| {
        let reason = || {
            format!(
                "{source} requires the environment variable {name}, which AKS sets for a \
                 workload identity"
            )
        };
        host.variable(name).ok_or_else(|| (CREDENTIALS, reason()))
    };

    let credentials = match (source, values.secret(SECRET_KEY), values.secret(SESSION_TOKEN)) {
        ("static", Some(key), None) => AzureCredentials::Key(key),
        ("static", None, Some(signature)) => AzureCredentials::Signature(signature),
        ("static", ..) => {
            let reason = format!(
                "set either {SECRET_KEY} to the key of the account, or {SESSION_TOKEN} to a \
                 shared access signature, or {CREDENTIALS} to web-identity or instance"
            );
            return Err((SECRET_KEY, reason));
        }
        ("web-identity", ..) => AzureCredentials::Workload {
            token_file: required("AZURE_FEDERATED_TOKEN_FILE")?,
            client: required("AZURE_CLIENT_ID")?,
            tenant: required("AZURE_TENANT_ID")?,
            authority: host
                .variable("AZURE_AUTHORITY_HOST")
                .map(|url| url.trim_end_matches('/').to_owned()),
        },
        ("instance", ..) => AzureCredentials::Instance {
            client: host.variable("AZURE_CLIENT_ID"),
            endpoint: host.variable("IDENTITY_ENDPOINT"),
        },
        _ => return Err((CREDENTIALS, "Azure has static, web-identity and instance".to_owned())),
    };
    Ok(Service::Azure { account, credentials })
}

fn google(values: &Values<'_>, source: &str) -> Result<Service, Rejection> {
    match (source, values.set_text(KEY_FILE)) {
        ("static", None) => {
            let reason = format!(
                "a bucket needs credentials; name the JSON key of a service account, or set \
                 {CREDENTIALS} to instance"
            );
            Err((KEY_FILE, reason))
        }
        ("static" | "instance", key_file) => Ok(Service::Google { key_file }),
        _ => {
            let reason = "Google Cloud Storage has static and instance, which includes the \
                workload identity of GKE";
            Err((CREDENTIALS, reason.to_owned()))
        }
    }
}
