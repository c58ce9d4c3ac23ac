"""Groups of settings that several suites use instead of the defaults, each with its reason."""

from collections.abc import Mapping

Settings = Mapping[str, object]

QUICK_TESTS: dict[str, object] = {
    # Groups form without a delay.
    "group.initial.rebalance.delay.ms": "0",
    # 8 partitions of an internal topic load faster than 50.
    "offsets.topic.num.partitions": "8",
    "transaction.state.log.num.partitions": "8",
    # Kafka's defaults, on which the tests of clients depend.
    "auto.create.topics.enable": "true",
    "num.partitions": "1",
    # Compactions start soon.
    "log.cleaner.backoff.ms": "1000",
    # Quotas permit only short bursts.
    "quota.window.num": "2",
    "controller.quota.window.num": "2",
}

# Three replicas of each topic.
REPLICATED: dict[str, object] = {
    "default.replication.factor": "3",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
}

# The nodes of a cluster with logins or TLS do not start without it.
NODE_SECRET: dict[str, str] = {"cluster.secret": "only-for-these-tests-0123456789-0123456789"}

# The cluster replaces a killed leader soon.
SHORT_SESSIONS: dict[str, object] = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}

# Members of consumer and share groups learn of changes only from their heartbeats, by default every 5 s.
# librdkafka waits only one interval for a response, and does not ask again for an assignment that it has missed in
# this way. So groups in which it uses the consumer protocol have a longer `consumer.heartbeat.interval.ms`.
QUICK_GROUPS: dict[str, object] = {
    "group.consumer.heartbeat.interval.ms": "200",
    "group.consumer.min.heartbeat.interval.ms": "200",
    "group.consumer.assignment.interval.ms": "100",
    "group.consumer.min.session.timeout.ms": "1000",
    "group.share.heartbeat.interval.ms": "200",
    "group.share.min.heartbeat.interval.ms": "200",
    "group.share.assignment.interval.ms": "100",
    "group.share.min.session.timeout.ms": "1000",
    "group.share.min.record.lock.duration.ms": "1000",
    "share.coordinator.state.topic.num.partitions": "8",
}


def common_settings(brokers: int) -> dict[str, object]:
    """`QUICK_TESTS`, and the replication factors for one broker or for at least three."""
    return QUICK_TESTS | (REPLICATED if brokers > 1 else {"offsets.topic.replication.factor": "1"})
