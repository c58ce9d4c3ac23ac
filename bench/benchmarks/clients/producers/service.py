"""Operations of librdkafka, without end. `../applications.py` describes the arguments and the output."""

import os
import sys
import threading
import time
import traceback
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition  # type: ignore[import-not-found]
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[import-not-found]

VALUE_BYTES = 100
LARGE_VALUE_BYTES = 200_000
PARTITIONS = 6
# Their coordinators are on different nodes.
BLOCKING_CLIENTS = 6
# Takes its sequence number, and waits for the response.
Operation = Callable[[int], None]


class Destination(NamedTuple):
    bootstrap: str
    topic: str
    value_bytes: int = VALUE_BYTES

    def settings(self, others: dict[str, object]) -> dict[str, object]:
        # Lost connections are expected while a node is stopped.
        return {"bootstrap.servers": self.bootstrap, "log_level": 2, **others}

    def producer(self, others: dict[str, object]) -> Producer:
        producer = Producer(self.settings({"linger.ms": 0, "acks": "all", **others}))
        # Otherwise the first record can wait a second for the metadata.
        producer.list_topics(self.topic)
        return producer

    def send(self, producer: Producer, number: int, planned: float | None = None) -> None:
        value = os.urandom(self.value_bytes)
        producer.produce(self.topic, value, partition=number % PARTITIONS, on_delivery=partial(delivered, planned))


def delivered(planned: float | None, error: object, _: object) -> None:
    if error:
        raise KafkaException(error)
    if planned is not None:
        report(planned)


def report(planned: float) -> None:
    # One write, so that the lines of threads do not mix.
    os.write(sys.stdout.fileno(), f"{planned} {time.monotonic()}\n".encode())


def sleep_until(planned: float) -> None:
    time.sleep(max(planned - time.monotonic(), 0))


def records(destination: Destination, rate: int) -> None:
    producer = destination.producer({})
    for number in range(PARTITIONS):
        destination.send(producer, number)
    producer.flush()

    def poll() -> None:
        while True:
            producer.poll(1)

    threading.Thread(target=poll, daemon=True).start()
    begin = time.monotonic()
    print("ready", begin, flush=True)
    for number in count():
        planned = begin + number / rate
        sleep_until(planned)
        destination.send(producer, number, planned)


def commits(destination: Destination, name: str) -> Operation:
    consumer = Consumer(destination.settings({"group.id": name, "enable.auto.commit": False}))
    # Waits for the coordinator.
    consumer.committed([TopicPartition(destination.topic, 0)])

    def commit(number: int) -> None:
        while True:
            try:
                consumer.commit(offsets=[TopicPartition(destination.topic, 0, number)], asynchronous=False)
                return
            except KafkaException as error:
                # librdkafka gives up after two retries while a coordinator moves.
                if "COORD" not in error.args[0].name():
                    raise
                time.sleep(0.01)

    return commit


def transactions(destination: Destination, name: str) -> Operation:
    producer = destination.producer({"transactional.id": name})
    producer.init_transactions()

    def transact(number: int) -> None:
        producer.begin_transaction()
        destination.send(producer, number)
        destination.send(producer, number + 1)
        producer.commit_transaction()

    return transact


def topics(destination: Destination, name: str) -> Operation:
    admin = AdminClient(destination.settings({}))

    def create(_: int) -> None:
        topic = f"{name}-{uuid.uuid4()}"
        admin.create_topics([NewTopic(topic, 1)])[topic].result()

    return create


def connected(kind: str, destination: Destination, client: int) -> Operation:
    connect = {"commits": commits, "transactions": transactions, "topics": topics}[kind]
    operation = connect(destination, f"service-{client}")
    operation(0)
    return operation


def without_pause(operation: Operation) -> None:
    print("ready", time.monotonic(), flush=True)
    for number in count(1):
        begin = time.monotonic()
        operation(number)
        report(begin)


def on_schedule(operation: Operation, planned: float, interval_s: float) -> None:
    for number in count(1):
        sleep_until(planned)
        begin = time.monotonic()
        operation(number)

        # As in an application, a late commit covers all work that is due. Otherwise the backlog would grow without end.
        while planned <= begin:
            report(planned)
            planned += interval_s


def in_turns(operations: list[Operation], rate: int) -> None:
    begin = time.monotonic()
    print("ready", begin, flush=True)
    for index, operation in enumerate(operations):
        threading.Thread(target=on_schedule, args=(operation, begin + index / rate, len(operations) / rate)).start()
    threading.Event().wait()


def abort(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main(destination: Destination, kind: str, rate: int) -> None:
    threading.excepthook = abort
    if kind == "records":
        records(destination, rate)
    elif kind == "large-records":
        records(destination._replace(value_bytes=LARGE_VALUE_BYTES), rate)
    elif rate:
        with ThreadPoolExecutor(BLOCKING_CLIENTS) as pool:
            operations = list(pool.map(partial(connected, kind, destination), range(BLOCKING_CLIENTS)))
        in_turns(operations, rate)
    else:
        without_pause(connected(kind, destination, 0))


if __name__ == "__main__":
    main(Destination(sys.argv[1], sys.argv[2]), sys.argv[3], int(sys.argv[4]))
