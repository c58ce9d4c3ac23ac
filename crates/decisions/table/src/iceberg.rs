//! The state of a table in Iceberg's files, and the files of its next commit.

mod avro;
mod changes;
mod manifest;
mod metadata;
mod schemas;
mod snapshot;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::record::TablePointer;

pub use self::changes::{Changes, Deletion, DeletionOutcome};
pub(crate) use self::manifest::ColumnStats;
pub use self::manifest::{Content, DataFile, Manifest, ManifestFile};
pub use self::metadata::{Metadata, SNAPSHOTS_MAX};
use self::snapshot::Totals;
use crate::names::{self, Namer};
use crate::{Columns, Removals, Result, TableFormat};

/// A table at one pointer.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// Its metadata file.
    pub metadata: Metadata,
    /// Its columns.
    pub columns: Columns,
    /// The deletions and truncations that it remembers.
    pub removals: Removals,
    /// The manifests of its current snapshot.
    pub manifests: Vec<Arc<Manifest>>,
}

impl State {
    /// A table before its first commit. `root` is the URI of the store, without a slash at its end.
    #[must_use]
    pub fn new(pointer: &TablePointer, root: &str) -> Self {
        Self {
            metadata: Metadata::new(pointer, root),
            columns: Columns::default(),
            removals: Removals::default(),
            manifests: Vec::new(),
        }
    }

    /// The table with this metadata file, and the manifests of its current snapshot.
    ///
    /// # Errors
    /// If its properties are malformed.
    pub fn of(metadata: Metadata, manifests: Vec<Arc<Manifest>>) -> Result<Self> {
        Ok(Self {
            columns: metadata.columns()?,
            removals: metadata.removals()?,
            metadata,
            manifests,
        })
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

    /// Release 0.11.0 has stored some decimals as text. The bounds show that also in a table without new records.
    fn note_plain_numbers(&mut self) {
        let is_number = |text: &[u8]| serde_json::from_slice::<f64>(text).is_ok();
        self.columns.note_plain_numbers(|id| {
            let files = self.manifests.iter().flat_map(|manifest| &manifest.entries);
            let mut bounds = files.filter_map(|file| file.stats_of(id)?.bounds.as_ref()).peekable();
            bounds.peek().is_some()
                && bounds.all(|(lowest, highest)| is_number(lowest) && is_number(highest))
        });
    }

    /// Whether a commit with this history would expire a snapshot.
    #[must_use]
    pub fn has_expired_snapshots(&self, now_ms: i64, history_ms: i64) -> bool {
        self.metadata.expired(now_ms, history_ms) > 0
    }

    /// Applies `changes` to this state in memory. Returns the new pointer, and the files to store before committing it.
    /// If this call or the commit fails, the caller must discard the state.
    ///
    /// # Errors
    /// The metadata cannot be encoded.
    pub fn commit(
        &mut self,
        changes: Changes,
        namer: &mut Namer,
        now_ms: i64,
        history_ms: i64,
    ) -> Result<(TablePointer, Vec<(String, Bytes)>)> {
        if names::format_of(&namer.pointer) == Some(TableFormat::V1) {
            self.note_plain_numbers();
        }
        self.metadata.advance(namer, now_ms);
        self.metadata.set_removals(&self.removals)?;
        let has_new_schema = self.metadata.set_columns(&self.columns)?;

        let mut files = Vec::new();
        if has_new_schema || !changes.added.is_empty() || !changes.removed.is_empty() {
            files = self.add_snapshot(changes, namer)?;
        }
        self.metadata.expire(now_ms, history_ms);
        let (metadata_file, bytes) = self.metadata.write(namer)?;
        files.push((metadata_file.clone(), bytes));

        let data = Totals::of(self.files(Content::Data));
        let deletes = Totals::of(self.files(Content::Deletes));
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
}
