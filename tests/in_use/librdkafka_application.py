"""A producer or consumer with librdkafka and Confluent's Avro serializer. It works in the folder of its run; see applications.py."""

import time
from functools import partial
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Message, Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

KEYS = 20
STOP = Path("stop")
SETTINGS = dict(line.split("=", 1) for line in Path("settings").read_text().splitlines())
TOPIC = SETTINGS["topic"]
CONTEXT = SerializationContext(TOPIC, MessageField.VALUE)
PROPERTIES = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "SCRAM-SHA-512",
    "sasl.username": SETTINGS["user"],
    "sasl.password": SETTINGS["password"],
    **{key.removeprefix("client."): value for key, value in SETTINGS.items() if key.startswith("client.")},
}


def main() -> None:
    login = f"{SETTINGS['user']}:{SETTINGS['password']}"
    registry = SchemaRegistryClient({"url": SETTINGS["registry"], "basic.auth.user.info": login})

    if SETTINGS["role"] == "producer":
        produce(registry)
    else:
        consume(registry)
    report("stopped")


def produce(registry: SchemaRegistryClient) -> None:
    producer = Producer(PROPERTIES)
    report("started")
    serialize = AvroSerializer(registry, await_schema(registry))

    number = int(SETTINGS["first_number"])
    due = time.monotonic()
    while not STOP.exists():
        value = serialize({"number": number}, CONTEXT)
        producer.produce(TOPIC, value, f"key{number % KEYS}", on_delivery=partial(report_delivery, number))
        producer.poll(0)

        number += 1
        due += 1 / int(SETTINGS["records_per_s"])
        time.sleep(max(0, due - time.monotonic()))
    producer.flush()


def consume(registry: SchemaRegistryClient) -> None:
    deserialize = AvroDeserializer(registry)
    consumer = Consumer(PROPERTIES | {"group.id": SETTINGS["group"]})
    consumer.subscribe([TOPIC])
    report("started")

    while not STOP.exists():
        for message in consumer.consume(1000, 0.1):
            if error := message.error():
                # librdkafka recovers by itself. If it does not, the test misses records.
                print(error, flush=True)
            else:
                event = deserialize(message.value(), CONTEXT)
                report(f"record {message.key().decode()} {event['number']}")
    consumer.close()


def await_schema(registry: SchemaRegistryClient) -> Schema:
    while True:
        try:
            return registry.get_latest_version(f"{TOPIC}-value").schema
        except Exception as error:  # noqa: BLE001 - The client passes on the errors of its HTTP library.
            print(f"waiting for the schema: {error}", flush=True)
            time.sleep(0.5)


def report_delivery(number: int, error: KafkaError | None, message: Message) -> None:
    report(f"failed {error}" if error else f"record {message.key().decode()} {number}")


def report(line: str) -> None:
    with open("journal", "a") as journal:
        journal.write(f"{line}\n")


if __name__ == "__main__":
    main()
