"""The Python package, as its users call it."""

import os
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from chronik_stream import Broker, StartError, find_program
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, ConfigResource

TIMEOUT_S = 60
pytestmark = pytest.mark.chronik(config={"auto.create.topics.enable": False})


@pytest.fixture
def folder(tmp_path_factory, monkeypatch):
    """The directory in which brokers keep their data."""
    path = tmp_path_factory.mktemp("data")
    monkeypatch.setenv("TMPDIR", str(path))
    return path


def topics_of(broker):
    topics = AdminClient({"bootstrap.servers": broker.bootstrap_servers}).list_topics(timeout=TIMEOUT_S).topics
    return {name: len(topic.partitions) for name, topic in topics.items() if not name.startswith("__")}


def refuses(address):
    host, port = address.split(":")
    with socket.socket() as client:
        return client.connect_ex((host, int(port))) != 0


def test_each_broker_has_its_own_schema_registry(chronik):
    urllib.request.urlopen(f"{chronik.schema_registry_url}/subjects/a/versions", rb'{"schema": "\"int\""}', TIMEOUT_S)
    with Broker() as other, Broker(config={"schema.registry.listener": ""}) as disabled:
        subjects = [
            urllib.request.urlopen(f"{one.schema_registry_url}/subjects", timeout=TIMEOUT_S).read()
            for one in (chronik, other)
        ]
        assert subjects == [b'["a"]', b"[]"] and disabled.schema_registry_url == ""


@pytest.mark.chronik(topics=["orders"])
def test_a_group_reads_a_record(chronik):
    producer = Producer({"bootstrap.servers": chronik.bootstrap_servers})
    producer.produce("orders", b"hello")
    assert producer.flush(TIMEOUT_S) == 0
    settings = {"bootstrap.servers": chronik.bootstrap_servers, "group.id": "g", "auto.offset.reset": "earliest"}
    consumer = Consumer(settings)
    consumer.subscribe(["orders"])
    assert consumer.poll(TIMEOUT_S).value() == b"hello"
    consumer.close()


@pytest.mark.chronik(topics={"a": 3, "b": 1})
def test_the_markers_of_test_and_module_apply(chronik):
    assert topics_of(chronik) == {"a": 3, "b": 1}
    admin = AdminClient({"bootstrap.servers": chronik.bootstrap_servers})
    (result,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    values = result.result(TIMEOUT_S)
    assert values["auto.create.topics.enable"].value == "false"
    assert values["group.initial.rebalance.delay.ms"].value == "0"
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert direct.open(f"{chronik.console_url}/readyz", timeout=TIMEOUT_S).status == 200


def test_many_brokers_start_at_once_and_leave_nothing(folder):
    with ThreadPoolExecutor(8) as pool:
        brokers = list(pool.map(lambda number: Broker(topics=f"t{number}"), range(8)))
    for number, broker in enumerate(brokers):
        with broker:
            assert topics_of(broker) == {f"t{number}": 1}
        broker.stop()
    assert list(folder.iterdir()) == []


def test_variables_of_the_application_do_not_reach_the_broker(monkeypatch):
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "7")
    monkeypatch.setenv("CHRONIK_TIMEOUT", "invalid")
    with Broker(topics=["t"], nodes=2) as broker:
        assert topics_of(broker) == {"t": 1}
        assert broker.bootstrap_servers.count(",") == 1


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"config": {"num.partition": 3}}, "num.partitions"),
        ({"topics": ["a b"]}, "topic a b"),
        ({"nodes": 0}, "--nodes"),
        ({"timeout": 0}, "not ready after 0 s"),
    ],
)
def test_a_failed_start_has_its_reason(folder, options, reason):
    with pytest.raises(StartError, match=reason):
        Broker(**options)
    assert list(folder.iterdir()) == []


def test_a_package_without_the_program_finds_it_in_path(tmp_path, monkeypatch):
    program = find_program()
    monkeypatch.delenv("CHRONIK_BIN", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("importlib.metadata.distributions", lambda name: [])
    with pytest.raises(StartError, match="not in PATH; install it, or set CHRONIK_BIN"):
        Broker()

    (tmp_path / "chronik").symlink_to(program)
    with Broker(topics=["t"]) as broker:
        assert topics_of(broker) == {"t": 1}


def test_nothing_remains_when_python_is_killed(folder):
    code = "from chronik_stream import Broker; b = Broker(); print(b.bootstrap_servers, flush=True); input()"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", code], **pipes, text=True, start_new_session=True) as parent:
        address = parent.stdout.readline().strip()
        assert not refuses(address) and list(folder.iterdir())
        os.killpg(parent.pid, signal.SIGKILL)
    deadline = time.monotonic() + TIMEOUT_S
    while list(folder.iterdir()):
        assert time.monotonic() < deadline, "the data remains"
        time.sleep(0.01)
    assert refuses(address)


def test_the_report_of_a_failed_test_contains_the_log(tmp_path, folder):
    Path(tmp_path, "test_failure.py").write_text("def test(chronik):\n    assert False\n")
    run = subprocess.run([sys.executable, "-m", "pytest"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "Captured log of chronik" in run.stdout and "storage opened" in run.stdout
    assert not list(folder.glob("chronik-*"))


def test_a_file_is_applied(tmp_path):
    (tmp_path / "order.avsc").write_text('"string"')
    (tmp_path / "setup.yaml").write_text(
        "{topics: [{name: orders, partitions: 3}], schemas: [{subject: orders-value, file: order.avsc}]}"
    )
    with Broker(apply=tmp_path / "setup.yaml") as broker:
        assert topics_of(broker)["orders"] == 3
        assert (
            b"orders-value"
            in urllib.request.urlopen(f"{broker.schema_registry_url}/subjects", timeout=TIMEOUT_S).read()
        )
    with pytest.raises(StartError, match="missing.yaml"):
        Broker(apply=tmp_path / "missing.yaml")
