"""Nodes that run any release, at fixed addresses."""

import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import admin
from features import SECURITY, has_registry, has_security
from harness import Cluster, Failure, Node, await_state
from harness.paths import program_under_test
from harness.settings import NODE_SECRET, REPLICATED, Settings

TIMEOUT_S = 60
POLL_S = 0.1
INT_MAX = 2**31 - 1
SETTINGS = {
    # Only the test creates topics and moves leaders.
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    # The archives of fixtures stay small.
    "journal.file.bytes": 16 << 20,
    "journal.max.bytes": 128 << 20,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    # A short run has compactions and a snapshot of the metadata.
    "log.cleaner.backoff.ms": 200,
    "metadata.log.max.entries.between.snapshots": 100,
    # Many nodes share the machine.
    "worker.threads": 2,
    # Nothing in a fixture expires.
    "log.retention.ms": -1,
    "offsets.retention.minutes": INT_MAX,
}
ALONE = dict.fromkeys(REPLICATED, "1")
# A node adds its number. All are below the range of ephemeral ports.
PORTS = {"PLAINTEXT": 21000, "SASL_PLAINTEXT": 21100, "CONTROLLER": 21200, "admin": 21300, "registry": 21400}


class ReleaseNode(Node):
    """Has logins and a registry if its program supports them. Commands use `chronik` of the version under test."""

    program: Path
    timeout_s = 5 * TIMEOUT_S
    stop_timeout_s = TIMEOUT_S

    def __init__(self, folder: Path, number: int, **options: Any) -> None:
        super().__init__(folder, number, ports={name: base + number for name, base in PORTS.items()}, **options)
        self.session = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()
        )

    @property
    def volumes(self) -> list[Path]:
        """The data directories, the primary one first."""
        return [self.folder / name for name in str(self.settings.get("log.dirs", self.data.name)).split(",")]

    def data_arguments(self) -> list[str]:
        """Relative to the folder of the node, so that no path of this machine gets into a fixture."""
        return ["--data-dir", ",".join(volume.name for volume in self.volumes)]

    def launch(self) -> None:
        self.listeners = ["PLAINTEXT", "SASL_PLAINTEXT"] if has_security(self.program) else ["PLAINTEXT"]
        super().launch()

    def derived_settings(self) -> dict[str, object]:
        # Earlier releases need not have today's defaults for these keys.
        settings = {"node.id": self.number, "process.roles": "broker,controller"} | super().derived_settings()
        if has_security(self.program):
            settings |= SECURITY | (NODE_SECRET if self.voters else {})
        if has_registry(self.program):
            settings["schema.registry.listener"] = self.address_of("registry")
        return settings

    def command_variables(self) -> dict[str, object]:
        return {"HOME": self.folder, "CHRONIK_BOOTSTRAP": self.address}

    def command_words(self, arguments: Sequence[object]) -> Sequence[object]:
        return [program_under_test().with_name("chronik"), *arguments]

    def run(self, *arguments: object, **options: Any) -> str:
        """Raises no `Failure`, so that `eventually` repeats a comparison, but never a failed command."""
        try:
            return super().run(*arguments, **options)
        except Failure as failure:
            raise AssertionError(f"node {self.number}: {failure}") from None

    def http(self, path: str, body: bytes | None = None, timeout_s: float = TIMEOUT_S) -> str:
        """With the cookie of the last login."""
        headers = {"X-Chronik": "1", "Content-Type": "application/json"}
        request = urllib.request.Request(f"http://{self.admin_address}{path}", body, headers)
        with self.session.open(request, timeout=timeout_s) as response:
            return response.read().decode()

    def flush(self, timeout_s: float = TIMEOUT_S) -> None:
        if has_security(self.program):
            self.http("/api/v1/login", b'{"user": "admin", "password": "password"}')
        super().flush(timeout_s)


class ReleaseCluster(Cluster):
    """One or three nodes on the address `host`. A change of `settings` applies to each node at its next start."""

    timeout_s = TIMEOUT_S

    def __init__(self, folder: Path, host: str, size: int, program: Path, settings: Settings | None = None) -> None:
        self.host = host
        replication = (ALONE if size == 1 else REPLICATED) | {"min.insync.replicas": min(size, 2)}
        all_settings = {**SETTINGS, **replication, **(settings or {})}
        super().__init__(folder, size, all_settings, node_type=ReleaseNode, host=host, program=program)

        for node in self.nodes:
            node.settings = self.settings

    def start(self, *nodes: Node) -> float:
        """Also waits until all replicas are in sync."""
        seconds = super().start(*nodes)
        self.await_in_sync()
        return seconds

    def start_with(self, program: Path) -> None:
        """Starts the nodes that do not run, with this program."""
        for node in self.nodes:
            if not node.alive():
                node.program = program
        self.start()

    def stop(self, *nodes: Node) -> None:
        """Stops these nodes cleanly, or all that are running."""
        if running := nodes or [node for node in self.nodes if node.alive()]:
            super().stop(*running)

    def restart(self, node: Node, program: Path) -> None:
        self.stop(node)
        self.start_with(program)

    def await_in_sync(self) -> None:
        """Asks each broker with a request that all releases serve."""

        def in_sync(node: Node) -> bool:
            view = admin.metadata(node)
            partitions = [partition for topic in view.topics for partition in topic.partitions]
            return len(view.brokers) == len(self.brokers) and all(
                partition.leader_id >= 0 and len(partition.isr_nodes) == len(partition.replica_nodes)
                for partition in partitions
            )

        await_state("all replicas in sync", lambda: all(map(in_sync, self.brokers)), TIMEOUT_S, POLL_S)
