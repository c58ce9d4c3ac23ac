//! The collector's part for tables: deletes the files that a catalog proves to be garbage.
//!
//! **Invariant:** the result depends only on that catalog. A table that cannot be read keeps its files.

use chronik_core::feature::Collection;
use chronik_metadata::record::TablePointer;
use chronik_table::garbage::{Base, UsedFiles, Verdict};
use chronik_table::names::TABLES;
use chronik_tier::Cause;

use super::error::WriteError;
use super::{Tables, files};
use crate::store::{Operation, Store};

/// Deletes files of this cluster and of those that it has taken over.
pub(super) async fn collect(tables: &Tables, collection: Collection<'_>) -> Result<(), Cause> {
    let Collection { catalog, number, taken_over } = collection;
    let base = Base { cluster: tables.core.cluster_id, taken_over, catalog, number };
    let store = &tables.store;

    let mut token = None;
    // The files of a table follow each other in the listing.
    let mut current_table = None;
    let mut used = None;
    loop {
        let page = store
            .list(TABLES, token.as_deref())
            .await
            .map_err(|error| store.cause(Operation::List, &error))?;

        let mut garbage = Vec::new();
        for name in page.names {
            let is_garbage = match base.verdict(&name) {
                Verdict::Keep => false,
                Verdict::Delete => true,
                Verdict::DeleteIfUnused(pointer) => {
                    if current_table != Some(pointer.table_id) {
                        current_table = Some(pointer.table_id);
                        used = used_files(store, pointer).await.ok();
                    }
                    // A table whose metadata cannot be read keeps all its files.
                    used.as_ref().is_some_and(|used| !used.contains(&name))
                }
            };
            if is_garbage {
                garbage.push(name);
            }
        }

        // No snapshot in the base has these files, and no later commit can add them. The base is
        // older than the delete delay, so queries of earlier snapshots have had that time to end.
        store.delete_as_owner(&tables.core, &garbage).await?;

        token = page.next;
        if token.is_none() {
            return Ok(());
        }
    }
}

async fn used_files(store: &Store, pointer: &TablePointer) -> Result<UsedFiles, WriteError> {
    let (metadata, _) = files::metadata(store, &pointer.metadata_file).await?;
    let oldest_list = metadata.manifest_lists().next().ok_or(chronik_table::Error::Malformed)?;
    let oldest = files::manifests(store, oldest_list).await?;
    Ok(UsedFiles::of(pointer, &metadata, oldest.iter().map(|manifest| &**manifest))?)
}
