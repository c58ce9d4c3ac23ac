"""The commands `chronik cluster versions` and `chronik cluster finish-upgrade`."""

import functools
import json
import subprocess
from pathlib import Path
from typing import Any

import groups
import releases
from compare import expect
from nodes import TIMEOUT_S, Node, ReleaseCluster, version_of
from runner.common import Failure, eventually

CONDITION_NOT_MET = 10
UNSUPPORTED_VERSION = 35
# For each feature, the group type and the last fields of a heartbeat that changes nothing.
HEARTBEATS = {
    "group.version": ("consumer", "0000ffffffff00000000"),
    "share.version": ("share", "000000"),
    "streams.version": ("streams", "000000000000ffffffffff00000000ff0000000000"),
}


def chronik(node: Node, exit_code: int, *arguments: str) -> str:
    program = releases.program_under_test().with_name("chronik")
    words = [program, "-b", node.address, "cluster", *arguments]
    done = subprocess.run(words, check=False, capture_output=True, text=True, timeout=2 * TIMEOUT_S)
    if done.returncode != exit_code:
        raise Failure(
            f"`cluster {arguments[0]}` on node {node.number} exited with {done.returncode}, not {exit_code}: {done.stdout}{done.stderr}"
        )
    return done.stdout


def heartbeat_error(node: Node, feature: str) -> int:
    """The error code for an unknown member of the group type that the feature enables."""
    kind, fields = HEARTBEATS[feature]
    return groups.heartbeat(node, kind, "g", 1, bytes.fromhex(fields))


def check_report(cluster: ReleaseCluster, finished: bool) -> None:
    """Each broker reports the version of each node and whether the upgrade is finished, and serves only the enabled group types."""

    def check(node: Node) -> None:
        report: dict[str, Any] = json.loads(chronik(node, 0, "versions", "--format", "json"))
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
            if feature["name"] in HEARTBEATS and node.program == releases.program_under_test():
                is_served = heartbeat_error(node, feature["name"]) != UNSUPPORTED_VERSION
                expect(f"node {node.number} serves {feature['name']}", is_served, feature["level"] > 0)

    for node in cluster.brokers:
        eventually(functools.partial(check, node))


def supported_levels(program: Path, folder: Path, host: str) -> dict[str, int]:
    """The highest level of each feature, from a node that runs only for this request."""
    with ReleaseCluster(folder, host, 1, program) as cluster:
        cluster.start()
        report = json.loads(chronik(cluster.nodes[0], 0, "versions", "--format", "json"))
    return {feature["name"]: feature["supported"] for feature in report["features"]}


def has_higher_level(new: Path, old: Path, folder: Path, host: str) -> bool:
    new_levels = supported_levels(new, folder / "new-levels", host)
    old_levels = supported_levels(old, folder / "old-levels", host)
    return any(level > old_levels.get(feature, 0) for feature, level in new_levels.items())


def check_finish_while_mixed(cluster: ReleaseCluster, raises_level: bool) -> None:
    """A node of the previous release prevents the finish. With equal levels, the command succeeds and has nothing to do."""
    for node in cluster.brokers:
        chronik(node, CONDITION_NOT_MET if raises_level else 0, "finish-upgrade", "--yes")
    check_report(cluster, finished=not raises_level)


def finish(cluster: ReleaseCluster) -> None:
    chronik(cluster.brokers[-1], 0, "finish-upgrade", "--yes")
    check_report(cluster, finished=True)
