//! The collector's part for tables: deletes the files that a catalog proves to be garbage.
//!
//! **Invariant:** the result depends only on that catalog. A table that cannot be read keeps its files.

use std::collections::{BTreeMap, BTreeSet};

use chronik_core::feature::Collection;
use chronik_metadata::record::TablePointer;
use chronik_table::names::{FileName, TABLES};
use chronik_tier::Cause;
use chronik_types::Uuid;

use super::{Tables, files};
use crate::store::{Operation, Store};

/// Deletes files of this cluster and of those that it has taken over.
pub(super) async fn collect(tables: &Tables, collection: Collection<'_>) -> Result<(), Cause> {
    let Collection { catalog: base, number, taken_over } = collection;
    let own = tables.core.cluster_id;
    let store = &tables.store;

    let mut token = None;
    // The files of a table follow each other in the listing.
    let mut current: Option<(Uuid, Option<BTreeSet<String>>)> = None;
    loop {
        let page = store
            .list(TABLES, token.as_deref())
            .await
            .map_err(|error| store.cause(Operation::List, &error))?;
        let mut garbage = Vec::new();
        for whole in &page.names {
            // No commit of this cluster can add a file with another ID.
            let is_decided = |name: &FileName<'_>| {
                taken_over.contains(&name.cluster)
                    || name.cluster == own && name.is_decided(base, number)
            };
            let Some(name) = FileName::parse(whole).filter(is_decided) else { continue };
            if current.as_ref().is_none_or(|(id, _)| *id != name.table_id) {
                let found = match base.table(name.table).filter(|table| name.is_of(&table.pointer))
                {
                    Some(table) => reached(store, &table.pointer).await.ok(),
                    None => Some(BTreeSet::new()),
                };
                current = Some((name.table_id, found));
            }
            if matches!(&current, Some((_, Some(reached))) if !reached.contains(whole)) {
                garbage.push(whole.clone());
            }
        }
        store.delete_as_owner(&tables.core, &garbage).await?;
        token = page.next;
        if token.is_none() {
            return Ok(());
        }
    }
}

/// The files of all snapshots of a pointer.
async fn reached(store: &Store, pointer: &TablePointer) -> Result<BTreeSet<String>, Cause> {
    if pointer.metadata_file.is_empty() {
        return Ok(BTreeSet::new());
    }
    let (metadata, _) = files::metadata(store, &pointer.metadata_file).await?;
    let lists: Vec<String> = metadata.manifest_lists().map(str::to_owned).collect();
    let mut names: BTreeSet<String> =
        metadata.earlier_files().chain([&*pointer.metadata_file]).map(str::to_owned).collect();
    let mut manifests = BTreeMap::new();
    for list in lists {
        manifests.extend(
            files::manifest_list(store, &list)
                .await?
                .into_iter()
                .map(|file| (file.name.clone(), file)),
        );
        names.insert(list);
    }
    for (name, file) in manifests {
        names.extend(
            files::manifest(store, file).await?.entries.into_iter().map(|entry| entry.name),
        );
        names.insert(name);
    }
    Ok(names)
}
