"""Producers that remember each acknowledged record."""

import time
from collections import defaultdict, namedtuple

import records
from confluent_kafka import KafkaException
from nodes import TIMEOUT_S
from runner.common import Failure

VALUE_BYTES = 4096
Record = namedtuple("Record", "offset key value timestamp")


class Writer:
    """`acknowledged` and `committed` contain records by topic and partition. Timestamps begin a day ago, and are 10 ms apart."""

    def __init__(self, cluster, random, transactional_id=None):
        settings = {"batch.size": 64 << 10, "reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}
        if transactional_id:
            settings |= {"transactional.id": transactional_id, "transaction.timeout.ms": 900_000}
        self.producer, self.random, self.clock = (
            records.producer(cluster, settings),
            random,
            int(time.time() - 86_400) * 1000,
        )
        self.acknowledged, self.committed, self.open, self.errors = defaultdict(list), defaultdict(list), [], []

    def send(self, topic, partition, size):
        for _ in range(size // VALUE_BYTES):
            self.clock += 10
            self.producer.produce(
                topic,
                self.random.randbytes(VALUE_BYTES),
                b"%d" % self.clock,
                partition,
                self.delivered,
                timestamp=self.clock,
            )

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
            return
        key, record = (
            (message.topic(), message.partition()),
            Record(message.offset(), message.key(), message.value(), int(message.key())),
        )
        self.acknowledged[key].append(record)
        self.open.append((key, record))

    def flush(self):
        if self.producer.flush(TIMEOUT_S) or self.errors:
            raise Failure(f"records were not acknowledged: {self.errors[:1]}")

    def write(self, topic, partition, size):
        self.send(topic, partition, size)
        self.flush()

    def begin(self):
        self.open.clear()
        self.producer.begin_transaction()

    def end(self, commits):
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


def merged(*histories):
    keys = {key for history in histories for key in history}
    return {key: sorted(record for history in histories for record in history.get(key, ())) for key in sorted(keys)}


def ends(history):
    return {key: found[-1].offset + 1 for key, found in history.items()}
