"""An application that `mirror move` has moved: its rights, its quota and the offset of its group no longer follow the source."""

from contextlib import closing

import admin
import mirror
import promotion
import roles
from acknowledged import Acknowledged
from compare import compare_group_offsets
from confluent_kafka import TopicPartition
from harness import eventually, expect
from release_cluster import ReleaseCluster
from writer import group_client

TOPIC = "moved"
USER = "judy"
GROUP = "billing"
# The user is its only member, so it moves too.
ROLE = "billers"
QUOTA = "producer_byte_rate"


def commit_in_source(source: ReleaseCluster, group: str, offset: int) -> None:
    with closing(group_client(source, group)) as consumer:
        consumer.commit(offsets=[TopicPartition(mirror.COPIED, 0, offset)], asynchronous=False)


def move(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    """The application writes its own topic, and reads one that stays a copy. The source keeps its rights."""
    node = cluster.nodes[0]
    origin = source.nodes[0]

    mirror.add_topic(source, state, TOPIC)
    state.grants[USER] = sorted([mirror.COPIED, TOPIC])
    for topic in state.grants[USER]:
        admin.grant(origin, USER, topic)
    roles.create(origin, state, ROLE, [f"User:{USER}"], mirror.COPIED)
    admin.set_quota(origin, USER, QUOTA, 3e6)
    state.quotas[USER] = {QUOTA: 3e6}
    commit_in_source(source, GROUP, 1)
    state.group_offsets[GROUP] = {mirror.COPIED: 1}

    mirror.write(cluster, source, state)
    promotion.await_rights(cluster, state)

    node.run("mirror", "move", mirror.NAME, "--user", USER, "--group", GROUP, "--topic", TOPIC, "--yes")
    state.mirrored.remove(TOPIC)
    state.mirror = mirror.describe(node)


def check_independent(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    """The source changes everything that has moved, and none of these changes arrives."""
    node = cluster.nodes[0]
    origin = source.nodes[0]

    status = node.json("mirror", "status", mirror.NAME)
    expect("moved users", sorted(status["moved_users"]), [f"Role:{ROLE}", f"User:{USER}"])
    expect("moved groups", status["moved_groups"], [GROUP])

    for topic in state.grants[USER]:
        admin.revoke(origin, USER, topic)
    admin.grant(origin, USER, "granted-after-move")
    roles.change(origin, "delete", ROLE)
    admin.set_quota(origin, USER, QUOTA, 1e3)
    commit_in_source(source, GROUP, 2)

    # Later changes for a group and a user that have not moved show that the mirror has read the source again.
    commit_in_source(source, mirror.GROUP, 2)
    state.group_offsets[mirror.GROUP] = {mirror.COPIED: 2}
    admin.grant(origin, mirror.USER, TOPIC)
    state.grants[mirror.USER] = sorted([mirror.COPIED, TOPIC])
    admin.set_quota(origin, mirror.USER, QUOTA, 1e6)
    state.quotas[mirror.USER] = {QUOTA: 1e6}

    eventually(lambda: compare_group_offsets(cluster, state))
    eventually(lambda: expect("quotas beside the mirror", admin.quotas(node), state.quotas))
    promotion.await_rights(cluster, state)
