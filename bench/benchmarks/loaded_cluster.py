"""Load of `chronik bench` on Chronik or Apache Kafka, with the resources that the brokers use meanwhile."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from benchmarks import programs
from benchmarks.measured_cluster import MIB, TIMEOUT_S
from harness import CACHE, Cluster, KafkaNode, Node, await_state
from harness.paths import KAFKA_SH
from harness.settings import common_settings

NODE_TYPES = {"chronik": Node, "kafka": KafkaNode}
# The heap of Kafka's start script.
os.environ.setdefault("KAFKA_HEAP_OPTS", "-Xms1g -Xmx1g")
# The test suites have shorter intervals; these are the defaults of both brokers.
DEFAULTS = {"log.cleaner.backoff.ms": "15000"}


def prepare(directory, with_bench=True):
    """Installs Kafka and builds Chronik. Brokers will have their data in `directory`."""
    subprocess.run([KAFKA_SH, "install"], check=True)
    programs.build(with_bench)
    tempfile.tempdir = str(directory)


def kafka_version():
    return next((CACHE / "kafka/lib").glob("kafka-clients-*.jar")).stem.rpartition("-")[2]


class LoadedCluster(Cluster):
    """One or three nodes on empty directories, and their resources. They run within the context."""

    timeout_s = TIMEOUT_S

    def __init__(self, system, size, settings=None):
        self.system = system
        folder = pathlib.Path(tempfile.mkdtemp(prefix="chronik-bench-")).absolute()
        super().__init__(folder, size, common_settings(size) | DEFAULTS | (settings or {}), node_type=NODE_TYPES[system])

    def __enter__(self):
        try:
            # The formatting of Kafka's storage is not a part of its start time.
            for node in self.nodes if self.system == "kafka" else []:
                node.format()
            self.ready_s = self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    def command_variables(self):
        return super().command_variables() | {"CHRONIK_FORMAT": "json", "CHRONIK_TIMEOUT": "30s"}

    def create_topic(self, name, partitions, settings=()):
        configs = [word for key, value in settings for word in ("-c", f"{key}={value}")]
        self.run("topic", "create", name, "-y", "-p", partitions, *configs)
        # Kafka responds before its brokers know the topic.
        await_state(f"topic {name}", lambda: self.attempt("partition", "list", name).returncode == 0, 60, every_s=0.1)

    def cpu_seconds(self):
        """Of all nodes."""
        return sum(node.cpu_seconds() for node in self.nodes if node.alive())

    def memory_mb(self):
        """Resident memory of all nodes."""
        return sum(node.memory() / MIB for node in self.nodes if node.alive())

    def load(self, command, topic, seconds, *options, warm_up=0):
        """Runs `chronik bench`. Returns its result, and the resources per record."""
        # Writes of earlier loads do not count.
        os.sync()
        before = self.cpu_seconds()
        result = self.json("bench", command, topic, "--for", f"{seconds}s", "--warm-up", f"{warm_up}s", *options)
        if result["failed"]:
            sys.exit(f"{result['failed']} records failed: {self.system}, {command} {topic}")
        records = result["records"] * (seconds + warm_up) / seconds
        return result | {"cpu_us": (self.cpu_seconds() - before) * 1e6 / records, "memory_mb": self.memory_mb()}
