"""Containers of the image, which end with their test."""

import pytest
from harness.containers import Container, storage


@pytest.fixture(scope="session")
def work(tmp_path_factory):
    with storage(tmp_path_factory.mktemp("image")) as folder:
        yield folder


@pytest.fixture
def start(work):
    started = []

    def start_container(*command, **options):
        started.append(Container(work, *command, **options))
        return started[-1]

    yield start_container
    for container in started:
        # Pytest shows this after a failure, whose cause can be in another container than the awaited one.
        print(f"container with the exit code {container.process.poll()}:\n{container.log()[-2000:]}")
        container.remove()


@pytest.fixture
def volume(tmp_path):
    """A folder with the mode that a new volume gets from the image."""
    tmp_path.chmod(0o777)
    return tmp_path
