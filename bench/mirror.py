#!/usr/bin/env python3
"""A mirror and MirrorMaker 2 in turn, each from the same Apache Kafka into a new node of Chronik.

    bench/mirror.py [--rounds 3] [--records 500000] [--seconds 6]

Builds the `dist` binaries, unless CHRONIK_BIN names a program. Needs root for its network namespace. Run it on an idle machine.
"""

import argparse
import multiprocessing
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import load
import rig

sys.path.append(str(rig.ROOT / "tests/transactions"))
import programs  # type: ignore[import-not-found]
from runner.broker import KafkaNode
from runner.common import await_state
from runner.process import free_ports
from runner.suites import PYTHON, install_python

PARTITIONS, TIMEOUT_S, ROUND_TRIP_MS = 6, 120, 50
ISOLATE = ["unshare", "--net", "sh", "-c", 'ip link set lo up && ip address add 127.0.0.2/8 dev lo && exec "$@"', "sh"]
MIRROR_MAKER = """clusters = a, b
a->b.enabled = true
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
b.producer.compression.type = lz4
tasks.max = 2
sync.topic.acls.enabled = false
emit.heartbeats.enabled = false
""" + "".join(f"{topic}replication.factor = 1\n" for topic in (
    "", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic.", "config.storage.", "offset.storage.", "status.storage.",
))
# The name, unit and goal of each figure; a goal is the ratio of the mirror to MirrorMaker.
FIGURES = [
    ("first copy", "records/s", "at least 3"), ("CPU per stored GB", "s", "at most 0.2"), ("additional memory", "MB", "at most 0.2"),
    ("lag p99", "ms", "at most 0.5"),
]


def library() -> Any:
    """It is installed only in the Python of the client suites."""
    import confluent_kafka  # type: ignore[import-not-found]
    return confluent_kafka


def produce(bootstrap: str, topic: str, count: int, rate: float = float("inf")) -> None:
    """Writes values that lz4 compresses to about half."""
    producer = library().Producer({"bootstrap.servers": bootstrap, "compression.type": "lz4", "queue.buffering.max.messages": 0})
    values = [random.randbytes(load.RECORD_BYTES // 2).ljust(load.RECORD_BYTES) for _ in range(10_007)]
    began = time.monotonic()
    for number in range(count):
        producer.produce(topic, values[number % len(values)], partition=number % PARTITIONS)
        if number % 100 == 0:
            producer.poll(0)
            time.sleep(max(0, began + number / rate - time.monotonic()))
    if producer.flush(TIMEOUT_S):
        sys.exit("the source did not acknowledge all records")


def consumer(bootstrap: str) -> Any:
    return library().Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "log_level": 0})


def copied(reader: Any, topic: str) -> int:
    if not reader.list_topics(timeout=TIMEOUT_S).topics.get(topic):
        return 0
    try:
        return sum(reader.get_watermark_offsets(library().TopicPartition(topic, n), TIMEOUT_S)[1] for n in range(PARTITIONS))
    except library().KafkaException:
        return 0


class Source(KafkaNode):
    """Its second listener, on the unused HTTP port, advertises the port of a proxy."""

    def join(self, nodes: list[KafkaNode]) -> None:
        self.proxy_port = free_ports(1)[0]
        self.settings |= {
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{self.controller_port},FAR://127.0.0.1:{self.admin_port}",
            "advertised.listeners": f"PLAINTEXT://{self.address},FAR://127.0.0.1:{self.proxy_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,FAR:PLAINTEXT",
        }
        super().join(nodes)


class Comparison:
    def __init__(self, source: load.LoadedCluster, options: argparse.Namespace) -> None:
        self.source, self.options, self.rate, self.runs = source, options, 0.0, 0
        self.node = source.nodes[0]
        source.create_topic("old", PARTITIONS)
        produce(self.node.address, "old", options.records)
        self.stored_gb = sum(file.stat().st_size for file in source.data.glob("old-*/*.log")) / 1e9

    @contextmanager
    def copy(self, tool: str, address: str, topics: str) -> Iterator[tuple[load.LoadedCluster, list[float]]]:
        """Yields the running target, and the rate, CPU and memory of the first copy. The start of MirrorMaker does not count."""
        os.sync()
        with load.LoadedCluster("chronik", 1) as target, ExitStack() as stack:
            pids, reader, idle_mb = [target.nodes[0].process.pid], consumer(target.bootstrap), target.memory_mb()
            stack.callback(reader.close)
            if tool == "mirror":
                rig.STARTED.append(subprocess.Popen(
                    target.client("mirror", "create", "old", "--from", address, "--match", topics, "--no-check"), stdout=subprocess.DEVNULL,
                ))
            else:
                file = target.dir / "mm.properties"
                file.write_text(f"{MIRROR_MAKER}topics = {topics}\na.bootstrap.servers = {address}\nb.bootstrap.servers = {target.bootstrap}\n")
                # The options of Kafka's start script.
                java = ["java", "-Xms256m", "-Xmx2g", "-XX:+UseG1GC", "-cp", programs.MIRROR_MAKER / "*", "org.apache.kafka.connect.mirror.MirrorMaker"]
                program = stack.enter_context(programs.Program(target.dir / "mm", [*java, file]))
                program.launch()
                pids.append(program.process.pid)
            left = self.options.records - await_state("the first copied record", lambda: copied(reader, "old"), TIMEOUT_S, 0.02)
            if not left:
                sys.exit("the copy was too short for a measurement: raise --records")
            began, cpu = time.monotonic(), sum(map(rig.cpu_seconds, pids))
            await_state("the first copy", lambda: copied(reader, "old") >= self.options.records, TIMEOUT_S, 0.02)
            yield target, [
                left / (time.monotonic() - began), (sum(map(rig.cpu_seconds, pids)) - cpu) / (self.stored_gb * left / self.options.records),
                sum(map(rig.resident_mb, pids)) - idle_mb,
            ]

    def figures(self, tool: str) -> list[float]:
        self.runs += 1
        live = f"live{self.runs}"
        self.source.create_topic(live, PARTITIONS)
        with self.copy(tool, self.node.address, f"old|{live}") as (target, figures):
            self.rate = self.rate or figures[0] / 2
            figures.append(self.lag_p99(target, live))
        self.source.run("topic", "delete", live, "--yes")
        return figures

    def lag_p99(self, target: load.LoadedCluster, topic: str) -> float:
        """From the timestamp of a record until a consumer of the copy has it, in one partition. The first quarter is the warm-up."""
        count, reader = int(self.rate * self.options.seconds), consumer(target.bootstrap)
        reader.assign([library().TopicPartition(topic, 0, 0)])
        writer = multiprocessing.get_context("spawn").Process(target=produce, args=(self.node.address, topic, count, self.rate), daemon=True)
        writer.start()
        lags: list[float] = []
        while len(lags) < count // PARTITIONS:
            if (message := reader.poll(TIMEOUT_S)) is None:
                sys.exit(f"the copy of {topic} has stopped")
            if not message.error():
                lags.append(time.time() * 1000 - message.timestamp()[1])
        writer.join()
        reader.close()
        lags = sorted(lags[len(lags) // 4:])
        return lags[len(lags) * 99 // 100]

    def rate_through_proxy(self, round_trip_ms: int) -> float:
        command = [sys.executable, "-B", rig.ROOT / "tests/mirror/proxy.py", self.node.proxy_port, self.node.admin_port, round_trip_ms // 2]
        with programs.Program(self.source.dir / "proxy", command) as proxy:
            proxy.ready_text = "proxy ready"
            proxy.start()
            with self.copy("mirror", f"127.0.0.1:{self.node.proxy_port}", "old") as (_, figures):
                return figures[0]

    def round(self, table: rig.Table, number: int) -> None:
        order = -1 if number % 2 else 1
        results = {tool: self.figures(tool) for tool in ["MirrorMaker", "mirror"][::order]}
        for index, (name, unit, goal) in enumerate(FIGURES):
            for tool, figures in results.items():
                table.add(f"{name}, {tool}", "", unit, figures[index])
            table.add(f"{name}, ratio", goal, "×", results["mirror"][index] / results["MirrorMaker"][index])
        rates = {delay: self.rate_through_proxy(delay) for delay in [0, ROUND_TRIP_MS][::order]}
        for name, base in ("a direct connection", results["mirror"][0]), ("the proxy without a delay", rates[0]):
            table.add(f"first copy with {ROUND_TRIP_MS} ms, relative to {name}", "at least 0.5", "×", rates[ROUND_TRIP_MS] / base)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--records", type=int, default=500_000, help="of the first copy")
    parser.add_argument("--seconds", type=int, default=6, help="of the measurement of the lag")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    options, table = parser.parse_args(), rig.Table()
    if not options.isolated:
        load.prepare(tempfile.gettempdir())
        install_python()
        programs.install_mirror_maker()
        os.execvp(ISOLATE[0], [*ISOLATE, str(PYTHON), "-B", *sys.argv, "--isolated"])
    source = load.LoadedCluster("kafka", 1, node_type=Source)
    with source:
        try:
            comparison = Comparison(source, options)
            for number in range(options.rounds):
                comparison.round(table, number)
        finally:
            rig.end_all()
            table.print()


if __name__ == "__main__":
    main()
