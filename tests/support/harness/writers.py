"""Producers that remember each acknowledged record."""

import time
from collections import defaultdict
from random import Random
from typing import NamedTuple

from confluent_kafka import KafkaError, KafkaException, Message

from . import records
from .cluster import Cluster
from .errors import Failure

TIMEOUT_S = 90
VALUE_BYTES = 4096
# `SteadyWriter` does not make up for a longer pause.
LONGEST_ROUND_S = 3


class Record(NamedTuple):
    offset: int
    key: bytes
    value: bytes
    timestamp: int


# A topic and the index of one of its partitions.
Partition = tuple[str, int]
History = dict[Partition, list[Record]]


class Writer:
    """Writes random values. Timestamps begin a day ago, and are 10 ms apart."""

    def __init__(
        self, cluster: Cluster, random: Random, transactional_id: str | None = None, batch_bytes: int = 64 << 10
    ) -> None:
        settings: dict[str, object] = {
            "batch.size": batch_bytes,
            "reconnect.backoff.max.ms": 200,
            "retry.backoff.max.ms": 200,
        }
        if transactional_id:
            settings |= {"transactional.id": transactional_id, "transaction.timeout.ms": 900_000}
        self.producer = records.producer(cluster, settings)
        self.random = random
        self.clock = int(time.time() - 86_400) * 1000

        self.acknowledged: History = defaultdict(list)
        self.committed: History = defaultdict(list)
        # The acknowledged records of the open transaction.
        self.open: list[tuple[Partition, Record]] = []
        self.errors: list[KafkaError] = []

    def send(self, topic: str, partition: int, size: int) -> None:
        for _ in range(size // VALUE_BYTES):
            self.clock += 10
            value = self.random.randbytes(VALUE_BYTES)
            self.producer.produce(topic, value, b"%d" % self.clock, partition, self.delivered, timestamp=self.clock)

    def delivered(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self.errors.append(error)
            return

        key = (message.topic(), message.partition())
        record = Record(message.offset(), message.key(), message.value(), int(message.key()))
        self.acknowledged[key].append(record)
        self.open.append((key, record))

    def flush(self) -> None:
        if self.producer.flush(TIMEOUT_S) or self.errors:
            raise Failure(f"records were not acknowledged: {self.errors[:1]}")

    def write(self, topic: str, partition: int, size: int) -> None:
        self.send(topic, partition, size)
        self.flush()

    def begin(self) -> None:
        self.open.clear()
        self.producer.begin_transaction()

    def end(self, commits: bool) -> None:
        """If librdkafka requires an abort, the records are not added to `committed`."""
        try:
            (self.producer.commit_transaction if commits else self.producer.abort_transaction)(TIMEOUT_S)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            self.errors.clear()
            self.end(False)
            return
        for key, record in self.open if commits else ():
            self.committed[key].append(record)


class SteadyWriter(Writer):
    """Keeps its rate at any latency, because each round has the bytes for the time since the start of the previous round."""

    def __init__(self, cluster: Cluster, random: Random, topic: str, bytes_per_s: int) -> None:
        super().__init__(cluster, random, batch_bytes=512 << 10)
        self.topic = topic
        self.bytes_per_s = bytes_per_s
        self.previous_round = time.monotonic()

    def write_round(self) -> None:
        now = time.monotonic()
        seconds = min(now - self.previous_round, LONGEST_ROUND_S)
        self.previous_round = now
        self.write(self.topic, 0, int(seconds * self.bytes_per_s))


def merged(*histories: History) -> History:
    keys = {key for history in histories for key in history}
    return {key: sorted(record for history in histories for record in history.get(key, ())) for key in sorted(keys)}


def ends(history: History) -> dict[Partition, int]:
    return {key: found[-1].offset + 1 for key, found in history.items()}
