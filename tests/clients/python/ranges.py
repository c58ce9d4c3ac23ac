"""A reader of offset ranges: `ranges.py CLIENT ISOLATION TOPIC:FROM:END…`. See tests/histories/readers.py.

Each function imports its own library, because the imports take longer than the reading.
"""

import asyncio
import os
import sys

BOOTSTRAP = os.environ["BOOTSTRAP"]
WAIT_MS = 100


def deliver(topic: str, offset: int, key: bytes | None, value: bytes | None) -> None:
    print(topic, offset, (key or b"").decode(), (value or b"").decode(), sep="\t", flush=True)


def read_confluent(isolation: str, ranges: dict[str, range]) -> None:
    from confluent_kafka import Consumer, KafkaError, TopicPartition

    consumer = Consumer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "group.id": "unused",
            "enable.auto.commit": False,
            "auto.offset.reset": "error",
            "isolation.level": isolation,
            "enable.partition.eof": True,
            "check.crcs": True,
            "fetch.wait.max.ms": WAIT_MS,
        }
    )
    consumer.assign([TopicPartition(topic, 0, offsets.start) for topic, offsets in ranges.items()])

    unfinished = set(ranges)
    while unfinished:
        message = consumer.poll()
        if not message.error():
            deliver(message.topic(), message.offset(), message.key(), message.value())
        elif message.error().code() == KafkaError._PARTITION_EOF and message.offset() == ranges[message.topic()].stop:
            unfinished.discard(message.topic())
        else:
            sys.exit(f"{message.topic()} at offset {message.offset()}: {message.error()}")
    consumer.close()


def read_kafka_python(isolation: str, ranges: dict[str, range]) -> None:
    from kafka import KafkaConsumer, TopicPartition

    partitions = {TopicPartition(topic, 0): offsets for topic, offsets in ranges.items()}
    consumer = KafkaConsumer(
        bootstrap_servers=BOOTSTRAP, isolation_level=isolation, auto_offset_reset="none", fetch_max_wait_ms=WAIT_MS
    )
    consumer.assign(list(partitions))
    for partition, offsets in partitions.items():
        consumer.seek(partition, offsets.start)

    for partition, offsets in partitions.items():
        while consumer.position(partition) < offsets.stop:
            for records in consumer.poll(timeout_ms=WAIT_MS).values():
                for record in records:
                    deliver(record.topic, record.offset, record.key, record.value)
    consumer.close()


async def read_aiokafka(isolation: str, ranges: dict[str, range]) -> None:
    from aiokafka import AIOKafkaConsumer, TopicPartition

    partitions = {TopicPartition(topic, 0): offsets for topic, offsets in ranges.items()}
    consumer = AIOKafkaConsumer(
        bootstrap_servers=BOOTSTRAP, isolation_level=isolation, auto_offset_reset="none", fetch_max_wait_ms=WAIT_MS
    )
    async with consumer:
        consumer.assign(list(partitions))
        for partition, offsets in partitions.items():
            consumer.seek(partition, offsets.start)

        for partition, offsets in partitions.items():
            while await consumer.position(partition) < offsets.stop:
                for records in (await consumer.getmany(timeout_ms=WAIT_MS)).values():
                    for record in records:
                        deliver(record.topic, record.offset, record.key, record.value)


def main(client: str, isolation: str, *arguments: str) -> None:
    ranges = {
        topic: range(int(start), int(end)) for topic, start, end in (argument.split(":") for argument in arguments)
    }
    if client == "aiokafka":
        asyncio.run(read_aiokafka(isolation, ranges))
    else:
        {"confluent-kafka": read_confluent, "kafka-python": read_kafka_python}[client](isolation, ranges)


if __name__ == "__main__":
    main(*sys.argv[1:])
