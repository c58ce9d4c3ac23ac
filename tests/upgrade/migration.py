"""The migration of a cluster from before the previous release: its refusal, the statement of the operator, and crashes."""

import hashlib
from pathlib import Path

from features import version_of
from harness import await_state, expect
from harness.paths import program_under_test
from release_cluster import TIMEOUT_S, ReleaseCluster, ReleaseNode

STOPPED_KEY = "stopped.upgrade.to"
ACCEPT_ACLS_KEY = "stopped.upgrade.accept.acls"
# The migration is the first batch of the controller that logs the second line.
CRASH_POINTS = ["storage opened", "became leader"]
CRASH_POLL_S = 0.002


def state_that_all_nodes_are_stopped(cluster: ReleaseCluster) -> None:
    cluster.settings[STOPPED_KEY] = version_of(program_under_test())


def digests(node: ReleaseNode) -> dict[Path, str]:
    files = [path for volume in node.volumes for path in volume.rglob("*") if path.is_file()]
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


def check_refused(node: ReleaseNode, *texts: str) -> None:
    """The program under test ends with these texts, and changes no file."""
    before = digests(node)
    node.program = program_under_test()
    node.launch()

    expect("the exit code of the refused node", node.await_exit(), 1)
    expect(f"texts that are missing in\n{node.tail()}", [text for text in texts if text not in node.log()], [])
    after = digests(node)
    expect("changed files", sorted(path for path in before | after if before.get(path) != after.get(path)), [])
    # Later checks take each error in the log for damage.
    node.log_path.write_text("")


def crash(cluster: ReleaseCluster) -> None:
    """Kills all nodes once after their first write in a new format, and once while the level is raised."""
    for text in CRASH_POINTS:
        for node in cluster.nodes:
            node.launch()
        await_state(
            f"`{text}` in the log of a node",
            lambda text=text: any(text in node.log() for node in cluster.nodes),
            TIMEOUT_S,
            CRASH_POLL_S,
        )
        cluster.kill()
