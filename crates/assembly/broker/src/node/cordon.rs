//! `cordoned.log.dirs`: the data directories of this node that get no new logs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_types::{BrokerId, ErrorCode};

use crate::Broker;
use crate::node::{dir_names, planned_dirs};

pub(crate) const KEY: &str = "cordoned.log.dirs";
/// The entry for all directories.
const ALL: &str = "*";

fn entries(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

fn names(entry: &str, dir: &Path) -> bool {
    entry == ALL || dir_names::is_name_of(Path::new(entry), dir)
}

/// The value that is set for this broker in the image.
fn dynamic_value(broker: &Broker, image: &MetadataImage) -> Option<String> {
    image.configs(&ConfigResource::Broker(broker.options.node_id)).get(KEY).cloned()
}

/// The directories that the effective value names.
fn cordoned_dirs(broker: &Broker, image: &MetadataImage) -> Vec<PathBuf> {
    let configured = || broker.options.static_configs.get(KEY).cloned();
    let value = dynamic_value(broker, image).or_else(configured).unwrap_or_default();

    let mut cordoned: Vec<PathBuf> = broker.options.log_dirs.clone();
    cordoned.retain(|dir| entries(&value).any(|entry| names(entry, dir)));
    cordoned
}

/// Passes the effective value to the storage.
pub(crate) fn apply(broker: &Broker, image: &MetadataImage) {
    broker.storage.cordon(&cordoned_dirs(broker, image));
}

/// Before a change of the effective value, gives the replicas of `old` their directories. A cordon then shows only in
/// the directories of later replicas, as in Kafka.
pub(crate) async fn prepare_change(broker: &Arc<Broker>, old: &MetadataImage, new: &MetadataImage) {
    if dynamic_value(broker, old) != dynamic_value(broker, new) {
        let broker = Arc::clone(broker);
        let old = old.clone();
        chronik_env::blocking(move || planned_dirs::update(&broker, &old)).await;
    }
}

/// After a change of the settings, waits until the controller knows whether this broker takes new replicas. It learns that
/// from the next heartbeat, and would meanwhile place the client's next topic here.
pub(crate) async fn await_controller(broker: &Broker) {
    let mut committed = broker.committed.clone();
    let is_known = committed.wait_for(|committed| {
        let own = committed.image.broker(broker.options.node_id);
        let cordoned = cordoned_dirs(broker, &committed.image);
        own.is_none_or(|own| own.cordoned == (cordoned.len() == broker.options.log_dirs.len()))
    });
    // The change itself has succeeded, whatever happens to the heartbeats.
    let _ = tokio::time::timeout(broker.options.cluster.session_timeout, is_known).await;
}

/// The error if this node cannot accept `value` for `node`. It does not know the directories of another one, so as in
/// Kafka, it can only remove entries there.
pub(crate) fn refusal(broker: &Broker, node: BrokerId, value: &str) -> Option<(ErrorCode, String)> {
    if node == broker.options.node_id {
        return Some((ErrorCode::InvalidRequest, invalid_entry(broker, value)?));
    }

    let configs = broker.image().configs(&ConfigResource::Broker(node));
    let stored = configs.get(KEY).map_or("", String::as_str);
    let added = entries(value).find(|entry| !entries(stored).any(|stored| stored == *entry))?;
    let text =
        format!("Only broker {node} can add {added} to {KEY}. Send the change to that broker.");
    Some((ErrorCode::InvalidConfig, text))
}

/// Why `value` is wrong, if it is. An entry that is stored already can name a directory that was removed since.
fn invalid_entry(broker: &Broker, value: &str) -> Option<String> {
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
