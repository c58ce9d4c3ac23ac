//! The data directories of replicas that have no files yet.
//!
//! Kafka creates the directory of a log together with the replica, so tools expect each replica in one data directory
//! from the start. Here a log gets its files with its first flush. Until then, it has a *planned* directory.
//!
//! **Invariants**
//! - Plans are made only when someone can see them: before a listing, and before a cordon changes.
//! - A plan is in memory only, and no data depends on it. It is given up if its directory is cordoned, full or offline
//!   at the first write.

use std::collections::HashMap;
use std::path::Path;

use chronik_types::{PartitionId, TopicId, TopicPartition};

use crate::storage::Storage;
use crate::volume::Volume;
use crate::volume::dirs::dir_name;

impl Storage {
    /// Plans a data directory for each replica without one. `replicas` are all those of this node, with their topics.
    pub fn plan_dirs<'a>(&self, replicas: impl Iterator<Item = (TopicPartition, &'a str)>) {
        // Two callers must not give one replica two plans.
        let _planning = self.planning.lock();
        let volumes = self.volumes();
        let has_dir = |name: &str| volumes.iter().any(|it| it.shared.dirs.find(name).is_some());
        let without_dir: Vec<(String, TopicPartition)> = replicas
            .map(|(partition, topic)| (dir_name(topic, partition.partition), partition))
            .filter(|(name, _)| !has_dir(name))
            .collect();

        for volume in &volumes {
            let waiting: HashMap<&str, TopicId> = without_dir
                .iter()
                .filter(|(_, partition)| self.can_be_planned_on(*partition, volume))
                .map(|(name, partition)| (name.as_str(), partition.topic_id))
                .collect();
            volume.shared.dirs.retain_plans(&waiting);
        }

        for (name, partition) in without_dir {
            let routes = self.routes.read();
            let volume = routes.volume_of(partition).or_else(|| routes.planned(&name));
            let volume = volume.or_else(|| routes.place(&name)).cloned();
            drop(routes);
            if let Some(volume) = volume.filter(|it| self.can_be_planned_on(partition, it)) {
                volume.shared.dirs.plan(name, partition.topic_id);
            }
        }
    }

    /// An open log has its volume, so it needs a plan only if that has several directories.
    fn can_be_planned_on(&self, partition: TopicPartition, volume: &Volume) -> bool {
        let has_choice = volume.has_log(partition) && volume.dirs().len() > 1;
        !volume.is_offline() && (has_choice || !self.has_log(partition))
    }

    /// Plans `target` for a replica that this node does not have yet. It replaces an earlier plan.
    pub fn prefer_dir(&self, topic: &str, partition: PartitionId, target: &Path) {
        let _planning = self.planning.lock();
        let name = dir_name(topic, partition);
        for volume in self.volumes() {
            volume.shared.dirs.prefer(&name, target);
        }
    }
}
