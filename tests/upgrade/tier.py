"""Tiered storage: a directory as the object store, a topic whose old records are only there, and a restore from it."""

from pathlib import Path

import admin
from acknowledged import Acknowledged
from harness import Failure, await_state
from release_cluster import TIMEOUT_S, ReleaseCluster
from writer import Writer

FOLDER = "store"
TOPIC = "tiered"
TOPIC_SETTINGS = {"remote.storage.enable": "true", "segment.ms": "10000", "local.retention.bytes": "1"}
SETTINGS = {
    "remote.log.upload.interval.ms": 2000,
    "remote.log.catalog.interval.ms": 3000,
    "remote.log.local.delete.delay.ms": 0,
    "log.retention.check.interval.ms": 1000,
}
POLL_S = 0.5


def connect(cluster: ReleaseCluster, has_backup: bool) -> None:
    """Takes effect when the nodes start."""
    (cluster.folder / FOLDER).mkdir(exist_ok=True)
    cluster.settings |= {
        **SETTINGS,
        "remote.log.storage.url": (cluster.folder / FOLDER).as_uri(),
        "remote.log.backup.enable": str(has_backup).lower(),
    }


def first_segments(cluster: ReleaseCluster) -> list[Path]:
    return [path for node in cluster.nodes for volume in node.volumes for path in volume.glob(f"{TOPIC}-*/{0:020}.log")]


def add_topic(cluster: ReleaseCluster, state: Acknowledged) -> None:
    admin.create_topic(cluster.nodes[0], TOPIC, 1, TOPIC_SETTINGS)
    state.add_topic(TOPIC, 1, TOPIC_SETTINGS)
    writer = Writer(cluster, state)
    # Timestamps are a second apart, so each write begins a segment.
    for _ in range(3):
        writer.write(TOPIC, 11)
    cluster.flush()
    await_state("the local retention", lambda: not first_segments(cluster), TIMEOUT_S, POLL_S)


def check_only_in_store(cluster: ReleaseCluster) -> None:
    if found := first_segments(cluster):
        raise Failure(f"the first records of a tiered topic are on a disk: {found}")


def await_catalog(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Waits until the store has a catalog with all records of the topics that are uploaded, and notes their ends."""

    def status() -> dict:
        return cluster.nodes[0].json("tier", "status")

    await_state(
        "the end of the uploads",
        lambda: not any(topic["pending_bytes"] for topic in status()["topics"]),
        TIMEOUT_S,
        POLL_S,
    )
    # The second catalog cannot have begun before the uploads ended.
    for _ in range(2):
        newest = status()["newest_catalog_ms"] or 0
        await_state(
            "a new catalog", lambda newest=newest: (status()["newest_catalog_ms"] or 0) > newest, TIMEOUT_S, POLL_S
        )
    state.cluster_id = admin.metadata(cluster.nodes[0]).cluster_id
    state.restorable = [topic["name"] for topic in status()["topics"] if topic["name"] in state.records]
