//! Tiered storage and backup: the object store, its credentials, and the intervals.

mod bucket;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use chronik_env::store::StoreLocation;

use self::bucket::{ACCESS_KEY, ENDPOINT, REGION, SECRET_KEY};
use super::{Roles, resources::memory_at_most, values::Values};

pub(super) const URL: &str = "remote.log.storage.url";
pub(super) const ENABLE: &str = "remote.log.storage.system.enable";
const BACKUP: &str = "remote.log.backup.enable";
const CROSS_RACK: &str = chronik_config_keys::CrossRackReplication::KEY;

/// The default store of a single node, in its primary directory.
const DEFAULT_DIRECTORY: &str = "remote";
const FORMS: &str = "s3://BUCKET, azure://CONTAINER or gs://BUCKET, each with an optional \
    /PREFIX, or file:///DIRECTORY";

/// Settings of tiered storage and backup.
#[derive(Clone)]
pub struct Tier {
    /// `remote.log.storage.url`; empty without tiered storage.
    pub url: String,
    /// The store; `None` without a URL, and on a node that is only a controller.
    pub location: Option<StoreLocation>,
    /// The file with the certificates that the client of the store trusts.
    pub ca_file: Option<PathBuf>,
    /// `remote.log.upload.interval.ms`.
    pub upload_interval: Duration,
    /// `remote.log.local.delete.delay.ms`.
    pub local_delete_delay: Duration,
    /// `remote.log.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `remote.log.catalog.interval.ms`.
    pub catalog_interval: Duration,
    /// `remote.log.check.interval.ms`.
    pub check_interval: Duration,
    /// `cross.rack.replication.hedging.enable`.
    pub hedges_replication: bool,
    /// `memory.remote.upload.bytes`.
    pub upload_bytes: usize,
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
    pub(super) memory_bytes: u64,
}

impl Host<'_> {
    fn variable(&self, name: &str) -> Option<String> {
        let variable =
            self.environment.iter().find(|(known, value)| known == name && !value.is_empty());
        variable.map(|(_, value)| value.clone())
    }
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

    if url.is_empty() && values.set_text(CROSS_RACK).is_some_and(|value| value == "store") {
        let reason =
            format!("store needs an object store; set {URL} on all nodes, or remove the key");
        values.reject(CROSS_RACK, reason);
    }

    bucket::report_unused(values, &url);
    Tier {
        ca_file: bucket::ca_file(values, host, &url),
        url,
        location: if host.roles.broker { location } else { None },
        upload_interval: values.millis("remote.log.upload.interval.ms"),
        local_delete_delay: values.millis("remote.log.local.delete.delay.ms"),
        delete_delay: values.millis("remote.log.delete.delay.ms"),
        catalog_interval: values.millis("remote.log.catalog.interval.ms"),
        check_interval: values.millis("remote.log.check.interval.ms"),
        hedges_replication: values.flag("cross.rack.replication.hedging.enable"),
        upload_bytes: memory_at_most(
            values,
            "memory.remote.upload.bytes",
            (host.memory_bytes / 8).max(16 << 20),
        ),
        cache_bytes: memory_at_most(values, "memory.remote.bytes", host.memory_bytes / 8),
    }
}

pub(super) fn default_directory(host: &Host<'_>) -> Option<PathBuf> {
    let directory = host.primary_dir?.join(DEFAULT_DIRECTORY);
    Some(std::path::absolute(&directory).unwrap_or(directory))
}

/// The URL and the store of a node that enables tiered storage without a URL.
fn default_store(
    values: &mut Values<'_>,
    host: &Host<'_>,
) -> Option<(String, Option<StoreLocation>)> {
    let key = [BACKUP, ENABLE].into_iter().find(|key| values.flag(key))?;
    if !host.is_alone {
        let reason = format!(
            "the nodes of a cluster need a store that they share; set {URL} on all nodes, to \
             {FORMS}"
        );
        values.reject(key, reason);
        return None;
    }

    let directory = default_directory(host)?;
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
            "the path must not contain %, ? or #; write spaces and other characters without \
             escapes"
                .to_owned()
        }
        Some(("file", path)) => return directory(values, host, Path::new(path)),
        Some((_, rest)) if rest.contains(['@', '?']) => format!(
            "the URL must not contain credentials or parameters; write {FORMS}, and set \
             {ACCESS_KEY}, {SECRET_KEY}, {REGION} and {ENDPOINT}"
        ),
        Some((scheme @ ("s3" | "azure" | "gs"), rest)) => {
            return bucket::resolve(values, host, scheme, rest)
                .map(Box::new)
                .map(StoreLocation::Bucket);
        }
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
            "{URL} is a directory: all brokers must see the same files in {}, for example \
             through NFS",
            path.display()
        ));
    }
    Some(StoreLocation::Directory(path.to_owned()))
}
