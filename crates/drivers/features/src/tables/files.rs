//! The files of a table in the store: checked downloads, and uploads.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::record::TablePointer;
use chronik_table::parquet_file::{Downloaded, Stored, footer_bytes};
use chronik_table::{Changes, DataFile, Manifest, ManifestFile, Metadata, NewFile, State};
use chronik_tier::{Cause, CauseKind};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::Tables;
use super::error::WriteError;
use crate::mutations;
use crate::store::{Operation, Store};

/// The requests to the store that one table has at a time.
pub(super) const REQUESTS_MAX: usize = 8;
/// The end of a file that is read for its footer. It is all of a small file.
const TAIL_BYTES: u64 = 32 << 10;

/// A metadata file, and its JSON.
pub(super) async fn metadata(store: &Store, name: &str) -> Result<(Metadata, Bytes), Cause> {
    let owned_name = name.to_owned();
    let check =
        move |bytes: Bytes| Metadata::read(&owned_name, bytes).map_err(|error| error.to_string());
    store.get_checked(name, None, check).await
}

async fn manifest_list(store: &Store, name: &str) -> Result<Vec<ManifestFile>, Cause> {
    let owned_name = name.to_owned();
    store
        .get_checked(name, None, move |bytes| {
            ManifestFile::read_list(&owned_name, &bytes).map_err(|error| error.to_string())
        })
        .await
}

async fn manifest(store: &Store, file: ManifestFile) -> Result<Manifest, Cause> {
    let name = file.name.clone();
    store
        .get_checked(&name, None, move |bytes| {
            Manifest::read(file.clone(), &bytes).map_err(|error| error.to_string())
        })
        .await
}

/// The manifests of the snapshot with this list.
pub(super) async fn manifests(store: &Store, list: &str) -> Result<Vec<Arc<Manifest>>, Cause> {
    let files = manifest_list(store, list).await?;
    let reads: Vec<_> = files.into_iter().map(|file| manifest(store, file)).collect();
    stream::iter(reads).buffered(REQUESTS_MAX).map_ok(Arc::new).try_collect().await
}

/// The state at a pointer.
pub(super) async fn load(tables: &Tables, pointer: &TablePointer) -> Result<State, Cause> {
    if pointer.metadata_file.is_empty() {
        return Ok(State::new(pointer, &tables.options.root));
    }
    load_written(&tables.store, pointer).await
}

/// The state at a pointer that has a metadata file.
pub(super) async fn load_written(store: &Store, pointer: &TablePointer) -> Result<State, Cause> {
    let (metadata, _) = metadata(store, &pointer.metadata_file).await?;
    let list = metadata.manifest_lists().next_back().unwrap_or_default().to_owned();
    let manifests = manifests(store, &list).await?;
    State::of(metadata, manifests).map_err(|error| {
        let unusable = WriteError::Unusable(pointer.metadata_file.clone(), error);
        CauseKind::DamagedObject.because(unusable.to_string())
    })
}

pub(super) async fn put(tables: &Tables, files: Vec<(String, Bytes)>) -> Result<(), Cause> {
    let store = &tables.store;
    let puts: Vec<_> =
        files.iter().map(|(name, bytes)| store.put(name, vec![bytes.clone()])).collect();
    let stored = stream::iter(puts).buffer_unordered(REQUESTS_MAX).try_collect::<()>().await;

    if let Err(error) = stored
        && !mutations::commit_table_before_put()
    {
        return Err(store.cause(Operation::Put, &error));
    }
    Ok(())
}

/// Checks that the store with the catalogs has these new files.
pub(super) async fn confirm(tables: &Tables, names: &[String]) -> Result<(), Cause> {
    if mutations::commit_table_before_put() {
        return Ok(());
    }

    // The files can have gone into an empty mount point. If the store is still away, its
    // confirmation fails. If it has returned, it hides these files, and the reads fail.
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
) -> Result<(), Cause> {
    changes.added.extend(files.iter().map(|new| new.file.clone()));
    put(tables, files.into_iter().map(|NewFile { file, bytes }| (file.name, bytes)).collect()).await
}

/// A Parquet file in the store.
#[derive(Clone, Copy)]
pub(super) struct RemoteFile<'f> {
    pub tables: &'f Tables,
    pub name: &'f str,
    pub bytes: u64,
}

impl<'f> RemoteFile<'f> {
    pub fn of(tables: &'f Tables, file: &'f DataFile) -> Self {
        Self { tables, name: &file.name, bytes: file.bytes }
    }

    pub async fn whole(self) -> Result<Stored, WriteError> {
        let bytes = self.download(0..self.bytes).await?;
        Stored::open(self.name, self.bytes, bytes).map_err(|error| self.unusable(error))
    }

    pub async fn footer(self) -> Result<Stored, WriteError> {
        let mut tail = self.download(self.bytes.saturating_sub(TAIL_BYTES)..self.bytes).await?;
        if let Some(footer) = footer_bytes(&tail).filter(|footer| *footer > tail.len() as u64) {
            tail = self.download(self.bytes.saturating_sub(footer)..self.bytes).await?;
        }
        Stored::open(self.name, self.bytes, tail).map_err(|error| self.unusable(error))
    }

    pub async fn add_parts(
        self,
        ranges: Vec<Range<u64>>,
        parts: &mut Downloaded,
    ) -> Result<(), Cause> {
        let reads: Vec<_> = ranges.iter().map(|range| self.download(range.clone())).collect();
        let contents: Vec<_> = stream::iter(reads).buffered(REQUESTS_MAX).try_collect().await?;
        for (range, bytes) in ranges.iter().zip(contents) {
            parts.add(range.start, bytes);
        }
        Ok(())
    }

    pub async fn download(self, range: Range<u64>) -> Result<Bytes, Cause> {
        let length = range.end - range.start;
        let check = move |bytes: Bytes| {
            if bytes.len() as u64 == length { Ok(bytes) } else { Err("it is too short".to_owned()) }
        };
        // A whole file has the time limit of an object.
        let range = (length < self.bytes).then_some(range);
        self.tables.store.get_checked(self.name, range, check).await
    }

    /// Decodes downloaded parts on one of `table.threads`.
    pub async fn decode<T: Send + 'static>(
        self,
        work: impl FnOnce() -> Result<T, chronik_table::Error> + Send + 'static,
    ) -> Result<T, WriteError> {
        self.tables.compute(work).await.map_err(|error| self.unusable(error))
    }

    pub fn unusable(self, error: chronik_table::Error) -> WriteError {
        WriteError::Unusable(self.name.to_owned(), error)
    }
}

/// The sorted positions in a delete file; none without one.
pub(super) async fn deleted_positions(
    tables: &Tables,
    deletes: Option<&DataFile>,
) -> Result<Vec<u64>, WriteError> {
    let Some(deletes) = deletes else { return Ok(Vec::new()) };
    let file = RemoteFile::of(tables, deletes);
    let stored = file.whole().await?;
    file.decode(move || stored.deleted_positions()).await
}
