"""The consumer: bills each order at least once, as a member of a consumer group."""

from collections.abc import Callable, Iterator
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Message
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from orders import BOOTSTRAP_SERVERS, REGISTRY_URL, SCHEMA, TOPIC, Order

TIMEOUT_S = 60


class Billing:
    def __init__(self, bootstrap_servers: str, registry_url: str) -> None:
        registry = SchemaRegistryClient({"url": registry_url})
        self._deserialize = AvroDeserializer(registry, SCHEMA)

        self._settings = {
            "bootstrap.servers": bootstrap_servers,
            "group.id": "example.billing",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
        }

    def process(self, bill: Callable[[Order], None]) -> None:
        """Calls `bill` for each order that the group has not billed yet."""
        context = SerializationContext(TOPIC, MessageField.VALUE)
        with closing(Consumer(self._settings)) as consumer:
            consumer.subscribe([TOPIC])

            for message in read_to_end(consumer):
                fields = self._deserialize(message.value(), context)
                bill(Order(**fields))

                # The commit follows the work, so a failure repeats an order instead of losing it.
                consumer.commit(message=message, asynchronous=False)


def read_to_end(consumer: Consumer) -> Iterator[Message]:
    """Yields records up to the end of each assigned partition. A permanent service would continue to poll."""
    finished: set[int | None] = set()

    while not finished or any(assigned.partition not in finished for assigned in consumer.assignment()):
        message = consumer.poll(TIMEOUT_S)
        if message is None:
            raise TimeoutError(f"no partition of {TOPIC} was readable for {TIMEOUT_S} s")

        error = message.error()
        if error is None:
            yield message
        elif error.code() == KafkaError._PARTITION_EOF:
            finished.add(message.partition())
        else:
            raise KafkaException(error)


def print_invoice(order: Order) -> None:
    print(f"Billed {order.amount} to the {order.customer} for {order.product}.")


if __name__ == "__main__":
    Billing(BOOTSTRAP_SERVERS, REGISTRY_URL).process(print_invoice)
