//! Topic keys: those of Kafka 4.4, `write.caching`, and those of the schema registry.

use crate::types::{Check, ConfigKey, ConfigType, DynamicScope, Synonym};

const SAME: i64 = 1;
const MINUTES: i64 = 60_000;
const HOURS: i64 = 3_600_000;

/// The subject name strategies, with and without their Java package.
const STRATEGIES: &[&str] = &[
    TOPIC_NAME_STRATEGY,
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
];
const TOPIC_NAME_STRATEGY: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";

/// The topic key with which the schema registry owns its topic.
pub const SCHEMA_REGISTRY_MANAGED: &str = "schema.registry.managed";

/// The topic key with the lowest ID of new schemas.
pub const SCHEMA_FIRST_ID: &str = "schema.registry.first.id";

/// Whether this topic key belongs to tables.
#[must_use]
pub fn is_table_key(name: &str) -> bool {
    name.starts_with("table.")
}

/// `"name": Type = default, check, ["broker key" factor, …], "doc";` for each key.
macro_rules! topic_table {
    ($($name:literal: $kind:ident = $default:expr, $check:ident $(($($arg:expr),+))?,
        [$($synonym:literal $factor:ident),*], $doc:literal;)+) => {
        pub(super) const TOPIC: &[ConfigKey] = &[$(ConfigKey {
            name: $name,
            config_type: ConfigType::$kind,
            default: $default,
            check: Check::$check $(($($arg),+))?,
            scope: DynamicScope::ClusterWide,
            synonyms: &[$(Synonym { name: $synonym, factor: $factor }),*],
            doc: $doc,
        },)+];
    };
}

topic_table! {
    "cleanup.policy": List = Some("delete"), EachOf(&["compact", "delete"]), ["log.cleanup.policy" SAME],
        "The cleanup policy for old records: delete, compact, or both.";
    "compression.type": String = Some("producer"), OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ["compression.type" SAME],
        "The compression of stored batches; producer keeps the compression of the producer.";
    "compression.gzip.level": Int = Some("-1"), GzipLevel, ["compression.gzip.level" SAME],
        "The gzip level when the broker compresses; -1 is the default of gzip.";
    "compression.lz4.level": Int = Some("9"), Between(1.0, 17.0), ["compression.lz4.level" SAME],
        "The lz4 level when the broker compresses.";
    "compression.zstd.level": Int = Some("3"), Between(-131072.0, 22.0), ["compression.zstd.level" SAME],
        "The zstd level when the broker compresses.";
    "delete.retention.ms": Long = Some("86400000"), AtLeast(0), ["log.cleaner.delete.retention.ms" SAME],
        "The retention time of tombstones in a compacted topic.";
    "errors.deadletterqueue.group.enable": Bool = Some("false"), Any, [],
        "Whether share groups may write their dead letters to this topic.";
    "file.delete.delay.ms": Long = Some("60000"), AtLeast(0), ["log.segment.delete.delay.ms" SAME],
        "The delay before the file of a deleted segment is removed.";
    "flush.messages": Long = Some("9223372036854775807"), AtLeast(1), ["log.flush.interval.messages" SAME],
        "With write.caching, the number of unsynced records of a partition at which an acknowledgement waits for the sync. Otherwise each one waits.";
    "flush.ms": Long = Some("9223372036854775807"), AtLeast(0), ["log.flush.interval.ms" SAME, "log.flush.scheduler.interval.ms" SAME],
        "With write.caching, the time after which the sync of a record is due. If it takes as long again, later acknowledgements wait for the disk. With 0, or without write.caching, each one waits.";
    "follower.replication.throttled.replicas": List = Some(""), ThrottledReplicas, [],
        "The followers whose replication is throttled, as partition:broker, or * for all.";
    "index.interval.bytes": Int = Some("4096"), AtLeast(0), ["log.index.interval.bytes" SAME],
        "The number of bytes between two entries of the offset index.";
    "leader.replication.throttled.replicas": List = Some(""), ThrottledReplicas, [],
        "The leaders whose replication is throttled, as partition:broker, or * for all.";
    "local.retention.bytes": Long = Some("-2"), AtLeast(-2), ["log.local.retention.bytes" SAME],
        "The size on disk above which a tiered partition deletes its oldest uploaded segments; -2 means retention.bytes, -1 means unlimited.";
    "local.retention.ms": Long = Some("-2"), AtLeast(-2), ["log.local.retention.ms" SAME],
        "The time for which a tiered topic keeps uploaded records on disk; -2 means retention.ms, -1 means unlimited.";
    "max.compaction.lag.ms": Long = Some("9223372036854775807"), AtLeast(1), ["log.cleaner.max.compaction.lag.ms" SAME],
        "The maximum age of a record before it must be compacted.";
    "max.decompressed.message.bytes": Int = Some("2147483639"), Between(1.0, 2147483639.0), ["max.decompressed.message.bytes" SAME],
        "The maximum size of a record in a compressed batch, after decompression.";
    "max.message.bytes": Int = Some("1048588"), AtLeast(0), ["message.max.bytes" SAME],
        "The maximum size of a record batch.";
    "message.timestamp.after.max.ms": Long = Some("3600000"), AtLeast(0), ["log.message.timestamp.after.max.ms" SAME],
        "The maximum time by which the timestamp of a record can be after the time of the broker.";
    "message.timestamp.before.max.ms": Long = Some("9223372036854775807"), AtLeast(0), ["log.message.timestamp.before.max.ms" SAME],
        "The maximum time by which the timestamp of a record can be before the time of the broker.";
    "message.timestamp.type": String = Some("CreateTime"), OneOf(&["CreateTime", "LogAppendTime"]), ["log.message.timestamp.type" SAME],
        "The timestamp of records: the time of creation or the time of the append.";
    "min.cleanable.dirty.ratio": Double = Some("0.5"), Between(0.0, 1.0), ["log.cleaner.min.cleanable.ratio" SAME],
        "The minimum ratio of uncompacted to total log size at which a log is compacted.";
    "min.compaction.lag.ms": Long = Some("0"), AtLeast(0), ["log.cleaner.min.compaction.lag.ms" SAME],
        "The minimum age of a record before it can be compacted.";
    "min.insync.replicas": Int = Some("2"), AtLeast(1), ["min.insync.replicas" SAME],
        "The minimum number of in-sync replicas for a produce request with acks=all. The default is 1 for a partition with fewer than three replicas.";
    "preallocate": Bool = Some("false"), Any, ["log.preallocate" SAME],
        "Accepted for compatibility: segment files are not preallocated.";
    "remote.copy.lag.bytes": Long = Some("-1"), AtLeast(-1), ["log.remote.copy.lag.bytes" SAME],
        "Accepted for compatibility: records are uploaded when 16 MiB are waiting, or after remote.log.upload.interval.ms.";
    "remote.copy.lag.ms": Long = Some("0"), AtLeast(-1), ["log.remote.copy.lag.ms" SAME],
        "Accepted for compatibility: records are uploaded when 16 MiB are waiting, or after remote.log.upload.interval.ms.";
    "remote.log.copy.disable": Bool = Some("false"), Any, [],
        "Whether a tiered topic stops its uploads. The uploaded records stay readable.";
    "remote.log.delete.on.disable": Bool = Some("false"), Any, [],
        "Whether remote.storage.enable can be changed to false, which deletes the records of the topic in the object store.";
    "remote.storage.enable": Bool = Some("false"), Any, [],
        "Whether the records of the topic are copied to the object store, and read from there after the local retention. With remote.log.backup.enable, the default is true.";
    "retention.bytes": Long = Some("-1"), Any, ["log.retention.bytes" SAME],
        "The size above which the oldest segments of a partition are deleted; -1 means unlimited.";
    "retention.ms": Long = Some("604800000"), AtLeast(-1), ["log.retention.ms" SAME, "log.retention.minutes" MINUTES, "log.retention.hours" HOURS],
        "The retention time of records; -1 means unlimited.";
    "segment.bytes": Int = Some("1073741824"), AtLeast(1048576), ["log.segment.bytes" SAME],
        "The size at which a segment is closed.";
    "segment.index.bytes": Int = Some("10485760"), AtLeast(4), ["log.index.size.max.bytes" SAME],
        "The maximum size of the offset index of a segment.";
    "segment.jitter.ms": Long = Some("0"), AtLeast(0), ["log.roll.jitter.ms" SAME, "log.roll.jitter.hours" HOURS],
        "The maximum random reduction of segment.ms, so that segments are not all closed at the same time.";
    "segment.ms": Long = Some("604800000"), AtLeast(1), ["log.roll.ms" SAME, "log.roll.hours" HOURS],
        "The age at which a segment is closed.";
    "unclean.leader.election.enable": Bool = Some("false"), Any, ["unclean.leader.election.enable" SAME],
        "Allow the election of a replica that is not in sync when no in-sync replica is available; records can be lost.";
    "write.caching": String = Some("false"), OneOfIgnoringCase(&["false", "true", "all"]), ["write.caching" SAME],
        "Acknowledge records before they are on disk: on the leader (true), or on all replicas as Kafka does (all). A crash can then lose acknowledged records.";
    "cross.rack.replication": String = Some("direct"), OneOf(&["direct", "store"]), ["cross.rack.replication" SAME],
        "How records reach in-sync followers in other racks: directly, or through the object store. The store avoids the cost of traffic between availability zones, and delays acks=all and consumers by about 300 ms.";
    "deletion.protection": Bool = Some("false"), Any, ["deletion.protection" SAME],
        "Whether the deletion of the topic is refused. Chronik's tools also refuse to trim it.";
    "confluent.key.schema.validation": Bool = Some("false"), Any, [],
        "Whether the key of each produced record must have the ID of a schema that is registered under its subject.";
    "confluent.key.subject.name.strategy": String = Some(TOPIC_NAME_STRATEGY), OneOf(STRATEGIES), [],
        "The subject of keys: TOPIC-key (TopicNameStrategy), the name of the record (RecordNameStrategy), or TOPIC-NAME (TopicRecordNameStrategy).";
    "confluent.value.schema.validation": Bool = Some("false"), Any, [],
        "Whether the value of each produced record must have the ID of a schema that is registered under its subject.";
    "confluent.value.subject.name.strategy": String = Some(TOPIC_NAME_STRATEGY), OneOf(STRATEGIES), [],
        "The subject of values: TOPIC-value (TopicNameStrategy), the name of the record (RecordNameStrategy), or TOPIC-NAME (TopicRecordNameStrategy).";
    "schema.registry.first.id": Int = Some("1"), AtLeast(1), [],
        "On the topic _schemas, the lowest ID that a new schema gets. A restore and a failover raise it, because records can name schemas that were lost.";
    "schema.registry.managed": Bool = Some("false"), Any, [],
        "Whether only the schema registry writes the topic _schemas. It is set by the registry and by `chronik schema adopt`; false gives the topic back to clients.";
    "schema.validation.payload": Bool = Some("false"), Any, [],
        "Whether keys and values whose schema ID is validated must also decode with that schema.";
    "table.accepted.columns": List = Some(""), Any, [],
        "The columns for which the table raises neither table_type_conflict nor table_unpartitioned.";
    "table.commit.interval.ms": Long = Some("60000"), AtLeast(100), ["table.commit.interval.ms" SAME],
        "The time after which new records are added to the table. A query adds them earlier.";
    "table.enable": Bool = Some("false"), Any, [],
        "Whether the brokers keep the Iceberg table topics.TOPIC, from the start of the topic. false pauses it.";
    "table.error.percent.max": Double = Some("1"), Between(0.0, 100.0), [],
        "The share of error rows, among all rows or the newest ones, above which the table raises table_error_rows.";
    "table.history.ms": Long = Some("86400000"), AtLeast(0), ["table.history.ms" SAME],
        "The time for which a snapshot stays after the next one, for time travel and for streams that resume.";
    "table.mode": String = Some("auto"), OneOf(&["auto", "append", "latest", "debezium"]), [],
        "The rows of a new table: each record (append), the last one of each key (latest), or the state after CDC events (debezium). auto is latest for a compacted topic, and otherwise append.";
    "table.partition.by": String = Some("day"), TablePartitioning, [],
        "The partitions of a new table with the mode append: day or hour of the timestamps of the records, day(COLUMN), hour(COLUMN), identity(COLUMN), or none.";
    "table.retention.ms": Long = Some("-1"), AtLeast(-1), [],
        "The age of its newest row at which a file leaves a table with the mode append; -1 means unlimited.";
    "table.value.format": String = Some("auto"), TableValueFormat, [],
        "How the table decodes further values: auto, json, text, binary, protobuf or protobuf:MESSAGE.";
}
