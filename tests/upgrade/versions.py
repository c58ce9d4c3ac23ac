"""The commands `chronik cluster versions` and `chronik cluster finish-upgrade`."""

import functools
from pathlib import Path
from typing import Any

import groups
from features import version_of
from harness import eventually, expect
from harness.paths import program_under_test
from release_cluster import ReleaseCluster, ReleaseNode

CONDITION_NOT_MET = 10
UNSUPPORTED_VERSION = 35
# For each feature, the group type and the last fields of a heartbeat that changes nothing.
HEARTBEATS = {
    "group.version": ("consumer", "0000ffffffff00000000"),
    "share.version": ("share", "000000"),
    "streams.version": ("streams", "000000000000ffffffffff00000000ff0000000000"),
}


def heartbeat_error(node: ReleaseNode, feature: str) -> int:
    """The error code for an unknown member of the group type that the feature enables."""
    kind, fields = HEARTBEATS[feature]
    return groups.heartbeat(node, kind, "g", 1, bytes.fromhex(fields))


def check_report(cluster: ReleaseCluster, finished: bool) -> None:
    """Each broker reports the version of each node and whether the upgrade is finished, and serves only the enabled group types."""

    def check(node: ReleaseNode) -> None:
        report: dict[str, Any] = node.json("cluster", "versions")
        found = {entry["id"]: entry["version"] for entry in report["nodes"]}
        expect(
            f"versions on node {node.number}", found, {each.number: version_of(each.program) for each in cluster.nodes}
        )
        expect(f"`finished` on node {node.number}", report["finished"], finished)
        if finished:
            expect(
                "features below their highest level",
                [each for each in report["features"] if each["level"] != each["supported"]],
                [],
            )
        for feature in report["features"]:
            if feature["name"] in HEARTBEATS and node.program == program_under_test():
                is_served = heartbeat_error(node, feature["name"]) != UNSUPPORTED_VERSION
                expect(f"node {node.number} serves {feature['name']}", is_served, feature["level"] > 0)

    for node in cluster.brokers:
        eventually(functools.partial(check, node))


def supported_levels(program: Path, folder: Path, host: str) -> dict[str, int]:
    """The highest level of each feature, from a node that runs only for this request."""
    with ReleaseCluster(folder, host, 1, program) as cluster:
        cluster.start()
        report = cluster.nodes[0].json("cluster", "versions")
    return {feature["name"]: feature["supported"] for feature in report["features"]}


def has_higher_level(new: Path, old: Path, folder: Path, host: str) -> bool:
    new_levels = supported_levels(new, folder / "new-levels", host)
    old_levels = supported_levels(old, folder / "old-levels", host)
    return any(level > old_levels.get(feature, 0) for feature, level in new_levels.items())


def check_finish_while_mixed(cluster: ReleaseCluster, raises_level: bool) -> None:
    """A node of the previous release prevents the finish. With equal levels, the command succeeds and has nothing to do."""
    for node in cluster.brokers:
        node.run("cluster", "finish-upgrade", "--yes", code=CONDITION_NOT_MET if raises_level else 0)
    check_report(cluster, finished=not raises_level)


def finish(cluster: ReleaseCluster) -> None:
    cluster.brokers[-1].run("cluster", "finish-upgrade", "--yes")
    check_report(cluster, finished=True)
