//! The state of a table in Iceberg's files, and the files of its next commit.

mod avro;
mod manifest;
mod metadata;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use chronik_config_keys::TablePartitioning;
use chronik_metadata::record::TablePointer;

pub(crate) use self::manifest::ColumnStats;
pub use self::manifest::{Content, DataFile, Manifest, ManifestFile};
pub use self::metadata::Metadata;
use crate::names::{FileType, Namer};
use crate::{Columns, NewFile, Result, parquet_file};

/// This many manifests of one size class are merged.
const MERGED_AT_ONCE: usize = 8;
/// Manifests with this many entries are not merged.
const ENTRIES_ENOUGH: usize = 512;

/// The length of a partition.
pub(crate) fn partition_ms(partitioning: TablePartitioning) -> Option<i64> {
    match partitioning {
        TablePartitioning::Day => Some(86_400_000),
        TablePartitioning::Hour => Some(3_600_000),
        TablePartitioning::None => None,
    }
}

/// The changes of one commit to the files of a table.
#[derive(Default)]
pub struct Changes {
    /// The new files.
    pub added: Vec<DataFile>,
    /// The names of files that leave the table.
    pub removed: BTreeSet<String>,
    /// Whether the rows stay the same.
    pub is_rewrite: bool,
}

impl Changes {
    /// Deletes rows of the data file with the URI `path`, in addition to those at the positions of its `earlier` delete file. Returns the file
    /// that replaces that one, unless no row or no further one is deleted.
    ///
    /// # Errors
    /// None for valid arguments.
    pub fn delete_rows(
        &mut self,
        (data, path, mut positions): (&DataFile, &str, Vec<u64>),
        earlier: Option<(&DataFile, Vec<u64>)>,
        (namer, now_ms): (&mut Namer, i64),
    ) -> Result<Option<NewFile>> {
        let before = earlier.as_ref().map_or(0, |(_, own)| own.len());
        positions.extend(earlier.iter().flat_map(|(_, own)| own));
        positions.sort_unstable();
        positions.dedup();
        if positions.len() == before {
            return Ok(None);
        }
        self.removed.extend(earlier.as_ref().map(|(file, _)| file.name.clone()));
        if positions.len() as u64 >= data.rows {
            self.removed.insert(data.name.clone());
            return Ok(None);
        }
        let first_deletion =
            earlier.map_or(now_ms.max(0).cast_unsigned() / 1000, |(file, _)| file.tag());
        let finished = parquet_file::delete_file(path, &positions)?;
        Ok(Some(NewFile::new(finished, Content::Deletes, data.partition, first_deletion, namer)))
    }
}

/// A table at one pointer.
#[derive(Clone, Debug)]
pub struct State {
    /// Its metadata file.
    pub metadata: Metadata,
    /// Its columns.
    pub columns: Columns,
    /// The manifests of its current snapshot.
    pub manifests: Vec<Arc<Manifest>>,
}

impl State {
    /// A table before its first commit. `root` is the URI of the store, without a slash at its end.
    #[must_use]
    pub fn new(pointer: &TablePointer, root: &str) -> Self {
        let partitioning =
            TablePartitioning::named(&pointer.partition_by).unwrap_or(TablePartitioning::None);
        Self {
            metadata: Metadata::new(pointer, root, partitioning),
            columns: Columns::default(),
            manifests: Vec::new(),
        }
    }

    /// The files of the current snapshot with this content.
    pub fn files(&self, content: Content) -> impl Iterator<Item = &DataFile> {
        self.manifests
            .iter()
            .filter(move |manifest| manifest.file.content == content)
            .flat_map(|manifest| &manifest.entries)
    }

    /// The data files, each with its delete file.
    #[must_use]
    pub fn data_files(&self) -> Vec<(&DataFile, Option<&DataFile>)> {
        let deletes: BTreeMap<_, _> =
            self.files(Content::Deletes).map(|file| (file.target(), file)).collect();
        self.files(Content::Data)
            .map(|file| (file, deletes.get(&Some(&*file.name)).copied()))
            .collect()
    }

    /// Becomes the state after a commit. Returns its pointer, and the files that must be stored before that is committed.
    ///
    /// # Errors
    /// None for valid arguments.
    pub fn commit(
        &mut self,
        changes: Changes,
        namer: &mut Namer,
        now_ms: i64,
    ) -> Result<(TablePointer, Vec<(String, Bytes)>)> {
        self.metadata.advance(&namer.pointer.metadata_file, now_ms);
        let mut files = Vec::new();
        if self.metadata.set_columns(&self.columns)?
            || !changes.added.is_empty()
            || !changes.removed.is_empty()
        {
            self.add_snapshot(changes, namer, &mut files);
        }
        self.metadata.expire(now_ms);
        let bytes = serde_json::to_vec(&self.metadata)?;
        let metadata_file = namer.next(FileType::Metadata, chronik_types::crc32c(&bytes), 0);
        files.push((metadata_file.clone(), bytes.into()));
        let [data, deletes] =
            [Content::Data, Content::Deletes].map(|content| Totals::of(self.files(content)));
        let pointer = TablePointer {
            generation: namer.generation(),
            metadata_file,
            committed_ms: now_ms,
            rows: data.rows.saturating_sub(deletes.rows),
            files: data.files + deletes.files,
            bytes: data.bytes + deletes.bytes,
            ..namer.pointer.clone()
        };
        Ok((pointer, files))
    }

    fn add_snapshot(
        &mut self,
        changes: Changes,
        namer: &mut Namer,
        files: &mut Vec<(String, Bytes)>,
    ) {
        let Changes { mut added, removed, is_rewrite } = changes;
        let (snapshot_id, sequence) = ((namer.random >> 1).cast_signed(), namer.generation());
        added.retain(|file| !removed.contains(&file.name));
        let new = Totals::of(added.iter().filter(|file| file.content == Content::Data));
        let operation = match (new.files, !removed.is_empty() || added.len() as u64 > new.files) {
            _ if is_rewrite => "replace",
            (_, false) => "append",
            (0, true) => "delete",
            (_, true) => "overwrite",
        };
        let mut groups: BTreeMap<(Content, bool), Vec<DataFile>> = BTreeMap::new();
        for file in added {
            groups.entry((file.content, file.partition.is_some())).or_default().push(DataFile {
                snapshot_id,
                sequence,
                ..file
            });
        }
        for manifest in self.manifests.extract_if(.., |manifest| {
            manifest.entries.iter().any(|file| removed.contains(&file.name))
        }) {
            let kept =
                manifest.entries.iter().filter(|file| !removed.contains(&file.name)).cloned();
            groups
                .entry((manifest.file.content, manifest.file.is_partitioned))
                .or_default()
                .extend(kept);
        }
        for (group, mut entries) in groups {
            self.merge_manifests(group, &mut entries);
            for part in entries.chunks(ENTRIES_ENOUGH * MERGED_AT_ONCE) {
                let (manifest, bytes) =
                    Manifest::write(part.to_vec(), &self.metadata, snapshot_id, namer);
                files.push((manifest.file.name.clone(), bytes.into()));
                self.manifests.push(Arc::new(manifest));
            }
        }
        let list = manifest::write_list(
            self.manifests.iter().map(|manifest| &**manifest),
            &self.metadata,
            snapshot_id,
            sequence,
        );
        let name = namer.next(FileType::Avro, chronik_types::crc32c(&list), 0);
        let [data, deletes] =
            [Content::Data, Content::Deletes].map(|content| Totals::of(self.files(content)));
        let counts = [
            ("added-data-files", new.files),
            ("added-records", new.rows),
            ("total-data-files", data.files),
            ("total-records", data.rows),
            ("total-delete-files", deletes.files),
            ("total-position-deletes", deletes.rows),
            ("total-equality-deletes", 0),
            ("total-files-size", data.bytes + deletes.bytes),
        ];
        let summary = counts
            .map(|(key, count)| (key, count.to_string()))
            .into_iter()
            .chain([("operation", operation.to_owned())]);
        self.metadata.add_snapshot(
            snapshot_id,
            sequence,
            &name,
            summary.map(|(key, value)| (key.to_owned(), value)).collect(),
        );
        files.push((name, list.into()));
    }

    /// Moves the entries of other manifests to those of a new one, for as long as its size class has enough manifests.
    fn merge_manifests(&mut self, group: (Content, bool), entries: &mut Vec<DataFile>) {
        let class = |count: usize| count.max(1).ilog(MERGED_AT_ONCE);
        while (1..ENTRIES_ENOUGH).contains(&entries.len()) {
            let own = class(entries.len());
            let is_alike = |other: &Arc<Manifest>| {
                (other.file.content, other.file.is_partitioned) == group
                    && class(other.entries.len()) <= own
            };
            if self.manifests.iter().filter(|other| is_alike(other)).count() + 1 < MERGED_AT_ONCE {
                return;
            }
            for other in self.manifests.extract_if(.., |other| is_alike(other)) {
                entries.extend(other.entries.iter().cloned());
            }
        }
    }
}

struct Totals {
    files: u64,
    rows: u64,
    bytes: u64,
}

impl Totals {
    fn of<'f>(files: impl Iterator<Item = &'f DataFile>) -> Self {
        let add = |sum: Self, file: &DataFile| Self {
            files: sum.files + 1,
            rows: sum.rows + file.rows,
            bytes: sum.bytes + file.bytes,
        };
        files.fold(Self { files: 0, rows: 0, bytes: 0 }, add)
    }
}
