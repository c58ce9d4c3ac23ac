//! Keys of partition logs: directories, retention, compaction and formats.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { LOG;
    "log.dirs": String = None, Any, ReadOnly,
        "The data directories, separated by commas. Default: log.dir.";
    "log.dir": String = Some("./data"), Any, ReadOnly,
        "The data directory, when log.dirs is not set.";
    "cordoned.log.dirs": List = Some(""), Any, PerBroker,
        "The entries of log.dirs that get no new logs, or * for all. A broker whose directories are all cordoned gets no new replicas.";
    "log.segment.bytes": Int = Some("1073741824"), AtLeast(1048576), ClusterWide,
        "The size at which a segment is closed.";
    "log.roll.ms": Long = None, Any, ClusterWide,
        "The age at which a segment is closed. Default: log.roll.hours.";
    "log.roll.hours": Int = Some("168"), AtLeast(1), ReadOnly,
        "The age at which a segment is closed, when log.roll.ms is not set.";
    "log.roll.jitter.ms": Long = None, Any, ClusterWide,
        "The maximum random reduction of log.roll.ms, so that segments are not all closed at the same time.";
    "log.roll.jitter.hours": Int = Some("0"), AtLeast(0), ReadOnly,
        "The maximum random reduction of log.roll.hours, when log.roll.jitter.ms is not set.";
    "log.retention.ms": Long = None, Any, ClusterWide,
        "The retention time of records; -1 means unlimited. Default: log.retention.minutes.";
    "log.retention.minutes": Int = None, Any, ReadOnly,
        "The retention time of records, when log.retention.ms is not set.";
    "log.retention.hours": Int = Some("168"), Any, ReadOnly,
        "The retention time of records, when neither log.retention.ms nor log.retention.minutes is set.";
    "log.retention.bytes": Long = Some("-1"), Any, ClusterWide,
        "The size above which the oldest segments of a partition are deleted; -1 means unlimited.";
    "log.retention.check.interval.ms": Long = Some("300000"), AtLeast(1), ReadOnly,
        "The interval between two checks for segments to delete.";
    "log.cleanup.policy": List = Some("delete"), EachOf(&["compact", "delete"]), ClusterWide,
        "The cleanup policy for old records: delete, compact, or both.";
    "log.cleaner.enable": Bool = Some("true"), Any, ReadOnly,
        "Whether compaction runs.";
    "log.cleaner.threads": Int = Some("1"), AtLeast(0), ClusterWide,
        "The number of partitions that are compacted in parallel.";
    "log.cleaner.io.max.bytes.per.second": Double = Some("1.7976931348623157E308"), Any, ClusterWide,
        "The maximum rate at which compaction reads and writes, in bytes per second.";
    "log.cleaner.dedupe.buffer.size": Long = Some("134217728"), Any, ClusterWide,
        "The memory for the keys of all running compactions, in bytes; at most an eighth of the machine's memory. If it is too small for all keys, a compaction reads the log several times.";
    "log.cleaner.io.buffer.size": Int = Some("524288"), AtLeast(0), ClusterWide,
        "The buffers of all running compactions, in bytes; half of it for reads, half for writes.";
    "log.cleaner.io.buffer.load.factor": Double = Some("0.9"), Any, ClusterWide,
        "The ratio of used entries at which the key table of a compaction is full.";
    "log.cleaner.backoff.ms": Long = Some("15000"), AtLeast(0), ClusterWide,
        "The interval between two checks for logs to compact, when there are none.";
    "log.cleaner.min.cleanable.ratio": Double = Some("0.5"), Between(0.0, 1.0), ClusterWide,
        "The minimum ratio of uncompacted to total log size at which a log is compacted.";
    "log.cleaner.delete.retention.ms": Long = Some("86400000"), AtLeast(0), ClusterWide,
        "The retention time of tombstones in a compacted log.";
    "log.cleaner.min.compaction.lag.ms": Long = Some("0"), AtLeast(0), ClusterWide,
        "The minimum age of a record before it can be compacted.";
    "log.cleaner.max.compaction.lag.ms": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "The maximum age of a record before it must be compacted.";
    "log.index.size.max.bytes": Int = Some("10485760"), AtLeast(4), ClusterWide,
        "The maximum size of the offset index of a segment.";
    "log.index.interval.bytes": Int = Some("4096"), AtLeast(0), ClusterWide,
        "The number of bytes between two entries of the offset index.";
    "log.flush.interval.messages": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "With write.caching, the number of unsynced records of a partition at which an acknowledgement waits for the sync. Otherwise each one waits.";
    "log.flush.interval.ms": Long = None, Any, ClusterWide,
        "With write.caching, the time after which the sync of a record is due. If it takes as long again, later acknowledgements wait for the disk. With 0, or without write.caching, each one waits.";
    "log.flush.scheduler.interval.ms": Long = Some("9223372036854775807"), Any, ReadOnly,
        "The value of log.flush.interval.ms if that key is not set.";
    "log.flush.offset.checkpoint.interval.ms": Int = Some("60000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the journal tracks flushed offsets.";
    "log.flush.start.offset.checkpoint.interval.ms": Int = Some("60000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the journal tracks the log start offset.";
    "log.segment.delete.delay.ms": Long = Some("60000"), AtLeast(0), ClusterWide,
        "The delay before the file of a deleted segment is removed.";
    "log.preallocate": Bool = Some("false"), Any, ClusterWide,
        "Accepted for compatibility: segment files are not preallocated.";
    "log.message.timestamp.type": String = Some("CreateTime"), OneOf(&["CreateTime", "LogAppendTime"]), ClusterWide,
        "The timestamp of records: the time of creation or the time of the append.";
    "log.message.timestamp.before.max.ms": Long = Some("9223372036854775807"), AtLeast(0), ClusterWide,
        "The maximum time by which the timestamp of a record can be before the time of the broker.";
    "log.message.timestamp.after.max.ms": Long = Some("3600000"), AtLeast(0), ClusterWide,
        "The maximum time by which the timestamp of a record can be after the time of the broker.";
    "log.dir.failure.timeout.ms": Long = Some("30000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the replicas of a failed directory go offline at once.";
    "num.recovery.threads.per.data.dir": Int = Some("2"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: recovery uses all cores.";
    "message.max.bytes": Int = Some("1048588"), AtLeast(0), ClusterWide,
        "The maximum size of a record batch.";
    "max.decompressed.message.bytes": Int = Some("2147483639"), Between(1.0, 2147483639.0), ClusterWide,
        "The maximum size of a record in a compressed batch, after decompression.";
    "compression.type": String = Some("producer"), OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]), ClusterWide,
        "The compression of stored batches; producer keeps the compression of the producer.";
    "compression.gzip.level": Int = Some("-1"), GzipLevel, ClusterWide,
        "The gzip level when the broker compresses; -1 is the default of gzip.";
    "compression.lz4.level": Int = Some("9"), Between(1.0, 17.0), ClusterWide,
        "The lz4 level when the broker compresses.";
    "compression.zstd.level": Int = Some("3"), Between(-131072.0, 22.0), ClusterWide,
        "The zstd level when the broker compresses.";
    "min.insync.replicas": Int = Some("2"), AtLeast(1), ClusterWide,
        "The minimum number of in-sync replicas for a produce request with acks=all. The default is 1 for a partition with fewer than three replicas.";
}
