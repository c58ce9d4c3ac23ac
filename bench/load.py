"""Load of `chronik bench` on Chronik or Apache Kafka, with the resources that the brokers use meanwhile."""

import csv
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import rig

from runner.broker import Broker, ChronikNode, KafkaNode  # noqa: E402
from runner.common import CACHE, KAFKA_SH, await_state  # noqa: E402

CHRONIK = pathlib.Path(os.environ.setdefault("CHRONIK_BIN", str(rig.SERVER)))
# The heap of Kafka's start script.
os.environ.setdefault("KAFKA_HEAP_OPTS", "-Xms1g -Xmx1g")
# The test runner has shorter intervals; these are the defaults of both brokers.
DEFAULTS = {"log.cleaner.backoff.ms": "15000"}
# The default of `chronik bench`.
RECORD_BYTES = 1000
PERCENTILES = [50, 75, 90, 95, 97.5, 99, 99.5, 99.75, 99.9]


def prepare(directory):
    """Installs Kafka and builds Chronik. Brokers will have their data in `directory`."""
    subprocess.run([KAFKA_SH, "install"], check=True)
    rig.build()
    tempfile.tempdir = str(directory)


def kafka_version():
    return next((CACHE / "kafka/lib").glob("kafka-clients-*.jar")).stem.rpartition("-")[2]


def read_samples(path):
    """Planned Unix time and latency in milliseconds of each record."""
    with open(path) as file:
        next(file)
        return [(float(planned), float(latency)) for planned, latency in csv.reader(file)]


class LoadedCluster(Broker):
    """One or three nodes on empty directories, and their resources. `properties` are those of the clients."""

    def __init__(self, system, nodes, settings=None, properties=None, node_type=None):
        node_type = node_type or {"chronik": ChronikNode, "kafka": KafkaNode}[system]
        self.system = system
        self.properties = [word for key, value in (properties or {}).items() for word in ("-X", f"{key}={value}")]
        super().__init__(node_type, nodes, DEFAULTS | (settings or {}))

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.kill()
        self.discard()

    def client(self, *arguments):
        return [str(CHRONIK), "-b", self.bootstrap, "-f", "json", "--timeout", "30s", *self.properties, *map(str, arguments)]

    def run(self, *arguments):
        done = subprocess.run(self.client(*arguments), capture_output=True, text=True)
        if done.returncode:
            sys.exit(f"chronik {' '.join(map(str, arguments))}: {done.stderr}{done.stdout}")
        return json.loads(done.stdout) if done.stdout.startswith(("{", "[")) else None

    def create_topic(self, name, partitions, settings=()):
        configs = [word for key, value in settings for word in ("-c", f"{key}={value}")]
        self.run("topic", "create", name, "-y", "-p", partitions, *configs)
        # Kafka responds before its brokers know the topic.
        listing = self.client("partition", "list", name)
        await_state(f"topic {name}", lambda: subprocess.run(listing, capture_output=True).returncode == 0, 60, every_s=0.1)

    def resources(self):
        """CPU seconds and written bytes of all nodes, and the CPU time that the host has withheld."""
        pids = [node.process.pid for node in self.nodes if node.alive()]
        return {
            "time": time.monotonic(), "steal": rig.steal_seconds(),
            "cpu": sum(map(rig.cpu_seconds, pids)), "written": sum(map(rig.written_bytes, pids)),
        }

    def memory_mb(self):
        """Resident memory of all nodes."""
        return sum(rig.resident_mb(node.process.pid) for node in self.nodes if node.alive())

    def load(self, command, topic, seconds, *options, warm_up=0, with_samples=False):
        """Runs `chronik bench`. Returns its result, and the resources per record."""
        # Writes of earlier loads do not count.
        os.sync()
        with tempfile.NamedTemporaryFile() as samples:
            options = [*options, "--samples", samples.name] if with_samples else options
            before = self.resources()
            result = self.run("bench", command, topic, "--for", f"{seconds}s", "--warm-up", f"{warm_up}s", *options)
            used = {key: value - before[key] for key, value in self.resources().items()}
            if result["failed"]:
                sys.exit(f"{result['failed']} records failed: {self.system}, {command} {topic}")
            if with_samples:
                result["samples"] = read_samples(samples.name)
        records = result["records"] * (seconds + warm_up) / seconds
        return result | {
            "cpu_us": used["cpu"] * 1e6 / records,
            "written": used["written"] / records / RECORD_BYTES,
            "memory_mb": self.memory_mb(),
            "steal_percent": 100 * used["steal"] / used["time"] / os.cpu_count(),
        }
