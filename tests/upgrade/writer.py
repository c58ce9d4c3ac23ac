"""Producers that note what was acknowledged."""

import functools
import threading
from collections.abc import Callable
from contextlib import closing

from acknowledged import Acknowledged, line
from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)
from harness import Failure
from release_cluster import TIMEOUT_S, ReleaseCluster

# Timestamps are fixed and a second apart, so that `segment.ms` determines the segments.
FIRST_TIMESTAMP_MS = 1_700_000_000_000
KEYS = 7
# Tombstones are removed at once, so that the log gets a purged end offset.
COMPACTED = {
    "cleanup.policy": "compact",
    "segment.ms": "5000",
    "min.cleanable.dirty.ratio": "0.01",
    "delete.retention.ms": "0",
}
NUMBERING = threading.Lock()


def client_settings(cluster: ReleaseCluster) -> dict[str, object]:
    return {
        "bootstrap.servers": cluster.bootstrap,
        "log_level": 0,
        "reconnect.backoff.max.ms": 500,
        "retry.backoff.max.ms": 200,
    }


def group_client(cluster: ReleaseCluster, group: str) -> Consumer:
    return Consumer({**client_settings(cluster), "group.id": group, "enable.auto.commit": False})


class Writer:
    """An idempotent producer with `acks=all`. A failed write is a `Failure`."""

    def __init__(self, cluster: ReleaseCluster, state: Acknowledged, settings: dict[str, object] | None = None) -> None:
        self.state = state
        self.producer = Producer(
            {**client_settings(cluster), "enable.idempotence": True, "acks": "all", **(settings or {})}
        )
        self.delivered: list[tuple[str, int, str]] = []

    def send(self, topic: str, count: int, tombstones: bool = False) -> None:
        """Sends `count` records to each partition."""
        for partition in range(len(self.state.records[topic])):
            for _ in range(count):
                number = self.next_number()
                key = b"deleted" if tombstones else b"key%d" % (number % KEYS)
                self.send_record(topic, partition, number, key, None if tombstones else b"%016d" % number)

    def next_number(self) -> int:
        with NUMBERING:
            self.state.sent += 1
            return self.state.sent

    def send_record(self, topic: str, partition: int, number: int, key: bytes, value: bytes | None) -> None:
        record = {
            "timestamp": FIRST_TIMESTAMP_MS + 1000 * number,
            "key": key,
            "value": value,
            "headers": [("n", b"%d" % number)],
        }
        self.producer.produce(
            topic, partition=partition, on_delivery=functools.partial(self.on_delivery, record), **record
        )

    def on_delivery(self, record: dict, error: KafkaError | None, message: Message) -> None:
        if error:
            raise Failure(f"a write to {message.topic()}-{message.partition()} failed: {error}")
        self.delivered.append((message.topic(), message.partition(), line(message.offset(), **record)))

    def flush(self) -> None:
        if self.producer.flush(TIMEOUT_S):
            raise Failure(f"records were not acknowledged within {TIMEOUT_S} s")

    def note_delivered(self) -> None:
        for topic, partition, record in self.delivered:
            self.state.records[topic][partition].append(record)
        self.delivered.clear()

    def write(self, topic: str, count: int, tombstones: bool = False) -> None:
        self.send(topic, count, tombstones)
        self.flush()
        self.note_delivered()


class TransactionWriter(Writer):
    """Its transactions also commit an offset for the group that has the name of the transactional ID."""

    def __init__(self, cluster: ReleaseCluster, state: Acknowledged, name: str) -> None:
        super().__init__(cluster, state, {"transactional.id": name, "transaction.timeout.ms": 900_000})
        self.name = name
        with closing(group_client(cluster, name)) as consumer:
            self.group = consumer.consumer_group_metadata()
        retry(self.producer.init_transactions)

    def begin(self, topic: str, count: int) -> int:
        """Leaves a transaction open. Returns the offset that it would commit."""
        self.producer.begin_transaction()
        self.send(topic, count)
        self.flush()
        offset = self.state.sent
        retry(
            functools.partial(self.producer.send_offsets_to_transaction, [TopicPartition(topic, 0, offset)], self.group)
        )
        return offset

    def commit(self, topic: str, count: int) -> None:
        offset = self.begin(topic, count)
        retry(self.producer.commit_transaction)
        self.note_delivered()
        self.state.group_offsets.setdefault(self.name, {})[topic] = offset

    def abort(self, topic: str, count: int) -> None:
        self.begin(topic, count)
        retry(self.producer.abort_transaction)
        self.delivered.clear()


def retry(step: Callable[[float], None], attempts: int = 5) -> None:
    """Repeats a step of a transaction if librdkafka asks the application to."""
    try:
        step(TIMEOUT_S / 2)
    except KafkaException as error:
        if attempts == 1 or not error.args[0].retriable():
            raise Failure(f"a transaction failed: {error}") from None
        retry(step, attempts - 1)
