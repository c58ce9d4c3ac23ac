"""A partly promoted mirror: the rights of a promoted topic stay when the source revokes them, and other rights still follow the source."""

import admin
import mirror
import roles
from acknowledged import Acknowledged
from features import has_mirror_move
from harness import eventually, expect
from release_cluster import ReleaseCluster

TOPIC = "promoted"
MOVED_USER = "erin"
MOVED_ROLE = "moved"
FOLLOWING_ROLE = "following"


def promote(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    node = cluster.nodes[0]
    origin = source.nodes[0]

    mirror.add_topic(source, state, TOPIC)
    state.grants[MOVED_USER] = [mirror.COPIED, TOPIC]
    for topic in state.grants[MOVED_USER]:
        admin.grant(origin, MOVED_USER, topic)
    roles.create(origin, state, MOVED_ROLE, ["User:frank"], TOPIC)
    roles.create(origin, state, FOLLOWING_ROLE, ["User:grace", "User:heidi", "User:ivan"], mirror.COPIED)
    mirror.write(cluster, source, state)
    await_rights(cluster, state)

    node.run("mirror", "promote", mirror.NAME, TOPIC, "--yes")
    state.mirrored.remove(TOPIC)
    state.mirror = mirror.describe(node)

    for topic in state.grants[MOVED_USER]:
        admin.revoke(origin, MOVED_USER, topic)
    if has_mirror_move(node.program):
        # Such a release infers no moved users, so it keeps only the rights for the promoted topic.
        state.grants[MOVED_USER] = [TOPIC]
    roles.change(origin, "remove", MOVED_ROLE, *state.roles[MOVED_ROLE])
    check_follows_source(cluster, source, state)


def check_follows_source(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    """The mirror removes a member that it has copied. So it has also seen the earlier revocations, and has kept those rights."""
    member = state.roles[FOLLOWING_ROLE].pop()
    roles.change(source.nodes[0], "remove", FOLLOWING_ROLE, member)
    await_rights(cluster, state)


def await_rights(cluster: ReleaseCluster, state: Acknowledged) -> None:
    node = cluster.nodes[0]
    eventually(lambda: expect("roles beside the mirror", roles.members(node), state.roles))
    eventually(lambda: expect("ACLs beside the mirror", admin.grants(node), state.grants))
