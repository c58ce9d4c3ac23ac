"""A mirror with a login, and its source: one node with an address of its own."""

import contextlib
from pathlib import Path

import admin
from acknowledged import Acknowledged, offset_of
from confluent_kafka import TopicPartition
from harness import await_state
from release_cluster import POLL_S, TIMEOUT_S, ReleaseCluster, ReleaseNode
from writer import Writer, group_client

FOLDER = "source"
NAME = "standby"
COPIED, FAILED_OVER = "mirrored", "failed-over"
# The rights of this user and the offset of this group always follow the source.
USER = "carol"
GROUP = "copied"
# The mirror would set the second key by itself, because the clusters have different defaults.
TOPIC_SETTINGS = {"segment.ms": "10000", "max.message.bytes": "1000000"}
DEFINITION = [
    "bootstrap",
    "source_cluster_id",
    "mechanism",
    "include",
    "exclude",
    "max_bytes_per_second",
    "copies_acls",
    "created_ms",
]


def source_of(cluster: ReleaseCluster, program: Path) -> ReleaseCluster:
    network, _, number = cluster.host.rpartition(".")
    return ReleaseCluster(cluster.folder / FOLDER, f"{network}.{int(number) + 100}", 1, program)


def run_with_profiles(cluster: ReleaseCluster, *arguments: str) -> None:
    """Only these commands see the profile of the source."""
    cluster.nodes[0].run(*arguments, variables={"XDG_CONFIG_HOME": cluster.folder, "CHRONIK_BOOTSTRAP": None})


def describe(node: ReleaseNode) -> dict[str, object]:
    status = node.json("mirror", "status", NAME)
    return {key: status[key] for key in DEFINITION} | {
        "topics": {topic["topic"]: topic["state"] for topic in status["topics"]}
    }


def add_topic(source: ReleaseCluster, state: Acknowledged, topic: str) -> None:
    admin.create_topic(source.nodes[0], topic, 1, TOPIC_SETTINGS)
    state.add_topic(topic, 1, TOPIC_SETTINGS)
    state.mirrored.append(topic)


def create(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    """Copies two topics, an ACL and the offset of a group, and fails one of the topics over."""
    node, origin = cluster.nodes[0], source.nodes[0]
    for topic in (COPIED, FAILED_OVER):
        add_topic(source, state, topic)
    admin.grant(origin, USER, COPIED)
    state.grants[USER] = [COPIED]
    with contextlib.closing(group_client(source, GROUP)) as consumer:
        consumer.commit(offsets=[TopicPartition(COPIED, 0, 1)], asynchronous=False)
    state.group_offsets[GROUP] = {COPIED: 1}

    login = [
        "security.protocol=SASL_PLAINTEXT",
        "sasl.mechanism=PLAIN",
        "sasl.username=admin",
        "sasl.password=password",
    ]
    run_with_profiles(
        cluster,
        "profile",
        "set",
        FOLDER,
        "-b",
        origin.address_of("SASL_PLAINTEXT"),
        *(f"--set={setting}" for setting in login),
    )
    run_with_profiles(
        cluster,
        "-b",
        node.address,
        "mirror",
        "create",
        NAME,
        "--from",
        FOLDER,
        "--exclude",
        "_schemas",
        "--max-rate",
        "50MB",
    )
    write(cluster, source, state)
    fail_over(cluster, state, FAILED_OVER)


def write(cluster: ReleaseCluster, source: ReleaseCluster, state: Acknowledged) -> None:
    """Writes to the source, and waits until all replicas have the copy."""
    for topic in state.mirrored:
        Writer(source, state).write(topic, 2)
        last = offset_of(state.records[topic][0][-1])

        def is_copied(topic: str = topic, last: int = last) -> bool:
            return all(
                topic in admin.topic_names(node).values() and admin.fetch(node, topic, 0, 0).high_watermark > last
                for node in cluster.brokers
            )

        await_state(f"the copy of {topic}", is_copied, TIMEOUT_S, POLL_S)


def fail_over(cluster: ReleaseCluster, state: Acknowledged, topic: str) -> None:
    cluster.nodes[0].run("mirror", "failover", NAME, topic, "--yes")
    state.mirrored.remove(topic)
    state.mirror = describe(cluster.nodes[0])
