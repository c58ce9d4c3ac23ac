"""Roles with their members and rights."""

import admin
import groups
from acknowledged import Acknowledged
from nodes import Node


def change(node: Node, *arguments: str) -> None:
    groups.run(node, "role", *arguments, "--yes")


def members(node: Node) -> dict[str, list[str]]:
    return {role["name"]: sorted(role["members"]) for role in groups.chronik(node, "role", "list")}


def create(node: Node, state: Acknowledged, role: str, principals: list[str], topic: str) -> None:
    """Lets these users and groups read the topic through a role."""
    change(node, "create", role, *principals)
    state.roles[role] = sorted(principals)

    admin.grant(node, role, topic, principal_type="Role")
    state.grants[f"Role:{role}"] = [topic]


def write_deletions(node: Node, role: str) -> None:
    """Leaves the metadata records of a removed member and of a deleted role."""
    change(node, "add", role, "User:removed")
    change(node, "remove", role, "User:removed")

    change(node, "create", "deleted", "User:removed")
    change(node, "delete", "deleted")
