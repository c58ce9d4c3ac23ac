"""Clusters of Kafka and Chronik whose addresses are known before they start.

Applications and mirrors log in with SCRAM. Brokers and the operator use a second listener without a login.
"""

import itertools
import shutil
from collections.abc import Sequence
from pathlib import Path
from subprocess import Popen

from nodes import OperatedCluster
from runner.broker import ChronikNode, KafkaNode, Node

Settings = dict[str, str | int]

# The limit of every wait. Only a test that fails reaches it.
TIMEOUT_S = 240
MECHANISM = "SCRAM-SHA-512"
PASSWORD = "password-of-a-test"
# The test has its own network namespace. The kernel gives no port of this range to a client, so the ports of a stopped node stay free.
PORTS = itertools.count(20_000)

SETTINGS: Settings = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
    "super.users": "User:ANONYMOUS;User:admin",
    "sasl.enabled.mechanisms": MECHANISM,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "num.partitions": 3,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 2,
    "group.share.heartbeat.interval.ms": 1000,
    "group.share.min.heartbeat.interval.ms": 1000,
    # Data ages quickly: segments are closed, and then compacted or deleted.
    "log.roll.ms": 10_000,
    "log.retention.check.interval.ms": 1000,
}


class Site(OperatedCluster):
    """A cluster that is ready for `start`."""

    timeout_s = TIMEOUT_S

    def __init__(self, folder: Path, node_type: type[Node], size: int, settings: Settings) -> None:
        super().__init__(node_type, size, SETTINGS | settings, folder)
        self.login_addresses: list[str] = []
        self.registry = ""

        for number in range(1, size + 1):
            node = node_type(folder / f"node{number}", number, itertools.islice(PORTS, 3), dict(self.settings))
            node.ready_timeout_s = TIMEOUT_S
            self.nodes.append(node)
            self.login_addresses.append(f"127.0.0.1:{next(PORTS)}")

    def start(self) -> None:
        """Starts the nodes that are not running."""
        self.start_nodes([node for node in self.nodes if not node.alive()])

    def lose_disks(self) -> None:
        self.kill()
        for node in self.nodes:
            shutil.rmtree(node.folder / node.data_folder)

    @property
    def registry_as_admin(self) -> str:
        return self.registry.replace("//", f"//admin:{PASSWORD}@")

    def begin(self, *arguments: object) -> Popen[str]:
        """On busy cores, a request can take longer than the default limit."""
        return super().begin("--timeout", "60s", *arguments)

    def create_users(self, users: Sequence[str]) -> None:
        password_file = self.dir / "password"
        password_file.write_text(PASSWORD)
        for user in users:
            self.run("user", "create", user, "--password-file", password_file)

    def add_profile(self, name: str, other: "Site", user: str) -> None:
        """Lets the commands of this cluster log in to the other cluster."""
        login = [
            "security.protocol=SASL_PLAINTEXT",
            f"sasl.mechanism={MECHANISM}",
            f"sasl.username={user}",
            f"sasl.password={PASSWORD}",
        ]
        self.run("profile", "set", name, "-b", ",".join(other.login_addresses), *(f"--set={pair}" for pair in login))


class ChronikSite(Site):
    def __init__(self, folder: Path, size: int, users: Sequence[str], settings: Settings) -> None:
        secrets: Settings = {
            "bootstrap.scram.credentials": ",".join(credentials(users)),
            "cluster.secret": "the-secret-of-a-cluster-in-a-test-run",
        }
        super().__init__(folder, ChronikNode, size, secrets | settings)

        for node, login_address in zip(self.nodes, self.login_addresses):
            node.join(self.nodes)
            node.settings["listeners"] += f",LOGIN://{login_address}"
            node.settings["schema.registry.listener"] = f"http://127.0.0.1:{next(PORTS)}"

        self.registry = self.nodes[0].settings["schema.registry.listener"]
        self.nodes[0].url = self.registry_as_admin


class KafkaSite(Site):
    """Kafka has no schema registry, so `registry` is the URL of a separate one."""

    def __init__(self, folder: Path, size: int, users: Sequence[str], registry: str) -> None:
        super().__init__(
            folder,
            KafkaNode,
            size,
            {
                "listener.name.login.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
                "log.cleaner.dedupe.buffer.size": 4 << 20,
                # Busy cores must not fence a broker of the source.
                "broker.session.timeout.ms": 60_000,
            },
        )

        for node, login_address in zip(self.nodes, self.login_addresses):
            listeners = f"PLAINTEXT://{node.address},LOGIN://{login_address}"
            node.settings["advertised.listeners"] = listeners
            node.settings["listeners"] = f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}"
            node.env["KAFKA_HEAP_OPTS"] = "-Xmx384m -XX:TieredStopAtLevel=1"
            node.env["SCRAM_USERS"] = " ".join(credentials(users))
            node.join(self.nodes)

        self.registry = registry
        self.nodes[0].url = self.registry_as_admin


def credentials(users: Sequence[str]) -> list[str]:
    return [f"{MECHANISM}=[name={user},password={PASSWORD}]" for user in ["admin", *users]]
