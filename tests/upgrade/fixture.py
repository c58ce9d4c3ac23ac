"""The files of a fixture: an archive of data directories and the object store, and what the nodes had acknowledged."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

import mirror
import setup_file
import tier
from acknowledged import Acknowledged
from harness import command, releases
from release_cluster import ReleaseCluster

FOLDER = Path(__file__).with_name("fixtures")


@dataclass
class Fixture:
    commit: str
    size: int
    killed: bool

    @property
    def name(self) -> str:
        return f"{self.commit}/{self.size}-node-{'killed' if self.killed else 'stopped'}"

    @property
    def host(self) -> str:
        """The metadata contains this address. Each fixture has its own, so that they can run at the same time."""
        return f"127.85.{releases.commits().index(self.commit) + 1}.{10 * self.size + self.killed}"

    @property
    def has_backup(self) -> bool:
        """With a backup, all topics are in the object store. So half of the fixtures with a store have none."""
        return not self.killed

    @property
    def needs_migration(self) -> bool:
        """Whether it is older than the previous release."""
        return self.commit != releases.commits()[-1]

    @property
    def is_in_quick_run(self) -> bool:
        """A killed node has segments and a journal to replay. A stopped cluster adds replicas, a backup and the refusal."""
        if self.size == 1:
            return self.killed
        return not self.killed and self.commit in (releases.commits()[0], releases.commits()[-1])

    def save(self, cluster: ReleaseCluster, state: Acknowledged) -> None:
        # Without their zeros, the journals of all nodes fit into the window of the compression.
        for path in cluster.folder.glob("**/*.journal"):
            command(["fallocate", "--dig-holes", path])
        (FOLDER / self.commit).mkdir(parents=True, exist_ok=True)
        options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"]
        # This file only occupies space, with random bytes. A node creates it again.
        options.append("--exclude=.reserve")
        paths = [volume for node in cluster.nodes for volume in node.volumes]
        for pattern in (f"{mirror.FOLDER}/*/data", tier.FOLDER, setup_file.FOLDER):
            paths += cluster.folder.glob(pattern)
        folders = [path.relative_to(cluster.folder) for path in paths]
        command(["tar", *options, "-cJf", FOLDER / f"{self.name}.tar.xz", *folders], cwd=cluster.folder)
        (FOLDER / f"{self.name}.json").write_text(json.dumps(asdict(state), indent=1) + "\n")

    def load(self, cluster: ReleaseCluster) -> Acknowledged:
        command(["tar", "-xf", FOLDER / f"{self.name}.tar.xz"], cwd=cluster.folder)
        return Acknowledged(**json.loads((FOLDER / f"{self.name}.json").read_text()))


def fixtures_of(commit: str) -> list[Fixture]:
    return [Fixture(commit, size, killed) for size in (3, 1) for killed in (True, False)]
