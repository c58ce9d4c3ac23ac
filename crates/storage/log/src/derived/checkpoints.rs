//! Check and rebuild of `partition.metadata` and `leader-epoch-checkpoint`, from the journal.

use std::path::Path;

use chronik_env::DirEntry;
use chronik_types::{LeaderEpoch, Offset, TopicId};

use crate::error::{DiskError, ReadError};
use crate::log::Log;
use crate::segment::checkpoint::{self, LEADER_EPOCHS, PARTITION_METADATA};
use crate::segment::view::SegmentView;
use crate::segment::{PRODUCER_SUFFIXES, file_name, parse_file_name};
use crate::volume::SharedVolume;

/// Rebuilds the checkpoints of a log with segments while it is opened, and adds new files to its
/// `listing`. A log opens without them if they cannot be written.
pub(crate) fn restore(
    shared: &SharedVolume,
    dir: &Path,
    topic: TopicId,
    end: Offset,
    epochs: &[(LeaderEpoch, Offset)],
    listing: &mut Vec<DirEntry>,
) {
    let restored = restore_leader_epochs(shared, dir, end, epochs, listing)
        .and_then(|()| check_partition_metadata(shared, dir, topic));
    if let Err(error) = restored {
        tracing::warn!(%error, "failed to rebuild a checkpoint; continuing without it");
    }
}

/// Writes `leader-epoch-checkpoint` if the `listing` lacks it.
fn restore_leader_epochs(
    shared: &SharedVolume,
    dir: &Path,
    end: Offset,
    epochs: &[(LeaderEpoch, Offset)],
    listing: &mut Vec<DirEntry>,
) -> Result<(), DiskError> {
    if listing.iter().any(|entry| entry.name == LEADER_EPOCHS) {
        return Ok(());
    }

    // Normally a log without snapshots has no producers. Here the snapshots can have been deleted
    // with the checkpoint. An empty file stands for a snapshot that must be rebuilt.
    let mut files = listing.iter().filter_map(|entry| parse_file_name(&entry.name));
    if !files.any(|(_, suffix)| PRODUCER_SUFFIXES.contains(&suffix)) {
        let name = file_name(end, "snapshot");
        listing.push(DirEntry { name: name.clone(), is_dir: false, len: 0 });
        shared.replace_derived(&dir.join(name), &[], false)?;
    }

    let text = checkpoint::leader_epochs(epochs);
    shared.replace_derived(&dir.join(LEADER_EPOCHS), text.as_bytes(), true)?;
    Ok(())
}

/// Rebuilds `partition.metadata` unless it names `topic`. Returns the number of damaged files.
fn check_partition_metadata(
    shared: &SharedVolume,
    dir: &Path,
    topic: TopicId,
) -> Result<usize, DiskError> {
    let path = dir.join(PARTITION_METADATA);
    let text = checkpoint::partition_metadata(topic);
    if shared.read_derived(&path) == text.as_bytes() {
        return Ok(0);
    }
    shared.replace_derived(&path, text.as_bytes(), true)
}

impl Log {
    /// Rebuilds the checkpoints that differ from the state of the log. Returns the number of damaged files.
    pub(super) fn check_checkpoints(&self, view: &SegmentView) -> Result<usize, ReadError> {
        let shared = &self.shared;
        let dir = view.dir();
        let topic = self.partition.topic_id;
        let epochs = || {
            let state = self.lock();
            checkpoint::leader_epochs(&state.epochs.up_to(state.flushed_end()))
        };

        let path = dir.join(LEADER_EPOCHS);
        let metadata = shared.read_derived(&dir.join(PARTITION_METADATA));
        // Intact files are checked without the lock, so that the scrubber does not delay flushes.
        if metadata == checkpoint::partition_metadata(topic).as_bytes()
            && shared.read_derived(&path) == epochs().as_bytes()
        {
            return Ok(0);
        }

        let _files = self.lock_viewed_files(view)?;
        let rebuilt = check_partition_metadata(shared, dir, topic)?;
        let stored = shared.read_derived(&path);
        let text = epochs();
        if stored == text.as_bytes() {
            return Ok(rebuilt);
        }

        // Only flushes write the file, so it can be outdated.
        let is_damaged = !checkpoint::is_leader_epochs(&stored);
        Ok(rebuilt + shared.replace_derived(&path, text.as_bytes(), is_damaged)?)
    }
}
