"""A cluster with an object store and short intervals, and the states of `chronik tier status`."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Self

from . import clients
from .cluster import Cluster
from .errors import Failure
from .faults import QUICK_RECOVERY
from .node import Node
from .settings import Settings, common_settings
from .waiting import await_state

# The JSON of `chronik tier status`, or a part of it.
Status = dict[str, Any]

TIMEOUT_S = 90
MIB = 1 << 20
QUICK_TIER: dict[str, object] = {
    # Records reach the store and leave the disks within seconds.
    "remote.log.upload.interval.ms": 1000,
    "remote.log.local.delete.delay.ms": 1000,
    "remote.log.catalog.interval.ms": 1000,
    "log.retention.check.interval.ms": 500,
    # A test has many nodes, and each one allocates its journal files.
    "journal.file.bytes": 16 * MIB,
    # A client must not create a topic that a restore has omitted.
    "auto.create.topics.enable": "false",
    # A backup uploads each partition of these topics.
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 2,
    # Each node has its own rack, so that a consumer can choose a replica.
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}
# The shortest permitted delay between the last use of an object and its deletion.
SHORT_DELETE_DELAY: dict[str, object] = {"remote.log.delete.delay.ms": 3_600_000}

# Settings of topics.
SMALL_DISK = {"segment.bytes": str(MIB), "local.retention.bytes": str(MIB)}
TIERED = {"remote.storage.enable": "true", **SMALL_DISK}


class TierCluster(Cluster):
    """`storage` has the keys `remote.log.storage.*`. Each broker has a registry. Entering the context starts the nodes."""

    timeout_s = TIMEOUT_S

    def __init__(
        self, folder: Path, size: int, storage: Settings, settings: Settings | None = None, **options: Any
    ) -> None:
        all_settings = {**common_settings(size), **QUICK_RECOVERY, **QUICK_TIER, **storage, **(settings or {})}
        super().__init__(folder, size, all_settings, has_registry=True, **options)

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def new_node(self, number: int, **options: Any) -> Node:
        node = super().new_node(number, **options)
        node.settings["broker.rack"] = f"rack{number}"
        return node

    @property
    def id(self) -> str:
        return clients.admin(self.bootstrap).list_topics(timeout=self.timeout_s).cluster_id

    def restart(self, settings: Settings | None = None) -> None:
        """Kills all nodes, which also empties their caches, and starts them with changed settings."""
        self.kill()
        for node in self.nodes:
            node.settings.update(settings or {})
        self.start()

    def report(self, *arguments: object) -> Any:
        """The JSON of a command whose exit code can stand for a problem in that JSON."""
        done = self.attempt(*arguments, "-f", "json")
        if not done.stdout:
            raise Failure(f"`chronik {' '.join(done.args)}` printed no report: {done.stderr}")
        return json.loads(done.stdout)

    def partitions(self, topic: str) -> list[Status]:
        return partitions(self.report("tier", "status"), topic)

    def await_status(self, what: str, condition: Callable[[Status], Any]) -> Any:
        return self.await_output(what, ["tier", "status"], condition)

    def await_cause(self, kind: str, problem: str, naming: str = "") -> None:
        """The status must explain the cause, and the list of problems must have an entry."""

        def has_cause(status: Status) -> bool:
            return any(
                cause["kind"] == kind and naming.lower() in cause["text"].lower() and cause["remedy"]
                for cause in status["causes"]
            )

        self.await_status(f"the cause {kind} with {naming!r}", has_cause)
        await_state(
            f"the problem {problem}",
            lambda: self.nodes[0].metric(f'chronik_problems{{kind="{problem}"'),
            TIMEOUT_S,
            every_s=0.3,
        )

    def await_tiered(self, ends: Mapping[tuple[str, int], int]) -> None:
        """Waits until the store has all records up to the ends, by topic and partition, and the leaders' disks only a small part."""

        def is_tiered(status: Status) -> bool:
            found = {(topic, one["index"]): one for topic, _ in ends for one in partitions(status, topic)}
            return not status["causes"] and all(
                key in found
                and found[key]["tier_end"] >= end
                and found[key]["local_start"] > 0
                and found[key]["local_bytes"] < 3 * MIB
                for key, end in ends.items()
            )

        self.flush()
        self.await_status("the upload and the local retention", is_tiered)

    def await_catalog(self) -> None:
        """Waits for a catalog with everything that the metadata has now. The second one cannot have begun before this call."""
        self.await_next_catalog()
        self.await_next_catalog()

    def await_next_catalog(self) -> None:
        newest = self.report("tier", "status")["newest_catalog_ms"] or 0
        self.await_status("a new catalog", lambda status: (status["newest_catalog_ms"] or 0) > newest)


def partitions(status: Status, topic: str) -> list[Status]:
    return [partition for one in status["topics"] if one["name"] == topic for partition in one["partitions"]]
