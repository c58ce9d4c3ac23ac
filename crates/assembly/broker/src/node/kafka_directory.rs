//! Data directories of Apache Kafka. Their `meta.properties` looks like ours, but their records cannot be read.

use std::path::{Path, PathBuf};

use chronik_env::Disk;

use crate::node::directory_list::DirectoryList;
use crate::node::primary_directory::find_journal;

/// Only Kafka creates these. The metadata log is in one of its directories, and the checkpoints are in all.
const OF_KAFKA: [&str; 3] =
    ["__cluster_metadata-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"];

/// One of `log_dirs` that Kafka has used, and that this node has not. Releases up to 0.10.0 started in such directories.
pub(super) fn find<'d>(
    disk: &dyn Disk,
    log_dirs: &'d [PathBuf],
    journal_dir: Option<&Path>,
) -> Option<&'d PathBuf> {
    let is_listed = |dir: &PathBuf| disk.exists(&DirectoryList::path(dir));
    let is_of_kafka = |dir: &PathBuf| OF_KAFKA.iter().any(|name| disk.exists(&dir.join(name)));
    let kafka_dir = log_dirs.iter().find(|dir| is_of_kafka(dir) && !is_listed(dir))?;

    // A release without the list has left only its journal.
    let is_of_release = !log_dirs.iter().any(is_listed)
        && !matches!(find_journal(disk, log_dirs, journal_dir), Ok(None));
    (!is_of_release).then_some(kafka_dir)
}
