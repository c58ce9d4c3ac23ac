"""Clusters of Kafka and Chronik whose addresses are known before they start.

Applications and mirrors log in with SCRAM. Brokers and the operator use a second listener without a login.
"""

import itertools
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from harness import Cluster, KafkaNode, Node
from harness.settings import REPLICATED, Settings

# The limit of every wait. Only a test that fails reaches it.
TIMEOUT_S = 240
MECHANISM = "SCRAM-SHA-512"
PASSWORD = "password-of-a-test"
LOGIN = "SASL_PLAINTEXT"
# The test has its own network namespace. The kernel gives no port of this range to a client, so the ports of a stopped node stay free.
PORTS = itertools.count(20_000)

# All settings that are not in this file, or in a test, have their defaults. Each one needs a reason.
ACCESS_CONTROL = {
    # A move copies ACLs.
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # The applications start before their cluster, and so before any grant.
    "allow.everyone.if.no.acl.found": "true",
    # The operator has no login for its commands, and is `admin` at the schema registry.
    "super.users": "User:ANONYMOUS;User:admin",
}
BROKERS = ACCESS_CONTROL | {
    # The applications log in.
    "sasl.enabled.mechanisms": MECHANISM,
    # The consumers create their topics when the cluster starts, and keys must spread over several partitions.
    "num.partitions": 3,
    # Data ages in seconds instead of days: segments are closed, and then compacted or deleted.
    "log.roll.ms": 10_000,
    "log.retention.check.interval.ms": 1000,
    "log.cleaner.backoff.ms": 1000,
}
KAFKA = {
    # Kafka needs these for the listener with a login.
    "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,{LOGIN}:{LOGIN}",
    "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    # The default of 128 MiB takes a third of the small heap.
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    # Busy cores must not fence a broker of the source.
    "broker.session.timeout.ms": 60_000,
}
# A separate controller gets only these settings of its cluster, so nothing may depend on its copy of another one.
CONTROLLER_KEYS = {
    *ACCESS_CONTROL,
    "bootstrap.scram.credentials",
    "cluster.secret",
    "remote.log.storage.url",
    # The controller applies these to a new topic.
    "num.partitions",
    "default.replication.factor",
}


class Site(Cluster):
    """A cluster that is ready for `start`. `registry` is the URL of its schema registry."""

    timeout_s = TIMEOUT_S
    registry: str

    def new_node(self, number: int, **options: Any) -> Node:
        ports = {name: next(PORTS) for name in ("PLAINTEXT", LOGIN, "CONTROLLER", "admin", "registry")}
        node = super().new_node(number, ports=ports, **options)
        node.listeners.append(LOGIN)
        node.ready_timeout_s = TIMEOUT_S

        if not node.is_broker:
            node.settings = {key: value for key, value in node.settings.items() if key in CONTROLLER_KEYS}
        return node

    @property
    def login_addresses(self) -> list[str]:
        return [node.address_of(LOGIN) for node in self.brokers]

    def lose_disks(self) -> None:
        self.kill()
        for node in self.nodes:
            shutil.rmtree(node.data)

    @property
    def registry_as_admin(self) -> str:
        return self.registry.replace("//", f"//admin:{PASSWORD}@")

    def command_variables(self) -> dict[str, object]:
        return super().command_variables() | {"CHRONIK_REGISTRY": self.registry_as_admin}

    def command_words(self, arguments: Sequence[object]) -> Sequence[object]:
        """On busy cores, a request can take longer than the default limit."""
        return super().command_words(["--timeout", "60s", *arguments])

    def create_users(self, users: Sequence[str]) -> None:
        password_file = self.folder / "password"
        password_file.write_text(PASSWORD)
        for user in users:
            self.run("user", "create", user, "--password-file", password_file)

    def add_profile(self, name: str, other: Site, user: str) -> None:
        """Lets the commands of this cluster log in to the other cluster."""
        login = [
            "security.protocol=SASL_PLAINTEXT",
            f"sasl.mechanism={MECHANISM}",
            f"sasl.username={user}",
            f"sasl.password={PASSWORD}",
        ]
        self.run("profile", "set", name, "-b", ",".join(other.login_addresses), *(f"--set={pair}" for pair in login))


class ChronikSite(Site):
    def __init__(self, folder: Path, brokers: int, controllers: int, users: Sequence[str], settings: Settings) -> None:
        own = {
            # The applications log in as soon as the cluster starts.
            "bootstrap.scram.credentials": ",".join(credentials(users)),
            # It encrypts the login of a mirror.
            "cluster.secret": "the-secret-of-a-cluster-in-a-test-run",
        }
        if brokers > 1:
            # The applications continue while a node is down, also with the copies of a single broker's topics.
            own["default.replication.factor"] = "3"
        elif controllers:
            # A new cluster would wait 30 s for further brokers.
            own["default.replication.factor"] = "1"

        super().__init__(folder, brokers, {**BROKERS, **own, **settings}, controllers=controllers, has_registry=True)
        self.registry = self.brokers[0].registry_url


class KafkaSite(Site):
    """Kafka has no schema registry, so `registry` is the URL of a separate one."""

    def __init__(self, folder: Path, brokers: int, users: Sequence[str], registry: str) -> None:
        settings = BROKERS | KAFKA | (REPLICATED if brokers > 1 else {})
        env = {"KAFKA_HEAP_OPTS": "-Xmx384m -XX:TieredStopAtLevel=1", "SCRAM_USERS": " ".join(credentials(users))}
        super().__init__(folder, brokers, settings, node_type=KafkaNode, env=env)
        self.registry = registry


def credentials(users: Sequence[str]) -> list[str]:
    return [f"{MECHANISM}=[name={user},password={PASSWORD}]" for user in ["admin", *users]]
