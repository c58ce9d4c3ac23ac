"""The programs of earlier releases, and the network of the nodes."""

from pathlib import Path

import pytest
from harness import OPTIONS, SetupError, releases
from harness.hosts import enter_private_network
from harness.paths import program_under_test


def pytest_collection_finish(session: pytest.Session) -> None:
    """Builds the `release` of each selected case, while downloads are still possible."""
    if OPTIONS.list:
        return

    try:
        if not program_under_test().with_name("chronik").exists():
            raise SetupError(f"`chronik` must lie beside {program_under_test()}")
        for item in session.items:
            parameters = item.callspec.params if hasattr(item, "callspec") else {}
            if release := parameters.get("release"):
                releases.program(release)
    except SetupError as error:
        pytest.exit(str(error), returncode=1)

    try:
        enter_private_network()
    except SetupError as error:
        print(f"using the loopback interface of this machine: {error}", flush=True)


@pytest.fixture
def old(release: str) -> Path:
    return releases.program(release)


@pytest.fixture
def host() -> str:
    """The address of the nodes. No stored fixture has it."""
    return "127.85.0.1"
