"""The curl commands of docs/http.md, through the balancer."""

import json
import re
import subprocess

import pytest
from harness import REPOSITORY, await_state
from proxy_cluster import TIMEOUT_S, Record

MANUAL = (REPOSITORY / "docs/http.md").read_text()
ORDER = {"key": "ann", "value": {"id": 1}, "partition": 0, "offset": 0}


class Terminal:
    """Runs the commands below a heading. Each test has its own topic and groups in place of those of the manual."""

    def __init__(self, cluster, suffix):
        self.cluster = cluster
        self.suffix = suffix

    def commands(self, heading):
        block = re.search(rf"^#+ {heading}\n.*?```sh\n(.*?)```", MANUAL, re.DOTALL | re.MULTILINE)[1]
        block = block.replace("\\\n", "").replace("localhost:8082", self.cluster.balancer.address)
        block = re.sub(r"\b(orders|packers|billing)\b", rf"\1-{self.suffix}", block)
        return [line for line in block.splitlines() if line.startswith("curl ")]

    def start(self, command):
        options = f"--silent --show-error --fail-with-body --max-time {TIMEOUT_S}"
        return subprocess.Popen(f"exec {command} {options}", shell=True, stdout=subprocess.PIPE, text=True)

    def run(self, command):
        """The JSON of a successful response."""
        curl = self.start(command)
        output, _ = curl.communicate()
        assert curl.returncode == 0, f"{command}: {output}"
        return json.loads(output or "null")

    def read(self, command):
        """The first record. A read can end without one after its timeout."""
        return await_state(command, lambda: self.run(command), TIMEOUT_S)[0]

    def write_order(self):
        return self.run(self.commands("Records over HTTP")[0])


@pytest.fixture
def terminal(cluster, request):
    return Terminal(cluster, request.node.name)


def test_introduction(cluster, terminal):
    write, receive, stream = terminal.commands("Records over HTTP")

    assert terminal.run(write)["offsets"][0]["offset"] == 0
    assert cluster.records(f"orders-{terminal.suffix}") == [Record(0, 0, ORDER["value"])]
    assert terminal.read(receive).items() >= ORDER.items()

    with terminal.start(stream) as curl:
        data = (json.loads(line.removeprefix("data:")) for line in curl.stdout if line.startswith("data:"))
        _start, record = next(data), next(data)
        curl.kill()
    assert record.items() >= ORDER.items()


def test_schemas(cluster, terminal):
    (write,) = terminal.commands("Schemas")
    schema_id = terminal.run(write)["value_schema_id"]

    # Confluent's prefix, the second branch of the union, and a string of three bytes.
    assert cluster.records("names", bytes) == [Record(0, 0, b"\0" + schema_id.to_bytes(4) + b"\x02\x06Ann")]


def test_queue(terminal):
    receive, accept = terminal.commands("Take jobs from a queue")
    terminal.write_order()

    job = terminal.read(receive)
    assert job.items() >= (ORDER | {"delivery_count": 1, "lock_duration_ms": 30000}).items()

    assert terminal.run(re.sub(r'\[".*"\]', json.dumps([job["receipt"]]), accept)) is None
    assert terminal.run(receive) == []


def test_consumer_group(cluster, terminal):
    create, subscribe, poll, delete = terminal.commands("Read in a consumer group")
    group, topic = f"billing-{terminal.suffix}", f"orders-{terminal.suffix}"
    terminal.write_order()

    assert terminal.run(create)["base_uri"] == f"{cluster.url}/consumers/{group}/instances/a"
    terminal.run(subscribe)
    assert terminal.read(poll).items() >= ORDER.items()

    terminal.run(delete)
    assert cluster.committed(group, topic, [0]) == {0: 1}
