//! Logs that cannot be opened, because their last segment is shorter than the journal says, or missing.
//!
//! Zeros replace the missing bytes. The log can then be opened, and is repaired like any other.

use std::path::Path;

use chronik_env::OpenMode;
use chronik_types::{Offset, TopicPartition};

use crate::error::DiskError;
use crate::recovery::replay::replay;
use crate::segment::checkpoint;
use crate::segment::path_of;
use crate::volume::dirs::dir_name;
use crate::volume::{SharedVolume, Volume};

impl Volume {
    /// Creates the missing files and bytes that prevent the opening of a log. Its records stay missing
    /// until they are repaired. Does nothing if the log is open. Blocks.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn make_openable(&self, partition: TopicPartition, topic: &str) -> Result<(), DiskError> {
        let shared = &self.shared;
        let _files = shared.file_locks.all();
        let journaled =
            shared.registry.read().unopened.get(&partition).and_then(|(_, recovered)| {
                let flushed = recovered.flushed.as_ref()?;
                Some((replay(partition, recovered).ok()?.start, flushed.active_segment?))
            });
        let Some((start, (base, bytes))) = journaled else { return Ok(()) };
        if shared.is_stopped() {
            return Ok(());
        }

        let name = dir_name(topic, partition.partition);
        let dir = shared.dirs.find(&name).unwrap_or_else(|| shared.dirs.assign(&name));
        shared.dirs.set_committed(&name);
        shared.restore_dir(&dir, partition, start)?;

        let path = path_of(&dir, base, "log");
        let extend = || {
            let file = shared.env.disk.open(&path, OpenMode::CREATE)?;
            if file.len()? < bytes {
                file.set_len(bytes)?;
            }
            file.sync_all()
        };
        extend().map_err(DiskError::io(&path))?;
        shared.sync_dir(&dir)
    }
}

impl SharedVolume {
    /// Creates the directory of a log again, if it was removed or emptied. The producer state is then read
    /// from all batches from `start` on.
    pub(super) fn restore_dir(
        &self,
        dir: &Path,
        partition: TopicPartition,
        start: Offset,
    ) -> Result<(), DiskError> {
        self.check_mounted()?;
        let disk = &self.env.disk;
        disk.create_dir_all_durably(dir).map_err(DiskError::io(dir))?;
        if !disk.read_dir(dir).map_err(DiskError::io(dir))?.is_empty() {
            return Ok(());
        }

        let snapshot = path_of(dir, start, "noproducers");
        disk.open(&snapshot, OpenMode::CREATE).map_err(DiskError::io(&snapshot))?;
        self.sync_dir(dir)?;

        let metadata = dir.join(checkpoint::PARTITION_METADATA);
        let text = checkpoint::partition_metadata(partition.topic_id);
        disk.write_atomically(&metadata, text.as_bytes()).map_err(DiskError::io(&metadata))
    }
}
