//! Keys of the node, the cluster, its controller and its metadata log.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { CLUSTER;
    "node.id": Int = Some("1"), AtLeast(0), ReadOnly,
        "The ID of this node; unique in the cluster.";
    "broker.id": Int = Some("-1"), Any, ReadOnly,
        "The older name of node.id; if both are set, they must be equal.";
    "process.roles": List = Some("broker,controller"), EachOf(&["broker", "controller"]), ReadOnly,
        "The roles of this node: broker, controller, or both.";
    "broker.rack": String = None, Any, ReadOnly,
        "The rack of this broker; the replicas of a partition are distributed over racks.";
    "controller.quorum.voters": List = Some(""), Any, ReadOnly,
        "The voters of the metadata quorum, as id@host:port.";
    "controller.quorum.bootstrap.servers": List = Some(""), Any, ReadOnly,
        "Addresses for finding the metadata quorum, as host:port.";
    "controller.listener.names": String = None, Any, ReadOnly,
        "The names of the listeners that controllers use.";
    "controller.quorum.election.timeout.ms": Int = Some("1000"), AtLeast(0), ReadOnly,
        "The time without a leader after which a voter of the metadata quorum starts an election.";
    "controller.quorum.election.backoff.max.ms": Int = Some("1000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the time limits of the metadata quorum follow controller.quorum.election.timeout.ms.";
    "controller.quorum.fetch.timeout.ms": Int = Some("2000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the time limits of the metadata quorum follow controller.quorum.election.timeout.ms.";
    "controller.quorum.request.timeout.ms": Int = Some("2000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the time limits of the metadata quorum follow controller.quorum.election.timeout.ms.";
    "controller.quorum.retry.backoff.ms": Int = Some("20"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: the time limits of the metadata quorum follow controller.quorum.election.timeout.ms.";
    "controller.quorum.append.linger.ms": Int = Some("25"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: metadata records are batched while the disk is busy, without an added delay.";
    "controller.quorum.auto.join.enable": Bool = Some("false"), Any, ReadOnly,
        "Accepted for compatibility: a new controller becomes a voter when it is added.";
    "controller.quorum.fetch.max.bytes": Int = Some("1048576"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: messages between members of the metadata quorum have a fixed limit.";
    "controller.quorum.fetch.snapshot.max.bytes": Int = Some("1048576"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: messages between members of the metadata quorum have a fixed limit.";
    "controller.socket.timeout.ms": Int = Some("30000"), Any, ReadOnly,
        "Accepted for compatibility: nodes detect a lost connection with pings, within about 2 seconds.";
    "controller.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "The number of windows of the controller mutation quota.";
    "controller.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "The length of one window of the controller mutation quota.";
    "broker.heartbeat.interval.ms": Int = Some("500"), Any, ReadOnly,
        "The interval between two heartbeats of a broker to the controller.";
    "broker.session.timeout.ms": Int = Some("3000"), Any, ReadOnly,
        "The time without a heartbeat after which the controller fences a broker. If broker.heartbeat.interval.ms is above 2000, the default is 9000.";
    "initial.broker.registration.timeout.ms": Int = Some("60000"), Any, ReadOnly,
        "Accepted for compatibility: a broker waits for the controllers without a time limit.";
    "controlled.shutdown.enable": Bool = Some("true"), Any, ReadOnly,
        "Move leaderships to other brokers before this broker stops.";
    "auto.leader.rebalance.enable": Bool = Some("true"), Any, ReadOnly,
        "Move leaderships back to preferred leaders periodically.";
    "leader.imbalance.check.interval.seconds": Long = Some("300"), AtLeast(1), ReadOnly,
        "The interval between two checks of the leader balance.";
    "unclean.leader.election.enable": Bool = Some("false"), Any, ClusterWide,
        "Allow the election of a replica that is not in sync when no in-sync replica is available; records can be lost.";
    "default.replication.factor": Int = Some("3"), Any, ReadOnly,
        "The replication factor of topics that are created without one. The default is limited to the number of brokers.";
    "num.partitions": Int = Some("1"), AtLeast(1), ReadOnly,
        "The number of partitions of topics that are created without one.";
    "auto.create.topics.enable": Bool = Some("true"), Any, ReadOnly,
        "Create a topic when a client requests the metadata of a topic that does not exist.";
    "delete.topic.enable": Bool = Some("true"), Any, ReadOnly,
        "Whether topics can be deleted.";
    "create.topic.policy.class.name": Class = None, Any, ReadOnly,
        "The Java class that checks new topics. It cannot be loaded: a value is rejected.";
    "alter.config.policy.class.name": Class = None, Any, ReadOnly,
        "The Java class that checks changes of configurations. It cannot be loaded: a value is rejected.";
    "config.providers": List = Some(""), Any, ClusterWide,
        "Accepted for compatibility: the providers env, file and directory are always available.";
    "background.threads": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: background work shares one pool.";
    "metadata.log.dir": String = None, Any, ReadOnly,
        "Accepted for compatibility: the metadata log is in log.dirs.";
    "metadata.log.segment.bytes": Int = Some("1073741824"), AtLeast(8388608), ReadOnly,
        "Accepted for compatibility: segments of the metadata log have 64 MiB.";
    "metadata.log.segment.ms": Long = Some("604800000"), Any, ReadOnly,
        "Accepted for compatibility: segments of the metadata log are closed by size only.";
    "metadata.log.max.record.bytes.between.snapshots": Long = Some("20971520"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: snapshots follow metadata.log.max.entries.between.snapshots.";
    "metadata.log.max.snapshot.interval.ms": Long = Some("3600000"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: snapshots follow metadata.log.max.entries.between.snapshots.";
    "metadata.max.idle.interval.ms": Int = Some("500"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: an idle controller writes no records.";
    "metadata.max.retention.bytes": Long = Some("104857600"), Any, ReadOnly,
        "Accepted for compatibility: the last snapshot is retained, with a quarter of the entries between two snapshots.";
    "metadata.max.retention.ms": Long = Some("604800000"), Any, ReadOnly,
        "Accepted for compatibility: the last snapshot is retained, with a quarter of the entries between two snapshots.";
    "metric.reporters": List = Some(""), Any, ClusterWide,
        "Accepted for compatibility: metrics are served by the admin listener.";
    "metrics.num.samples": Int = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: metrics are counters and histograms.";
    "metrics.recording.level": String = Some("INFO"), Any, ReadOnly,
        "Accepted for compatibility: every metric is always recorded.";
    "metrics.sample.window.ms": Long = Some("30000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: metrics are counters and histograms.";
    "kafka.metrics.polling.interval.secs": Int = Some("10"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: metrics are served by the admin listener.";
    "kafka.metrics.reporters": List = Some(""), Any, ReadOnly,
        "Accepted for compatibility: metrics are served by the admin listener.";
    "telemetry.max.bytes": Int = Some("1048576"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: clients cannot push metrics.";
    "request.timeout.ms": Int = Some("30000"), Any, ReadOnly,
        "Accepted for compatibility: each kind of request between nodes has its own time limit.";
}
