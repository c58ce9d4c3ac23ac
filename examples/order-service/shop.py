"""The producer: writes orders as Avro."""

from collections.abc import Iterable
from dataclasses import asdict
from decimal import Decimal

from confluent_kafka import KafkaError, KafkaException, Message, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from orders import BOOTSTRAP_SERVERS, REGISTRY_URL, SCHEMA, TOPIC, Order


class Shop:
    def __init__(self, bootstrap_servers: str, registry_url: str) -> None:
        registry = SchemaRegistryClient({"url": registry_url})
        # setup.yaml registers the schema, so a producer cannot change it by accident.
        self._serialize = AvroSerializer(registry, SCHEMA, conf={"auto.register.schemas": False})

        self._producer = Producer(
            {
                "bootstrap.servers": bootstrap_servers,
                "enable.idempotence": True,
                "delivery.timeout.ms": 30_000,
            }
        )

    def place(self, orders: Iterable[Order]) -> None:
        """Returns when the broker has acknowledged all orders."""
        context = SerializationContext(TOPIC, MessageField.VALUE)
        for order in orders:
            value = self._serialize(asdict(order), context)
            # Records with the same key go to the same partition, and keep their sequence.
            self._producer.produce(TOPIC, key=order.customer, value=value, on_delivery=check_delivery)

        self._producer.flush()


def check_delivery(error: KafkaError | None, _message: Message) -> None:
    if error:
        raise KafkaException(error)


def main() -> None:
    orders = [
        Order("bakery", "coffee", Decimal("24.50")),
        Order("hotel", "tea", Decimal("12.00")),
        Order("hotel", "coffee", Decimal("49.00")),
    ]

    Shop(BOOTSTRAP_SERVERS, REGISTRY_URL).place(orders)
    print(f"Placed {len(orders)} orders.")


if __name__ == "__main__":
    main()
