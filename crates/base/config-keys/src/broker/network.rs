//! Keys of listeners, connections, requests and client quotas.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { NETWORK;
    "listeners": String = Some("PLAINTEXT://127.0.0.1:9092"), Any, ReadOnly,
        "The listeners of this node, as NAME://host:port, separated by commas.";
    "advertised.listeners": String = None, Any, ReadOnly,
        "The addresses that clients connect to. Default: listeners.";
    "listener.security.protocol.map": String = Some("PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"), Any, ReadOnly,
        "The security protocol of each listener name.";
    "inter.broker.listener.name": String = None, Any, ReadOnly,
        "The listener for connections between brokers.";
    "security.inter.broker.protocol": String = Some("PLAINTEXT"), OneOf(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), ReadOnly,
        "The security protocol between brokers, when inter.broker.listener.name is not set.";
    "early.start.listeners": String = None, Any, ReadOnly,
        "Accepted for compatibility: listeners open when the node is ready.";
    "socket.request.max.bytes": Int = Some("104857600"), AtLeast(1), ReadOnly,
        "The maximum size of a request.";
    "socket.listen.backlog.size": Int = Some("1024"), AtLeast(1), ReadOnly,
        "The number of new connections that can wait for a listener; Linux limits it to net.core.somaxconn.";
    "socket.receive.buffer.bytes": Int = Some("-1"), Any, ReadOnly,
        "The fixed size of the receive buffer of accepted connections; Linux limits it to net.core.rmem_max. With -1 the operating system adapts the size to each connection.";
    "socket.send.buffer.bytes": Int = Some("-1"), Any, ReadOnly,
        "The fixed size of the send buffer of accepted connections; Linux limits it to net.core.wmem_max. With -1 the operating system adapts the size to each connection.";
    "socket.connection.setup.timeout.ms": Long = Some("10000"), Any, ReadOnly,
        "Accepted for compatibility: connections between nodes have a fixed time limit of 2 seconds.";
    "socket.connection.setup.timeout.max.ms": Long = Some("30000"), Any, ReadOnly,
        "Accepted for compatibility: connections between nodes have a fixed time limit of 2 seconds.";
    "connections.max.idle.ms": Long = Some("600000"), Any, ReadOnly,
        "The time without a request after which a connection is closed.";
    "max.connections": Int = Some("2147483647"), AtLeast(0), ClusterWide,
        "The maximum number of client connections.";
    "max.connections.per.ip": Int = Some("2147483647"), AtLeast(0), ClusterWide,
        "The maximum number of client connections from one IP address.";
    "max.connections.per.ip.overrides": String = Some(""), AddressCounts, ClusterWide,
        "The maximum number of connections for single IP addresses, as address:count, separated by commas.";
    "max.connection.creation.rate": Int = Some("2147483647"), AtLeast(0), ClusterWide,
        "The maximum number of new connections per second.";
    "connection.failed.authentication.delay.ms": Int = Some("100"), AtLeast(0), ReadOnly,
        "The delay of the response to a failed authentication.";
    "num.network.threads": Int = Some("3"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: connections share one pool of threads.";
    "num.io.threads": Int = Some("8"), AtLeast(1), ClusterWide,
        "Accepted for compatibility: requests share one pool of threads.";
    "queued.max.requests": Int = Some("500"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: queued requests are limited by their size, with memory.request.bytes.";
    "queued.max.request.bytes": Long = Some("-1"), Any, ReadOnly,
        "The maximum size of all queued requests; -1 uses memory.request.bytes.";
    "fetch.max.bytes": Int = Some("57671680"), AtLeast(1024), ReadOnly,
        "The maximum size of a fetch response; the first batch is always sent whole.";
    "max.incremental.fetch.session.cache.slots": Int = Some("1000"), AtLeast(0), ReadOnly,
        "The maximum number of fetch sessions.";
    "max.request.partition.size.limit": Int = Some("2000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: a response to DescribeTopicPartitions has at most 2000 partitions.";
    "fetch.purgatory.purge.interval.requests": Int = Some("1000"), Any, ReadOnly,
        "Accepted for compatibility: completed requests are removed immediately.";
    "producer.purgatory.purge.interval.requests": Int = Some("1000"), Any, ReadOnly,
        "Accepted for compatibility: completed requests are removed immediately.";
    "delete.records.purgatory.purge.interval.requests": Int = Some("1"), Any, ReadOnly,
        "Accepted for compatibility: completed requests are removed immediately.";
    "quota.window.num": Int = Some("11"), AtLeast(1), ReadOnly,
        "The number of windows of a client quota.";
    "quota.window.size.seconds": Int = Some("1"), AtLeast(1), ReadOnly,
        "The length of one window of a client quota.";
    "client.quota.callback.class": Class = None, Any, ReadOnly,
        "Accepted for compatibility: Java callbacks cannot be loaded.";
}
