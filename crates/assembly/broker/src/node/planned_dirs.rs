//! Tells the storage the replicas of this broker, so that it can plan the data directories of those without files.

use chronik_metadata::MetadataImage;
use chronik_types::TopicPartition;

use crate::Broker;

/// Gives each replica in `image` a data directory. Does not call the disk.
pub(crate) fn update(broker: &Broker, image: &MetadataImage) {
    if broker.options.log_dirs.len() == 1 {
        return;
    }

    let node_id = broker.options.node_id;
    let replicas = image.topics_by_name().flat_map(|topic| {
        let own =
            topic.partitions.iter().filter(move |(_, state)| state.replicas.contains(&node_id));
        own.map(|(partition, _)| (TopicPartition { topic_id: topic.id, partition }, &*topic.name))
    });
    broker.storage.plan_dirs(replicas);
}
