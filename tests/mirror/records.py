"""Records on either cluster: writing, reading, and the batches in segment files."""

import struct
import urllib.request
from collections import namedtuple

import clients
from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from runner.common import Failure, await_state

TIMEOUT_S = 120
Batch = namedtuple("Batch", "first last count is_control")


def producer(cluster, settings=None):
    new = Producer(
        {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "log_level": 0, **(settings or {})}
    )
    if "transactional.id" in (settings or {}):
        new.init_transactions(TIMEOUT_S)
    return new


def write(writer, topic, pairs, **options):
    """Writes keys and values to partition 0, and waits until they are acknowledged."""
    errors = []
    for key, value in pairs:
        writer.produce(topic, value, key, 0, lambda error, _: error and errors.append(error), **options)
    if writer.flush(TIMEOUT_S) or errors:
        raise Failure(f"records of {topic} were not acknowledged: {errors[:1]}")


def consumer(cluster, settings=None):
    return Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": "unused",
            "enable.auto.commit": False,
            "auto.offset.reset": "error",
            "fetch.wait.max.ms": 50,
            "log_level": 0,
            **(settings or {}),
        }
    )


def read(cluster, topic, partition=0, isolation="read_committed"):
    """Offset, key and value of all records of a partition."""
    reader, found = consumer(cluster, {"isolation.level": isolation, "enable.partition.eof": True}), []
    reader.assign([TopicPartition(topic, partition, 0)])
    # A partition that receives records all the time does not report its end.
    end = ends(cluster, [topic], partition + 1)[topic, partition]

    def has_ended():
        for message in reader.consume(10_000, 0.1):
            if not message.error():
                found.append((message.offset(), message.key(), message.value()))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                return True
            elif not message.error().retriable():
                raise Failure(f"reading {topic}-{partition}: {message.error()}")
        return found and 0 <= end <= found[-1][0]

    await_state(f"the end of {topic}-{partition}", has_ended, TIMEOUT_S)
    reader.close()
    return found


def ends(cluster, topics, partitions=1, isolation="read_uncommitted"):
    """End offsets by topic and partition; -1 while a partition is not available."""
    reader = consumer(cluster, {"isolation.level": isolation})

    def end(topic, partition):
        try:
            return reader.get_watermark_offsets(TopicPartition(topic, partition), 5)[1]
        except KafkaException:
            return -1

    found = {(topic, partition): end(topic, partition) for topic in topics for partition in range(partitions)}
    reader.close()
    return found


def await_copy(source, target, topics, partitions=1):
    def is_equal():
        expected = ends(source, topics, partitions)
        return -1 not in expected.values() and ends(target, topics, partitions) == expected

    await_state(f"the copy of {', '.join(topics)}", is_equal, TIMEOUT_S, every_s=0.5)


def commit(cluster, group, topic, offset):
    member = consumer(cluster, {"group.id": group})

    def is_accepted():
        try:
            return not member.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)[0].error
        except KafkaException:
            return False

    await_state(f"a commit of the group {group}", is_accepted, TIMEOUT_S, every_s=0.1)
    member.close()


def committed(cluster, group, topic):
    """The offset of partition 0; negative without one."""
    admin = clients.admin(cluster.bootstrap)
    results = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0)])])
    return results[group].result(TIMEOUT_S).topic_partitions[0].offset


def segments(node, topic):
    return sorted((node.folder / node.data_folder / f"{topic}-0").glob("*.log"))


def stored(node, topic):
    """The bytes of all segments of partition 0. The cleaner can replace a segment at any time."""
    while True:
        try:
            return b"".join(path.read_bytes() for path in segments(node, topic))
        except FileNotFoundError:
            continue


def flush(node):
    """Makes Chronik write all records to segments."""
    urllib.request.urlopen(
        urllib.request.Request(f"http://127.0.0.1:{node.admin_port}/flush", method="POST"), timeout=TIMEOUT_S
    ).close()


def batches(data):
    at = 0
    while at + 61 <= len(data):
        first, length, attributes, delta, count = struct.unpack_from(">qi9xhi30xi", data, at)
        yield Batch(first, first + delta, count, bool(attributes & 0x20))
        at += 12 + length
