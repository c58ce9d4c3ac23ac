"""A blocked user. The password stays valid, but denials override each of the user's grants."""

from acknowledged import Acknowledged
from compare import compare_logins
from harness import eventually
from release_cluster import ReleaseNode

USER = "mallory"


def block(node: ReleaseNode, state: Acknowledged) -> None:
    node.run("user", "block", USER, "--yes")
    state.blocked_users.append(USER)


def check_unblock(node: ReleaseNode, state: Acknowledged) -> None:
    """Each blocked user sees its topics again."""
    while state.blocked_users:
        node.run("user", "unblock", state.blocked_users.pop(), "--yes")
        eventually(lambda: compare_logins(node, state))
