//! One commit of a table: its beginning at a pointer, its metadata files, and the new pointer.
//!
//! **Invariant:** each commit starts from the committed pointer. A failed one leaves no state, only files for the collector.

use chronik_controller::TableChange;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TableCommit, TablePointer, TablePosition};
use chronik_table::names::Namer;
use chronik_table::{Changes, State};

use super::{Tables, files};

/// The state at the metadata file with this name. An empty name identifies no table.
pub(super) type KnownState = (String, State);

/// Checks that this broker has the store of the cluster.
pub(super) fn check_store(tables: &Tables, image: &MetadataImage) -> Result<(), String> {
    let Tables { core, store, .. } = tables;
    if !store.exists_for(image) {
        return Err(format!("node {} has no remote.log.storage.url", core.options.node_id));
    } else if !store.is_owner(image) {
        let cause = store.obstacle(image).or_else(|| store.failure());
        return Err(cause.map_or_else(
            || "the object store has not responded yet".to_owned(),
            |cause| cause.text,
        ));
    }
    Ok(())
}

/// Begins a commit after a pointer of this image.
pub(super) async fn begin(
    tables: &Tables,
    image: &MetadataImage,
    pointer: TablePointer,
    known: &mut Option<KnownState>,
) -> Result<(State, Namer), String> {
    let core = &tables.core;
    check_store(tables, image)?;
    let state =
        match known.take().filter(|(name, _)| !name.is_empty() && *name == pointer.metadata_file) {
            Some((_, state)) => state,
            None => files::load(tables, &pointer).await.map_err(|cause| cause.text)?,
        };
    let catalog = image.catalogs().next_back().map_or(0, |newest| newest.number);
    Ok((state, Namer { pointer, cluster: core.cluster_id, catalog, random: core.env.rng.u64() }))
}

/// Without `changes`, only the positions change. Returns `None` if another commit came first.
pub(super) async fn finish(
    tables: &Tables,
    (mut state, mut namer): (State, Namer),
    changes: Option<Changes>,
    positions: Vec<TablePosition>,
) -> Result<Option<KnownState>, String> {
    let mut pointer =
        TablePointer { generation: namer.pointer.generation + 1, ..namer.pointer.clone() };
    if let Some(changes) = changes {
        let (committed, new);
        let mut names: Vec<_> = changes.added.iter().map(|file| file.name.clone()).collect();
        let now_ms = tables.core.env.clock.wall().0;
        (committed, state) =
            tables.compute(move || (state.commit(changes, &mut namer, now_ms), state)).await;
        (pointer, new) = committed.map_err(|error| error.to_string())?;
        names.extend(new.iter().map(|(name, _)| name.clone()));
        files::put(tables, new).await?;
        files::confirm(tables, &names).await.map_err(|cause| cause.text)?;
    }
    let commit = TableCommit { pointer: pointer.clone(), positions };
    // After an unknown outcome, the next commit starts from the image, and only one of the two is accepted.
    super::send(&tables.core, TableChange::Commit(Box::new(commit)))
        .await
        .map_err(|error| error.to_string())?;
    let is_own =
        tables.core.image().table(&pointer.name).is_some_and(|table| *table.pointer == pointer);
    Ok(is_own.then_some((pointer.metadata_file, state)))
}
