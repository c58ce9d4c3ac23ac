//! Kafka's text files in the directory of a log: `partition.metadata` and
//! `leader-epoch-checkpoint`.
//!
//! The journal stores the leader epochs; the checkpoint is written for tools, and for `journal skip`.
//! `partition.metadata` identifies the topic of a directory.

use std::fmt::Write as _;
use std::path::Path;

use chronik_env::Env;
use chronik_types::{LeaderEpoch, NewerFormat, Offset, TopicId};

use crate::error::DiskError;

pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
pub(crate) const LEADER_EPOCHS: &str = "leader-epoch-checkpoint";

/// Limit for reading either file.
const BYTES_MAX: u64 = 1 << 20;

pub(crate) fn partition_metadata(topic: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic}\n")
}

pub(crate) fn parse_partition_metadata(text: &str) -> Option<TopicId> {
    let mut lines = text.lines();
    if lines.next()?.trim() != "version: 0" {
        return None;
    }
    let id = lines.next()?.strip_prefix("topic_id:")?.trim();
    id.parse().ok().map(TopicId)
}

/// The topic ID of a log directory; `None` if the file is missing or invalid.
pub(crate) fn read_partition_metadata(env: &Env, dir: &Path) -> Option<TopicId> {
    let bytes = env.disk.read(&dir.join(PARTITION_METADATA), BYTES_MAX).ok()?;
    parse_partition_metadata(std::str::from_utf8(&bytes).ok()?)
}

/// Fails if `partition.metadata` has a higher version. A missing or invalid file is accepted, and so is
/// one that differs from the file of `topic` only in the version: no checksum covers it.
pub(crate) fn check_format(env: &Env, dir: &Path, topic: TopicId) -> Result<(), DiskError> {
    let path = dir.join(PARTITION_METADATA);
    let bytes = env.disk.read(&path, BYTES_MAX).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    if text.lines().skip(1).eq(partition_metadata(topic).lines().skip(1)) {
        return Ok(());
    }
    let version = text.lines().next().and_then(|line| line.strip_prefix("version:"));
    let version = version.and_then(|number| number.trim().parse().ok()).unwrap_or(0);
    NewerFormat::check("the partition metadata", version, 0).map_err(DiskError::newer(&path))
}

pub(crate) fn leader_epochs(epochs: &[(LeaderEpoch, Offset)]) -> String {
    let mut text = format!("0\n{}\n", epochs.len());
    for (epoch, start) in epochs {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{epoch} {start}");
    }
    text
}

/// Whether `bytes` have the form of [`leader_epochs`].
pub(crate) fn is_leader_epochs(bytes: &[u8]) -> bool {
    parse_leader_epochs(bytes).is_some()
}

/// The epochs of a log directory; `None` if the file is missing or invalid.
pub(crate) fn read_leader_epochs(env: &Env, dir: &Path) -> Option<Vec<(LeaderEpoch, Offset)>> {
    parse_leader_epochs(&env.disk.read(&dir.join(LEADER_EPOCHS), BYTES_MAX).ok()?)
}

fn parse_leader_epochs(bytes: &[u8]) -> Option<Vec<(LeaderEpoch, Offset)>> {
    let entry = |line: &str| {
        let (epoch, start) = line.split_once(' ')?;
        Some((LeaderEpoch(epoch.parse().ok()?), Offset(start.parse().ok()?)))
    };
    let epochs: Vec<_> = String::from_utf8_lossy(bytes).lines().filter_map(entry).collect();
    (leader_epochs(&epochs).as_bytes() == bytes).then_some(epochs)
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn checkpoint_files_have_kafkas_format() {
        let topic = TopicId(Uuid::from_entropy([7; 16]));
        let text = partition_metadata(topic);
        assert_eq!(text, format!("version: 0\ntopic_id: {topic}\n"));
        assert_eq!(parse_partition_metadata(&text), Some(topic));
        assert_eq!(parse_partition_metadata("version: 1\ntopic_id: x\n"), None);
        let epochs = [(LeaderEpoch(0), Offset(0)), (LeaderEpoch(3), Offset(17))];
        assert_eq!(leader_epochs(&epochs), "0\n2\n0 0\n3 17\n");
    }
}
