"""Clients whose records are numbered, so that a reader knows each next record. Readers start at offset 0 again and again."""

import threading
import time
from collections.abc import Callable
from typing import Any, Self

from harness import Failure, Late, await_state
from payload import pack, unpack
from workload import COMMON

PLAIN, TRANSACTIONAL, COMPACTED = "plain", "transactional", "compacted"
TOPICS = {PLAIN: 2, TRANSACTIONAL: 1, COMPACTED: 1}
PARTITIONS = [(topic, number) for topic, count in TOPICS.items() for number in range(count)]
KEYS = 20
# The number in the records of aborted transactions.
ABORTED = 1 << 60
TIMEOUT_S = 120
PAUSE_S = 0.1


class Load:
    def __init__(self, bootstrap: str) -> None:
        self.config = {**COMMON, "bootstrap.servers": bootstrap, "topic.metadata.refresh.interval.ms": 1000}
        self.acknowledged = dict.fromkeys(PARTITIONS, 0)
        self.reads = dict.fromkeys(PARTITIONS, 0)
        self.positions = dict.fromkeys(PARTITIONS, 0)
        self.failures: list[str] = []
        self.is_writing = self.is_reading = True
        self.writers = [self.thread(self.produce), self.thread(self.transact)]
        self.readers = [self.thread(self.consume, partition) for partition in PARTITIONS]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.is_writing = self.is_reading = False
        for thread in self.writers + self.readers:
            thread.join(2)

    def thread(self, work: Callable[..., None], *arguments: object) -> threading.Thread:
        def run() -> None:
            try:
                work(*arguments)
            except Exception as error:  # noqa: BLE001 - `check` reports it in the main thread
                self.failures.append(f"{work.__name__}{arguments}: {error!r}")

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def check(self) -> None:
        if self.failures:
            raise Failure("\n".join(self.failures))

    def await_complete_read(self) -> None:
        """Waits until each partition has been read from its start, after this call."""
        before = dict(self.reads)

        def is_read() -> bool:
            self.check()
            return all(self.reads[partition] >= before[partition] + 2 for partition in PARTITIONS)

        try:
            await_state("a complete read", is_read, TIMEOUT_S, every_s=0.1)
        except Late as late:
            raise Failure(f"{late}; the readers are at {self.positions} of {self.acknowledged}") from None

    def finish(self) -> int:
        """Ends the writers, reads everything, and returns the number of records."""
        self.is_writing = False
        await_state("the end of the writers", lambda: not any(writer.is_alive() for writer in self.writers), TIMEOUT_S)
        self.await_complete_read()
        return sum(self.acknowledged.values())

    def produce(self) -> None:
        from confluent_kafka import Producer

        client = Producer({**self.config, "enable.idempotence": True, "message.timeout.ms": 0})

        def delivered(error: Any, message: Any) -> None:
            partition = (message.topic(), message.partition())
            if error or message.offset() not in (None, self.acknowledged[partition]):
                self.failures.append(
                    f"record {self.acknowledged[partition]} of {partition}: {error}, offset {message.offset()}"
                )
            self.acknowledged[partition] += 1

        number = 0
        while self.is_writing:
            for _ in range(3):
                for topic, index in PARTITIONS:
                    if topic != TRANSACTIONAL:
                        client.produce(
                            topic,
                            pack(number, f"{topic}-{index}", 100),
                            str(number % KEYS),
                            index,
                            on_delivery=delivered,
                        )
                number += 1
            time.sleep(PAUSE_S)
            client.poll(0)
        if client.flush(TIMEOUT_S):
            raise Failure("records were not acknowledged")

    def transact(self) -> None:
        """Aborts every second transaction."""
        from confluent_kafka import KafkaException, Producer

        client = Producer({**self.config, "transactional.id": "numbered", "transaction.timeout.ms": 600_000})

        def repeat(call: Callable[[float], None]) -> bool:
            """Returns False if the transaction must be aborted."""
            while True:
                try:
                    call(TIMEOUT_S)
                    return True
                except KafkaException as error:
                    if error.args[0].txn_requires_abort():
                        return False
                    if not error.args[0].retriable():
                        raise

        repeat(client.init_transactions)
        partition, commits = (TRANSACTIONAL, 0), False
        while self.is_writing:
            commits = not commits
            client.begin_transaction()
            for n in range(2):
                client.produce(
                    TRANSACTIONAL,
                    pack(self.acknowledged[partition] + n if commits else ABORTED, f"{TRANSACTIONAL}-0", 200),
                    partition=0,
                )
                client.flush(TIMEOUT_S)
                time.sleep(PAUSE_S / 2)
            if commits and repeat(client.commit_transaction):
                self.acknowledged[partition] += 2
            elif not repeat(client.abort_transaction):
                raise Failure("the coordinator has refused an abort with an error that clients do not retry")

    def consume(self, partition: tuple[str, int]) -> None:
        from confluent_kafka import Consumer, TopicPartition

        client = Consumer(
            {
                **self.config,
                "group.id": "numbered",
                "enable.auto.commit": False,
                "check.crcs": True,
                "auto.offset.reset": "error",
                "isolation.level": "read_committed",
                "max.partition.fetch.bytes": 16384,
                "fetch.wait.max.ms": 100,
            }
        )
        try:
            while self.is_reading:
                client.assign([TopicPartition(*partition, 0)])
                self.read(client, partition, self.acknowledged[partition])
                self.reads[partition] += 1
                time.sleep(5 * PAUSE_S)
        finally:
            client.close()

    def read(self, client: Any, partition: tuple[str, int], end: int) -> None:
        """Reads the first `end` records. Compaction removes those whose key has a later record."""
        topic, index = partition
        expected, keys = 0, set()
        while self.is_reading and (expected < end or (topic == COMPACTED and len(keys) < min(KEYS, end))):
            message = client.poll(0.2)
            if message is None:
                continue
            if message.error():
                raise Failure(f"at record {expected}: {message.error()}")
            number = unpack(message.value(), f"{topic}-{index}")
            is_next = number >= expected if topic == COMPACTED else number == expected
            if not is_next or (topic != TRANSACTIONAL and message.offset() != number):
                raise Failure(
                    f"record {'of an aborted transaction' if number == ABORTED else number} at offset {message.offset()} instead of {expected}"
                )
            if number >= end - KEYS:
                keys.add(message.key())
            self.positions[partition] = expected = number + 1
