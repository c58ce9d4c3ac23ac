"""The fixture `chronik` and its marker. pytest loads this module when the package is installed."""

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from .broker import Broker

LOG_LINES_SHOWN = 100


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "chronik(topics=..., apply=..., config=..., nodes=...): options of the fixture `chronik`"
    )


@pytest.fixture
def chronik(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A new Kafka-compatible broker for this test. Clients connect to `chronik.bootstrap_servers`."""
    options: dict[str, Any] = {}
    # The closest marker comes first, and has precedence for each option.
    for marker in request.node.iter_markers("chronik"):
        if marker.args:
            raise TypeError('the options of the marker need names, as in @pytest.mark.chronik(topics=["orders"])')
        options = {**marker.kwargs, **options}
    with Broker(**options) as broker:
        yield broker


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Adds the log of the brokers to the report of a failed test."""
    report = (yield).get_result()
    if report.failed:
        for name, value in (getattr(item, "funcargs", None) or {}).items():
            if isinstance(value, Broker) and (lines := value.log().splitlines()):
                report.sections.append((f"Captured log of {name}", "\n".join(lines[-LOG_LINES_SHOWN:])))
