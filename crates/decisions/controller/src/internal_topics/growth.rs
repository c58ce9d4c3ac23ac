//! Growth of the internal topics: they gain replicas when the cluster gains brokers, or when the files ask for more.
//!
//! **Invariants**
//! - A topic grows only when its target rises above the one that it has last reached. An operator can therefore remove
//!   replicas, for example before the cluster shrinks.
//! - No replica is removed or moved, and no topic grows beyond the lowest value in the files of the active brokers.

use chronik_metadata::{ConfigResource, MetadataImage, Topic};
use chronik_types::MinIsr;
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
};

use crate::file_settings::{FileSettings, ReportedFiles, set_applied};
use crate::handlers::{
    AlterPartitionReassignments, ReassignPartition, config_record, reassign_all,
};
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::placement::Placement;
use crate::schema_topic::is_managed;

const TOPICS: [&str; 6] =
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE, AUDIT, HISTORY, SCHEMAS];

/// The replicas and the minimum that a topic shall have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Target {
    replicas: usize,
    /// `None` if the topic uses the value of the cluster.
    min_isr: Option<usize>,
}

impl Target {
    fn new(topic: &str, file: &FileSettings, brokers: usize) -> Self {
        let with_minimum = |replicas: u32, min_isr: Option<MinIsr>| {
            let replicas = brokers.min(replicas as usize);
            Self { replicas, min_isr: min_isr.map(|setting| setting.of(replicas)) }
        };
        // Without a stated minimum, a second broker must not become one on which all transactions depend.
        let set = |stated: Option<u32>| {
            Some(stated.map_or(MinIsr::Unset, |value| MinIsr::Set(value as usize)))
        };
        match topic {
            TRANSACTION_STATE => {
                with_minimum(file.transaction_replicas, set(file.transaction_min_isr))
            }
            SHARE_GROUP_STATE => with_minimum(file.share_replicas, set(file.share_min_isr)),
            SCHEMAS => with_minimum(file.offsets_replicas, Some(MinIsr::Unset)),
            _ => with_minimum(file.offsets_replicas, None),
        }
    }
}

/// Starts the reassignments that are due, and notes the targets that are reached.
pub(crate) fn add_replicas(options: &Options, files: &ReportedFiles, update: &mut MetadataUpdate) {
    let image = update.image().clone();
    if !image.has_current_level() {
        return;
    }
    let Some(files) = files.of_active(&image) else { return };
    let brokers = image.brokers().filter(|broker| !broker.cordoned).count();

    for topic in TOPICS.iter().filter_map(|name| image.topic_named(name)) {
        // Another registry or a mirror owns this topic.
        if *topic.name == *SCHEMAS && !is_managed(topic) {
            continue;
        }
        let targets = files.iter().map(|file| Target::new(&topic.name, file, brokers));
        let Some(target) = targets.min() else { return };

        let has_risen = image.applied_default(&topic.name) < Some(target.replicas);
        if has_risen && !has_reached(topic, target) {
            grow(options, update, &image, topic, target);
        } else {
            set_applied(update, &topic.name, Some(target.replicas));
        }
    }
}

fn has_reached(topic: &Topic, target: Target) -> bool {
    topic.partitions.iter().all(|(_, partition)| {
        partition.replicas.len() - partition.adding_replicas().len() >= target.replicas
    })
}

fn grow(
    options: &Options,
    update: &mut MetadataUpdate,
    image: &MetadataImage,
    topic: &Topic,
    target: Target,
) {
    let placement = Placement::new(image, 0);
    let mut partitions = Vec::new();
    for (position, (number, partition)) in topic.partitions.iter().enumerate() {
        if partition.is_reassigning() || !image.is_active(partition.leader) {
            continue;
        }
        let replicas = placement.extended(position, &partition.replicas, target.replicas);
        if replicas.len() > partition.replicas.len() {
            let topic = topic.name.to_string();
            partitions.push(ReassignPartition {
                topic,
                partition: number,
                replicas: Some(replicas),
            });
        }
    }
    if partitions.is_empty() {
        return;
    }

    // The stored minimum was limited to the replicas at the creation. New replicas raise it only once they are in sync.
    let stored = topic.configs.get(MinIsr::KEY).and_then(|text| text.trim().parse::<usize>().ok());
    if stored.is_some() && stored < target.min_isr {
        let resource = ConfigResource::Topic(topic.name.clone());
        let value = target.min_isr.map(|value| value.to_string());
        update.push(config_record(&resource, MinIsr::KEY, value.as_ref()));
    }

    let request = AlterPartitionReassignments { partitions, allow_replication_factor_change: true };
    reassign_all(options, update, &request);
}

#[cfg(test)]
mod tests;
