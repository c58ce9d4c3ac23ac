//! `cordoned.log.dirs`: the data directories of this node that get no new logs.

use std::path::{Path, PathBuf};

use chronik_metadata::{ConfigResource, MetadataImage};

use crate::Broker;

pub(crate) const KEY: &str = "cordoned.log.dirs";
/// The entry for all directories.
const ALL: &str = "*";

fn entries(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

fn names(entry: &str, dir: &Path) -> bool {
    entry == ALL || Path::new(entry) == dir
}

/// The value that is set for this broker in the image.
fn dynamic_value(broker: &Broker, image: &MetadataImage) -> Option<String> {
    image.configs(&ConfigResource::Broker(broker.options.node_id)).get(KEY).cloned()
}

/// Passes the effective value to the storage.
pub(crate) fn apply(broker: &Broker, image: &MetadataImage) {
    let configured = || broker.options.static_configs.get(KEY).cloned();
    let value = dynamic_value(broker, image).or_else(configured).unwrap_or_default();

    let mut cordoned: Vec<PathBuf> = broker.options.log_dirs.clone();
    cordoned.retain(|dir| entries(&value).any(|entry| names(entry, dir)));
    broker.storage.cordon(&cordoned);
}

/// Why `value` is wrong, if it is. An entry that is stored already can name a directory that was removed since.
pub(crate) fn invalid_entry(broker: &Broker, value: &str) -> Option<String> {
    let stored = dynamic_value(broker, &broker.image()).unwrap_or_default();
    let dirs = &broker.options.log_dirs;
    let is_known = |entry: &str| {
        dirs.iter().any(|dir| names(entry, dir)) || entries(&stored).any(|stored| stored == entry)
    };
    let unknown = entries(value).find(|entry| !is_known(entry))?;

    let dirs: Vec<_> = dirs.iter().map(|dir| dir.display().to_string()).collect();
    Some(format!(
        "Invalid entry in {KEY}: {unknown}. Use * or entries of log.dirs: {}.",
        dirs.join(", ")
    ))
}

/// Warns of a configured entry without effect. Earlier releases accept any, so the node still starts.
pub(crate) fn check_configured(broker: &Broker) {
    let configured = broker.options.static_configs.get(KEY);
    if let Some(reason) = configured.and_then(|value| invalid_entry(broker, value)) {
        tracing::warn!("ignored: {reason}");
    }
}
