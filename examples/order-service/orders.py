"""The order, its topic and the addresses of the broker."""

from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path

BOOTSTRAP_SERVERS = "127.0.0.1:9092"
REGISTRY_URL = "http://127.0.0.1:8081"

TOPIC = "example.orders"
SCHEMA = Path(__file__).with_name("order.avsc").read_text()


@dataclass(frozen=True)
class Order:
    customer: str
    product: str
    amount: Decimal
