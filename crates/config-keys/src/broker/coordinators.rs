//! Keys of group, share and transaction coordinators.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { COORDINATORS;
    "offsets.topic.num.partitions": Int = Some("50"), AtLeast(1), ReadOnly,
        "The number of partitions of __consumer_offsets; it cannot be changed after the topic is created.";
    "offsets.topic.replication.factor": Short = Some("3"), AtLeast(1), ReadOnly,
        "The replication factor of __consumer_offsets, limited to the number of brokers.";
    "offsets.topic.segment.bytes": Int = Some("104857600"), AtLeast(1), ReadOnly,
        "The segment size of __consumer_offsets.";
    "offsets.topic.compression.codec": Int = Some("0"), Any, ReadOnly,
        "Accepted for compatibility: the records of __consumer_offsets are not compressed.";
    "offsets.load.buffer.size": Int = Some("5242880"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators load their partitions in reads of a fixed size.";
    "offsets.retention.minutes": Int = Some("10080"), AtLeast(1), ReadOnly,
        "The retention time of committed offsets after their group became empty.";
    "offsets.retention.check.interval.ms": Long = Some("600000"), AtLeast(1), ReadOnly,
        "The interval between two checks for expired offsets.";
    "offsets.commit.timeout.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the writes of coordinators have a fixed time limit.";
    "offset.metadata.max.bytes": Int = Some("4096"), Any, ReadOnly,
        "The maximum size of the metadata that a client can store with a committed offset.";
    "group.min.session.timeout.ms": Int = Some("6000"), Any, ReadOnly,
        "The minimum session timeout of a member of a classic group.";
    "group.max.session.timeout.ms": Int = Some("1800000"), Any, ReadOnly,
        "The maximum session timeout of a member of a classic group.";
    "group.initial.rebalance.delay.ms": Int = Some("3000"), Any, ReadOnly,
        "The time that the first rebalance of an empty classic group waits for more members.";
    "group.max.size": Int = Some("2147483647"), AtLeast(1), ReadOnly,
        "The maximum number of members of a classic group.";
    "group.coordinator.rebalance.protocols": List = Some("classic"), EachOf(&["consumer", "classic", "share", "streams"]), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.coordinator.threads": Int = Some("4"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "group.coordinator.append.linger.ms": Int = Some("-1"), AtLeast(-1), ReadOnly,
        "Accepted for compatibility: records are batched while the disk is busy, without an added delay.";
    "group.coordinator.background.threads": Int = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "group.coordinator.cached.buffer.max.bytes": Int = Some("1048588"), AtLeast(524288), ClusterWide,
        "Accepted for compatibility: buffers are not kept.";
    "group.consumer.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.max.size": Int = Some("2147483647"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.assignors": List = Some("uniform,range"), Any, ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.consumer.migration.policy": String = Some("bidirectional"), OneOfIgnoringCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]), ReadOnly,
        "Accepted for compatibility: only the classic group protocol is supported.";
    "group.share.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.size": Int = Some("200"), Between(1.0, 1000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.share.sessions": Int = Some("2000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.assignors": List = Some("simple"), Any, ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.delivery.count.limit": Int = Some("5"), Between(2.0, 10.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.record.lock.duration.ms": Int = Some("30000"), Between(1000.0, 3600000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.record.lock.duration.ms": Int = Some("15000"), Between(1000.0, 30000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.record.lock.duration.ms": Int = Some("60000"), Between(30000.0, 3600000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.partition.max.record.locks": Int = Some("2000"), Between(100.0, 10000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.partition.max.record.locks": Int = Some("100"), Between(100.0, 2000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.partition.max.record.locks": Int = Some("4000"), Between(2000.0, 10000.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.delivery.count.limit": Int = Some("2"), Between(2.0, 5.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.delivery.count.limit": Int = Some("10"), Between(5.0, 25.0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "group.share.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "errors.deadletterqueue.auto.create.topics.enable": Bool = Some("false"), Any, ClusterWide,
        "Accepted for compatibility: share groups are not supported.";
    "errors.deadletterqueue.topic.name.prefix": String = Some("dlq."), Any, ClusterWide,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.state.topic.num.partitions": Int = Some("50"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.state.topic.replication.factor": Short = Some("3"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.state.topic.min.isr": Short = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.state.topic.segment.bytes": Int = Some("104857600"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.state.topic.compression.codec": Int = Some("0"), Any, ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.load.buffer.size": Int = Some("5242880"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.snapshot.update.records.per.snapshot": Int = Some("500"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.threads": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "share.coordinator.write.timeout.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: share groups are not supported.";
    "share.coordinator.append.linger.ms": Int = Some("-1"), AtLeast(-1), ReadOnly,
        "Accepted for compatibility: records are batched while the disk is busy, without an added delay.";
    "share.coordinator.cached.buffer.max.bytes": Int = Some("1048588"), AtLeast(524288), ClusterWide,
        "Accepted for compatibility: buffers are not kept.";
    "share.fetch.purgatory.purge.interval.requests": Int = Some("1000"), Any, ReadOnly,
        "Accepted for compatibility: completed requests are removed immediately.";
    "group.streams.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.max.size": Int = Some("2147483647"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.num.standby.replicas": Int = Some("0"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.max.standby.replicas": Int = Some("2"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.initial.rebalance.delay.ms": Int = Some("3000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.assignors": List = Some("sticky"), Any, ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.rack.aware.assignment.tags": List = Some(""), Any, ReadOnly,
        "Accepted for compatibility: streams groups are not supported.";
    "group.streams.topology.description.plugin.class": Class = None, Any, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "transaction.state.log.num.partitions": Int = Some("50"), AtLeast(1), ReadOnly,
        "The number of partitions of __transaction_state; it cannot be changed after the topic is created.";
    "transaction.state.log.replication.factor": Short = Some("3"), AtLeast(1), ReadOnly,
        "The replication factor of __transaction_state, limited to the number of brokers.";
    "transaction.state.log.min.isr": Int = Some("2"), AtLeast(1), ReadOnly,
        "The value of min.insync.replicas for __transaction_state, limited to its replication factor.";
    "transaction.state.log.segment.bytes": Int = Some("104857600"), AtLeast(1), ReadOnly,
        "The segment size of __transaction_state.";
    "transaction.state.log.load.buffer.size": Int = Some("5242880"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators load their partitions in reads of a fixed size.";
    "transaction.max.timeout.ms": Int = Some("900000"), AtLeast(1), ReadOnly,
        "The maximum transaction timeout of a producer.";
    "transaction.partition.verification.enable": Bool = Some("true"), Any, ClusterWide,
        "Accepted for compatibility: the partitions of a transaction are always verified.";
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": Int = Some("10000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: transactions are aborted as soon as their timeout has passed.";
    "transaction.remove.expired.transaction.cleanup.interval.ms": Int = Some("3600000"), AtLeast(1), ReadOnly,
        "The interval between two checks for expired transactional IDs.";
    "transaction.two.phase.commit.enable": Bool = Some("false"), Any, ReadOnly,
        "Accepted for compatibility: external two-phase commit is not supported.";
    "transactional.id.expiration.ms": Int = Some("604800000"), AtLeast(1), ReadOnly,
        "The time after which an unused transactional ID expires.";
    "producer.id.expiration.ms": Int = Some("86400000"), AtLeast(1), ClusterWide,
        "The time after which the sequence numbers of an idle producer expire. A value that is set at runtime is stored, but not used.";
    "add.partitions.to.txn.retry.backoff.ms": Int = Some("20"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: requests wait for the end of the previous transaction.";
    "add.partitions.to.txn.retry.backoff.max.ms": Int = Some("100"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: requests wait for the end of the previous transaction.";
}
