"""Nodes that can change their program between two starts, at fixed addresses."""

import functools
import subprocess
import urllib.request
from pathlib import Path

import admin
from runner.broker import REPLICATED
from runner.cluster import Cluster
from runner.common import Failure, await_state, command
from runner.process import Process

TIMEOUT_S = 60
POLL_S = 0.1
INT_MAX = 2**31 - 1
SETTINGS = {
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "journal.file.bytes": 16 << 20,
    "journal.max.bytes": 128 << 20,
    "log.cleaner.backoff.ms": 200,
    "metadata.log.max.entries.between.snapshots": 100,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "worker.threads": 2,
    # Nothing in a fixture expires.
    "log.retention.ms": -1,
    "offsets.retention.minutes": INT_MAX,
}
ALONE = dict.fromkeys(REPLICATED, "1")
SECURITY = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:admin",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="password";',
}


def overrides(settings: dict[str, object]) -> list[str]:
    return [word for key, value in settings.items() for word in ("--override", f"{key}={value}")]


@functools.cache
def has_security(program: Path) -> bool:
    return subprocess.run([program, "config", *overrides(SECURITY)], check=False, capture_output=True).returncode == 0


@functools.cache
def version_of(program: Path) -> str:
    return command([program, "--version"]).split()[1]


def is_at_least(program: Path, *version: int) -> bool:
    return tuple(map(int, version_of(program).split(".")[:2])) >= version


def has_registry(program: Path) -> bool:
    return is_at_least(program, 0, 6)


def has_mirror_and_tier(program: Path) -> bool:
    return is_at_least(program, 0, 9)


def has_tables(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_volumes(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_caching_on_all_replicas(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_setup_file(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_roles(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_stored_sessions(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_journal_compression(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_timed_flush(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_audit_backlog(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_undo(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_erasure(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_mirror_move(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_user_block(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_saved_provider_keys(program: Path) -> bool:
    return is_at_least(program, 0, 13)


class Node(Process):
    def __init__(self, folder: Path, host: str, number: int, program: Path, settings: dict[str, object]) -> None:
        super().__init__(folder / f"node{number}")
        self.host, self.number, self.program, self.settings = host, number, program, settings
        self.data = self.folder / "data"
        self.is_broker = True
        self.session = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()
        )
        # Below the range of ephemeral ports.
        self.port, self.sasl_port, self.controller_port, self.admin_port = (
            base + number for base in range(21000, 21400, 100)
        )
        self.registry_port = 21400 + number
        self.address, self.admin_address = f"{host}:{self.port}", f"{host}:{self.admin_port}"

    @property
    def volumes(self) -> list[Path]:
        """The data directories, the primary one first."""
        return [self.folder / name for name in str(self.settings.get("log.dirs", self.data.name)).split(",")]

    def data_arguments(self) -> list[str]:
        """Relative to the folder of the node, so that no path of this machine gets into a fixture."""
        return ["--data-dir", ",".join(volume.name for volume in self.volumes)]

    def arguments(self) -> list[object]:
        secure = has_security(self.program)
        listeners = [f"PLAINTEXT://{self.address}"] * self.is_broker
        listeners += [f"SASL_PLAINTEXT://{self.host}:{self.sasl_port}"] * (self.is_broker and secure)
        if "controller.quorum.voters" in self.settings:
            listeners.append(f"CONTROLLER://{self.host}:{self.controller_port}")
        settings = {
            **self.settings,
            **(SECURITY if secure else {}),
            "node.id": self.number,
            "listeners": ",".join(listeners),
            "process.roles": "broker,controller" if self.is_broker else "controller",
            "admin.listener": self.admin_address,
        }
        if has_registry(self.program):
            settings["schema.registry.listener"] = f"{self.host}:{self.registry_port}"
        return [self.program, "start", *self.data_arguments(), *overrides(settings)]

    def http(self, path: str, body: bytes | None = None) -> str:
        """A request to the admin listener: GET, or POST with a body."""
        headers = {"X-Chronik": "1", "Content-Type": "application/json"}
        request = urllib.request.Request(f"http://{self.admin_address}{path}", body, headers)
        with self.session.open(request, timeout=TIMEOUT_S) as response:
            return response.read().decode()

    def flush(self) -> None:
        if has_security(self.program):
            self.http("/api/v1/login", b'{"user": "admin", "password": "password"}')
        self.http("/flush", b"")

    def await_clean_exit(self) -> None:
        self.await_exit_code(0)

    def await_exit_code(self, expected: int) -> None:
        if (code := self.await_exit(TIMEOUT_S)) != expected:
            raise Failure(f"node {self.number} exited with {code}, not {expected}:\n{self.tail()}")


class ReleaseCluster(Cluster):
    """One or three nodes on the address `host`."""

    def __init__(
        self, folder: Path, host: str, size: int, program: Path, settings: dict[str, object] | None = None
    ) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.host = folder, host
        shared = {
            **SETTINGS,
            **(ALONE if size == 1 else REPLICATED),
            "min.insync.replicas": min(size, 2),
            **(settings or {}),
        }
        self.settings = shared
        super().__init__(Node(folder, host, number, program, shared) for number in range(1, size + 1))
        if size > 1:
            shared["controller.listener.names"] = "CONTROLLER"
            shared["controller.quorum.voters"] = ",".join(
                f"{node.number}@{host}:{node.controller_port}" for node in self.nodes
            )

    @property
    def brokers(self) -> list[Node]:
        return [node for node in self.nodes if node.is_broker]

    @property
    def bootstrap(self) -> str:
        return ",".join(node.address for node in self.brokers)

    def start(self, program: Path | None = None) -> None:
        """Starts the nodes that are not running, and waits until all replicas are in sync."""
        for node in self.nodes:
            if not node.alive():
                node.program = program or node.program
        super().start()
        self.await_in_sync()

    def stop(self, *nodes: Node) -> None:
        """Stops these nodes cleanly, or all that are running."""
        if running := nodes or [node for node in self.nodes if node.alive()]:
            super().stop(*running)

    def restart(self, node: Node, program: Path) -> None:
        self.stop(node)
        self.start(program)

    def flush(self) -> None:
        for node in self.nodes:
            node.flush()

    def await_in_sync(self) -> None:
        def in_sync(node: Node) -> bool:
            view = admin.metadata(node)
            partitions = [partition for topic in view.topics for partition in topic.partitions]
            return len(view.brokers) == len(self.brokers) and all(
                partition.leader_id >= 0 and len(partition.isr_nodes) == len(partition.replica_nodes)
                for partition in partitions
            )

        await_state("all replicas in sync", lambda: all(map(in_sync, self.brokers)), TIMEOUT_S, POLL_S)
