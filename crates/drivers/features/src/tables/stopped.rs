//! Expires the snapshots of tables that are paused or have no topic. Their erased rows would otherwise stay for good.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{ConfigMap, TopicConfig};
use chronik_controller::has_running_table;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePointer;
use chronik_table::Changes;
use chronik_types::Backoff;

use super::Tables;
use super::commit::{Draft, NO_HISTORY_MS};
use super::error::WriteError;
use super::writer::MAINTENANCE_INTERVAL;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), MAINTENANCE_INTERVAL);

pub(super) async fn run(tables: Arc<Tables>) {
    tables.core.once_per_cluster(|| expire_regularly(&tables), || ()).await;
}

async fn expire_regularly(tables: &Tables) {
    let mut retry = tables.core.retry("expire the snapshots of a stopped table", BACKOFF);
    // The metadata files with a single snapshot, which need not be read again.
    let mut finished = BTreeSet::new();
    loop {
        let image = tables.core.image();
        let earlier = std::mem::take(&mut finished);
        let mut result = Ok(());
        for (pointer, history_ms) in stopped_tables(tables, &image) {
            let file = &pointer.metadata_file;
            if earlier.contains(file) {
                finished.insert(file.clone());
                continue;
            }

            match expire(tables, &image, &pointer, history_ms).await {
                Ok(History::Ended) => _ = finished.insert(file.clone()),
                // The table has changed, or was resumed.
                Ok(History::Remains) | Err(WriteError::Overtaken) => {}
                // A damaged table must not hold up the others.
                Err(error) => result = Err(format!("{}: {error}", pointer.name)),
            }
        }
        drop(image);
        retry.wait(result, MAINTENANCE_INTERVAL).await;
    }
}

/// Each table without a writer, with its `table.history.ms`. Without a topic, that is the default.
fn stopped_tables(tables: &Tables, image: &MetadataImage) -> Vec<(Arc<TablePointer>, i64)> {
    if image.running_restore().is_some() {
        return Vec::new();
    }

    let options = tables.core.options.controller();
    let mut stopped = Vec::new();
    for pointer in image.tables().map(|table| &table.pointer) {
        let topic =
            image.topic_named(&pointer.name).filter(|topic| image.table_of(topic).is_some());
        if pointer.metadata_file.is_empty() || topic.is_some_and(|topic| has_running_table(topic)) {
            continue;
        }

        let no_configs = ConfigMap::new();
        let configs = topic.map_or(&no_configs, |topic| &topic.configs);
        let config = options.with_layers(image, configs, |layers| TopicConfig::resolve(&layers));
        stopped.push((Arc::clone(pointer), config.table.history_ms));
    }
    stopped
}

enum History {
    /// The table has only its current snapshot.
    Ended,
    Remains,
}

async fn expire(
    tables: &Tables,
    image: &MetadataImage,
    pointer: &TablePointer,
    history_ms: i64,
) -> Result<History, WriteError> {
    let draft = Draft::begin(tables, image, pointer, None).await?;
    if !draft.state.has_expired_snapshots(tables.now_ms(), NO_HISTORY_MS) {
        return Ok(History::Ended);
    }
    if draft.state.has_expired_snapshots(tables.now_ms(), history_ms) {
        draft.commit(tables, Changes::default(), Vec::new(), history_ms).await?;
    }
    Ok(History::Remains)
}
