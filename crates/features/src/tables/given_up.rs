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

/// A commit of the writer or of another replica can come first.
const ATTEMPTS: usize = 20;

/// Commits the offsets to the table of the partition, if it has one. That needs no store.
pub(super) async fn announce(
    core: &Core,
    tp: TopicPartition,
    offsets: Range<i64>,
) -> Result<(), String> {
    let failed = |cause: &str| {
        format!(
            "the loss cannot be recorded in the table of the topic ({cause}); repeat the command"
        )
    };
    for _ in 0..ATTEMPTS {
        let Some(commit) = commit(&core.image(), tp, &offsets) else { return Ok(()) };
        let sent = super::send(core, TableChange::Commit(Box::new(commit))).await;
        sent.map_err(|_| failed("the controller has not confirmed it"))?;
    }
    Err(failed("other commits or a restore came first"))
}

fn commit(image: &MetadataImage, tp: TopicPartition, offsets: &Range<i64>) -> Option<TableCommit> {
    let table = image.table_of(image.topic(tp.topic_id)?)?;
    let old = table.position(tp.partition)?;
    let new = position::give_up(old, offsets);
    let generation = table.pointer.generation + 1;
    let pointer = TablePointer { generation, ..TablePointer::clone(&table.pointer) };
    (new != old).then(|| TableCommit { pointer, positions: vec![new] })
}
