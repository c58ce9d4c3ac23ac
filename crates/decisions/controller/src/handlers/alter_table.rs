//! AlterTable: creates, commits, restores and drops tables. Only brokers send it.
//!
//! **Invariants**
//! - A commit has the generation after that of its table, so of two writers one wins, and the other changes nothing.
//! - Each change can be repeated after an unknown outcome.
//!
//! **Not here:** the settings of topics (`tables`), the files (`chronik-table`).

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{Change, RemoveTable, RestoreState, TableCommit, TableTokenKey};
use chronik_types::{BrokerEpoch, BrokerId, Uuid};

use crate::broker_lifecycle::check_epoch;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;
use crate::tables::has_running_table;

/// A change by a broker.
#[derive(Clone, Debug)]
pub struct AlterTable {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its incarnation.
    pub broker_epoch: BrokerEpoch,
    /// The change.
    pub change: TableChange,
}

/// The kinds of changes. One that is outdated has no effect and no error: the image tells the outcome.
#[derive(Clone, Debug)]
pub enum TableChange {
    /// Creates a table with generation 0, or commits the next one.
    Commit(Box<TableCommit>),
    /// Creates a table of a catalog, or a further part of its positions.
    Restore(Box<TableCommit>),
    /// Drops the table with this ID. If it is running, its writer creates a new one.
    Drop {
        /// Its name.
        name: String,
        /// Its ID.
        table_id: Uuid,
    },
    /// Sets the key of tokens, unless there is one.
    TokenKey(TableTokenKey),
}

pub(super) fn handle(update: &mut MetadataUpdate, request: AlterTable) -> Result<(), ApiError> {
    let image = update.image();
    check_epoch(image, request.broker_id, request.broker_epoch)?;

    let change = match request.change {
        TableChange::Commit(commit) => {
            is_next(image, &commit).then_some(Change::TableCommit(commit))
        }
        TableChange::Restore(commit) => {
            let is_creating = image
                .running_restore()
                .is_some_and(|restore| restore.state() == RestoreState::Creating);
            let is_free =
                image.table(&commit.pointer.name).is_none_or(|old| *old.pointer == commit.pointer);
            (is_creating && is_free).then_some(Change::TableCommit(commit))
        }
        TableChange::Drop { name, table_id } => {
            // The ID keeps a late or repeated request from dropping a newer table with this name.
            let is_meant =
                image.table(&name).is_some_and(|old| old.pointer.table_id == table_id.into());
            is_meant.then_some(Change::RemoveTable(RemoveTable { name }))
        }
        TableChange::TokenKey(key) => {
            image.table_token_key().is_empty().then_some(Change::TableTokenKey(key))
        }
    };
    update.push_all(change);
    Ok(())
}

/// Whether a commit creates the table of its topic, or directly follows the last commit.
fn is_next(image: &MetadataImage, TableCommit { pointer, .. }: &TableCommit) -> bool {
    if image.running_restore().is_some() {
        return false;
    }

    let Some(old) = image.table(&pointer.name) else {
        let topic = image.topic(pointer.topic_id.into());
        return pointer.generation == 0 && topic.is_some_and(|topic| has_running_table(topic));
    };
    let is_next = old.pointer.generation.checked_add(1) == Some(pointer.generation);
    // A writer from before the restore of the topic would take the table back to the deleted one.
    let is_same =
        old.pointer.table_id == pointer.table_id && old.pointer.topic_id == pointer.topic_id;
    is_same && (is_next || mutations::ignore_table_generation())
}

#[cfg(test)]
pub(crate) mod tests {
    use chronik_metadata::record::TablePointer;

    use super::*;
    use crate::request::Request;
    use crate::testing::{Cluster, id, topic};

    #[test]
    pub(crate) fn a_commit_needs_the_next_generation() {
        let mut cluster = Cluster::new_cluster_of(1);
        cluster.create(topic(1, "t", 1, 1)).unwrap();
        cluster.configure("t", "table.enable", "true");
        let broker_id = BrokerId(1);
        let broker_epoch = cluster.heartbeat(1).broker_epoch;
        let first = TablePointer { name: "t".into(), topic_id: id(1).into(), ..Default::default() };
        for (generation, stored) in
            [(1, None), (0, Some(0)), (2, Some(0)), (1, Some(1)), (0, Some(1))]
        {
            let pointer = TablePointer { generation, ..first.clone() };
            let change = TableChange::Commit(Box::new(TableCommit { pointer, positions: vec![] }));
            cluster.commit_request(Request::AlterTable(AlterTable {
                broker_id,
                broker_epoch,
                change,
            }));
            assert_eq!(cluster.committed.table("t").map(|table| table.pointer.generation), stored);
        }
    }
}
