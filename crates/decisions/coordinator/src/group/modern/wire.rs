//! Parts of requests, responses and records that several types of modern groups have.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    DescribedAssignment, DescribedTopicPartitions, HeartbeatAssignment, HeartbeatTopicPartitions,
};
use chronik_protocol::records::TopicIdPartitions;
use chronik_types::{PartitionId, TopicId, TopicPartition, Uuid};

use crate::group::assignor::Assignment;
use crate::group::{GroupError, owned};

/// Rejects a string that is present but blank. `field` is its name in Kafka's schema.
pub(in crate::group) fn require_text(field: &str, text: Option<&str>) -> Result<(), GroupError> {
    // Java's `trim` removes these characters.
    match text.is_some_and(|text| text.bytes().all(|byte| byte <= b' ')) {
        true => Err(GroupError::invalid(format!("{field} can't be empty."))),
        false => Ok(()),
    }
}

/// The partitions of one topic in a message.
pub(in crate::group) fn partitions_of(
    topic_id: Uuid,
    partitions: &[PartitionId],
) -> impl Iterator<Item = TopicPartition> {
    partitions
        .iter()
        .map(move |&partition| TopicPartition { topic_id: TopicId(topic_id), partition })
}

pub(in crate::group) fn heartbeat_assignment(assignment: &Assignment) -> HeartbeatAssignment {
    let topics = assignment.topics().map(|(id, partitions)| HeartbeatTopicPartitions {
        topic_id: id.0,
        partitions: partitions.to_vec(),
    });
    HeartbeatAssignment { topic_partitions: topics.collect() }
}

/// The description of an assignment, without deleted topics.
pub(in crate::group) fn described_assignment(
    image: &MetadataImage,
    assignment: &Assignment,
) -> DescribedAssignment<'static> {
    let topics = assignment.topics().filter_map(|(id, partitions)| {
        let topic_name = owned(&image.topic(id)?.name);
        Some(DescribedTopicPartitions {
            topic_id: id.0,
            topic_name,
            partitions: partitions.to_vec(),
        })
    });
    DescribedAssignment { topic_partitions: topics.collect() }
}

/// An assignment in a record.
pub(in crate::group) fn stored_assignment(assignment: &Assignment) -> Vec<TopicIdPartitions> {
    let topic = |(id, partitions): (TopicId, &[PartitionId])| TopicIdPartitions {
        topic_id: id.0,
        partitions: partitions.to_vec(),
    };
    assignment.topics().map(topic).collect()
}

/// Reverses [`stored_assignment`].
pub(in crate::group) fn loaded_assignment(topics: &[TopicIdPartitions]) -> Assignment {
    topics.iter().flat_map(|topic| partitions_of(topic.topic_id, &topic.partitions)).collect()
}
