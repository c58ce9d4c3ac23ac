//! Journal options: directory, identity, sizes and limits.

use std::path::PathBuf;

use chronik_types::{BrokerId, DirectoryId, Uuid};

use crate::frame::BLOCK_BYTES;
use crate::{AcceptedDamage, JournalCompression};

/// Settings of a journal.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// The directory of the journal's files; it holds no other files.
    pub dir: PathBuf,
    /// The cluster that owns the journal.
    pub cluster_id: Uuid,
    /// The node that owns the journal.
    pub node_id: BrokerId,
    /// The data directory that owns the journal.
    pub directory_id: DirectoryId,
    /// Bytes of a file: 64 KiB to 1 GiB, a multiple of 4 KiB. A larger submission gets a larger file.
    pub file_bytes: u32,
    /// Bytes of the first file. Each further file is four times as large, up to `file_bytes`, so
    /// that the first start does not have to write a whole file of zeros.
    pub first_file_bytes: u32,
    /// Limit of all live files together; at least four files.
    pub max_bytes: u64,
    /// Limit of a group, unless a single submission is larger.
    pub group_bytes_max: u32,
    /// Bytes of `max_bytes` that clients cannot use. Replicas can use half of them, internal topics
    /// three quarters, and the class `Metadata` all of them and the same number of bytes beyond
    /// `max_bytes`.
    pub reserve_bytes: u64,
    /// Memory for the files that recovery reads ahead. If two files do not fit, it reads group by group.
    pub recovery_buffer_bytes: usize,
    /// Free bytes of the filesystem below which the journal refuses clients.
    pub free_bytes_floor: u64,
    /// The directories to which the records are flushed. `free_bytes_floor` applies to them too.
    pub data_dirs: Vec<PathBuf>,
    /// Whether files are recycled. Off on copy-on-write filesystems, where recycling has no
    /// benefit.
    pub recycle: bool,
    /// Whether writes bypass the page cache, if the filesystem supports it.
    pub direct: bool,
    /// When batches are compressed.
    pub compression: JournalCompression,
    /// A value of [`Journal::last_durable_group`](crate::Journal::last_durable_group) that was stored outside `dir`, or 0.
    /// A journal that ends before this group is damaged. An earlier copy of `dir` cannot show that by itself.
    pub durable_group: u64,
    /// From [`SkipPlan::trial`](crate::SkipPlan::trial): recovery skips this damage and changes no file. Such a journal
    /// must not be started or stepped.
    pub trial: Option<AcceptedDamage>,
}

/// The size limit of a submission to a journal of `max_bytes`. Flushes keep half of the journal free, of which the
/// reserve takes at most a half, so a submission of this size is always admitted in the end.
#[must_use]
pub fn submission_bytes_max(max_bytes: u64) -> u64 {
    (max_bytes / 4).min(1 << 30)
}

impl JournalOptions {
    /// Defaults for a journal of this node in `dir`.
    #[must_use]
    pub fn new(
        dir: PathBuf,
        cluster_id: Uuid,
        node_id: BrokerId,
        directory_id: DirectoryId,
    ) -> Self {
        Self {
            dir,
            cluster_id,
            node_id,
            directory_id,
            file_bytes: 64 << 20,
            first_file_bytes: 4 << 20,
            max_bytes: 1 << 30,
            group_bytes_max: 4 << 20,
            reserve_bytes: 128 << 20,
            recovery_buffer_bytes: 256 << 20,
            free_bytes_floor: 256 << 20,
            data_dirs: Vec::new(),
            recycle: true,
            direct: true,
            compression: if cfg!(chronik_sim) {
                JournalCompression::Always
            } else {
                JournalCompression::WhileSaturated
            },
            durable_group: 0,
            trial: None,
        }
    }

    /// Validates the options; the error describes the first invalid one.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        if !(64 << 10..=1 << 30).contains(&self.file_bytes)
            || !self.file_bytes.is_multiple_of(BLOCK_BYTES)
        {
            return Err("file_bytes must be a multiple of 4 KiB from 64 KiB to 1 GiB");
        }
        if !(64 << 10..=self.file_bytes).contains(&self.first_file_bytes)
            || !self.first_file_bytes.is_multiple_of(BLOCK_BYTES)
        {
            return Err("first_file_bytes must be a multiple of 4 KiB from 64 KiB to file_bytes");
        }
        if self.max_bytes < u64::from(self.file_bytes) * 4 {
            return Err("max_bytes must be at least four times file_bytes");
        }
        if self.reserve_bytes > self.max_bytes / 4 {
            return Err("reserve_bytes must be at most a quarter of max_bytes");
        }
        if self.group_bytes_max < BLOCK_BYTES {
            return Err("group_bytes_max must be at least 4 KiB");
        }
        Ok(())
    }
}
