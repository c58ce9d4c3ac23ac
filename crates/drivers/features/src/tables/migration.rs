//! Migrates the tables of format 1, also those that have no new records or no writer.

use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePointer;
use chronik_table::{Changes, TableFormat, names};
use chronik_types::Backoff;

use super::Tables;
use super::commit::{Draft, WHOLE_HISTORY_MS};
use super::error::WriteError;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));

pub(super) async fn run(tables: Arc<Tables>) {
    tables.core.once_per_cluster(|| migrate_all(&tables), || ()).await;
}

async fn migrate_all(tables: &Tables) {
    let mut committed = tables.core.committed.clone();
    let mut retry = tables.core.retry("migrate a table", BACKOFF);
    loop {
        let image = tables.core.image();
        let mut result = Ok(());
        for pointer in outdated(&image) {
            // A damaged table must not hold up the others.
            let migrated = migrate(tables, &image, &pointer).await;
            result = result.and(migrated.map_err(|error| format!("{}: {error}", pointer.name)));
        }
        if let Some(pause) = retry.record(result) {
            tokio::time::sleep(pause).await;
            continue;
        }

        // Only a restore brings an outdated table.
        let handled = image.tier_state().restore.clone();
        drop(image);
        if committed.wait_for(|now| now.image.tier_state().restore != handled).await.is_err() {
            return;
        }
    }
}

fn outdated(image: &MetadataImage) -> Vec<Arc<TablePointer>> {
    if image.running_restore().is_some() {
        return Vec::new();
    }
    let pointers = image.tables().map(|table| &table.pointer);
    pointers.filter(|pointer| names::format_of(pointer) == Some(TableFormat::V1)).cloned().collect()
}

async fn migrate(
    tables: &Tables,
    image: &MetadataImage,
    pointer: &TablePointer,
) -> Result<(), WriteError> {
    let draft = Draft::begin(tables, image, pointer, None).await?;
    draft.commit(tables, Changes::default(), Vec::new(), WHOLE_HISTORY_MS).await.map(drop)
}
