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
    "group.coordinator.rebalance.protocols": List = Some("classic,consumer,streams"), EachOf(&["consumer", "classic", "share", "streams"]), ReadOnly,
        "Without consumer or streams in the list, the node does not serve such groups. Classic and share groups do not depend on it.";
    "group.coordinator.threads": Int = Some("4"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "group.coordinator.append.linger.ms": Int = Some("-1"), AtLeast(-1), ReadOnly,
        "Accepted for compatibility: records are batched while the disk is busy, without an added delay.";
    "group.coordinator.background.threads": Int = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "group.coordinator.cached.buffer.max.bytes": Int = Some("1048588"), AtLeast(524288), ClusterWide,
        "Accepted for compatibility: buffers are not kept.";
    "group.consumer.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The time without a heartbeat after which a member of a consumer group is removed.";
    "group.consumer.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The minimum of the group key consumer.session.timeout.ms.";
    "group.consumer.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "The maximum of the group key consumer.session.timeout.ms.";
    "group.consumer.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The interval between two heartbeats of a member of a consumer group.";
    "group.consumer.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The minimum of the group key consumer.heartbeat.interval.ms.";
    "group.consumer.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "The maximum of the group key consumer.heartbeat.interval.ms.";
    "group.consumer.max.size": Int = Some("2147483647"), AtLeast(1), ReadOnly,
        "The maximum number of members of a consumer group.";
    "group.consumer.assignors": List = Some("uniform,range"), Any, ReadOnly,
        "The assignors that consumer groups can use, of uniform and range. The first one is the default.";
    "group.consumer.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "The shortest time between two computations of the assignment of a consumer group.";
    "group.consumer.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "The minimum of the group key consumer.assignment.interval.ms.";
    "group.consumer.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "The maximum of the group key consumer.assignment.interval.ms.";
    "group.consumer.migration.policy": String = Some("bidirectional"), OneOfIgnoringCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]), ReadOnly,
        "Whether a group with members can change from the classic to the consumer protocol (upgrade), and back (downgrade).";
    "group.share.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The time without a heartbeat after which a member of a share group is removed.";
    "group.share.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The minimum of the group key share.session.timeout.ms.";
    "group.share.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "The maximum of the group key share.session.timeout.ms.";
    "group.share.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The interval between two heartbeats of a member of a share group.";
    "group.share.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The minimum of the group key share.heartbeat.interval.ms.";
    "group.share.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "The maximum of the group key share.heartbeat.interval.ms.";
    "group.share.max.size": Int = Some("200"), Between(1.0, 1000.0), ReadOnly,
        "The maximum number of members of a share group.";
    "group.share.max.share.sessions": Int = Some("2000"), AtLeast(1), ReadOnly,
        "The maximum number of share sessions on a broker. Each member has one on each broker from which it fetches.";
    "group.share.assignors": List = Some("simple"), Any, ReadOnly,
        "Accepted for compatibility: simple is the only assignor of share groups.";
    "group.share.delivery.count.limit": Int = Some("5"), Between(2.0, 10.0), ReadOnly,
        "The number of times that a share group delivers a record before it gives up.";
    "group.share.record.lock.duration.ms": Int = Some("30000"), Between(1000.0, 3600000.0), ReadOnly,
        "The time in which a member of a share group must acknowledge or renew a record.";
    "group.share.min.record.lock.duration.ms": Int = Some("15000"), Between(1000.0, 30000.0), ReadOnly,
        "The minimum of the group key share.record.lock.duration.ms.";
    "group.share.max.record.lock.duration.ms": Int = Some("60000"), Between(30000.0, 3600000.0), ReadOnly,
        "The maximum of the group key share.record.lock.duration.ms.";
    "group.share.partition.max.record.locks": Int = Some("2000"), Between(100.0, 10000.0), ReadOnly,
        "The maximum distance between the oldest unfinished and the newest delivered record of a share group in a partition. With workers over HTTP, the maximum number of unfinished records.";
    "group.share.min.partition.max.record.locks": Int = Some("100"), Between(100.0, 2000.0), ReadOnly,
        "The minimum of the group key share.partition.max.record.locks.";
    "group.share.max.partition.max.record.locks": Int = Some("4000"), Between(2000.0, 10000.0), ReadOnly,
        "The maximum of the group key share.partition.max.record.locks.";
    "group.share.min.delivery.count.limit": Int = Some("2"), Between(2.0, 5.0), ReadOnly,
        "The minimum of the group key share.delivery.count.limit.";
    "group.share.max.delivery.count.limit": Int = Some("10"), Between(5.0, 25.0), ReadOnly,
        "The maximum of the group key share.delivery.count.limit.";
    "group.share.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "The shortest time between two computations of the assignment of a share group.";
    "group.share.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "The minimum of the group key share.assignment.interval.ms.";
    "group.share.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "The maximum of the group key share.assignment.interval.ms.";
    "errors.deadletterqueue.auto.create.topics.enable": Bool = Some("false"), Any, ClusterWide,
        "Whether a missing dead-letter topic is created.";
    "errors.deadletterqueue.topic.name.prefix": String = Some("dlq."), Any, ClusterWide,
        "The required beginning of the names of dead-letter topics.";
    "share.coordinator.state.topic.num.partitions": Int = Some("50"), AtLeast(1), ReadOnly,
        "The number of partitions of __share_group_state; it cannot be changed after the topic is created.";
    "share.coordinator.state.topic.replication.factor": Short = Some("3"), AtLeast(1), ReadOnly,
        "The replication factor of __share_group_state, limited to the number of brokers.";
    "share.coordinator.state.topic.min.isr": Short = Some("2"), AtLeast(1), ReadOnly,
        "The value of min.insync.replicas for __share_group_state, limited to its replication factor.";
    "share.coordinator.state.topic.segment.bytes": Int = Some("104857600"), AtLeast(1), ReadOnly,
        "The segment size of __share_group_state.";
    "share.coordinator.state.topic.compression.codec": Int = Some("0"), Any, ReadOnly,
        "Accepted for compatibility: the records of coordinators are not compressed.";
    "share.coordinator.load.buffer.size": Int = Some("5242880"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators load their partitions in reads of a fixed size.";
    "share.coordinator.snapshot.update.records.per.snapshot": Int = Some("500"), AtLeast(0), ReadOnly,
        "The number of updates of a share partition after which its whole state is written.";
    "share.coordinator.threads": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: coordinators share one pool of threads.";
    "share.coordinator.write.timeout.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the writes of coordinators have a fixed time limit.";
    "share.coordinator.append.linger.ms": Int = Some("-1"), AtLeast(-1), ReadOnly,
        "Accepted for compatibility: records are batched while the disk is busy, without an added delay.";
    "share.coordinator.cached.buffer.max.bytes": Int = Some("1048588"), AtLeast(524288), ClusterWide,
        "Accepted for compatibility: buffers are not kept.";
    "share.fetch.purgatory.purge.interval.requests": Int = Some("1000"), Any, ReadOnly,
        "Accepted for compatibility: completed requests are removed immediately.";
    "group.streams.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The time without a heartbeat after which a member of a streams group is removed.";
    "group.streams.min.session.timeout.ms": Int = Some("45000"), AtLeast(1), ReadOnly,
        "The minimum of the group key streams.session.timeout.ms.";
    "group.streams.max.session.timeout.ms": Int = Some("60000"), AtLeast(1), ReadOnly,
        "The maximum of the group key streams.session.timeout.ms.";
    "group.streams.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The interval between two heartbeats of a member of a streams group.";
    "group.streams.min.heartbeat.interval.ms": Int = Some("5000"), AtLeast(1), ReadOnly,
        "The minimum of the group key streams.heartbeat.interval.ms.";
    "group.streams.max.heartbeat.interval.ms": Int = Some("15000"), AtLeast(1), ReadOnly,
        "The maximum of the group key streams.heartbeat.interval.ms.";
    "group.streams.max.size": Int = Some("2147483647"), AtLeast(1), ReadOnly,
        "The maximum number of members of a streams group.";
    "group.streams.num.standby.replicas": Int = Some("0"), AtLeast(0), ReadOnly,
        "The number of standby tasks for each task with state.";
    "group.streams.max.standby.replicas": Int = Some("2"), AtLeast(0), ReadOnly,
        "The maximum of the group key streams.num.standby.replicas.";
    "group.streams.assignment.interval.ms": Int = Some("1000"), AtLeast(0), ClusterWide,
        "The shortest time between two computations of the assignment of a streams group.";
    "group.streams.min.assignment.interval.ms": Int = Some("0"), AtLeast(0), ReadOnly,
        "The minimum of the group key streams.assignment.interval.ms.";
    "group.streams.max.assignment.interval.ms": Int = Some("15000"), AtLeast(0), ReadOnly,
        "The maximum of the group key streams.assignment.interval.ms.";
    "group.streams.initial.rebalance.delay.ms": Int = Some("3000"), AtLeast(0), ReadOnly,
        "The time that the first assignment of an empty streams group waits for more members.";
    "group.streams.assignors": List = Some("sticky"), Any, ReadOnly,
        "Accepted for compatibility: sticky is the only assignor of streams groups.";
    "group.streams.rack.aware.assignment.tags": List = Some(""), Any, ReadOnly,
        "Client tags of the members of a streams group. Standby tasks go to processes with other values of these tags.";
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
        "The time after which the sequence numbers of an idle producer expire.";
    "add.partitions.to.txn.retry.backoff.ms": Int = Some("20"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: requests wait for the end of the previous transaction.";
    "add.partitions.to.txn.retry.backoff.max.ms": Int = Some("100"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: requests wait for the end of the previous transaction.";
}
