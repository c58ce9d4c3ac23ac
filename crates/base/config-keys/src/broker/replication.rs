//! Keys of partition replication.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { REPLICATION;
    "replica.lag.time.max.ms": Long = Some("30000"), Any, ReadOnly,
        "The time after which a follower that is not caught up is removed from the in-sync set.";
    "replica.socket.timeout.ms": Int = Some("30000"), Any, ReadOnly,
        "Accepted for compatibility: nodes detect a lost connection with pings, within about 2 seconds.";
    "replica.socket.receive.buffer.bytes": Int = Some("65536"), Any, ReadOnly,
        "Accepted for compatibility: the operating system sizes the buffers of the connections that a node opens.";
    "replica.fetch.max.bytes": Int = Some("1048576"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: leaders send batches of any size, as fast as the journal of the follower accepts them.";
    "replica.fetch.response.max.bytes": Int = Some("10485760"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: leaders send batches of any size, as fast as the journal of the follower accepts them.";
    "replica.fetch.wait.max.ms": Int = Some("500"), Any, ReadOnly,
        "Accepted for compatibility: leaders send batches as soon as they are appended.";
    "replica.fetch.min.bytes": Int = Some("1"), Any, ReadOnly,
        "Accepted for compatibility: leaders send batches as soon as they are appended.";
    "replica.fetch.backoff.ms": Int = Some("1000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: followers subscribe to their leaders, and retry with their own increasing delays.";
    "replica.high.watermark.checkpoint.interval.ms": Long = Some("5000"), Any, ReadOnly,
        "The interval at which high watermarks that have advanced are stored in the journal. Values below 100 count as 100.";
    "replica.selector.class": String = None, Any, ReadOnly,
        "The class that selects the replica from which a consumer fetches.";
    "num.replica.fetchers": Int = Some("1"), Any, ClusterWide,
        "Accepted for compatibility: one stream for each pair of brokers carries all partitions.";
    "num.replica.alter.log.dirs.threads": Int = None, Any, ReadOnly,
        "Accepted for compatibility: one replica at a time moves between data directories.";
    "replication.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "The number of windows of a replication quota.";
    "replication.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "The length of one window of a replication quota.";
    "alter.log.dirs.replication.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "The number of windows of the quota for moves between data directories.";
    "alter.log.dirs.replication.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "The length of one window of the quota for moves between data directories.";
    "leader.replication.throttled.rate": Long = Some("9223372036854775807"), AtLeast(0), ClusterWide,
        "The maximum rate at which throttled leaders of a broker send to followers, in bytes per second.";
    "follower.replication.throttled.rate": Long = Some("9223372036854775807"), AtLeast(0), ClusterWide,
        "The maximum rate at which throttled followers of a broker receive, in bytes per second.";
    "replica.alter.log.dirs.io.max.bytes.per.second": Long = Some("9223372036854775807"), AtLeast(0), ClusterWide,
        "The maximum rate at which a broker copies replicas between its data directories, in bytes per second.";
}
