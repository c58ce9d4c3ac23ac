"""A light load that shows the progress of each partition and of each transaction coordinator. The clients have their default timeouts."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Self

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from harness import Failure, await_state

ALL, LEADER, TRANSACTIONS = TOPICS = "acks-all", "acks-1", "transactions"
PARTITIONS = range(3)
PAUSE_S = 0.3
STEADY_PAUSE_S = 0.03
TIMEOUT_S = 120


class Writer(threading.Thread):
    """Writes numbered records one after the other, with a producer of its own."""

    def __init__(self, name: str, topic: str, partitions: list[int], settings: dict[str, object]) -> None:
        super().__init__(name=name, daemon=True)
        self.topic, self.partitions = topic, partitions
        self.producer = Producer({"log_level": 0, **settings})
        self.stopping = threading.Event()
        self.error: Exception | None = None
        # The time at which each acknowledged value was sent, in their order.
        self.acknowledged: dict[str, float] = {}
        self.last_sent = self.longest_wait_s = 0.0

    def run(self) -> None:
        try:
            self.prepare()
            number, began = 0, None
            while not self.stopping.wait(PAUSE_S):
                number += 1
                value, sent = f"{self.name}:{number}", time.monotonic()
                began = began or sent
                if self.write(value):
                    self.acknowledged[value] = self.last_sent = sent
                    self.longest_wait_s, began = max(self.longest_wait_s, time.monotonic() - began), None
        except Exception as error:  # noqa: BLE001 - `Load.check` reports it in the main thread
            self.error = error

    def prepare(self) -> None:
        pass

    def send(self, value: str) -> list[KafkaError]:
        errors: list[KafkaError | None] = []
        for partition in self.partitions:
            self.producer.produce(
                self.topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error)
            )
        while len(errors) < len(self.partitions):
            self.producer.poll(PAUSE_S)
        return [error for error in errors if error]

    def write(self, value: str) -> bool:
        """Whether the value was acknowledged."""
        if errors := self.send(value):
            raise KafkaException(errors[0])
        return True


class SteadyWriter(Writer):
    """Writes to one partition without waiting for acknowledgements, so that a slow replica is always behind."""

    def run(self) -> None:
        [partition] = self.partitions
        number = 0
        while not self.stopping.wait(STEADY_PAUSE_S):
            number += 1
            value = f"{self.name}:{number}"
            on_delivery = partial(self.on_delivery, value, time.monotonic())
            self.producer.produce(self.topic, value, partition=partition, on_delivery=on_delivery)
            self.producer.poll(0)
        self.producer.flush()

    def on_delivery(self, value: str, sent: float, error: KafkaError | None, _: object) -> None:
        if error:
            self.error = KafkaException(error)
        else:
            self.acknowledged[value] = self.last_sent = sent


class TransactionWriter(Writer):
    def prepare(self) -> None:
        self.repeat(self.producer.init_transactions)

    def write(self, value: str) -> bool:
        self.producer.begin_transaction()
        if not self.send(value) and self.repeat(self.producer.commit_transaction):
            return True
        if not self.repeat(self.producer.abort_transaction):
            raise Failure("an abort has failed")
        return False

    def repeat(self, call: Callable[[float], None]) -> bool:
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


class Load:
    def __init__(self, bootstrap: str) -> None:
        self.settings = common = {"bootstrap.servers": bootstrap}
        self.writers: list[Writer] = []
        for number in PARTITIONS:
            # Consecutive names have consecutive hashes, and so different partitions of `__transaction_state`.
            name = f"teller-{number}"
            self.writers += [
                Writer(f"{ALL}-{number}", ALL, [number], {**common, "enable.idempotence": True}),
                Writer(f"{LEADER}-{number}", LEADER, [number], {**common, "acks": 1}),
                TransactionWriter(name, TRANSACTIONS, list(PARTITIONS), {**common, "transactional.id": name}),
            ]

    def __enter__(self) -> Self:
        for writer in self.writers:
            writer.start()
        return self

    def __exit__(self, *_: object) -> None:
        for writer in self.writers:
            writer.stopping.set()

    def check(self) -> None:
        if errors := [f"{writer.name}: {writer.error!r}" for writer in self.writers if writer.error]:
            raise Failure("\n".join(errors))

    def await_writes(self, what: str, sent_after: float, deadline: float) -> None:
        """Waits until each writer has the acknowledgement of a write that it began after the given time."""
        while stuck := [writer.name for writer in self.writers if writer.last_sent < sent_after]:
            self.check()
            if time.monotonic() > deadline:
                raise Failure(f"no writes {what}: {', '.join(stuck)}")
            time.sleep(PAUSE_S)

    def longest_waits(self) -> str:
        return ", ".join(
            f"{topic} {max(writer.longest_wait_s for writer in self.writers if writer.topic == topic):.0f} s"
            for topic in TOPICS
        )

    def finish(self, stable_from: float, stable_until: float) -> None:
        """Ends the writers, and compares the partitions with what was acknowledged. Of `acks=1`, only the records of the stable time count."""
        self.__exit__()
        await_state(
            "the end of the writers", lambda: not any(writer.is_alive() for writer in self.writers), TIMEOUT_S, PAUSE_S
        )
        self.check()
        stored = self.read()
        for writer in self.writers:
            for partition in writer.partitions:
                found = [value for value in stored[writer.topic, partition] if value.startswith(f"{writer.name}:")]
                expected = [
                    value
                    for value, sent in writer.acknowledged.items()
                    if writer.topic != LEADER or stable_from < sent < stable_until
                ]
                if lost := [value for value in expected if value not in found]:
                    raise Failure(
                        f"{writer.topic}-{partition} has lost {len(lost)} of {len(expected)} records: {lost[0]} to {lost[-1]}"
                    )
                if writer.topic != LEADER and found != expected:
                    raise Failure(
                        f"{writer.topic}-{partition} has repeated, aborted or reordered records: {found} instead of {expected}"
                    )

    def read(self) -> dict[tuple[str, int], list[str]]:
        """Reads up to the high watermarks, so it waits for the markers of all transactions."""
        stored: dict[tuple[str, int], list[str]] = {
            (topic, partition): [] for topic in TOPICS for partition in PARTITIONS
        }
        settings = {
            **self.settings,
            "log_level": 0,
            "group.id": "unused",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
        }
        with closing(Consumer({**settings, "isolation.level": "read_uncommitted"})) as consumer:
            ends = {where: consumer.get_watermark_offsets(TopicPartition(*where), TIMEOUT_S)[1] for where in stored}
        with closing(Consumer({**settings, "isolation.level": "read_committed", "check.crcs": True})) as consumer:
            consumer.assign([TopicPartition(*where, OFFSET_BEGINNING) for where in stored])

            def is_read() -> bool:
                for message in consumer.consume(1000, PAUSE_S):
                    where = message.topic(), message.partition()
                    if not message.error():
                        stored[where].append(message.value().decode())
                    elif message.error().code() != KafkaError._PARTITION_EOF:
                        raise Failure(f"reading {where} failed: {message.error()}")
                    elif message.offset() >= ends.get(where, 0):
                        ends.pop(where, None)
                return not ends

            await_state("the end of all partitions", is_read, TIMEOUT_S)
        return stored


@contextmanager
def committing_groups(bootstrap: str, topic: str) -> Iterator[None]:
    """Groups of each coordinator commit so often that a commit is in flight whenever a follower stops."""
    settings = {"bootstrap.servers": bootstrap, "log_level": 0, "enable.auto.commit": False}
    consumers = [Consumer({**settings, "group.id": f"committer-{number}"}) for number in range(4)]
    stopping = threading.Event()

    def commit(consumer: Consumer) -> None:
        consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False)

    def repeat(consumer: Consumer) -> None:
        while not stopping.wait(0.05):
            # Commits fail while the disks are full.
            with suppress(KafkaException):
                commit(consumer)

    for consumer in consumers:
        commit(consumer)
        threading.Thread(target=repeat, args=[consumer], daemon=True).start()
    try:
        yield
    finally:
        stopping.set()
