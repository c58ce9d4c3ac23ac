import os
import subprocess
import uuid

import pytest
from confluent_kafka import Producer

from adapters import Confluent
from adapters.base import CALL_TIMEOUT_S
from adapters.waiting import await_partitions
from harness.paths import KAFKA_SH

TOOL_TIMEOUT_S = 60


@pytest.fixture(scope="package")
def client():
    """librdkafka makes and fills what the tools then look at; each tool is one short Java process."""
    client = Confluent(os.environ["BOOTSTRAP"])
    client.probe = client
    return client


@pytest.fixture
def name(request):
    return f"{request.node.originalname}-{uuid.uuid4().hex[:12]}"


@pytest.fixture
def topic(client, name):
    def make(partitions=1, **config):
        client.create_topic(name, partitions, config={key.replace("_", "."): str(value) for key, value in config.items()})
        await_partitions(client, name, partitions)
        return name

    return make


@pytest.fixture
def producer(client, name):
    """A transactional producer, with the name of the test as its transactional ID."""
    made = Producer({"bootstrap.servers": client.bootstrap, "transactional.id": name})
    made.init_transactions(CALL_TIMEOUT_S)
    return made


@pytest.fixture(scope="package")
def tool():
    """Runs one of Kafka's tools and returns its standard output; `fails` expects a non-zero exit and returns all output."""

    def run(kind, *arguments, bootstrap="--bootstrap-server", stdin=None, fails=False):
        where = [bootstrap, os.environ["BOOTSTRAP"]] if bootstrap else []
        done = subprocess.run(
            [KAFKA_SH, "tool", kind, *where, *map(str, arguments)],
            input=stdin, capture_output=True, text=True, timeout=TOOL_TIMEOUT_S,
        )
        everything = done.stdout + done.stderr
        assert bool(done.returncode) == fails, f"exit code {done.returncode}:\n{everything}"
        return everything if fails else done.stdout

    return run


@pytest.fixture(scope="package")
def flushed(cluster):
    """Makes the broker write to its segment files what it has: Kafka always has, Chronik does when asked."""
    return cluster.flush
