"""The file `audit-backlog`: audit records that a node could not replicate before its shutdown."""

import json

from acknowledged import Acknowledged
from compare import login_client
from harness import eventually, expect
from release_cluster import TIMEOUT_S, ReleaseCluster

FILE = "audit-backlog"
PREFIX = "record="


def connect(cluster: ReleaseCluster) -> None:
    """Takes effect when the nodes start."""
    cluster.settings["audit.enable"] = "true"


def stop_with_backlog(cluster: ReleaseCluster, state: Acknowledged) -> None:
    """Stops all nodes cleanly. A user logs in to the last one when it is alone."""
    last, *others = cluster.nodes
    cluster.stop(*others)
    login_client(last, state, "alice").list_topics(timeout=TIMEOUT_S)
    cluster.stop(last)

    lines = (last.data / FILE).read_text().splitlines()
    state.audit_backlog = [json.loads(line.removeprefix(PREFIX)) for line in lines if line.startswith(PREFIX)]
    expect(
        "the login is in the backlog",
        any(record.get("principal") == "User:alice" for record in state.audit_backlog),
        True,
    )


def check_backlog_written(cluster: ReleaseCluster, state: Acknowledged) -> None:
    node = cluster.nodes[0]

    def check() -> None:
        expect(f"{FILE} exists", (node.data / FILE).exists(), False)

        lines = node.run("consume", "__chronik_audit", "--all", "-f", r"%s\n").splitlines()
        written = [json.loads(line) for line in lines if line.startswith("{")]
        # A later program can add fields.
        missing = [
            saved for saved in state.audit_backlog if not any(saved.items() <= record.items() for record in written)
        ]
        expect("missing audit records", missing, [])

    eventually(check)
