//! Volume list: the data directories with a journal of their own, in the file `volumes` of the primary directory.
//!
//! **Invariant:** a volume is in the file before it gets an append, and the replicas of a missing one are in it before
//! any log is created without it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use chronik_env::Disk;
use chronik_types::{DirectoryId, TopicId, TopicPartition};
use parking_lot::Mutex;

use crate::Core;
use crate::node::versioned_text;

const FILE: &str = "volumes";

/// The content of the file. It is empty if the file is missing or corrupt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VolumeList(pub BTreeMap<DirectoryId, KnownVolume>);

/// What the primary directory knows about a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownVolume {
    /// Its last generation that is known to be durable. An earlier copy of its disk has a lower one.
    pub generation: u64,
    /// While it is offline: the partitions that can be on it. Its other logs are outdated.
    pub offline: Option<BTreeSet<TopicPartition>>,
}

/// Serializes the changes of the file while the node runs.
#[derive(Default)]
pub struct VolumeListLock(Mutex<()>);

impl Core {
    /// Changes the volume list. Blocks.
    pub(crate) fn change_volume_list(
        &self,
        id: DirectoryId,
        change: impl FnOnce(&mut KnownVolume),
    ) -> io::Result<()> {
        let Some(primary) = self.options.log_dirs.first() else { return Ok(()) };
        let disk = &*self.env.disk;

        let _changing = self.volume_list.0.lock();
        let mut list = VolumeList::read(disk, primary)?;
        change(list.0.entry(id).or_default());
        list.write(disk, primary)
    }
}

enum Line {
    Generation(u64),
    Offline(Vec<TopicPartition>),
}

impl VolumeList {
    pub fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let parse = |key: &str, value: &str| {
            let mut words = value.split(' ');
            let id = DirectoryId(words.next()?.parse().ok()?);
            let line = match (key, words.next()) {
                ("volume", Some(generation)) => Line::Generation(generation.parse().ok()?),
                ("offline", None) => Line::Offline(Vec::new()),
                ("offline", Some(topic)) => {
                    let topic_id = TopicId(topic.parse().ok()?);
                    let partition = |number: &str| {
                        Some(TopicPartition { topic_id, partition: number.parse().ok()? })
                    };
                    Line::Offline(words.map(partition).collect::<Option<_>>()?)
                }
                _ => return None,
            };
            Some((id, line))
        };

        let mut list = Self::default();
        for (id, line) in versioned_text::read(disk, &dir.join(FILE), parse)? {
            let volume = list.0.entry(id).or_default();
            match line {
                Line::Generation(generation) => volume.generation = generation,
                Line::Offline(partitions) => {
                    volume.offline.get_or_insert_default().extend(partitions)
                }
            }
        }
        Ok(list)
    }

    pub fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let path = dir.join(FILE);
        if self.0.is_empty() && !disk.exists(&path) {
            return Ok(());
        }
        disk.write_atomically(&path, &self.format())
    }

    fn format(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        for (DirectoryId(id), KnownVolume { generation, offline }) in &self.0 {
            lines.push(("volume", format!("{id} {generation}")));
            let Some(offline) = offline else { continue };
            lines.push(("offline", id.to_string()));

            let mut topics: BTreeMap<TopicId, Vec<String>> = BTreeMap::new();
            for tp in offline {
                topics.entry(tp.topic_id).or_default().push(tp.partition.to_string());
            }
            for (TopicId(topic), numbers) in topics {
                lines.push(("offline", format!("{id} {topic} {}", numbers.join(" "))));
            }
        }
        versioned_text::format(lines)
    }
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn the_file_matches_its_golden_file_and_is_read_again() {
        let tp =
            |(topic, partition)| TopicPartition { topic_id: TopicId(Uuid([topic; 16])), partition };
        let lists = [None, Some(BTreeSet::new()), Some([(7, 0), (7, 3), (8, 1)].map(tp).into())];
        let volume = |(byte, offline)| {
            (DirectoryId(Uuid([byte; 16])), KnownVolume { generation: byte.into(), offline })
        };
        let list = VolumeList((1..).zip(lists).map(volume).collect());
        chronik_golden::check("node/volumes-1", "file", &list.format());
        let disk = SimDisk::new(1);
        let dir = Path::new("/");
        list.write(&disk, dir).unwrap();
        assert_eq!(VolumeList::read(&disk, dir).unwrap(), list);
    }
}
