"""One or three nodes of Chronik with their default settings, unlike those of `loaded_cluster`."""

import re
from pathlib import Path
from typing import Any

from harness import Cluster, Failure, Node, await_state
from harness.settings import Settings

from benchmarks import programs

MIB = 1 << 20
# The duration of a start or of a command can be the result of a benchmark.
TIMEOUT_S = 3600
REPLICATION = {"default.replication.factor": 3, "min.insync.replicas": 2}


class MeasuredNode(Node):
    """Its commands print JSON."""

    timeout_s = TIMEOUT_S
    ready_timeout_s = TIMEOUT_S
    stop_timeout_s = 60

    def __init__(self, folder: Path, settings: Settings | None = None, **options: Any) -> None:
        # The folder is also the working directory of the node.
        super().__init__(folder.absolute(), settings=settings, program=programs.SERVER, **options)

    def command_variables(self) -> dict[str, object]:
        return super().command_variables() | {"CHRONIK_FORMAT": "json"}

    def rss(self, field: str = "VmRSS") -> float:
        """Resident memory in MiB."""
        return self.memory(field) / MIB

    def required_metric(self, name: str) -> float:
        """A gauge or a counter without labels. Unlike `metric`, this fails if the node lacks it."""
        found = re.search(rf"^{re.escape(name)}(?:_total)? (\S+)$", self.http("/metrics"), re.MULTILINE)
        if not found:
            raise Failure(f"node {self.number} has no metric {name}")
        return float(found[1])


class MeasuredCluster(Cluster):
    """Three nodes, with three replicas of each topic."""

    nodes: list[MeasuredNode]  # type: ignore[assignment]

    def __init__(self, folder: Path, settings: Settings | None = None) -> None:
        super().__init__(folder, 3, {**REPLICATION, **(settings or {})}, node_type=MeasuredNode)

    def await_none_under_replicated(self, timeout_s: float) -> None:
        """Unlike `await_in_sync`, this lists no partitions, which would be a load on a large cluster."""

        def is_in_sync() -> bool:
            return not self.metric("chronik_under_replicated_partitions ")

        await_state(f"all replicas in sync (see {self.folder})", is_in_sync, timeout_s, every_s=1)
