//! Tables in the metadata image. They are not part of a topic, which they outlive.

use std::sync::Arc;

use chronik_types::PartitionId;
use imbl::OrdMap;

use super::{MetadataImage, Topic};
use crate::record::{TableCommit, TablePointer, TablePosition, TableTokenKey};

/// A table. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Table {
    /// Its last commit.
    pub pointer: Arc<TablePointer>,
    pub(crate) positions: OrdMap<PartitionId, TablePosition>,
}

impl Table {
    /// The position in a partition; `None` before the first record has been read.
    #[must_use]
    pub fn position(&self, partition: PartitionId) -> Option<TablePosition> {
        self.positions.get(&partition).copied()
    }

    /// The records that create the table.
    #[must_use]
    pub fn to_commits(&self) -> Vec<TableCommit> {
        let all: Vec<_> = self.positions.values().copied().collect();
        let commit = |part: &[TablePosition]| TableCommit {
            pointer: TablePointer::clone(&self.pointer),
            positions: part.to_vec(),
        };
        if all.is_empty() {
            return vec![commit(&[])];
        }
        all.chunks(TableCommit::POSITIONS_MAX).map(commit).collect()
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Tables {
    pub by_name: OrdMap<String, Table>,
    pub token_key: TableTokenKey,
}

impl MetadataImage {
    /// The table with this name. It can be that of a deleted topic.
    #[must_use]
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.by_name.get(name)
    }

    /// The table that reads this topic.
    #[must_use]
    pub fn table_of(&self, topic: &Topic) -> Option<&Table> {
        self.table(&topic.name).filter(|table| table.pointer.topic_id == topic.id.into())
    }

    /// All tables, ordered by name.
    pub fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.by_name.values()
    }

    /// The key that signs the tokens of the catalog of tables; empty before the first token.
    #[must_use]
    pub fn table_token_key(&self) -> &[u8] {
        &self.tables.token_key.key
    }

    pub(crate) fn replay_table_commit(&mut self, TableCommit { pointer, positions }: &TableCommit) {
        let table =
            Arc::make_mut(&mut self.tables).by_name.entry(pointer.name.clone()).or_default();
        table.pointer = Arc::new(pointer.clone());
        table.positions.extend(positions.iter().map(|position| (position.partition, *position)));
    }
}
