"""Three nodes, each with its own network namespace and filesystem. It needs `hosts.enter_private_network`."""

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any

from .cluster import Cluster
from .disks import SMALL_JOURNAL, LoopDisk
from .hosts import Host
from .node import Node
from .settings import Settings
from .waiting import await_state

DISK_MB = 768
NODES = (1, 2, 3)
PORTS = {"PLAINTEXT": 9092, "CONTROLLER": 9093, "SSL": 9094, "admin": 9644}

# The settings of all tests with faults, also on a single node.
FAULT_TESTS: dict[str, object] = {
    # Groups form without a delay, and their coordinators load quickly after a restart.
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "4",
    # A client must not replace a lost topic.
    "auto.create.topics.enable": "false",
}
# Records and commits survive the loss of a node.
THREE_REPLICAS: dict[str, object] = {
    "default.replication.factor": "3",
    "offsets.topic.replication.factor": "3",
    "min.insync.replicas": "2",
}


class HostNode(Node):
    """`machine` is its network namespace. `disk` exists only after `mount_disk`."""

    disk: LoopDisk

    def __init__(self, folder: Path, number: int, settings: Settings, **options: Any) -> None:
        self.machine = Host(number)
        super().__init__(
            folder, number, settings, host=self.machine.address, ports=PORTS, prefix=self.machine.enter(), **options
        )

    def mount_disk(self) -> None:
        self.disk = LoopDisk(self.folder.parent, f"disk{self.number}", DISK_MB)
        self.data = self.disk.path / "data"


class HostCluster(Cluster):
    """The nodes with the numbers `with_disk` have a loop filesystem. Commands connect to the first node."""

    nodes: list[HostNode]  # type: ignore[assignment]
    timeout_s = 120

    def __init__(
        self, folder: Path, settings: Settings, with_disk: Collection[int] = NODES, **node_options: Any
    ) -> None:
        common = FAULT_TESTS | THREE_REPLICAS | SMALL_JOURNAL
        super().__init__(folder, len(NODES), {**common, **settings}, node_type=HostNode, **node_options)
        self.first, self.second, self.third = self.nodes

        for node in self.nodes:
            if node.number in with_disk:
                node.mount_disk()

    def __exit__(self, *error: object) -> None:
        try:
            super().__exit__(*error)
        finally:
            for node in self.nodes:
                node.machine.close()

    def command_variables(self) -> dict[str, object]:
        return super().command_variables() | {"CHRONIK_BOOTSTRAP": self.first.address}

    def command_words(self, arguments: Sequence[object]) -> Sequence[object]:
        # Many clusters can share the cores.
        return super().command_words(["--timeout", "60s", *arguments])

    def await_leader_and_followers(self) -> list[HostNode]:
        """The active controller, and then the other nodes."""
        leader = self.await_controller()
        return sorted(self.nodes, key=lambda node: node is not leader)

    def create_event_log(self, topic: str) -> None:
        """A rebalance is the first event. The topic must have a record."""
        self.run("consume", topic, "-g", "billing", "--from", "start", "-n", "1")
        await_state("the event log", lambda: "group/billing" in self.attempt("events").stdout, 60, every_s=0.3)
