//! Keys that current versions of Kafka do not have.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { OWN;
    "metadata.acks": String = Some("quorum"), OneOf(&["quorum", "leader"]), ClusterWide,
        "When the creation or deletion of a topic is acknowledged: after a quorum has synced it (quorum), or after the active controller has synced it (leader).";
    "metadata.leader.ack.max.lag.ms": Int = Some("500"), AtLeast(1), ReadOnly,
        "With metadata.acks=leader, the age of the oldest unreplicated change above which responses wait for the quorum.";
    "metadata.log.max.entries.between.snapshots": Int = Some("20000"), AtLeast(100), ReadOnly,
        "The number of metadata log entries between two snapshots; it limits the entries that a restart applies.";
    "leader.imbalance.per.broker.percentage": Int = Some("10"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: all leaderships are moved back to their preferred leaders, as in Kafka 4.";
    "auto.partition.rebalance.enable": Bool = Some("false"), Any, ClusterWide,
        "Whether the controller moves replicas to a broker that was added, and replaces the replicas of a dead broker.";
    "auto.partition.rebalance.delay.ms": Long = Some("60000"), AtLeast(0), ClusterWide,
        "The time without a change of the active brokers after which the controller starts moves, so that several new brokers share one plan.";
    "auto.partition.rebalance.dead.broker.ms": Long = Some("1800000"), AtLeast(-1), ClusterWide,
        "The time after which the controller replaces the replicas of a broker that is not active; -1 means never.";
    "auto.partition.rebalance.throttled.rate": Long = Some("100000000"), AtLeast(1), ClusterWide,
        "The rate at which each broker receives the replicas that the controller moves, in bytes per second.";
    "auto.partition.rebalance.state": String = None, OneOf(&["waiting", "moving", "partly-moving", "replacing"]), PerBroker,
        "Set by the controller: the broker waits for its share of the replicas, is receiving all or a part of it, or is being replaced.";
    "slow.disk.exclusion.enable": Bool = Some("true"), Any, ClusterWide,
        "Whether a broker whose disk is much slower than those of the others hands over its leaderships, and leaves the in-sync sets that do not need it.";
    "bulk.write.pacing.enable": Bool = Some("true"), Any, ClusterWide,
        "Whether heavy topics, flushes and copies of replicas give way to light topics on the same disk, with small writes and a limited throughput.";
    "super.users": String = Some(""), Any, ReadOnly,
        "The users with all permissions, as User:NAME, separated by semicolons.";
    "allow.everyone.if.no.acl.found": Bool = Some("false"), Any, ReadOnly,
        "Whether every client can use resources without ACLs.";
    "sasl.oauthbearer.groups.claim.name": String = None, Any, ReadOnly,
        "The claim of a token with the groups of its user, such as groups or realm_access.roles. Without it, tokens have no groups.";
    "bootstrap.scram.credentials": Password = None, Any, ReadOnly,
        "The users that a cluster gets if it has never had one, as SCRAM-SHA-512=[name=NAME,password=PASSWORD], separated by commas.";
    "access.recovery.enable": Bool = Some("false"), Any, ReadOnly,
        "Whether the next start of this node sets the passwords of bootstrap.scram.credentials again, and removes the limits of connections that are stored in the cluster. Only to end a lockout.";
    "setup.file": String = None, Any, ReadOnly,
        "A file of `chronik apply`, which the node applies before it reports to be ready, unless the cluster has applied it before. It only creates what is missing.";
    "setup.file.digest": String = None, Any, ClusterWide,
        "Set by a node: the SHA-256 of each of the last 100 contents of setup.file that were applied, with their schemas. Without it, the next start applies the file again.";
    "cluster.id": String = None, Any, ReadOnly,
        "The ID of a new cluster whose only controller is also a broker, as 22 characters of base64. Other clusters have a random ID.";
    "cluster.secret": Password = None, Any, ReadOnly,
        "The secret by which the nodes of the cluster recognize each other, with at least 32 characters. To replace it, set the new and the previous one, separated by a comma.";
    "cluster.secret.optional": Bool = Some("false"), Any, ReadOnly,
        "Whether nodes without cluster.secret are accepted. Only for the time in which a running cluster introduces the secret.";
    "admin.listener": String = Some("127.0.0.1:9644"), Any, ReadOnly,
        "The HTTP address for the web console, health and metrics, as host:port; empty disables it. Unless the host is a loopback address, it has the TLS of the clients. http:// means clear text, and https:// uses the keys ssl.* or listener.name.admin.ssl.*.";
    "admin.metrics.enable": Bool = Some("true"), Any, ReadOnly,
        "Whether the admin listener serves /metrics.";
    "admin.metrics.login.enable": Bool = None, Any, ReadOnly,
        "Whether /metrics requires the password, token or certificate of a user who may describe the cluster. If it is not set and clients must log in, only the series with names of topics, groups and mirrors require that.";
    "admin.metrics.partitions.enable": Bool = Some("false"), Any, ReadOnly,
        "Whether /metrics has the size, the end offset and the lag of each partition, besides those of each topic.";
    "admin.metrics.series.max": Int = Some("2000"), AtLeast(0), ReadOnly,
        "The number of topics, partitions or pairs of group and topic that have their own series in each metric. The others are summed in the series (other).";
    "console.public": Bool = Some("false"), Any, ReadOnly,
        "Whether other hosts can use the web console without authentication. Only for temporary containers whose clients need no authentication.";
    "console.mode": String = Some("full"), OneOf(&["full", "read-only", "off"]), ReadOnly,
        "Whether the web console on the admin listener can change the cluster (full), can only show it (read-only), or does not exist (off).";
    "console.oidc.issuer": String = None, Any, ReadOnly,
        "The URL of the OpenID Connect provider at which users of the web console log in (SSO). Its access tokens must be accepted by a listener with OAUTHBEARER.";
    "console.oidc.client.id": String = None, Any, ReadOnly,
        "The client ID of the web console at the OpenID Connect provider.";
    "console.oidc.client.secret": Password = None, Any, ReadOnly,
        "The client secret of the web console at the OpenID Connect provider; not set for a public client.";
    "console.oidc.scope": String = Some("openid"), NonEmpty, ReadOnly,
        "The scopes that the web console requests, separated by spaces. Some providers issue refresh tokens only with offline_access, or need a scope of the cluster.";
    "console.oidc.parameters": String = None, Any, ReadOnly,
        "Further parameters of the login request of the web console, as NAME=VALUE separated by spaces. Auth0 issues signed tokens only with audience=API.";
    "http.allowed.hosts": List = Some(""), Any, ReadOnly,
        "Further domain names under which clients without a login may use the HTTP listeners, such as kafka.example or *.kafka.example. Addresses, names without a dot and advertised names are always allowed.";
    "http.trusted.proxies": List = Some(""), Any, ReadOnly,
        "The IP addresses or ranges of the proxies in front of the HTTP listeners. The header X-Forwarded-For of their requests names the client, for ACLs, quotas and the audit log.";
    "connect.cluster.NAME.urls": List = None, Any, ReadOnly,
        "The URLs of the workers of a Kafka Connect cluster, which the console manages and the nodes watch. NAME is a name of your choice, without dots.";
    "connect.cluster.NAME.basic.auth.user.info": Password = None, Any, ReadOnly,
        "The credentials for those workers, as USER:PASSWORD.";
    "connect.cluster.NAME.bearer.auth.token": Password = None, Any, ReadOnly,
        "A token in place of those credentials.";
    "connect.cluster.NAME.ssl.truststore.location": String = None, Any, ReadOnly,
        "A PEM, PKCS12 or JKS file with the certificates that are trusted for those workers. Default: those of the operating system.";
    "connect.cluster.NAME.ssl.truststore.password": Password = None, Any, ReadOnly,
        "The password of that file.";
    "connect.cluster.NAME.ssl.keystore.location": String = None, Any, ReadOnly,
        "A PEM, PKCS12 or JKS file with the key and certificate that the node shows to those workers.";
    "connect.cluster.NAME.ssl.keystore.password": Password = None, Any, ReadOnly,
        "The password of that file.";
    "connect.cluster.NAME.ssl.key.password": Password = None, Any, ReadOnly,
        "The password of the key, if it differs from that of its file.";
    "http.proxy.listener": String = Some(""), Any, ReadOnly,
        "The address at which the node serves records over HTTP, as host:port; empty disables it. Unless the host is a loopback address, it has the TLS of the clients. http:// means clear text, and https:// uses the keys ssl.* or listener.name.http_proxy.ssl.*.";
    "http.proxy.cors.origins": List = Some(""), Any, ReadOnly,
        "The origins of the web pages that may use http.proxy.listener, such as https://shop.example, or * for all.";
    "http.proxy.partial.writes": Bool = Some("false"), Any, ReadOnly,
        "Whether a write over HTTP has the status 200 although records have failed, as in Confluent's REST Proxy.";
    "schema.registry.listener": String = Some("127.0.0.1:8081"), Any, ReadOnly,
        "The HTTP address of the schema registry, as host:port; empty disables it. Unless the host is a loopback address, it has the TLS of the clients. http:// means clear text, and https:// uses the keys ssl.* or listener.name.registry.ssl.*.";
    "schema.registry.max.bytes": Long = Some("268435456"), AtLeast(0), ClusterWide,
        "The total size of all schemas above which the schema registry refuses new ones. Each broker keeps them in memory.";
    "worker.threads": Int = Some("0"), AtLeast(0), ReadOnly,
        "The number of worker threads; 0 means one for each core. The threads and buffers for reads and writes of segments follow this number. For several nodes on one machine, divide the cores between them.";
    "log.format": String = Some("text"), OneOf(&["text", "json"]), ReadOnly,
        "The format of the log output of this process.";
    "log.level": String = Some("info"), LogFilter, ClusterWide,
        "The level of the log output of this process: error, warn, info, debug, trace, or a filter by module, such as info,chronik_net=debug.";
    "log.dirs.lost": String = None, Any, ReadOnly,
        "The IDs of data directories whose records are given up, separated by commas. A node that misses a directory prints its ID.";
    "journal.dir": String = None, Any, ReadOnly,
        "The directory of the journal. Default: journal in the one of log.dirs that was first at the first start. With this key, data directories get no journals of their own.";
    "journal.file.bytes": Int = Some("67108864"), AtLeast(16777216), ReadOnly,
        "The size of a journal file. A larger batch gets a file of its own. The default is lower on a disk below 4 GiB.";
    "journal.max.bytes": Long = Some("1073741824"), AtLeast(67108864), ReadOnly,
        "The maximum size of each journal. It limits the recovery time; appends wait while the journal is full. A batch can have at most a quarter of this size. The default is at most a quarter of the smallest disk.";
    "journal.flush.interval.ms": Long = Some("600000"), AtLeast(100), ReadOnly,
        "The time after which records and metadata are written to segments, although the journal has space. A node whose flush takes more than a twentieth of this time waits longer.";
    "journal.erase.interval.ms": Long = Some("3600000"), AtLeast(1000), ReadOnly,
        "The interval in which the files of the journal are replaced, so that they keep no deleted records. Each time, the node writes up to journal.max.bytes of zeros.";
    "journal.group.max.bytes": Int = Some("4194304"), AtLeast(65536), ReadOnly,
        "The maximum size of a group commit: the bytes that are written and synced together.";
    "journal.recycle": Bool = Some("true"), Any, ReadOnly,
        "Whether journal files are overwritten for reuse, which is faster than creating new ones.";
    "journal.direct.io": Bool = Some("true"), Any, ReadOnly,
        "Whether the journal bypasses the page cache (O_DIRECT), which is faster. Without effect if the filesystem does not support it.";
    "journal.free.bytes.floor": Long = Some("268435456"), AtLeast(0), ReadOnly,
        "The free disk space below which produce requests are rejected. The default is at most 1/8 of the smallest disk.";
    "log.scrub.interval.ms": Long = Some("1209600000"), AtLeast(0), ReadOnly,
        "The interval in which all segments are read to find and repair damage. 0 disables this.";
    "log.scrub.bytes.per.second": Long = Some("8388608"), AtLeast(1), ReadOnly,
        "The rate at which segments are read to find damage.";
    "stopped.upgrade.to": String = None, Any, ReadOnly,
        "States that all nodes of the cluster were stopped for the upgrade to this version. A cluster that has not finished its upgrade to the previous release needs it once.";
    "stopped.upgrade.accept.acls": Bool = Some("false"), Any, ReadOnly,
        "Accepts that stored ACLs for groups, roles or address ranges, which an early release has ignored, begin to grant access with the upgrade.";
    "cross.rack.replication": String = Some("direct"), OneOf(&["direct", "store"]), ClusterWide,
        "The default of the topic configuration cross.rack.replication. The value store needs remote.log.storage.url and broker.rack.";
    "cross.rack.replication.hedging.enable": Bool = Some("true"), Any, ReadOnly,
        "Whether a broker that replicates through the object store repeats a slow upload or download, and uses the first response.";
    "deletion.protection": Bool = Some("false"), Any, ClusterWide,
        "The default of the topic configuration deletion.protection. Set it for the cluster, or in the files of all brokers.";
    "write.caching": String = Some("false"), OneOfIgnoringCase(&["false", "true", "all"]), ClusterWide,
        "The default of the topic configuration write.caching: acknowledge records before they are on disk, on the leader (true) or on all replicas (all). A crash can then lose acknowledged records.";
    "table.commit.interval.ms": Long = Some("60000"), AtLeast(100), ClusterWide,
        "The default of the topic configuration table.commit.interval.ms.";
    "table.history.ms": Long = Some("86400000"), AtLeast(0), ClusterWide,
        "The default of the topic configuration table.history.ms.";
    "table.threads": Int = None, AtLeast(1), ReadOnly,
        "The threads that encode and merge the files of tables, with low priority. Default: a quarter of the cores, at least one.";
    "table.access": String = Some("broker"), OneOf(&["broker", "direct"]), ReadOnly,
        "How readers get the files of tables: from the broker, under the ACLs of the topic, or directly from the S3 bucket, with their own keys.";
    "memory.table.bytes": Long = Some("268435456"), AtLeast(4194304), ReadOnly,
        "Memory for the files of tables that are being written; each of two tables at a time has half of it. The default is at most 1/8 of the machine's memory.";
    "memory.http.bytes": Long = Some("134217728"), AtLeast(1048576), ReadOnly,
        "Memory for the bodies, records and responses of http.proxy.listener. The default is at most 1/16 of the machine's memory.";
    "memory.request.bytes": Long = None, AtLeast(1048576), ReadOnly,
        "Memory for requests that are being received and handled. Default: 1/16 of the machine's memory, at most 1 GiB.";
    "memory.unflushed.bytes": Long = None, AtLeast(1048576), ReadOnly,
        "Memory for records that are not yet in segment files; appends wait while it is full (backpressure). Each data directory with a journal has an equal part. Default: 32 MiB for each worker thread, from 256 MiB to 1 GiB, and at most 1/8 of the machine's memory; above 256 MiB, only as much as the disk writes in a second.";
    "memory.cached.bytes": Long = Some("33554432"), AtLeast(0), ReadOnly,
        "Memory for recent records that are already in segment files; older records are read through the page cache. The default is at most 1/16 of the machine's memory.";
    "memory.decompressed.batch.max.bytes": Int = Some("104857600"), AtLeast(1048576), ReadOnly,
        "The maximum decompressed size of a batch. The default is at most 1/8 of the machine's memory.";
    "memory.decompressed.bytes": Long = None, AtLeast(1048576), ReadOnly,
        "The decompressed bytes on which a node works at a time; further batches wait. Default: 1/32 of the machine's memory, between 128 MiB and 2 GiB, but at most 1/8 of it.";
    "group.max.count": Int = Some("1000000"), AtLeast(1), ReadOnly,
        "The maximum number of groups in the cluster. Each partition of __consumer_offsets accepts new groups up to an equal share.";
    "transactional.id.max.count": Int = Some("10000000"), AtLeast(1), ReadOnly,
        "The maximum number of transactional IDs in the cluster. Each partition of __transaction_state accepts new IDs up to an equal share.";
    "producer.id.max.count.per.partition": Int = Some("100000"), AtLeast(1), ReadOnly,
        "The maximum number of idempotent and transactional producers of a partition. At the limit, those that were idle for five minutes are forgotten, or new ones are refused.";
    "audit.enable": Bool = Some("false"), Any, ReadOnly,
        "Audit authentications, denials and administrative changes in the topic __chronik_audit.";
    "log.open.files.max": Int = Some("4096"), AtLeast(16), ReadOnly,
        "The maximum number of open segment files.";
}
