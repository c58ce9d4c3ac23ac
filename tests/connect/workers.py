"""Workers of Kafka Connect with the test plugins. The tests use their REST API to prepare and to witness a state."""

import json
import signal
import urllib.error
import urllib.request
from contextlib import contextmanager
from pathlib import Path

from harness import CACHE, Process, await_state, command
from harness.installation import install_kafka, need, once
from harness.paths import CLIENTS

HERE = Path(__file__).resolve().parent
CLASSES = CACHE / "connect"
LIBRARIES = CACHE / "kafka/lib/*"
SINK = "chronik.connect.FragileSink"
SOURCE = "chronik.transactions.LineSource"
GROUP = "workers"
TIMEOUT_S = 90
POLL_S = 0.1
SETTINGS = {
    "group.id": GROUP,
    "plugin.discovery": "service_load",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "offset.storage.partitions": 1,
    "status.storage.topic": "connect-status",
    "status.storage.partitions": 1,
    "offset.flush.interval.ms": 200,
    # A consumer that stops waits for its last fetch.
    "consumer.fetch.max.wait.ms": 100,
    # The tasks of a lost worker move soon, and their partitions follow.
    "scheduled.rebalance.max.delay.ms": 0,
    "session.timeout.ms": 6000,
    "heartbeat.interval.ms": 200,
    "consumer.session.timeout.ms": 6000,
    "consumer.heartbeat.interval.ms": 1000,
}


def install_plugins():
    need("javac", "JDK 25 or newer")
    install_kafka()
    sources = [
        HERE / "java/src/chronik/connect/FragileSink.java",
        HERE.parent / "transactions/java/src/chronik/transactions/LineSource.java",
    ]
    javac = ["javac", "--release", "25", "-Xlint:all,-processing,-classfile", "-Werror", "-proc:none"]

    def build():
        command([*javac, "-d", CLASSES, "-cp", LIBRARIES, *sources])

    once("connect", [*sources, CLIENTS / "kafka/pom.xml"], build)


def exchange(opener, method, url, body=None, headers=None):
    """The status and the text of the response to a request with JSON."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **(headers or {})}, method=method)
    try:
        with opener.open(request, timeout=TIMEOUT_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class Worker(Process):
    """`bootstrap` must be set before the start."""

    def __init__(self, folder, port):
        super().__init__(folder)
        # The nodes choose their ports later, at another address.
        self.address = f"127.0.0.2:{port}"
        self.url = f"http://{self.address}"
        self.bootstrap = None

    def arguments(self):
        settings = {**SETTINGS, "bootstrap.servers": self.bootstrap, "listeners": self.url}
        file = self.folder / "worker.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

        options = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
        log4j = f"-Dlog4j2.configurationFile={CLIENTS / 'kafka/log4j2.properties'}"
        class_path = f"{CLASSES}:{HERE / 'java/resources'}:{LIBRARIES}"
        return ["java", *options, log4j, "-cp", class_path, "org.apache.kafka.connect.cli.ConnectDistributed", file]

    def await_ready(self):
        def is_ready():
            assert self.alive(), self.tail()
            try:
                return self.request("GET", "/health")[0] == 200
            except OSError:
                return False

        await_state(f"the start of {self.url}", is_ready, TIMEOUT_S, POLL_S)

    def request(self, method, path, body=None):
        return exchange(urllib.request.build_opener(), method, self.url + path, body)

    def call(self, method, path, body=None):
        """The decoded response, or None for a missing object. Outlasts a rebalance."""

        def answer():
            response = self.request(method, path, body)
            return response[0] not in (409, 500) and response

        status, text = await_state(f"{method} {path}", answer, TIMEOUT_S, POLL_S)
        assert status < 300 or status == 404, text
        return json.loads(text) if text and status != 404 else None

    def is_leader(self):
        """Only the leader looks for the connector of a deletion that must not be forwarded."""
        return self.request("DELETE", "/connectors/none?forward=false")[0] == 404

    @contextmanager
    def frozen(self):
        """The worker accepts connections, and answers none."""
        self.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal(signal.SIGCONT)
