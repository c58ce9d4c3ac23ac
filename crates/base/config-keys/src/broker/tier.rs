//! Keys of tiered storage and backup: those of Kafka, then the others.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { TIER;
    "log.local.retention.ms": Long = Some("-2"), AtLeast(-2), ClusterWide,
        "The time for which a tiered topic keeps uploaded records on disk; -2 means the retention time of the topic, -1 means unlimited.";
    "log.local.retention.bytes": Long = Some("-2"), AtLeast(-2), ClusterWide,
        "The size on disk above which a tiered partition deletes its oldest uploaded segments; -2 means the retention size of the topic, -1 means unlimited.";
    "log.remote.copy.lag.ms": Long = Some("0"), AtLeast(-1), ClusterWide,
        "Accepted for compatibility: records are uploaded when 16 MiB are waiting, or after remote.log.upload.interval.ms.";
    "log.remote.copy.lag.bytes": Long = Some("-1"), AtLeast(-1), ClusterWide,
        "Accepted for compatibility: records are uploaded when 16 MiB are waiting, or after remote.log.upload.interval.ms.";
    "remote.log.storage.system.enable": Bool = Some("false"), Any, ReadOnly,
        "Whether topics can use tiered storage; remote.log.storage.url implies true. Without that URL, a single node uses the directory remote in the one of log.dirs that was first at the first start.";
    "remote.fetch.max.wait.ms": Int = Some("500"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: a fetch waits for the remote tier as long as the consumer allows, and the download continues afterwards.";
    "remote.list.offsets.request.timeout.ms": Long = Some("30000"), AtLeast(1), ClusterWide,
        "The time limit of a search by timestamp in the remote tier.";
    "remote.log.index.file.cache.total.size.bytes": Long = Some("1073741824"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: indexes of the remote tier are cached in memory, not in files.";
    "remote.log.manager.copier.thread.pool.size": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier uses asynchronous tasks instead of thread pools.";
    "remote.log.manager.expiration.thread.pool.size": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier uses asynchronous tasks instead of thread pools.";
    "remote.log.manager.copy.max.bytes.per.second": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "The maximum rate at which a broker uploads records to the remote tier.";
    "remote.log.manager.copy.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the rate limits of the remote tier have no configurable windows.";
    "remote.log.manager.copy.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the rate limits of the remote tier have no configurable windows.";
    "remote.log.manager.fetch.max.bytes.per.second": Long = Some("9223372036854775807"), AtLeast(1), ClusterWide,
        "The maximum rate at which a broker downloads records from the remote tier.";
    "remote.log.manager.fetch.quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the rate limits of the remote tier have no configurable windows.";
    "remote.log.manager.fetch.quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the rate limits of the remote tier have no configurable windows.";
    "remote.log.manager.task.interval.ms": Long = Some("30000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: uploads follow remote.log.upload.interval.ms, and retention follows log.retention.check.interval.ms.";
    "remote.log.manager.thread.pool.size": Int = Some("2"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: the remote tier uses asynchronous tasks instead of thread pools.";
    "remote.log.manager.follower.thread.pool.size": Int = Some("2"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier uses asynchronous tasks instead of thread pools.";
    "follower.fetch.last.tiered.offset.enable": Bool = Some("false"), Any, ClusterWide,
        "Accepted for compatibility: a new replica always starts at the first offset on the disk of its leader.";
    "remote.log.metadata.custom.metadata.max.bytes": Int = Some("128"), AtLeast(0), ReadOnly,
        "Accepted for compatibility: there are no storage plugins that could add metadata.";
    "remote.log.metadata.manager.class.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.class.path": String = None, Any, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.impl.prefix": String = Some("rlmm.config."), NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.metadata.manager.listener.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: the state of the remote tier is in the metadata log, which needs no listener of its own.";
    "remote.log.reader.max.pending.tasks": Int = Some("100"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: memory.remote.bytes limits the downloads from the remote tier.";
    "remote.log.reader.threads": Int = Some("10"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: the remote tier uses asynchronous tasks instead of thread pools.";
    "remote.log.storage.manager.class.name": String = None, NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.storage.manager.class.path": String = None, Any, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.storage.manager.impl.prefix": String = Some("rsm.config."), NonEmpty, ReadOnly,
        "Accepted for compatibility: Java classes cannot be loaded.";
    "remote.log.storage.url": String = None, Any, ReadOnly,
        "The object store for tiered storage and backup: s3://BUCKET, azure://CONTAINER or gs://BUCKET, each with an optional /PREFIX, or file:///DIRECTORY. Set it on all nodes, including controllers.";
    "remote.log.storage.endpoint": String = None, Any, ReadOnly,
        "The URL of another server than that of the cloud, such as https://minio.example.com:9000.";
    "remote.log.storage.region": String = Some("us-east-1"), Any, ReadOnly,
        "The region of an S3 bucket. Without this key, AWS_REGION or AWS_DEFAULT_REGION applies.";
    "remote.log.storage.credentials": String = Some("static"), OneOf(&["static", "web-identity", "container", "instance"]), ReadOnly,
        "The only source of credentials for the bucket: static (the keys in this configuration), web-identity (a Kubernetes service account in EKS or AKS), container (ECS or EKS Pod Identity) or instance (the identity of the virtual machine, or of a pod in GKE).";
    "remote.log.storage.access.key": String = None, Any, ReadOnly,
        "The ID of the access key for the bucket.";
    "remote.log.storage.secret.key": Password = None, Any, ReadOnly,
        "The secret of the access key for an S3 bucket, or the key of an Azure storage account.";
    "remote.log.storage.session.token": Password = None, Any, ReadOnly,
        "The session token of a temporary S3 access key, or a shared access signature (SAS) for Azure. For S3, the default is AWS_SESSION_TOKEN, unless AWS_ACCESS_KEY_ID names another key.";
    "remote.log.storage.account": String = None, Any, ReadOnly,
        "The name of the Azure storage account.";
    "remote.log.storage.key.file": String = None, Any, ReadOnly,
        "The JSON file with the key of a service account for Google Cloud Storage.";
    "remote.log.storage.ca.location": String = None, Any, ReadOnly,
        "A file with the only certificates that the client of the store trusts: those of CAs, or of the server itself. For S3, the default is AWS_CA_BUNDLE; otherwise those of the operating system.";
    "remote.log.storage.addressing": String = Some("auto"), OneOf(&["auto", "path", "virtual"]), ReadOnly,
        "Whether the name of an S3 bucket is in the path or in the host name (virtual). auto uses the host name only without an endpoint, and for a name without dots.";
    "remote.log.storage.checksum": String = Some("auto"), OneOf(&["auto", "sha256", "none"]), ReadOnly,
        "The checksum that each write to S3 has; Object Lock requires one. auto sends sha256 only to AWS, because some other servers reject it.";
    "remote.log.storage.kms.key": String = None, Any, ReadOnly,
        "The ID, alias or ARN of the KMS key with which S3 encrypts new objects (SSE-KMS). Without it, the default of the bucket applies.";
    "remote.log.backup.enable": Bool = Some("false"), Any, ClusterWide,
        "Whether all topics and the offsets of groups are copied to the object store, so that a lost cluster can be restored. It makes true the default of remote.storage.enable. A restore sets it if the old cluster had it, unless the new nodes have a value.";
    "remote.log.upload.interval.ms": Long = Some("900000"), AtLeast(1), ReadOnly,
        "The time after which a partition uploads its new records, even if they are less than 16 MiB. A shorter time loses fewer records in a restore, and costs more requests.";
    "remote.log.local.delete.delay.ms": Long = Some("300000"), AtLeast(0), ReadOnly,
        "The minimum time for which records stay on disk after their upload.";
    "remote.log.delete.delay.ms": Long = Some("86400000"), AtLeast(3600000), ReadOnly,
        "The time for which the object store keeps expired and deleted records. A restore can go back this far.";
    "remote.log.catalog.interval.ms": Long = Some("300000"), AtLeast(1), ReadOnly,
        "The interval at which a catalog, the metadata for a restore, is written to the object store.";
    "remote.log.check.interval.ms": Long = Some("21600000"), AtLeast(1), ReadOnly,
        "The interval at which the leader of a partition checks that the object store has all its objects. A check takes two requests, and five more for 1,000 objects.";
    "memory.remote.upload.bytes": Long = Some("134217728"), AtLeast(16777216), ReadOnly,
        "Memory for the objects that a broker uploads at the same time. The default is at most 1/8 of the machine's memory.";
    "memory.remote.bytes": Long = Some("268435456"), AtLeast(1048576), ReadOnly,
        "Memory for records that are downloaded from the object store. The default is at most 1/8 of the machine's memory.";
}
