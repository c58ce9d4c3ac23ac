"""Kafka Connect with an exactly-once source and a sink, while its workers and the brokers are killed.

Two workers copy the lines of a file to a topic, and from there to another file. The topic must contain each line once. The sink delivers
at least once: its file can repeat lines, but none may be missing.
"""

import json
import time
import urllib.error
import urllib.request

import applications
from harness import Failure, Late, await_state, clients, free_ports, programs

TOPIC = "connect-lines"
LINES_PER_ROUND = 500
# Includes the start of a worker and the rebalance.
ROUND_TIMEOUT_S = 180
WORKER = {
    "group.id": "connect", "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter", "exactly.once.source.support": "enabled",
    "consumer.isolation.level": "read_committed", "config.storage.topic": "connect-configs", "config.storage.replication.factor": -1,
    "offset.storage.topic": "connect-offsets", "offset.storage.replication.factor": -1, "offset.storage.partitions": 2,
    "status.storage.topic": "connect-status", "status.storage.replication.factor": -1, "status.storage.partitions": 1,
    "offset.flush.interval.ms": 1000, "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000,
    # The tasks of a killed worker move at once.
    "scheduled.rebalance.max.delay.ms": 0,
    # A worker stops its tasks if the broker is away for the session timeout. A task whose commit it interrupts fails permanently.
    "task.shutdown.graceful.timeout.ms": 60000,
    "plugin.discovery": "service_load",
}


def test_connect(environment):
    pipeline = Pipeline(environment)
    try:
        pipeline.open()
        for fault in pipeline.plan():
            pipeline.round(fault)
    finally:
        for worker in pipeline.workers:
            worker.kill()


class Worker(programs.Program):
    """A process of Kafka Connect with its REST server."""

    def __init__(self, folder, bootstrap):
        (port,) = free_ports(1)
        self.address = f"127.0.0.1:{port}"
        settings = {**WORKER, "bootstrap.servers": bootstrap, "listeners": f"http://{self.address}"}
        file = folder.with_suffix(".properties")
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        super().__init__(folder, applications.java("org.apache.kafka.connect.cli.ConnectDistributed", file, heap="256m"))

    def call(self, method, path, body=None):
        """The response, or None while the worker is not ready or the group rebalances."""
        request = urllib.request.Request(f"http://{self.address}{path}", json.dumps(body).encode() if body else None,
                                         {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=clients.TIMEOUT_S) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            if error.code == 400:
                raise Failure(f"{method} {path}: {error.read().decode()}") from None
            return None
        except OSError:
            return None


class Pipeline:
    def __init__(self, environment):
        self.broker, self.random, self.long, self.kill_node = environment.broker, environment.random, environment.long, environment.kill_node
        self.input, self.output = environment.dir / "input", environment.dir / "output"
        self.workers = [Worker(environment.dir / name, self.broker.bootstrap) for name in ("a", "b")]
        self.copied = 0

    def open(self):
        self.write(0)
        clients.create_topics(self.broker.bootstrap, [TOPIC], 1)
        self.reader = clients.Reader(self.broker.bootstrap, [TOPIC], 1)
        for worker in self.workers:
            worker.launch()
        self.create("source", {
            "connector.class": "chronik.transactions.LineSource", "file": str(self.input), "topic": TOPIC,
            "exactly.once.support": "required",
        })
        self.create("sink", {
            "connector.class": "chronik.transactions.LineSink", "file": str(self.output), "topics": TOPIC,
        })

    def write(self, count):
        """Replaces the input by one with `count` lines."""
        file = self.input.with_suffix(".next")
        file.write_text("".join(f"{number}\n" for number in range(count)))
        file.replace(self.input)
        self.written = count

    def create(self, name, config):
        self.await_workers(f"creation of the {name}", lambda: self.workers[0].call("PUT", f"/connectors/{name}/config", config))

    def plan(self):
        faults = [self.kill_source, self.kill_sink, self.kill_node]
        return self.random.choices(faults, k=20) if self.long else faults

    def round(self, fault):
        """Writes lines, disturbs the copying, and waits until all lines have arrived."""
        before = self.copied
        self.write(self.written + LINES_PER_ROUND)
        self.await_workers("the first line of the round", lambda: self.copied > before)
        began = time.monotonic()
        print(f"  {self.written} lines, {fault()}", end="", flush=True)
        self.await_workers("all lines in the topic", lambda: self.copied == self.written)
        self.await_workers("all lines in the output", lambda: len(self.delivered()) == self.written)
        print(f": copied after {time.monotonic() - began:.1f} s", flush=True)

    def await_workers(self, what, condition):
        def reached():
            self.read()
            for worker in self.workers:
                worker.check_alive()
            return condition()
        try:
            return await_state(what, reached, ROUND_TIMEOUT_S)
        except Late as late:
            status = [self.workers[0].call("GET", f"/connectors/{name}/status") for name in ("source", "sink")]
            raise Failure(f"{late}: {self.written} written, {self.copied} in the topic, {len(self.delivered())} in the output: {status}") from None

    def kill_source(self):
        return self.kill_worker_of("source")

    def kill_sink(self):
        return self.kill_worker_of("sink")

    def kill_worker_of(self, connector):
        """Kills the worker that runs the task of the connector."""
        def tasks():
            status = self.workers[0].call("GET", f"/connectors/{connector}/status")
            return status and status["tasks"]
        (task,) = self.await_workers(f"a task of the {connector}", tasks)
        worker = next(worker for worker in self.workers if worker.address == task["worker_id"])
        worker.kill()
        worker.launch()
        return f"killed worker {worker.folder.name} with the {connector}"

    def read(self):
        for message in self.reader.read():
            if message.value() != b"%d" % self.copied:
                raise Failure(f"{TOPIC}@{message.offset()} is {message.value()} and not line {self.copied}")
            self.copied += 1

    def delivered(self):
        """The lines in the output."""
        lines = self.output.read_text().split() if self.output.exists() else []
        return set(map(str, range(self.written))).intersection(lines)
