"""A test of the shop and its billing. The fixture `chronik` starts a new broker for each test."""

from decimal import Decimal
from pathlib import Path

import pytest
from billing import Billing
from chronik_stream import Broker
from orders import Order
from shop import Shop

pytestmark = pytest.mark.chronik(apply=Path(__file__).with_name("setup.yaml"))

TEA = Order("hotel", "tea", Decimal("12.00"))
COFFEE = Order("hotel", "coffee", Decimal("49.00"))


def test_billing_continues_at_the_order_that_failed(chronik: Broker) -> None:
    shop = Shop(chronik.bootstrap_servers, chronik.schema_registry_url)
    billing = Billing(chronik.bootstrap_servers, chronik.schema_registry_url)
    shop.place([TEA, COFFEE])

    with pytest.raises(ConnectionError):
        billing.process(fail_for_coffee)

    billed: list[Order] = []
    billing.process(billed.append)
    assert billed == [COFFEE]


def fail_for_coffee(order: Order) -> None:
    if order == COFFEE:
        raise ConnectionError("the payment service is not reachable")
