//! Keys of the remote tier.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { TIER;
    "log.local.retention.ms": Long = Some("-2"), AtLeast(-2), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "log.local.retention.bytes": Long = Some("-2"), AtLeast(-2), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "log.remote.copy.lag.ms": Long = Some("0"), AtLeast(-1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "log.remote.copy.lag.bytes": Long = Some("-1"), AtLeast(-1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.storage.system.enable": Bool = Some("false"), Any, ReadOnly,
        "Whether the remote tier is enabled. It is not supported: true is rejected.";
    "remote.fetch.max.wait.ms": Int = Some("500"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.list.offsets.request.timeout.ms": Long = Some("30000"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.index.file.cache.total.size.bytes": Long = Some("1073741824"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.copier.thread.pool.size": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.expiration.thread.pool.size": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.copy.max.bytes.per.second": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.copy.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.copy.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.fetch.max.bytes.per.second": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.fetch.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.fetch.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.task.interval.ms": Long = Some("30000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.thread.pool.size": Int = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.manager.follower.thread.pool.size": Int = Some("2"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: followers do not read the remote tier.";
    "follower.fetch.last.tiered.offset.enable": Bool = Some("false"), Any, ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.metadata.custom.metadata.max.bytes": Int = Some("128"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.metadata.manager.class.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.class.path": String = None, Any, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.impl.prefix": String = Some("rlmm.config."), NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.listener.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: the remote tier's manifest needs no listener.";
    "remote.log.reader.max.pending.tasks": Int = Some("100"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.reader.threads": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier is not supported.";
    "remote.log.storage.manager.class.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.storage.manager.class.path": String = None, Any, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.storage.manager.impl.prefix": String = Some("rsm.config."), NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
}
