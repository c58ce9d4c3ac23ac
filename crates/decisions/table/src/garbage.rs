//! The decision to delete a file of a table.
//!
//! **Invariant:** it depends only on the *base*: a catalog that is older than the delete delay. So running queries and
//! restores of later catalogs keep their files.

use std::collections::BTreeSet;

use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePointer;
use chronik_types::Uuid;

use crate::names::{FileName, FileType};
use crate::{Manifest, Metadata, Result};

/// The base, and the clusters whose files this one deletes.
pub struct Base<'c> {
    /// This cluster.
    pub cluster: Uuid,
    /// The clusters that it has taken over.
    pub taken_over: &'c [Uuid],
    /// The metadata in the base.
    pub catalog: &'c MetadataImage,
    /// The number of the base.
    pub number: u64,
}

/// What the base says about a file.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict<'c> {
    /// It belongs to another cluster, or a later commit can add it.
    Keep,
    /// No table can have it.
    Delete,
    /// It is garbage unless the [`UsedFiles`] of this pointer contain it.
    DeleteIfUnused(&'c TablePointer),
}

impl Base<'_> {
    /// Decides about a name in the folder of all tables.
    #[must_use]
    pub fn verdict(&self, name: &str) -> Verdict<'_> {
        let Some(name) = FileName::parse(name) else { return Verdict::Keep };
        let pointer = self
            .catalog
            .table(name.table)
            .map(|table| &*table.pointer)
            .filter(|pointer| name.is_of(pointer));

        // A file is decided if no commit after the base can add it to a table.
        let is_decided = match pointer {
            // No commit of this cluster adds a file with another ID.
            _ if self.taken_over.contains(&name.cluster) => true,
            // A restored copy writes into the same folders.
            _ if name.cluster != self.cluster => false,
            // Only the commit of its own generation can add a file.
            Some(pointer) => name.generation <= pointer.generation,
            // A table is created before its first file. So a later catalog lacks it only because it was dropped.
            None => name.catalog < self.number,
        };
        if !is_decided {
            return Verdict::Keep;
        }

        match pointer {
            Some(pointer) if !pointer.metadata_file.is_empty() => Verdict::DeleteIfUnused(pointer),
            // The table is dropped, or no commit has added a file to it.
            _ => Verdict::Delete,
        }
    }
}

/// The files that the history of a table can need.
///
/// A removed file never returns. So a snapshot has only files of the oldest one, and files with the generation of a
/// snapshot since. That spares reading the whole history, and keeps an orphan until its generation has expired.
pub struct UsedFiles {
    names: BTreeSet<String>,
    later_generations: BTreeSet<u64>,
}

impl UsedFiles {
    /// `oldest` has the manifests of the oldest snapshot.
    ///
    /// # Errors
    /// If the properties of the table are malformed.
    pub fn of<'m>(
        pointer: &TablePointer,
        metadata: &Metadata,
        oldest: impl Iterator<Item = &'m Manifest>,
    ) -> Result<Self> {
        let mut names = BTreeSet::from([pointer.metadata_file.clone()]);
        names.extend(
            metadata.earlier_files().chain(metadata.manifest_lists().next()).map(str::to_owned),
        );
        names.extend(metadata.removals()?.files.into_iter().map(|file| file.name));
        for manifest in oldest {
            names.insert(manifest.file.name.clone());
            names.extend(manifest.entries.iter().map(|file| file.name.clone()));
        }
        Ok(Self { names, later_generations: metadata.generations().skip(1).collect() })
    }

    /// Whether the file must stay.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        let is_of_later_snapshot = |name: FileName<'_>| {
            matches!(name.file_type, FileType::Parquet | FileType::Avro)
                && self.later_generations.contains(&name.generation)
        };
        self.names.contains(name) || FileName::parse(name).is_some_and(is_of_later_snapshot)
    }
}
