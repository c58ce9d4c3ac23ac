//! The changes of one commit to the files of a table.

use std::collections::BTreeSet;

use super::{Content, DataFile};
use crate::names::Namer;
use crate::{NewFile, Result, parquet_file};

/// The files that a commit adds and removes.
#[derive(Default)]
pub struct Changes {
    /// The new files.
    pub added: Vec<DataFile>,
    /// The names of files that leave the table.
    pub removed: BTreeSet<String>,
    /// Whether rows and columns stay the same, so that incremental readers skip the commit.
    pub is_rewrite: bool,
    /// Whether the new snapshot must say nothing about the removed files. Their entries have values of their rows.
    pub is_erasure: bool,
}

/// Rows that a commit deletes from one data file.
pub struct Deletion {
    /// The data file.
    pub data: DataFile,
    /// Its URI.
    pub uri: String,
    /// The positions of the rows, in any order.
    pub positions: Vec<u64>,
    /// Its present delete file.
    pub earlier: Option<DataFile>,
    /// The positions in that file.
    pub earlier_positions: Vec<u64>,
}

/// The effect of a [`Deletion`] on the files.
#[derive(Default)]
pub struct DeletionOutcome {
    /// The new delete file, unless no row or no further one is deleted.
    pub added: Option<NewFile>,
    /// The names of the files that leave the table.
    pub removed: Vec<String>,
}

impl Deletion {
    /// Encodes the delete file.
    ///
    /// # Errors
    /// The delete file cannot be encoded.
    pub fn encode(self, namer: &mut Namer, now_ms: i64) -> Result<DeletionOutcome> {
        let Self { data, uri, mut positions, earlier, earlier_positions } = self;
        positions.extend(&earlier_positions);
        positions.sort_unstable();
        positions.dedup();
        if positions.len() == earlier_positions.len() {
            return Ok(DeletionOutcome::default());
        }

        // The earlier delete file can leave, because `positions` includes all its positions.
        let mut removed = Vec::from_iter(earlier.as_ref().map(|file| file.name.clone()));
        if positions.len() as u64 >= data.rows {
            // The positions are distinct, so each row of the data file is deleted.
            removed.push(data.name);
            return Ok(DeletionOutcome { added: None, removed });
        }

        let first_deletion_seconds =
            earlier.map_or(now_ms.max(0).cast_unsigned() / 1000, |file| file.tag());
        let finished = parquet_file::delete_file(&uri, &positions)?;
        let added =
            NewFile::new(finished, Content::Deletes, data.partition, first_deletion_seconds, namer);
        Ok(DeletionOutcome { added: Some(added), removed })
    }
}
