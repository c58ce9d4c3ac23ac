"""The broker or brokers of each target, on free loopback ports and in a clean temporary directory."""

import os
import shutil
import subprocess
import tempfile
import uuid
from base64 import urlsafe_b64encode
from pathlib import Path

from .cluster import Cluster
from .common import KAFKA_SH, Failure, SetupError
from .process import STOP_TIMEOUT_S, Process, chronik_command, free_ports

# The same for all targets. Groups form without a delay, compactions start soon, quotas permit only short bursts; 8 partitions of an
# internal topic load faster than 50.
OVERRIDES = {
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "8",
    "transaction.state.log.num.partitions": "8",
    "auto.create.topics.enable": "true",
    "num.partitions": "1",
    "log.cleaner.backoff.ms": "1000",
    "quota.window.num": "2",
    "controller.quota.window.num": "2",
}
# Settings of a cluster: three replicas of each topic.
REPLICATED = {
    "default.replication.factor": "3",
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
}
# Members of consumer and share groups learn of changes only from their heartbeats, by default every 5 s.
# librdkafka waits only one interval for a response, and does not ask again for an assignment that it has missed in this way.
# So groups in which it uses the consumer protocol have a longer `consumer.heartbeat.interval.ms`.
QUICK_GROUPS = {
    **{f"group.{kind}.{key}": "200" for kind in ("consumer", "share") for key in ("heartbeat.interval.ms", "min.heartbeat.interval.ms")},
    **{f"group.{kind}.assignment.interval.ms": "100" for kind in ("consumer", "share")},
    **{f"group.{kind}.min.session.timeout.ms": "1000" for kind in ("consumer", "share")},
    "group.share.min.record.lock.duration.ms": "1000",
    "share.coordinator.state.topic.num.partitions": "8",
}


class Node(Process):
    """One broker process with its data and its log output in a directory."""

    # Java exits with 128 + SIGTERM.
    clean_exits = (0,)
    host = "127.0.0.1"

    def __init__(self, directory, number, ports, settings):
        super().__init__(directory)
        self.number, self.settings = number, settings
        self.port, self.controller_port, self.admin_port = ports

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def admin_address(self):
        return f"127.0.0.1:{self.admin_port}"

    def await_clean_exit(self):
        if (code := self.await_exit(STOP_TIMEOUT_S)) not in self.clean_exits:
            raise Failure(f"the broker stopped with exit code {code}:\n{self.tail()}")


class ChronikNode(Node):
    data_folder = "data"

    def join(self, nodes):
        """Sets the addresses of this node and of its cluster."""
        self.settings |= {"listeners": f"PLAINTEXT://{self.address}", "admin.listener": self.admin_address}
        if len(nodes) > 1:
            self.settings |= {
                "node.id": self.number,
                "controller.quorum.voters": ",".join(f"{node.number}@{node.host}:{node.controller_port}" for node in nodes),
                "controller.listener.names": "CONTROLLER",
                "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{self.host}:{self.controller_port}",
            }

    def arguments(self):
        return chronik_command(self.folder / self.data_folder, self.settings)


class RegistryNode(ChronikNode):
    """A node with a listener of the schema registry at `url`."""

    def join(self, nodes):
        super().join(nodes)
        used = {port for node in nodes for port in (node.port, node.controller_port, node.admin_port, getattr(node, "registry_port", 0))}
        self.registry_port = next(port for port in free_ports(len(used) + 1) if port not in used)
        self.url = f"{'https' if 'ssl.keystore.location' in self.settings else 'http'}://127.0.0.1:{self.registry_port}"
        self.settings["schema.registry.listener"] = self.url


class KafkaNode(Node):
    data_folder = "kafka/data"
    ready_text = "Kafka Server started"
    clean_exits = (143,)

    def join(self, nodes):
        """Formats the storage of this node as a part of its cluster."""
        controllers = [f"{node.host}:{node.controller_port}" for node in nodes]
        directories = [urlsafe_b64encode(uuid.UUID(int=1 << 64 | node.port).bytes).decode().rstrip("=") for node in nodes]
        cluster = urlsafe_b64encode(uuid.UUID(int=nodes[0].port).bytes).decode().rstrip("=")
        voters = zip(nodes, controllers, directories)
        settings = {
            "share.coordinator.state.topic.replication.factor": len(nodes),
            "share.coordinator.state.topic.min.isr": min(len(nodes), 2),
            **self.settings,
            "node.id": self.number,
            "controller.quorum.bootstrap.servers": ",".join(controllers),
        }
        environment = {
            **os.environ, **self.env, "CONTROLLER_PORT": str(self.controller_port), "CLUSTER_ID": cluster,
            "CONTROLLERS": ",".join(f"{node.number}@{address}:{directory}" for node, address, directory in voters),
        }
        result = subprocess.run(
            [KAFKA_SH, "format", str(self.port), self.folder / "kafka", *(f"{key}={value}" for key, value in settings.items())],
            env=environment, stderr=subprocess.PIPE, text=True,
        )
        if result.returncode:
            raise SetupError(f"Kafka's storage was not formatted:\n{result.stderr}")

    def arguments(self):
        return [KAFKA_SH, "run", self.folder / "kafka"]


class Broker(Cluster):
    """The nodes of a target. `data` contains the partition folders of the first node, `ready_s` the duration of the start."""

    def __init__(self, node_type, replicas, settings=None, folder=None):
        self.dir = folder or Path(tempfile.mkdtemp(prefix="chronik-clients-"))
        self.dir.mkdir(exist_ok=True)
        self.node_type, self.replicas = node_type, replicas
        self.settings = {**OVERRIDES, **(REPLICATED if replicas > 1 else {"offsets.topic.replication.factor": "1"}), **(settings or {})}
        super().__init__()

    def start(self):
        ports = free_ports(3 * self.replicas)
        for number in range(1, self.replicas + 1):
            own = [ports.pop() for _ in range(3)]
            self.nodes.append(self.node_type(self.dir / f"node{number}", number, own, dict(self.settings)))
        try:
            for node in self.nodes:
                node.join(self.nodes)
            self.ready_s = super().start()
        except BaseException:
            self.kill()
            raise

    @property
    def data(self):
        return self.nodes[0].folder / self.node_type.data_folder

    @property
    def admin_urls(self):
        """The HTTP addresses of all nodes of Chronik."""
        return [f"http://{node.admin_address}" for node in self.nodes if isinstance(node, ChronikNode)]

    def log(self):
        return "".join(f"--- node {node.number}\n{node.log()}" for node in self.nodes)

    def discard(self):
        shutil.rmtree(self.dir, ignore_errors=True)


# Name of each target: the type and the number of its nodes.
TARGETS = {"kafka": (KafkaNode, 1), "kafka-cluster": (KafkaNode, 3), "chronik": (ChronikNode, 1), "cluster": (ChronikNode, 3)}


def new_broker(target, settings=None):
    """The broker or brokers of a target, not started."""
    return Broker(*TARGETS[target], settings)
