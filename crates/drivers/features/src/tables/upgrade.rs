//! Gives all tables the format of the cluster, also those that have no new records or no writer.

use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePointer;
use chronik_table::{Changes, names};
use chronik_types::Backoff;

use super::Tables;
use super::commit::{Draft, WHOLE_HISTORY_MS, cluster_format};
use super::error::WriteError;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));

pub(super) async fn run(tables: Arc<Tables>) {
    tables.core.once_per_cluster(|| upgrade_all(&tables), || ()).await;
}

async fn upgrade_all(tables: &Tables) {
    let mut committed = tables.core.committed.clone();
    let mut retry = tables.core.retry("upgrade a table", BACKOFF);
    loop {
        let image = tables.core.image();
        let mut result = Ok(());
        for pointer in outdated(&image) {
            // A damaged table must not hold up the others.
            let upgraded = upgrade(tables, &image, &pointer).await;
            result = result.and(upgraded.map_err(|error| format!("{}: {error}", pointer.name)));
        }
        if let Some(pause) = retry.record(result) {
            tokio::time::sleep(pause).await;
            continue;
        }

        // Only a new level or the end of a restore makes a table outdated.
        let stage =
            |image: &MetadataImage| (cluster_format(image), image.tier_state().restore.clone());
        let handled = stage(&image);
        drop(image);
        if committed.wait_for(|now| stage(&now.image) != handled).await.is_err() {
            return;
        }
    }
}

fn outdated(image: &MetadataImage) -> Vec<Arc<TablePointer>> {
    if image.running_restore().is_some() {
        return Vec::new();
    }
    let pointers = image.tables().map(|table| &table.pointer);
    pointers
        .filter(|pointer| {
            names::format_of(pointer).is_some_and(|format| format < cluster_format(image))
        })
        .cloned()
        .collect()
}

async fn upgrade(
    tables: &Tables,
    image: &MetadataImage,
    pointer: &TablePointer,
) -> Result<(), WriteError> {
    let draft = Draft::begin(tables, image, pointer, None).await?;
    draft.commit(tables, Changes::default(), Vec::new(), WHOLE_HISTORY_MS).await.map(drop)
}
