//! Tiered storage and backup: the object store, its credentials, and the intervals.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use chronik_env::store::{Bucket, Credentials, StoreLocation};

use super::{Roles, values::Values};

pub(super) const URL: &str = "remote.log.storage.url";
pub(super) const ENABLE: &str = "remote.log.storage.system.enable";
const BACKUP: &str = "remote.log.backup.enable";
const ENDPOINT: &str = "remote.log.storage.endpoint";
const REGION: &str = "remote.log.storage.region";
const CREDENTIALS: &str = "remote.log.storage.credentials";
const ACCESS_KEY: &str = "remote.log.storage.access.key";
const SECRET_KEY: &str = "remote.log.storage.secret.key";

/// The default store of a single node, in its primary directory.
const DEFAULT_DIRECTORY: &str = "remote";
const FORMS: &str = "s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY";

/// Settings of tiered storage and backup.
#[derive(Clone)]
pub struct Tier {
    /// `remote.log.storage.url`; empty without tiered storage.
    pub url: String,
    /// The store; `None` without a URL, and on a node that is only a controller.
    pub location: Option<StoreLocation>,
    /// `remote.log.upload.interval.ms`.
    pub upload_interval: Duration,
    /// `remote.log.local.delete.delay.ms`.
    pub local_delete_delay: Duration,
    /// `remote.log.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `remote.log.catalog.interval.ms`.
    pub catalog_interval: Duration,
    /// `memory.remote.bytes`.
    pub cache_bytes: usize,
}

/// The properties of a node that affect its store.
pub(super) struct Host<'h> {
    pub(super) roles: Roles,
    /// Whether it is the only voter.
    pub(super) is_alone: bool,
    pub(super) log_dirs: &'h [PathBuf],
    pub(super) primary_dir: Option<&'h PathBuf>,
    pub(super) environment: &'h [(String, String)],
}

pub(super) fn resolve(values: &mut Values<'_>, host: &Host<'_>) -> Tier {
    let (url, location) = match values.set_text(URL) {
        Some(url) => {
            let location = location(values, host, &url);
            (url, location)
        }
        None => default_store(values, host).unwrap_or_default(),
    };
    if !url.is_empty() {
        if values.is_set(ENABLE) && !values.flag(ENABLE) {
            let reason = format!(
                "false contradicts {URL} or {BACKUP}, which enable tiered storage; remove the key"
            );
            values.reject(ENABLE, reason);
        }
        values.derived.insert(URL, url.clone());
        values.derived.insert(ENABLE, "true".to_owned());
    }
    if !url.starts_with("s3://") {
        let keys = [ENDPOINT, REGION, CREDENTIALS, ACCESS_KEY, SECRET_KEY];
        let set: Vec<_> = keys.into_iter().filter(|key| values.is_set(key)).collect();
        if !set.is_empty() {
            let keys = set.join(", ");
            values
                .notices
                .push(format!("without effect, because {URL} is not s3://BUCKET: {keys}"));
        }
    }
    Tier {
        url,
        location: location.filter(|_| host.roles.broker),
        upload_interval: values.millis("remote.log.upload.interval.ms"),
        local_delete_delay: values.millis("remote.log.local.delete.delay.ms"),
        delete_delay: values.millis("remote.log.delete.delay.ms"),
        catalog_interval: values.millis("remote.log.catalog.interval.ms"),
        cache_bytes: values.size("memory.remote.bytes"),
    }
}

/// The URL and the store of a node that enables tiered storage without a URL.
fn default_store(
    values: &mut Values<'_>,
    host: &Host<'_>,
) -> Option<(String, Option<StoreLocation>)> {
    let key = [BACKUP, ENABLE].into_iter().find(|key| values.flag(key))?;
    if !host.is_alone {
        let reason = format!(
            "the nodes of a cluster need a store that they share; set {URL} on all nodes, to {FORMS}"
        );
        values.reject(key, reason);
        return None;
    }
    let directory = host.primary_dir?.join(DEFAULT_DIRECTORY);
    let directory = std::path::absolute(&directory).unwrap_or(directory);
    values.notices.push(format!(
        "{key}=true without {URL}: objects are stored in {}, which saves no space and is lost \
         together with this disk; set {URL} to a bucket or another disk",
        directory.display()
    ));
    Some((format!("file://{}", directory.display()), Some(StoreLocation::Directory(directory))))
}

/// Errors never repeat the URL, because a wrong one can contain a secret.
fn location(values: &mut Values<'_>, host: &Host<'_>, url: &str) -> Option<StoreLocation> {
    let reason = match url.split_once("://") {
        Some(("file", path)) if !path.starts_with('/') => {
            "the path must be absolute; write file:///DIRECTORY, with three slashes".to_owned()
        }
        Some(("file", path)) if path.contains(['%', '?', '#']) => {
            "the path must not contain %, ? or #; write spaces and other characters without escapes"
                .to_owned()
        }
        Some(("file", path)) => return directory(values, host, Path::new(path)),
        Some((_, rest)) if rest.contains(['@', '?']) => format!(
            "the URL must not contain credentials or parameters; write {FORMS}, and set \
             {ACCESS_KEY}, {SECRET_KEY}, {REGION} and {ENDPOINT}"
        ),
        Some(("s3", rest)) => return bucket(values, host, rest).map(StoreLocation::Bucket),
        Some(("http" | "https", _)) => {
            format!("write s3://BUCKET here, and the address of the server in {ENDPOINT}")
        }
        _ => format!("this is not the URL of a supported store; write {FORMS}"),
    };
    values.reject(URL, reason);
    None
}

fn directory(values: &mut Values<'_>, host: &Host<'_>, path: &Path) -> Option<StoreLocation> {
    if host.log_dirs.iter().any(|dir| std::path::absolute(dir).is_ok_and(|dir| dir == path)) {
        values.reject(URL, "this is one of log.dirs; use a directory of its own".to_owned());
        return None;
    }
    if !host.is_alone && host.roles.broker {
        values.notices.push(format!(
            "{URL} is a directory: all brokers must see the same files in {}, for example through NFS",
            path.display()
        ));
    }
    Some(StoreLocation::Directory(path.to_owned()))
}

/// Whether `text` needs no escapes in a URL or a header.
fn is_name(text: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    text.chars().all(is_allowed) && !matches!(text, "" | "." | "..")
}

/// `rest` follows `s3://`.
fn bucket(values: &mut Values<'_>, host: &Host<'_>, rest: &str) -> Option<Bucket> {
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    if !rest.split('/').all(is_name) {
        let reason = format!(
            "write s3://BUCKET or s3://BUCKET/PREFIX, with only letters, digits, `-`, `_` and `.` \
             between the slashes; the address of a server belongs in {ENDPOINT}"
        );
        values.reject(URL, reason);
    }
    let region = values.text(REGION);
    if !is_name(&region) {
        values.reject(REGION, "this is not the name of a region, such as eu-west-1".to_owned());
    }
    let endpoint = endpoint(values);
    if !host.roles.broker {
        return None;
    }
    let credentials = credentials(values, host.environment)
        .map_err(|(key, reason)| values.reject(key, reason))
        .ok()?;
    let (name, folder) = rest.split_once('/').unwrap_or((rest, ""));
    Some(Bucket { name: name.to_owned(), folder: folder.to_owned(), endpoint, region, credentials })
}

fn endpoint(values: &mut Values<'_>) -> Option<String> {
    let url = values.set_text(ENDPOINT)?;
    let address = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.:/[]".contains(c);
    let has_valid_port = |address: &str| {
        let authority = address.split('/').next().unwrap_or_default();
        let port = authority.rsplit_once(':').filter(|_| !authority.ends_with(']'));
        !authority.is_empty()
            && port.is_none_or(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
    };
    if url.contains('@') {
        let reason =
            format!("the URL must not contain credentials; set {ACCESS_KEY} and {SECRET_KEY}");
        values.reject(ENDPOINT, reason);
    } else if !address.is_some_and(|rest| rest.chars().all(is_allowed) && has_valid_port(rest)) {
        let reason = "write https://HOST[:PORT], or http://HOST[:PORT] for a server without TLS";
        values.reject(ENDPOINT, reason.to_owned());
    }
    Some(url.trim_end_matches('/').to_owned())
}

/// The chosen source, or the key to change and the reason. No source replaces another one.
fn credentials(
    values: &Values<'_>,
    environment: &[(String, String)],
) -> Result<Credentials, (&'static str, String)> {
    let source = values.text(CREDENTIALS);
    let (access_key, secret_key) = (values.set_text(ACCESS_KEY), values.secret(SECRET_KEY));
    if source != "static" && (access_key.is_some() || secret_key.is_some()) {
        let reason = format!("{source} does not use {ACCESS_KEY} and {SECRET_KEY}; remove them");
        return Err((CREDENTIALS, reason));
    }
    let variable = |name: &str| {
        let found = environment.iter().find(|(known, value)| known == name && !value.is_empty());
        found.map(|(_, value)| value.clone())
    };
    let required = |name: &str, setter: &str| {
        let reason =
            || format!("{source} requires the environment variable {name}, which {setter}");
        variable(name).ok_or_else(|| (CREDENTIALS, reason()))
    };
    match source.as_str() {
        "web-identity" => {
            let setter = "EKS sets for a service account with a role";
            Ok(Credentials::WebIdentity {
                token_file: required("AWS_WEB_IDENTITY_TOKEN_FILE", setter)?,
                role: required("AWS_ROLE_ARN", setter)?,
                session: variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| "chronik".to_owned()),
            })
        }
        "container" => {
            let setter = "EKS Pod Identity sets, or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI of ECS";
            Ok(match variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
                Some(path) => Credentials::ContainerPath { path },
                None => Credentials::ContainerUrl {
                    url: required("AWS_CONTAINER_CREDENTIALS_FULL_URI", setter)?,
                    token_file: required("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", setter)?,
                },
            })
        }
        "instance" => {
            let disabled = variable("AWS_EC2_METADATA_DISABLED");
            if disabled.is_some_and(|value| value.eq_ignore_ascii_case("true")) {
                let reason = "AWS_EC2_METADATA_DISABLED=true forbids the instance metadata service; \
                    remove the variable, or choose another source";
                return Err((CREDENTIALS, reason.to_owned()));
            }
            let endpoint = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
            let endpoint = endpoint.map(|url| url.trim_end_matches('/').to_owned());
            Ok(Credentials::Instance { endpoint })
        }
        _ => match (access_key, secret_key) {
            (Some(key), _) if !key.chars().all(|c| c.is_ascii_graphic()) => {
                Err((ACCESS_KEY, "the key contains spaces or characters outside ASCII".to_owned()))
            }
            (Some(access_key), Some(secret_key)) => {
                Ok(Credentials::Static { access_key, secret_key })
            }
            (access_key, _) => {
                let reason = format!(
                    "a bucket needs credentials; set {ACCESS_KEY} and {SECRET_KEY}, or set \
                     {CREDENTIALS} to web-identity, container or instance"
                );
                Err((if access_key.is_none() { ACCESS_KEY } else { SECRET_KEY }, reason))
            }
        },
    }
}
