"""The section "Move the journal" of docs/disks.md, with acknowledged records that are only in the journal.

crates/programs/server/tests/directories.rs has the refusals of a node whose records are in segments.
"""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from harness import REPOSITORY
from harness.cluster import Cluster
from harness.errors import NotStarted
from harness.node import Node

SECTION = (REPOSITORY / "docs/disks.md").read_text().split("### Move the journal")[1].split("\n#")[0]
[COMMAND] = re.findall(r"```sh\n(.*?)```", SECTION, re.DOTALL)
BATCH_RECORDS = 100


class Records:
    """The topic `replicated` is on all nodes. Each node has the only replica of one partition of `single`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.size = len(cluster.nodes)
        self.written: list[str] = []
        cluster.run("topic", "create", "replicated", "-p", self.size, "-r", self.size)
        cluster.run("topic", "create", "single", "-p", self.size, "-r", 1)

    def add(self) -> None:
        for topic in ("replicated", "single"):
            for partition in range(self.size):
                values = [f"record-{len(self.written) + number}" for number in range(BATCH_RECORDS)]
                self.cluster.run("produce", topic, "-p", partition, stdin="\n".join(values))
                self.written += values

    def check_only_in_journal(self, node: Node) -> None:
        """The last record of `replicated` is on each node, and in none of the segments of this one."""
        value = self.written[-self.size * BATCH_RECORDS - 1].encode()
        assert not any(value in segment.read_bytes() for segment in node.data.glob("*/*.log"))

    def check(self) -> None:
        read = [value for topic in ("replicated", "single") for value in self.consume(topic)]
        assert sorted(read) == sorted(self.written)

    def consume(self, topic: str) -> list[str]:
        return self.cluster.run("consume", topic, "--all").split()


def move(source: Path, target: Path) -> None:
    target.parent.mkdir(exist_ok=True)
    command = COMMAND.replace("/var/lib/chronik/data/journal", '"$1"').replace("/disk2/journal", '"$2"')
    # No machine loses power here, and `sync` would wait for the files of all other programs.
    subprocess.run(["sh", "-ec", f"sync() {{ :; }}\n{command}", "sh", source, target], check=True)


def paths(node: Node) -> tuple[Path, Path]:
    """The default directory of the journal, and the one on the second disk."""
    return node.data / "journal", node.folder / "disk2/journal"


@pytest.mark.parametrize(
    ("size", "stop"), [(1, "stop"), (1, "kill"), (3, "kill"), pytest.param(3, "stop", marks=pytest.mark.not_quick)]
)
def test_a_journal_moves_there_and_back(tmp_path: Path, size: int, stop: str) -> None:
    with Cluster(tmp_path, size) as cluster:
        cluster.start()
        cluster.await_health()
        records = Records(cluster)

        for is_back in (False, True):
            for node in cluster.nodes:
                default, separate = paths(node)
                records.add()
                getattr(node, stop)()
                records.check_only_in_journal(node)

                move(*((separate, default) if is_back else (default, separate)))
                node.settings["journal.dir"] = None if is_back else separate
                node.start()
                cluster.await_health()
            records.check()


def refuses(node: Node, reason: str) -> None:
    with pytest.raises(NotStarted):
        node.start()
    assert reason in node.log()


def test_a_slip_in_the_move_of_a_journal_loses_no_record(tmp_path: Path) -> None:
    with Cluster(tmp_path, 1) as cluster:
        cluster.start()
        [node] = cluster.nodes
        default, separate = paths(node)
        records = Records(cluster)
        records.add()
        node.kill()
        records.check_only_in_journal(node)

        # The key is set, but the files have not moved.
        node.settings["journal.dir"] = separate
        refuses(node, "move its files there")

        # The files have moved, but the key is missing. No segment shows that this node has records.
        move(default, separate)
        node.settings["journal.dir"] = None
        refuses(node, "mount the disk with the journal")

        # The disk is not mounted.
        node.settings["journal.dir"] = separate
        unmounted = separate.parent.rename(node.folder / "unmounted")
        separate.parent.mkdir()
        refuses(node, "mount the disk with the journal")
        unmounted.rename(separate.parent)

        # A copy stays at the old place, and the node must not fall back to it.
        shutil.copytree(separate, default)
        node.start()
        records.add()
        node.kill()
        node.settings["journal.dir"] = None
        refuses(node, "outdated copy")

        # The command does not mix the journal with that copy.
        with pytest.raises(subprocess.CalledProcessError):
            move(separate, default)

        shutil.rmtree(default)
        move(separate, default)
        node.start()
        records.check()
