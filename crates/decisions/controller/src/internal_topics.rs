//! Internal topics: the topics with the state of coordinators, and those in which the cluster writes about itself.

pub(crate) mod growth;

use chronik_config_keys::SCHEMA_REGISTRY_MANAGED;
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::{
    AUDIT, CONSUMER_OFFSETS, HISTORY, SCHEMAS, SHARE_GROUP_STATE, TRANSACTION_STATE,
    is_internal_log,
};
use chronik_types::{MinIsr, TopicId};

use crate::handlers::{CreatableTopic, NamedValues};
use crate::options::Options;

/// The minimum value of `segment.bytes`.
const SEGMENT_BYTES_MIN: i64 = 1 << 20;

/// Enough for a leader on each broker of a usual cluster.
const AUDIT_PARTITIONS: i32 = 12;

/// Whether clients see this topic as internal. Such a topic never uses `write.caching`, regardless of
/// the broker default.
#[must_use]
pub fn is_internal(name: &str) -> bool {
    partition_count_key(name).is_some() || is_internal_log(name)
}

/// The broker key with the partition count of an internal topic. The count cannot change after the topic
/// is created: it determines the partition of each group and transactional ID.
pub(crate) fn partition_count_key(name: &str) -> Option<&'static str> {
    match name {
        CONSUMER_OFFSETS => Some("offsets.topic.num.partitions"),
        TRANSACTION_STATE => Some("transaction.state.log.num.partitions"),
        SHARE_GROUP_STATE => Some("share.coordinator.state.topic.num.partitions"),
        _ => None,
    }
}

/// The definition of `__consumer_offsets`, which is created when the first group needs it. Its
/// replication factor is limited to the number of brokers that are registered or expected: a cluster of
/// one node can create it, and the first node of three does not create it with a single replica.
#[must_use]
pub fn consumer_offsets(
    options: &Options,
    image: &MetadataImage,
    topic_id: TopicId,
) -> CreatableTopic {
    let factor = replication_factor(options, "offsets.topic.replication.factor", image);
    let segment_bytes = options.number("offsets.topic.segment.bytes").max(SEGMENT_BYTES_MIN);
    CreatableTopic {
        name: CONSUMER_OFFSETS.to_owned(),
        topic_id,
        num_partitions: int(options.number("offsets.topic.num.partitions")),
        replication_factor: factor,
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "compact"),
            ("compression.type", "producer"),
            ("segment.bytes", &segment_bytes.to_string()),
        ]),
    }
}

/// The definition of `__transaction_state`, which is created when the first transactional producer needs
/// it.
#[must_use]
pub fn transaction_state(
    options: &Options,
    image: &MetadataImage,
    topic_id: TopicId,
) -> CreatableTopic {
    let factor = replication_factor(options, "transaction.state.log.replication.factor", image);
    let min_isr = options.number("transaction.state.log.min.isr").min(factor.into());
    let segment_bytes =
        options.number("transaction.state.log.segment.bytes").max(SEGMENT_BYTES_MIN);
    CreatableTopic {
        name: TRANSACTION_STATE.to_owned(),
        topic_id,
        num_partitions: int(options.number("transaction.state.log.num.partitions")),
        replication_factor: factor,
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "compact"),
            ("compression.type", "uncompressed"),
            ("min.insync.replicas", &min_isr.to_string()),
            ("segment.bytes", &segment_bytes.to_string()),
            ("unclean.leader.election.enable", "false"),
        ]),
    }
}

/// The definition of `__share_group_state`, which is created when the first share group needs it. All updates of a share
/// partition have one key, so the topic must not be compacted; its coordinator advances the log start offset.
#[must_use]
pub fn share_group_state(
    options: &Options,
    image: &MetadataImage,
    topic_id: TopicId,
) -> CreatableTopic {
    let factor =
        replication_factor(options, "share.coordinator.state.topic.replication.factor", image);
    let min_isr = options.number("share.coordinator.state.topic.min.isr").min(factor.into());
    let segment_bytes =
        options.number("share.coordinator.state.topic.segment.bytes").max(SEGMENT_BYTES_MIN);
    CreatableTopic {
        name: SHARE_GROUP_STATE.to_owned(),
        topic_id,
        num_partitions: int(options.number("share.coordinator.state.topic.num.partitions")),
        replication_factor: factor,
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "delete"),
            ("compression.type", "producer"),
            ("min.insync.replicas", &min_isr.to_string()),
            ("retention.bytes", "-1"),
            ("retention.ms", "-1"),
            ("segment.bytes", &segment_bytes.to_string()),
        ]),
    }
}

/// The definition of the audit log, which is created with its first event. Each broker writes to a partition that it
/// leads.
#[must_use]
pub fn audit_log(options: &Options, image: &MetadataImage, topic_id: TopicId) -> CreatableTopic {
    CreatableTopic {
        name: AUDIT.to_owned(),
        topic_id,
        num_partitions: AUDIT_PARTITIONS,
        replication_factor: replication_factor(options, "offsets.topic.replication.factor", image),
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "delete"),
            ("retention.ms", "7776000000"),
            ("retention.bytes", "104857600"),
            ("segment.bytes", "10485760"),
        ]),
    }
}

/// The definition of the event log. It has one partition, so that all events have an order.
#[must_use]
pub fn event_log(options: &Options, image: &MetadataImage, topic_id: TopicId) -> CreatableTopic {
    CreatableTopic {
        name: HISTORY.to_owned(),
        topic_id,
        num_partitions: 1,
        replication_factor: replication_factor(options, "offsets.topic.replication.factor", image),
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "delete"),
            ("retention.ms", "604800000"),
            ("retention.bytes", "268435456"),
            ("segment.bytes", "16777216"),
        ]),
    }
}

/// The definition of the topic of the schema registry, which is created at the first write. With three replicas, an
/// acknowledged schema is on two of them.
#[must_use]
pub fn schemas(options: &Options, image: &MetadataImage, topic_id: TopicId) -> CreatableTopic {
    let factor = replication_factor(options, "offsets.topic.replication.factor", image);
    let min_isr = MinIsr::Unset.of(usize::try_from(factor).unwrap_or(1));
    CreatableTopic {
        name: SCHEMAS.to_owned(),
        topic_id,
        num_partitions: 1,
        replication_factor: factor,
        assignments: Vec::new(),
        configs: configs(&[
            ("cleanup.policy", "compact"),
            ("min.insync.replicas", &min_isr.to_string()),
            (SCHEMA_REGISTRY_MANAGED, "true"),
            ("segment.bytes", "104857600"),
            ("unclean.leader.election.enable", "false"),
        ]),
    }
}

fn configs(set: &[(&str, &str)]) -> NamedValues {
    set.iter().map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned()))).collect()
}

fn replication_factor(options: &Options, key: &str, image: &MetadataImage) -> i16 {
    i16::try_from(options.number(key)).unwrap_or(i16::MAX).min(expected_brokers(options, image))
}

/// The key with the replication factor of an internal topic.
#[must_use]
pub fn replication_factor_key(name: &str) -> &'static str {
    match name {
        TRANSACTION_STATE => "transaction.state.log.replication.factor",
        SHARE_GROUP_STATE => "share.coordinator.state.topic.replication.factor",
        _ => "offsets.topic.replication.factor",
    }
}

/// The number of brokers that are registered or expected.
pub(crate) fn expected_brokers(options: &Options, image: &MetadataImage) -> i16 {
    // With combined roles every voter is a broker, registered or expected.
    let voters =
        if options.is_broker() { options.list("controller.quorum.voters").len() } else { 0 };
    i16::try_from(image.brokers().count().max(voters).max(1)).unwrap_or(i16::MAX)
}

fn int(number: i64) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
