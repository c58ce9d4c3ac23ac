"""Nodes whose clocks are set with libfaketime."""

import time
from pathlib import Path

from nodes import ReleaseCluster
from runner.common import REPOSITORY, command


def install() -> None:
    command([REPOSITORY / "tests/install", "faketime"])


def set_to(cluster: ReleaseCluster, time_s: int) -> None:
    """The clocks run on from this Unix time. Takes effect when the nodes start."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    offset_s = time_s - int(time.time())
    for node in cluster.nodes:
        node.env |= {"LD_PRELOAD": str(library), "FAKETIME": f"{offset_s:+}", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
