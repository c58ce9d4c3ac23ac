//! Check and repair of the metadata log and its snapshot on a running node.
//!
//! ```text
//! check ─► new snapshot from the image in memory ─► purge beyond the damage ─► write the segment again
//! ```
//!
//! **Invariant:** a repair needs no other node, and removes only entries that a snapshot contains.
//!
//! **Not here:** damage that a start finds (`stored_state`); the schedule of checks (`chronik-features`).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use chronik_log::{Damage, IntactBatches, Log, ReadError, RepairScope, RepairStep};
use chronik_types::{BrokerId, Offset};

use crate::log_store::LogStore;
use crate::node::MetadataNode;
use crate::type_config::offset_of;

/// The bytes of one read. A larger one would delay syncs of the journal.
const STEP_BYTES: u64 = 1 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Limit of the wait for a snapshot and a purge.
const PURGE_TIMEOUT: Duration = Duration::from_secs(30);
/// openraft ignores the request for a snapshot while it writes one.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The result of a check of the metadata log and its snapshot.
#[derive(Clone, Debug, Default)]
pub struct FileCheck {
    /// The bytes that were read.
    pub checked_bytes: u64,
    /// The damage. That of a snapshot has all offsets that the snapshot contains.
    pub damage: Vec<Damage>,
}

impl MetadataNode {
    /// Reads all segments of the metadata log, and its snapshot.
    ///
    /// # Errors
    /// When a file cannot be read for another reason than damage.
    pub async fn check_files(&self) -> io::Result<FileCheck> {
        let mut check = check_log(self.store.log()).await?;
        let (bytes, damage) = self.snapshots.check(&self.env).await?;
        check.checked_bytes += bytes;
        check.damage.extend(damage);
        Ok(check)
    }

    /// Completes when the snapshot could not be read. The storage reports segments that could not be read.
    pub async fn snapshot_suspected(&self) {
        self.snapshots.suspected().await;
    }

    /// Repairs the metadata log and its snapshot.
    ///
    /// # Errors
    /// When damage remains. A later attempt can succeed.
    pub async fn repair_files(&self) -> io::Result<()> {
        let damage = check_log(self.store.log()).await?.damage;
        let ranges = damage.iter().map(|damage| &damage.offsets);
        let end = ranges.filter(|offsets| !offsets.is_empty()).map(|offsets| offsets.end).max();
        if end > Some(self.committed().borrow().end()) {
            return Err(io::Error::other("the damaged entries are not committed yet"));
        }

        let replace = self.replace_by_snapshot(end);
        tokio::time::timeout(PURGE_TIMEOUT, replace).await.map_err(|_| {
            io::Error::other("a new snapshot has not replaced the entries yet; check the disk")
        })??;
        rewrite_segments(&self.store).await
    }

    /// Provides an intact snapshot that contains the damaged entries, which end at `damage_end`, and purges them.
    async fn replace_by_snapshot(&self, damage_end: Option<Offset>) -> io::Result<()> {
        let (_, snapshot_damage) = self.snapshots.check(&self.env).await?;
        if snapshot_damage.is_some() || damage_end > Some(self.snapshots.end()) {
            self.write_snapshot().await?;
        }

        // The purge loses nothing, because it ends within the snapshot. The entry at the start offset stays in the log.
        let last_in_snapshot = Offset(self.snapshots.end().0 - 1);
        let start = damage_end.unwrap_or(Offset::ZERO).min(last_in_snapshot);
        while self.store.log().start() < start {
            let index = u64::try_from(start.0).unwrap_or(0);
            self.raft.trigger().purge_log(index).await.map_err(io::Error::other)?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Writes a snapshot of at least the current image.
    async fn write_snapshot(&self) -> io::Result<()> {
        let applied = self.committed().borrow().applied;
        let mut written = self.snapshots.subscribe();
        loop {
            self.raft.trigger().snapshot().await.map_err(io::Error::other)?;
            let changed = tokio::time::timeout(SNAPSHOT_RETRY_INTERVAL, written.changed()).await;
            if changed.is_ok() && *written.borrow_and_update() >= applied {
                return Ok(());
            }
        }
    }
}

/// Reads all segments of `log`.
pub(crate) async fn check_log(log: &Arc<Log>) -> io::Result<FileCheck> {
    let mut total = FileCheck::default();
    let mut next = Some(log.start());
    while let Some(offset) = next {
        match check_segment(log, offset, &mut total).await {
            Ok(following) => next = following,
            // The same segment is checked again.
            Err(ReadError::Changed) => {}
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Ok(total)
}

/// Checks the segment that contains `offset`, and returns an offset of the next one.
async fn check_segment(
    log: &Arc<Log>,
    offset: Offset,
    total: &mut FileCheck,
) -> Result<Option<Offset>, ReadError> {
    let log = Arc::clone(log);
    let Some(mut check) = chronik_env::blocking(move || log.check_segment(offset)).await? else {
        return Ok(None);
    };

    loop {
        let result;
        (result, check) = chronik_env::blocking(move || (check.step(STEP_BYTES), check)).await;
        if let Some(damage) = result? {
            total.checked_bytes += check.checked_bytes();
            total.damage.extend(damage);
            let end = check.offsets().end;
            return Ok((!check.is_active() && end > offset).then_some(end));
        }
    }
}

/// Writes the segments again whose damage is in purged entries.
pub(crate) async fn rewrite_segments(store: &LogStore) -> io::Result<()> {
    let mut damage = check_log(store.log()).await?.damage;
    // A repair covers the whole segment.
    damage.dedup_by_key(|damage| damage.segment);
    for damage in damage.into_iter().rev() {
        rewrite_segment(store, damage).await?;
    }
    Ok(())
}

async fn rewrite_segment(store: &LogStore, damage: Damage) -> io::Result<()> {
    let log = Arc::clone(store.log());
    let begun = chronik_env::blocking(move || log.begin_repair(&damage, RepairScope::Range));
    let mut repair = begun.await.map_err(io::Error::other)?;

    let mut copy: Option<IntactBatches> = None;
    loop {
        let step;
        (step, repair) = chronik_env::blocking(move || {
            let filled = copy.map_or(Ok(()), |copy| repair.fill(BrokerId::NONE, &copy));
            (filled.and_then(|()| repair.step()), repair)
        })
        .await;
        copy = None;

        match step.map_err(io::Error::other)? {
            RepairStep::Worked => {}
            RepairStep::JournalPending => tokio::time::sleep(POLL_INTERVAL).await,
            RepairStep::Finished => return Ok(()),
            RepairStep::Needs(offsets) => copy = Some(blank_for_purged(store, offsets.start)?),
        }
    }
}

/// A blank entry in place of the last purged one, which must be at `offset`. That entry stays in the log only for its
/// log ID; the snapshot has its content.
fn blank_for_purged(store: &LogStore, offset: Offset) -> io::Result<IntactBatches> {
    let Some(purged) = store.last_purged().filter(|last| offset_of(last.index) == offset) else {
        return Err(io::Error::other("no snapshot contains the damaged entries yet"));
    };
    let chunks = vec![store.blank_batch(purged)?.freeze()];
    Ok(IntactBatches { chunks, ..IntactBatches::default() })
}
