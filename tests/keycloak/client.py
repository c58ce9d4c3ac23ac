"""Writes a record with librdkafka, and reads it: `client.py BOOTSTRAP TOKEN TOPIC`. Prints `ok`, or the error's name."""

import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

TIMEOUT_S = 30


def write_and_read(bootstrap, token, topic):
    settings = {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": lambda _: (token, time.time() + TIMEOUT_S),
    }
    reports = []
    producer = Producer(settings | {"message.timeout.ms": TIMEOUT_S * 1000})
    producer.produce(topic, b"value", on_delivery=lambda *report: reports.append(report))
    producer.flush()
    [(error, written)] = reports
    if error:
        return error.name()

    consumer = Consumer(settings | {"group.id": "readers", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, written.partition(), written.offset())])
    read = consumer.poll(TIMEOUT_S)
    consumer.close()
    assert read is not None
    assert read.value() == b"value", read.error()
    return "ok"


if __name__ == "__main__":
    print(write_and_read(*sys.argv[1:]))
