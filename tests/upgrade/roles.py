"""Roles with their members and rights."""

import admin
from acknowledged import Acknowledged
from release_cluster import ReleaseNode


def change(node: ReleaseNode, *arguments: str) -> None:
    node.run("role", *arguments, "--yes")


def members(node: ReleaseNode) -> dict[str, list[str]]:
    return {role["name"]: sorted(role["members"]) for role in node.json("role", "list")}


def create(node: ReleaseNode, state: Acknowledged, role: str, principals: list[str], topic: str) -> None:
    """Lets these users and groups read the topic through a role."""
    change(node, "create", role, *principals)
    state.roles[role] = sorted(principals)

    admin.grant(node, role, topic, principal_type="Role")
    state.grants[f"Role:{role}"] = [topic]


def write_deletions(node: ReleaseNode, role: str) -> None:
    """Leaves the metadata records of a removed member and of a deleted role."""
    change(node, "add", role, "User:removed")
    change(node, "remove", role, "User:removed")

    change(node, "create", "deleted", "User:removed")
    change(node, "delete", "deleted")
