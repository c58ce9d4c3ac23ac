//! Records that an operator gives up. Their placeholders look like those of compaction, so the position of the table names them.
//!
//! **Invariant:** that position is committed before the placeholders exist. A round that began earlier cannot commit.

use std::ops::Range;

use chronik_controller::TableChange;
use chronik_core::Core;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TableCommit, TablePointer};
use chronik_table::position;
use chronik_types::TopicPartition;

use super::COMMIT_ATTEMPTS;

/// Why the given up offsets are not in the position of the table.
#[derive(Debug, thiserror::Error)]
pub(super) enum AnnounceError {
    #[error("the controller has not confirmed it")]
    Unconfirmed,
    #[error("other commits or a restore came first")]
    Overtaken,
}

/// Commits the offsets to the table of the partition, if it has one. That needs no store.
pub(super) async fn announce(
    core: &Core,
    tp: TopicPartition,
    offsets: Range<i64>,
) -> Result<(), AnnounceError> {
    // A response does not tell whether this commit or another one was accepted. The next image does.
    for _ in 0..COMMIT_ATTEMPTS {
        let Some(commit) = commit(&core.image(), tp, &offsets) else { return Ok(()) };
        let sent = super::send(core, TableChange::Commit(Box::new(commit))).await;
        sent.map_err(|_| AnnounceError::Unconfirmed)?;
    }
    Err(AnnounceError::Overtaken)
}

/// The commit that records the offsets; `None` if the partition has no position, or it has them already.
fn commit(image: &MetadataImage, tp: TopicPartition, offsets: &Range<i64>) -> Option<TableCommit> {
    let table = image.table_of(image.topic(tp.topic_id)?)?;
    let old = table.position(tp.partition)?;
    let new = position::give_up(old, offsets);
    let generation = table.pointer.generation + 1;
    let pointer = TablePointer { generation, ..TablePointer::clone(&table.pointer) };
    (new != old).then(|| TableCommit { pointer, positions: vec![new] })
}
