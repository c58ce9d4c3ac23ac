"""Clients of the tests themselves, on confluent-kafka: topics, groups, and a reader of committed records."""

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from .errors import Failure

TIMEOUT_S = 30


def admin(bootstrap):
    return AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})


def create_topics(bootstrap, names, partitions, config=None):
    """Creates topics with the default replication factor."""
    # The client must live until the results are there.
    client = admin(bootstrap)
    for created in client.create_topics([NewTopic(name, partitions, -1, config=config or {}) for name in names]).values():
        created.result(TIMEOUT_S)


def configure_group(bootstrap, group, config):
    entries = [ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET) for key, value in config.items()]
    client = admin(bootstrap)
    for altered in client.incremental_alter_configs([ConfigResource(ConfigResource.Type.GROUP, group, incremental_configs=entries)]).values():
        altered.result(TIMEOUT_S)


def group_type(bootstrap, group):
    """`classic` or `consumer`."""
    client = admin(bootstrap)
    return client.describe_consumer_groups([group])[group].result(TIMEOUT_S).type.name.lower()


def is_stable(bootstrap, group):
    client = admin(bootstrap)
    return client.describe_consumer_groups([group])[group].result(TIMEOUT_S).state.name == "STABLE"


def leader(bootstrap, topic, partition):
    """The node ID of the leader of a partition."""
    return admin(bootstrap).list_topics(topic, TIMEOUT_S).topics[topic].partitions[partition].leader


def write(bootstrap, records):
    """Writes pairs of a topic and a value, and waits until they are acknowledged."""
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
    for topic, value in records:
        producer.produce(topic, value)
    if producer.flush(TIMEOUT_S):
        raise Failure("the input was not acknowledged")


def can_commit(bootstrap, group, topic):
    """Whether the group accepts the offset 0 for partition 0 of a topic."""
    client = admin(bootstrap)
    results = client.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 0)])])
    try:
        return not results[group].result(TIMEOUT_S).topic_partitions[0].error
    except KafkaException:
        return False


class Reader:
    """Reads all committed records of topics."""

    def __init__(self, bootstrap, topics, partitions):
        self.consumer = Consumer({
            "bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "isolation.level": "read_committed",
            "auto.offset.reset": "error", "reconnect.backoff.max.ms": 200, "log_level": 0,
        })
        self.consumer.assign([TopicPartition(topic, partition, 0) for topic in topics for partition in range(partitions)])

    def read(self):
        """Yields the next records; returns soon if there are none."""
        for message in self.consumer.consume(1000, 0.1):
            if not message.error():
                yield message
            elif not message.error().retriable():
                raise Failure(f"the read_committed consumer failed: {message.error()}")


def partition_of(key, partitions):
    """The partition of an internal topic for a key: Java's String.hashCode, modulo their number."""
    code = 0
    for character in key:
        code = (31 * code + ord(character)) & 0xFFFFFFFF
    return min(code, (1 << 32) - code) % (1 << 31) % partitions
