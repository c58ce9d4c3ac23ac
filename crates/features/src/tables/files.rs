//! The files of a table in the store: checked downloads, uploads, deletions of rows, and merges.

use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::record::TablePointer;
use chronik_table::names::Namer;
use chronik_table::parquet_file::{Stored, footer_bytes};
use chronik_table::{
    Changes, DataFile, Keys, Manifest, ManifestFile, Metadata, NewFile, State, maintenance,
};
use chronik_tier::{Cause, CauseKind};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::Tables;
use crate::mutations;
use crate::store::{Operation, Store};

/// The requests to the store that one table has at a time.
pub(super) const REQUESTS_MAX: usize = 8;
/// The end of a file that is read for its footer. It is all of a small file.
const TAIL_BYTES: u64 = 256 << 10;

pub(super) async fn metadata(store: &Store, name: &str) -> Result<(Metadata, Bytes), Cause> {
    let own = name.to_owned();
    let check = move |bytes: Bytes| {
        Metadata::read(&own, &bytes)
            .map(|metadata| (metadata, bytes))
            .map_err(|error| error.to_string())
    };
    store.get_checked(name, None, check).await
}

pub(super) async fn manifest_list(store: &Store, name: &str) -> Result<Vec<ManifestFile>, Cause> {
    let own = name.to_owned();
    store
        .get_checked(name, None, move |bytes| {
            ManifestFile::read_list(&own, &bytes).map_err(|error| error.to_string())
        })
        .await
}

pub(super) async fn manifest(store: &Store, file: ManifestFile) -> Result<Manifest, Cause> {
    let name = file.name.clone();
    store
        .get_checked(&name, None, move |bytes| {
            Manifest::read(file.clone(), &bytes).map_err(|error| error.to_string())
        })
        .await
}

/// The state at a pointer.
pub(super) async fn load(tables: &Tables, pointer: &TablePointer) -> Result<State, Cause> {
    if pointer.metadata_file.is_empty() {
        return Ok(State::new(pointer, &tables.options.root));
    }
    load_written(&tables.store, pointer).await
}

/// The same for a table with a commit.
pub(super) async fn load_written(store: &Store, pointer: &TablePointer) -> Result<State, Cause> {
    let (metadata, _) = metadata(store, &pointer.metadata_file).await?;
    let list = metadata.manifest_lists().next_back().unwrap_or_default().to_owned();
    let files = manifest_list(store, &list).await?;
    let reads: Vec<_> = files.into_iter().map(|file| manifest(store, file)).collect();
    let manifests =
        stream::iter(reads).buffered(REQUESTS_MAX).map_ok(Arc::new).try_collect().await?;
    let columns = metadata.columns().map_err(|error| {
        CauseKind::DamagedObject.because(unusable(&pointer.metadata_file, &error))
    })?;
    Ok(State { metadata, columns, manifests })
}

fn unusable(name: &str, error: &chronik_table::Error) -> String {
    format!("the file {name} cannot be used, because {error}")
}

pub(super) async fn put(tables: &Tables, files: Vec<(String, Bytes)>) -> Result<(), String> {
    let store = &tables.store;
    let puts: Vec<_> =
        files.iter().map(|(name, bytes)| store.put(name, vec![bytes.clone()])).collect();
    let stored = stream::iter(puts).buffer_unordered(REQUESTS_MAX).try_collect::<()>().await;
    stored.or_else(|error| {
        if mutations::commit_table_before_put() {
            Ok(())
        } else {
            Err(store.cause(Operation::Put, &error).text)
        }
    })
}

/// Checks that the store with the catalogs has these new files.
pub(super) async fn confirm(tables: &Tables, names: &[String]) -> Result<(), Cause> {
    if mutations::commit_table_before_put() {
        return Ok(());
    }
    // In this order, a file in an empty mount point fails one of the two, whenever the store returns.
    let store = &tables.store;
    store.confirm().await?;
    let reads: Vec<_> =
        names.iter().map(|name| store.get_checked(name, Some(0..1), |_| Ok(()))).collect();
    stream::iter(reads).buffer_unordered(REQUESTS_MAX).try_collect().await
}

/// Stores files, and adds them to the changes.
pub(super) async fn add(
    tables: &Tables,
    files: Vec<NewFile>,
    changes: &mut Changes,
) -> Result<(), String> {
    changes.added.extend(files.iter().map(|new| new.file.clone()));
    put(tables, files.into_iter().map(|NewFile { file, bytes }| (file.name, bytes)).collect()).await
}

async fn download(tables: &Tables, file: &DataFile, start: u64, end: u64) -> Result<Bytes, String> {
    let check = move |bytes: Bytes| {
        if bytes.len() as u64 == end - start {
            Ok(bytes)
        } else {
            Err("it is too short".to_owned())
        }
    };
    // A whole file has the time limit of an object.
    let range = (end - start < file.bytes).then_some(start..end);
    tables.store.get_checked(&file.name, range, check).await.map_err(|cause| cause.text)
}

async fn open(tables: &Tables, file: &DataFile, tail_bytes: u64) -> Result<Stored, String> {
    let mut tail =
        download(tables, file, file.bytes.saturating_sub(tail_bytes), file.bytes).await?;
    if let Some(footer) = footer_bytes(&tail).filter(|footer| *footer > tail.len() as u64) {
        tail = download(tables, file, file.bytes.saturating_sub(footer), file.bytes).await?;
    }
    Stored::open(&file.name, file.bytes, tail).map_err(|error| unusable(&file.name, &error))
}

async fn deleted_positions(tables: &Tables, deletes: &DataFile) -> Result<Vec<u64>, String> {
    let stored = open(tables, deletes, u64::MAX).await?;
    tables
        .compute(move || stored.deleted_positions())
        .await
        .map_err(|error| unusable(&deletes.name, &error))
}

/// The rows of a data file that the keys replace.
async fn find(tables: &Tables, file: &DataFile, keys: &Arc<Keys>) -> Result<Vec<u64>, String> {
    let mut stored = open(tables, file, TAIL_BYTES).await?;
    let ranges = stored.missing_keys();
    let reads: Vec<_> =
        ranges.iter().map(|range| download(tables, file, range.start, range.end)).collect();
    let parts: Vec<_> = stream::iter(reads).buffered(REQUESTS_MAX).try_collect().await?;
    ranges.iter().zip(parts).for_each(|(range, bytes)| stored.add(range.start, bytes));
    let keys = Arc::clone(keys);
    tables.compute(move || keys.find(&stored)).await.map_err(|error| unusable(&file.name, &error))
}

/// Deletes the rows that a batch replaces: the earlier ones of its keys, and those at the positions of its own files.
pub(super) async fn delete_replaced(
    tables: &Tables,
    state: &State,
    (keys, own): (Keys, Vec<(DataFile, Vec<u64>)>),
    changes: &mut Changes,
    namer: &mut Namer,
) -> Result<(), String> {
    let (keys, now_ms) = (Arc::new(keys), tables.core.env.clock.wall().0);
    let earlier = if keys.is_empty() { Vec::new() } else { state.data_files() };
    let mut all: Vec<_> =
        earlier.into_iter().map(|(data, deletes)| (data.clone(), deletes.cloned(), None)).collect();
    all.extend(own.into_iter().map(|(data, positions)| (data, None, Some(positions))));
    for (data, deletes, known) in all {
        let positions = match known {
            Some(positions) => positions,
            None => find(tables, &data, &keys).await?,
        };
        if positions.is_empty() {
            continue;
        }
        let before = match &deletes {
            Some(deletes) => deleted_positions(tables, deletes).await?,
            None => Vec::new(),
        };
        let (path, mut own_changes, mut own_namer) =
            (state.metadata.uri(&data.name), std::mem::take(changes), namer.clone());
        let work = move || {
            let earlier = deletes.as_ref().map(|deletes| (deletes, before));
            (
                own_changes.delete_rows(
                    (&data, &path, positions),
                    earlier,
                    (&mut own_namer, now_ms),
                ),
                own_changes,
                own_namer,
            )
        };
        let new;
        (new, *changes, *namer) = tables.compute(work).await;
        add(tables, Vec::from_iter(new.map_err(|error| error.to_string())?), changes).await?;
    }
    Ok(())
}

/// Stores one file for several.
pub(super) async fn merge(
    tables: &Tables,
    files: Vec<(DataFile, Option<DataFile>)>,
    namer: &mut Namer,
) -> Result<Changes, String> {
    let mut reads = Vec::new();
    for (data, deletes) in &files {
        reads.push(async move {
            let deleted = match deletes {
                Some(deletes) => deleted_positions(tables, deletes).await?,
                None => Vec::new(),
            };
            Ok::<_, String>((open(tables, data, u64::MAX).await?, deleted))
        });
    }
    let inputs = stream::iter(reads).buffered(REQUESTS_MAX).try_collect().await?;
    let (first, mut own) =
        (files.first().map(|(data, _)| data.name.clone()).unwrap_or_default(), namer.clone());
    let merged;
    (merged, *namer) =
        tables.compute(move || (maintenance::merge(&files, inputs, &mut own), own)).await;
    let (NewFile { file, bytes }, changes) = merged.map_err(|error| {
        format!("{first} and others cannot be merged, because in one of them {error}")
    })?;
    put(tables, vec![(file.name, bytes)]).await.map(|()| changes)
}
