"""Two data directories on each node, each with its own journal."""

from pathlib import Path

from acknowledged import Acknowledged
from harness import Failure, expect
from release_cluster import ReleaseCluster

NAMES = ["data", "data2"]
JOURNALS = ["journal", "volume-journal"]


def connect(cluster: ReleaseCluster) -> None:
    """Takes effect when the nodes start."""
    cluster.settings["log.dirs"] = ",".join(NAMES)


def placement(cluster: ReleaseCluster) -> set[str]:
    """The replicas that the nodes report, as `NODE/DIRECTORY/TOPIC-PARTITION`."""
    replicas = cluster.nodes[0].json("partition", "dirs")
    return {f"{each['node']}/{Path(each['directory']).name}/{each['topic']}-{each['partition']}" for each in replicas}


def check_placement(cluster: ReleaseCluster, state: Acknowledged) -> None:
    if state.placement:
        moved = set(state.placement) - placement(cluster)
        expect(
            "replicas that have left their volumes",
            sorted(replica for replica in moved if not is_unused(cluster, replica)),
            [],
        )


def is_unused(cluster: ReleaseCluster, replica: str) -> bool:
    """Some partitions of internal topics never get a record. They have no files, so a restart can report another volume."""
    node, _, partition = replica.split("/")
    return partition.startswith("__") and not any(cluster.folder.glob(f"node{node}/*/{partition}"))


def check_contents(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Each volume of the stopped nodes has records in segments, and records that are only in its own journal."""
    # Compaction and retention also remove records from segments, but not the last record of a partition.
    values = {records[-1].split()[3].encode() for partitions in state.records.values() for records in partitions} - {
        b"-"
    }

    for node in cluster.nodes:
        for volume, journal in zip(node.volumes, JOURNALS, strict=True):
            if not any(path.stat().st_size for path in volume.glob("[!_]*/*.log")):
                raise Failure(f"{volume.name} of node {node.number} has no records in segments")

            in_segments = values_in(volume, "*/*.log", values)
            if not values_in(volume, f"{journal}/*.journal", values - in_segments):
                raise Failure(f"{volume.name} of node {node.number} has no records that are only in its journal")


def values_in(volume: Path, pattern: str, values: set[bytes]) -> set[bytes]:
    content = b"".join(path.read_bytes().rstrip(b"\0") for path in volume.glob(pattern))
    return {value for value in values if value in content}
