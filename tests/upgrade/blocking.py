"""A blocked user. The password stays valid, but denials override each of the user's grants."""

import groups
from acknowledged import Acknowledged
from compare import compare_logins
from nodes import Node
from runner.common import eventually

USER = "mallory"


def block(node: Node, state: Acknowledged) -> None:
    groups.run(node, "user", "block", USER, "--yes")
    state.blocked_users.append(USER)


def check_unblock(node: Node, state: Acknowledged) -> None:
    """Each blocked user sees its topics again."""
    while state.blocked_users:
        groups.run(node, "user", "unblock", state.blocked_users.pop(), "--yes")
        eventually(lambda: compare_logins(node, state))
