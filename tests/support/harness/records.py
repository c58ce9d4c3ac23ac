"""Records on either cluster: writing, reading, and the batches in segment files."""

import struct
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)

from . import clients
from .errors import Failure
from .node import Node
from .settings import Settings
from .waiting import await_state

TIMEOUT_S = 120
# The errors of a group whose coordinator is not ready yet.
COORDINATOR_ERRORS = {
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
    KafkaError._WAIT_COORD,
}

# Offset, key and value.
Record = tuple[int, bytes | None, bytes | None]


class Brokers(Protocol):
    """A node or a cluster."""

    @property
    def bootstrap(self) -> str: ...


class Batch(NamedTuple):
    first: int
    last: int
    records: int
    is_control: bool


def producer(cluster: Brokers, settings: Settings | None = None) -> Producer:
    new = Producer(
        {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "log_level": 0, **(settings or {})}
    )
    if "transactional.id" in (settings or {}):
        new.init_transactions(TIMEOUT_S)
    return new


def write(writer: Producer, topic: str, pairs: Iterable[tuple[object, object]], **options: Any) -> None:
    """Writes keys and values to partition 0, and waits until they are acknowledged."""
    errors: list[KafkaError] = []
    for key, value in pairs:
        writer.produce(topic, value, key, 0, lambda error, _: errors.append(error) if error else None, **options)
    if writer.flush(TIMEOUT_S) or errors:
        raise Failure(f"records of {topic} were not acknowledged: {errors[:1]}")


def consumer(cluster: Brokers, settings: Settings | None = None) -> Consumer:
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


def read(cluster: Brokers, topic: str, partition: int = 0, isolation: str = "read_committed") -> list[Record]:
    """Offset, key and value of all records of a partition."""
    found: list[Record] = []
    reader = consumer(cluster, {"isolation.level": isolation, "enable.partition.eof": True})
    reader.assign([TopicPartition(topic, partition, 0)])
    # A partition that receives records all the time does not report its end.
    end = ends(cluster, [topic], partition + 1)[topic, partition]

    def has_ended() -> bool:
        for message in reader.consume(10_000, 0.1):
            if not message.error():
                found.append((message.offset(), message.key(), message.value()))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                return True
            elif not message.error().retriable():
                raise Failure(f"reading {topic}-{partition}: {message.error()}")
        return bool(found) and 0 <= end <= found[-1][0]

    await_state(f"the end of {topic}-{partition}", has_ended, TIMEOUT_S)
    reader.close()
    return found


def ends(
    cluster: Brokers, topics: Iterable[str], partitions: int = 1, isolation: str = "read_uncommitted"
) -> dict[tuple[str, int], int]:
    """End offsets by topic and partition; -1 while a partition is not available."""
    reader = consumer(cluster, {"isolation.level": isolation})

    def end(topic: str, partition: int) -> int:
        try:
            return reader.get_watermark_offsets(TopicPartition(topic, partition), 5)[1]
        except KafkaException:
            return -1

    found = {(topic, partition): end(topic, partition) for topic in topics for partition in range(partitions)}
    reader.close()
    return found


def await_copy(source: Brokers, target: Brokers, topics: Sequence[str], partitions: int = 1) -> None:
    def is_equal() -> bool:
        expected = ends(source, topics, partitions)
        return -1 not in expected.values() and ends(target, topics, partitions) == expected

    await_state(f"the copy of {', '.join(topics)}", is_equal, TIMEOUT_S, every_s=0.5)


def await_commit(cluster: Brokers, group: str, topic: str, offset: int) -> None:
    """Commits an offset of partition 0, as soon as the group has a coordinator."""
    member = consumer(cluster, {"group.id": group})

    def is_accepted() -> bool:
        try:
            error = member.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)[0].error
        except KafkaException as refusal:
            error = refusal.args[0]
        if error and error.code() not in COORDINATOR_ERRORS:
            raise Failure(f"the group {group} refused a commit: {error}")
        return not error

    await_state(f"a coordinator of the group {group}", is_accepted, TIMEOUT_S, every_s=0.1)
    member.close()


def committed(cluster: Brokers, group: str, topic: str) -> int:
    """The offset of partition 0; negative without one."""
    admin = clients.admin(cluster.bootstrap)
    results = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0)])])
    return results[group].result(TIMEOUT_S).topic_partitions[0].offset


def segments(node: Node, topic: str) -> list[Path]:
    return sorted((node.data / f"{topic}-0").glob("*.log"))


def stored(node: Node, topic: str) -> bytes:
    """The bytes of all segments of partition 0. The cleaner can replace a segment at any time."""
    while True:
        try:
            return b"".join(path.read_bytes() for path in segments(node, topic))
        except FileNotFoundError:
            continue


def batches(data: bytes) -> Iterator[Batch]:
    at = 0
    while at + 61 <= len(data):
        first, length, attributes, delta, count = struct.unpack_from(">qi9xhi30xi", data, at)
        yield Batch(first, first + delta, count, bool(attributes & 0x20))
        at += 12 + length
