"""Members on librdkafka. See tests/groups/application.py."""

import os
import signal
import sys
import threading
import time
import traceback

from confluent_kafka import (
    AcknowledgeType,
    Consumer,
    KafkaException,
    ShareConsumer,
    TopicPartition,
)

POLL_S, WORK_S, CALL_TIMEOUT_S = 0.1, 0.02, 5
CLASSIC = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 200}
KINDS = {
    "eager": CLASSIC | {"partition.assignment.strategy": "range"},
    "cooperative": CLASSIC | {"partition.assignment.strategy": "cooperative-sticky"},
    "consumer": {"group.protocol": "consumer"},
}
OUTCOMES = {AcknowledgeType.ACCEPT: "accepted", AcknowledgeType.RELEASE: "released", AcknowledgeType.REJECT: "rejected"}
stopping = threading.Event()


def consume(settings, topic, report):
    consumer = Consumer(settings | {"auto.offset.reset": "earliest", "enable.auto.commit": False})
    positions = {}

    def listener(event):
        def changed(_, partitions):
            for one in partitions:
                positions.pop(one.partition, None)
            report(event, *(one.partition for one in partitions))

        return changed

    consumer.subscribe([topic], on_assign=listener("assigned"), on_revoke=listener("revoked"), on_lost=listener("lost"))
    while not stopping.is_set():
        message = consumer.poll(0 if positions else POLL_S)
        if message is not None and not message.error():
            report("read", message.partition(), message.offset())
            positions[message.partition()] = message.offset() + 1
        elif message is not None and message.error().fatal():
            raise KafkaException(message.error())
        elif positions:
            time.sleep(WORK_S)
            try:
                for one in consumer.commit(
                    offsets=[TopicPartition(topic, *position) for position in positions.items()], asynchronous=False
                ):
                    if not one.error:
                        report("committed", one.partition, one.offset)
            except KafkaException as error:
                print(error, file=sys.stderr, flush=True)
            positions.clear()
    consumer.close()


def answer(message):
    if message.offset() % 25 == 7:
        return AcknowledgeType.REJECT
    return (
        AcknowledgeType.RELEASE
        if message.offset() % 10 == 3 and message.delivery_count() == 1
        else AcknowledgeType.ACCEPT
    )


def share(settings, topic, report):
    with ShareConsumer(settings | {"share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe([topic])
        while not stopping.is_set():
            messages = list(consumer.poll(POLL_S))
            for message in messages:
                if message.error():
                    raise KafkaException(message.error())
                report("read", message.partition(), message.offset(), message.delivery_count())
                consumer.acknowledge(message, answer(message))
            time.sleep(WORK_S)
            confirmed = {one.partition for one, error in consumer.commit_sync(CALL_TIMEOUT_S).items() if error is None}
            for message in messages:
                if message.partition() in confirmed:
                    report(OUTCOMES[answer(message)], message.partition(), message.offset())


def member(bootstrap, topic, folder, name, group, kind):
    history = os.open(os.path.join(folder, group), os.O_WRONLY | os.O_APPEND)

    def report(*words):
        os.write(history, (" ".join(map(str, [name, *words])) + "\n").encode())

    settings = {
        "bootstrap.servers": bootstrap,
        "group.id": group,
        "reconnect.backoff.max.ms": 200,
        "fetch.wait.max.ms": 100,
        "log_level": 4,
    }
    if kind == "share":
        share(settings, topic, report)
    else:
        consume(settings | KINDS[kind], topic, report)


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


if __name__ == "__main__":
    threading.excepthook = fail
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    threads = [threading.Thread(target=member, args=(*sys.argv[1:5], *group.split("="))) for group in sys.argv[5:]]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
